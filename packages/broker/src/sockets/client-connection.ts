/** What the broker needs of a client's connection: a `Connection`, or a fake one in tests. */
import type { Outbox } from '@ringledger/network'
import type { RemotingCommand } from '@ringledger/protocol'

export interface ClientConnection {
  readonly id: number
  /** `host:port`, for people. */
  readonly remoteAddress: string
  /** Address and port in the format of stored messages. */
  readonly remoteHost: Buffer
  readonly outbox: Pick<Outbox, 'bytes' | 'claim' | 'commit' | 'write'>
  /** Its socket is closed, but requests are still made in its name. */
  readonly lingers?: boolean
  /** Offers the frame again that was not taken, and reads on. */
  resume(): void
  close(reason: string): void
  /** The leader, to which this node hands on requests, says something to one of its clients. */
  onLeaderRequest?(command: RemotingCommand): void
}

/** The connections of this thread by id, or those of network workers. */
export interface ConnectionFinder {
  get(id: number): ClientConnection | undefined
}
