/**
 * The interface between the client gate and the fast path: `BulkSends` if the core thread owns the
 * sockets, or `SocketReads`, which passes sends to the core thread, in a network worker.
 */
import type { ClientConnection } from './client-connection.ts'

export interface FastSends {
  /** Whether this replica accepts sends, as last published to this thread. */
  readonly serving: boolean
  /** Whether sends must wait for an election or a leadership transfer. */
  readonly holding: boolean
  /** Whether the last `take` stopped for lack of capacity: the next send has to wait. */
  readonly isFull: boolean
  /**
   * Takes sends from the front of `buffer[start..end)`; returns where the first frame begins that
   * was neither taken nor given to `left`.
   */
  take(
    connection: ClientConnection,
    buffer: Buffer,
    start: number,
    end: number,
    left: DeclinedFrames,
  ): number
  /** Whether waiting sends should be offered again; call it before offering them. */
  canRetry(): boolean
}

/** Gets the frames between fast sends that are for the broker thread. */
export interface DeclinedFrames {
  /** Whether frames with a total of `sizeBytes` fit now. */
  hasCapacityFor(sizeBytes: number): boolean
  leave(connection: ClientConnection, frame: Buffer, start: number, end: number): void
}
