/** The store time of a log entry, whose body is a message. */
import {
  ENTRY_HEADER_BYTES,
  entrySize,
  getInt64,
  MIN_MESSAGE_BYTES,
  SYS_FLAG_AT,
  storeTimestampAt,
} from '@ringledger/protocol'

/** For a verified entry at `offset`; 0 for one without a message, as Apache's DLedger writes. */
export function storedMsOf(view: DataView, offset: number): number {
  if (entrySize(view, offset) < ENTRY_HEADER_BYTES + MIN_MESSAGE_BYTES) return 0
  const message = offset + ENTRY_HEADER_BYTES
  const storedMs = getInt64(view, message + storeTimestampAt(view.getInt32(message + SYS_FLAG_AT)))
  return Number.isSafeInteger(storedMs) ? Math.max(0, storedMs) : 0
}

/** For messages: with its zone, and as `--until` accepts it. */
export function timeOf(wallMs: number): string {
  return new Date(wallMs).toJSON() ?? `${wallMs}`
}
