/** The body checksum and chained checksum of a log entry. */
import { readInt32, writeInt32 } from './bytes'
import { continueCrc, crc32 } from './crc32'

export const ENTRY_HEADER_BYTES: u32 = 48

/** Of the header, chained to that of the entry before. */
export function chainedCrc(entry: usize, previousChainCrc: u32): u32 {
  const head = continueCrc(entry, entry + 36, ~previousChainCrc)
  return ~continueCrc(entry + 40, entry + 48, head)
}

/** Writes both checksums of an entry that is whole but for them; returns the chained one. */
export function sealEntry(entry: usize, previousChainCrc: u32): u32 {
  const body = entry + <usize>ENTRY_HEADER_BYTES
  writeInt32(entry + 40, crc32(body, body + readInt32(entry + 44), 0))
  const chainCrc = chainedCrc(entry, previousChainCrc)
  writeInt32(entry + 36, chainCrc)
  return chainCrc
}
