/**
 * Reads a socket directly into a buffer that is kept, which avoids a new buffer for each read. Node
 * offers this (`onread`) only for sockets that connect themselves. The handle of an accepted socket
 * is therefore moved to a new socket, by means of Node's private field `_handle`.
 */
import { Socket } from 'node:net'
import { type ConnectionOptions, connect } from 'node:tls'

/** Receives the bytes of a socket. */
export interface ByteTaker {
  place(): Buffer
  /**
   * Bytes were written to the buffer that `place` returned. Return false to stop reading until
   * `resume`.
   */
  received(sizeBytes: number): boolean
  /** Bytes are in `chunk`. Return false to stop reading until `resume`. */
  feed(chunk: Buffer): boolean
}

interface WithHandle {
  _handle: unknown
}

/**
 * Replaces `accepted`, a socket from a server with `pauseOnConnect`. From now on, use only the
 * returned socket, also for errors and 'close'.
 */
export function readAccepted(accepted: Socket, taker: ByteTaker): Socket {
  const handle = (accepted as unknown as WithHandle)._handle
  // A connection to the group address may have been closed while it waited for a leader.
  if (!handle) return accepted
  ;(accepted as unknown as WithHandle)._handle = null
  const socket = new Socket({ handle, onread: onread(taker) } as never)
  // Without its handle, this closes no connection, but removes it from the server's count.
  accepted.destroy()
  return socket
}

export interface DialTarget {
  readonly host: string
  readonly port: number
}

/**
 * A socket that connects and reads into the buffer of `taker`. With `tls`, what is read and written
 * travels encrypted. `onOpen` is called when bytes can be written.
 */
export function dialSocket(
  taker: ByteTaker,
  { host, port }: DialTarget,
  onOpen: () => void,
  tls?: ConnectionOptions,
): Socket {
  if (tls === undefined) {
    const socket = new Socket({ onread: onread(taker) } as never)
    return socket.connect({ host, port }, onOpen)
  }
  return connect({ ...tls, host, port, onread: onread(taker) } as ConnectionOptions, onOpen)
}

function onread(taker: ByteTaker): object {
  return {
    buffer: () => taker.place(),
    callback: (sizeBytes: number) => taker.received(sizeBytes),
  }
}

/**
 * Copies incoming data. For sockets that cannot read into a supplied buffer, such as TLS sockets.
 */
export function readByEvents(socket: Socket, taker: ByteTaker): void {
  socket.on('data', (chunk: Buffer) => {
    if (!taker.feed(chunk)) socket.pause()
  })
  socket.resume()
}
