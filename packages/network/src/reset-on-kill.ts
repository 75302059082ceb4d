/**
 * Lets clients detect immediately that this process was killed. The kernel would close its
 * connections gracefully, and RocketMQ's Java client up to 4.9 would keep waiting for responses: 3
 * s for a send, 30 s for a pull. A linger time of zero makes the kernel reset the connections
 * instead. Invariant: connections that this process closes itself are closed gracefully, so that
 * their last bytes arrive, unless it calls `reset`.
 *
 * This uses the C library, which Node.js can call from 26.1. On other versions and systems, these
 * functions do nothing.
 */
import type { Socket } from 'node:net'
import { systemFunction } from '@ringledger/base'

/** As on all processors for which Node.js is published. */
const SOL_SOCKET = 1
const SO_LINGER = 13
/** `struct linger`: on or off, and the time. */
const LINGER_BYTES = 8

type SetLinger = (fd: number, isOn: boolean) => void

let setLinger: SetLinger | undefined
let isLoaded = false

/** The connection is reset if the process is killed. */
export function resetWhenKilled(socket: Socket): void {
  lingerFunction()?.(descriptorOf(socket), true)
}

/** Call it before such a socket is closed. */
export function closeInOrder(socket: Socket): void {
  lingerFunction()?.(descriptorOf(socket), false)
}

/** Resets the connection, so that the other side fails its pending requests. */
export function reset(socket: Socket): void {
  if (socket.destroyed) return
  // Node.js resets only plain sockets that are established and not shutting down.
  if ('encrypted' in socket || socket.connecting || socket.writableEnded) {
    resetWhenKilled(socket)
    socket.destroy()
  } else socket.resetAndDestroy()
}

function descriptorOf(socket: Socket): number {
  const { _handle } = socket as unknown as { _handle?: { fd?: number } | null }
  return _handle?.fd ?? -1
}

function lingerFunction(): SetLinger | undefined {
  if (!isLoaded) setLinger = loadSetLinger()
  isLoaded = true
  return setLinger
}

function loadSetLinger(): SetLinger | undefined {
  const setsockopt = systemFunction('setsockopt', {
    arguments: ['i32', 'i32', 'i32', 'buffer', 'u32'],
    return: 'i32',
  })
  if (setsockopt === undefined) return undefined
  const option = Buffer.alloc(LINGER_BYTES)
  return (fd, isOn) => {
    if (fd < 0) return
    option.writeInt32LE(isOn ? 1 : 0, 0)
    setsockopt(fd, SOL_SOCKET, SO_LINGER, option, LINGER_BYTES)
  }
}
