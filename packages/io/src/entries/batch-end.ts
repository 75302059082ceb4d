/**
 * Finds where whole entries end in bytes that were read from the log, by their headers alone.
 * Invariant: any bytes are safe here, and nothing is verified: the caller checks the entries.
 */
import {
  BLANK_HEADER_BYTES,
  ENTRY_HEADER_BYTES,
  entryIndex,
  entryMagic,
  entrySize,
  MAGIC_BLANK,
  MAGIC_NORMAL,
} from '@ringledger/protocol'

export interface BatchEnd {
  /** Of the whole entries, with the padding before them; 0 if there is none. */
  readonly sizeBytes: number
  readonly firstIndex: number
  readonly lastIndex: number
  /** Without a whole entry: the bytes to read for the next step. Infinity: a header is corrupt. */
  readonly neededBytes: number
}

/** As many entries from the start of `bytes` as fit into `maxBytes`, but at least one. */
export function findBatchEnd(bytes: Buffer, maxBytes: number): BatchEnd {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const end = { sizeBytes: 0, firstIndex: -1, lastIndex: -1, neededBytes: 0 }
  for (let at = 0; ; at = end.neededBytes) {
    end.neededBytes = at + ENTRY_HEADER_BYTES
    if (at + BLANK_HEADER_BYTES > bytes.length) return end
    const [magic, sizeBytes] = [entryMagic(view, at), entrySize(view, at)]
    const isPadding = magic === MAGIC_BLANK && sizeBytes >= BLANK_HEADER_BYTES
    const isEntry = magic === MAGIC_NORMAL && sizeBytes >= ENTRY_HEADER_BYTES
    end.neededBytes = isPadding || isEntry ? at + sizeBytes : Number.POSITIVE_INFINITY
    if (isPadding) continue
    if (end.neededBytes > bytes.length || (end.sizeBytes > 0 && end.neededBytes > maxBytes))
      return end
    end.lastIndex = entryIndex(view, at)
    if (end.sizeBytes === 0) end.firstIndex = end.lastIndex
    end.sizeBytes = end.neededBytes
  }
}
