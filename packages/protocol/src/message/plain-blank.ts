/**
 * A plain commit log is that of a broker without Raft. When the next message does not fit into one
 * of its files, padding fills the end of the file: an int32 with the size of the padding, an int32
 * magic, and unused bytes.
 */
import { PLAIN_LOG_BLANK_MAGIC } from './layout.ts'

export const PLAIN_LOG_BLANK_BYTES = 8

/** `sizeBytes` is the distance from `at` to the end of the file. */
export function writePlainLogBlank(bytes: Buffer, at: number, sizeBytes: number): void {
  bytes.writeInt32BE(sizeBytes, at)
  bytes.writeInt32BE(PLAIN_LOG_BLANK_MAGIC, at + 4)
}

/** Whether there is padding of this size at `at`. Its first 8 bytes must be in `bytes`. */
export function isPlainLogBlank(bytes: Buffer, at: number, sizeBytes: number): boolean {
  return bytes.readInt32BE(at + 4) === PLAIN_LOG_BLANK_MAGIC && bytes.readInt32BE(at) === sizeBytes
}
