/** The environment of a ledger's core, which a simulation can replace. */
import type { Clock, Random } from '@ringledger/base'
import type { PeerMessage } from '@ringledger/consensus'
import type { Disk } from '@ringledger/io'
import type { PeerHub, PeerHubHandlers } from '@ringledger/network'
import type { GroupMember } from '../shared/settings.ts'
import type { TickTimer } from './tick-timer.ts'

/** The core's interface to the peer connections. */
export type LedgerHub = Pick<
  PeerHub<PeerMessage>,
  'port' | 'listen' | 'close' | 'send' | 'queuedBytes' | 'unflushedPosition' | 'drop'
> & {
  /** If absent, every peer counts as connected. */
  isConnected?(id: string): boolean
  readonly admitsWithoutSecret?: boolean
  readonly secretMismatchIds?: readonly string[]
  entryCapacityBytes?(): number
  releaseOf?(id: string): string | undefined
  /** Applies a new membership configuration. If absent, every replica can reach every other. */
  setPeers?(peers: readonly GroupMember[]): void
}

/** The parts that a simulation replaces: files, random numbers and sockets. Empty in production. */
export interface LedgerSurroundings {
  readonly clock?: Clock
  readonly disk?: Disk
  readonly random?: Random
  readonly timer?: TickTimer
  /** The bytes that one byte of the log takes on the links of `makeHub`. Default 1. */
  readonly payloadScale?: number
  makeHub?(handlers: PeerHubHandlers<PeerMessage>): LedgerHub
}
