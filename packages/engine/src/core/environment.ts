/** What stands around the core of a ledger, so that a simulation can put its own in its place. */
import type { Random } from '@ringledger/base'
import type { PeerMessage } from '@ringledger/consensus'
import type { Disk } from '@ringledger/io'
import type { PeerHub, PeerHubHandlers } from '@ringledger/network'
import type { GroupMember } from '../shared/settings.ts'
import type { TickTimer } from './tick-timer.ts'

/** What the core needs from the connections to peers. */
export type LedgerHub = Pick<
  PeerHub<PeerMessage>,
  'port' | 'listen' | 'close' | 'send' | 'queuedBytes' | 'unflushedPosition' | 'drop'
> & {
  /** Whether the peer can be asked for copies of damaged entries. Absent: every peer can. */
  repairs?(id: string): boolean
  /** Whether the peer can confirm reads of this node. Absent: every peer can. */
  confirmsReads?(id: string): boolean
  /** Absent: every peer runs this release. */
  everyPeerReadsUsers?(): boolean
  /** Whether the peer understands changes of members. Absent: every peer does. */
  readsMembers?(id: string): boolean
  /** The log names the other members now. Absent: every node reaches every other one. */
  setPeers?(peers: readonly GroupMember[]): void
}

/** What a simulation replaces: files, random numbers and sockets. Empty in production. */
export interface LedgerSurroundings {
  readonly disk?: Disk
  readonly random?: Random
  readonly timer?: TickTimer
  makeHub?(handlers: PeerHubHandlers<PeerMessage>): LedgerHub
}
