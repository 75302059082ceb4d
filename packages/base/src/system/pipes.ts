/** Anonymous pipes, which Node.js opens only to child processes. Only on Linux. */
import { systemFunction } from './system-function.ts'

const O_NONBLOCK = 0o4000
const O_CLOEXEC = 0o2000000
const F_DUPFD_CLOEXEC = 1030

/** Undefined where there is no such call, or no free descriptor. Neither end blocks. */
export function openPipe(): { readEnd: number; writeEnd: number } | undefined {
  const pipe = systemFunction('pipe2', { arguments: ['buffer', 'i32'], return: 'i32' })
  const ends = new Int32Array(2)
  if (pipe?.(Buffer.from(ends.buffer), O_NONBLOCK | O_CLOEXEC) !== 0) return undefined
  return { readEnd: ends[0] as number, writeEnd: ends[1] as number }
}

/** Another descriptor for the same pipe. Undefined if none is free. */
export function copyDescriptor(descriptor: number): number | undefined {
  const control = systemFunction('fcntl', { arguments: ['i32', 'i32', 'i32'], return: 'i32' })
  const copy = Number(control?.(descriptor, F_DUPFD_CLOEXEC, 0) ?? -1)
  return copy < 0 ? undefined : copy
}
