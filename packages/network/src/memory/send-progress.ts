/**
 * Tells a slow reader from a stalled one. Node.js reports a write only when all of it is done, and
 * the kernel accepts more only when a third of its buffer of several MiB is free. On Linux, the
 * kernel is therefore asked how many bytes the client has not acknowledged.
 */
import type { Socket } from 'node:net'
import { systemFunction } from '@ringledger/base'

const SIOCOUTQ = 0x5411n

interface WithHandle {
  readonly _handle?: { fd?: number; bytesWritten?: number; writeQueueSize?: number } | null
}

const result = new Int32Array(1)
let ioctl: ReturnType<typeof systemFunction>
let isLoaded = false

/** While a write is blocked, this number changes only if the other side reads. */
export function sendProgressOf(socket: Socket): number {
  const handle = (socket as unknown as WithHandle)._handle
  const { fd = -1, bytesWritten = 0, writeQueueSize = 0 } = handle ?? {}
  return bytesWritten - writeQueueSize - (fd < 0 ? 0 : unacknowledgedBytes(fd))
}

function unacknowledgedBytes(fd: number): number {
  if (!isLoaded) {
    ioctl = systemFunction('ioctl', { arguments: ['i32', 'u64', 'buffer'], return: 'i32' })
    isLoaded = true
  }
  return ioctl?.(fd, SIOCOUTQ, Buffer.from(result.buffer)) === 0 ? (result[0] as number) : 0
}
