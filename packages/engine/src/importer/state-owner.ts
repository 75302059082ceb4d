/** What a ledger and the state machine on top of it offer each other beyond the public interface. */
import type { Recovered } from '@ringledger/io'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { OpenSnapshot, SnapshotSink } from './snapshot-exchange.ts'

export interface MachineMessage {
  readonly type: `memberMachine${string}`
  readonly [field: string]: unknown
}

export interface StateOwner {
  /** Called with the locked store; see `Recovered.derivedPosition`. It must not fail. */
  findDerived(recovered: Recovered): Promise<number>
  readonly openSnapshot: OpenSnapshot
  onMessage(message: ForeignMessage, bytes: Uint8Array): void
}

export interface StateLink {
  /** Sends a message to another replica's state machine. It may be lost. */
  tell(to: string, message: MachineMessage, bytes?: Uint8Array): void
  /** The state contains the log up to `index`. A reset of the log counts as `isRestoring`. */
  report(isRestoring: boolean, index: number): void
  download(from: string, sink: SnapshotSink, signal: AbortSignal): Promise<void>
}
