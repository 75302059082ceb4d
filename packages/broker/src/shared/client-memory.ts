/**
 * The size of a broker's memory budget for clients, and the rule for responses on their way between
 * threads. Invariant: the socket's thread releases exactly what the broker thread has counted,
 * also if the connection has closed meanwhile.
 */
import { MemoryBudget, Share } from '@ringledger/network/shared'

/** For settings that were not derived from a host's memory, as in tests. */
const USUAL_BYTES = 256 * 1024 * 1024
/** Of requests, and of responses. The rest is for deferred requests. */
const MAIN_SHARE_RATIO = 3 / 8
/** The ring bounds shorter responses, which thus cost no atomic operation. */
const MIN_COUNTED_BYTES = 1024

export const NO_MEMORY_REMARK =
  "messages are held back: unread responses use up the broker's memory for this client"

export function allocateClientMemory(wantedBytes = 0): SharedArrayBuffer {
  const sizeBytes = wantedBytes || USUAL_BYTES
  const shareBytes = Math.floor(sizeBytes * MAIN_SHARE_RATIO)
  return MemoryBudget.allocate(shareBytes, shareBytes, sizeBytes - 2 * shareBytes)
}

/** `changeBytes`: the size of a response that enters a ring, or minus that when it leaves. */
export function countInRing(
  budget: MemoryBudget | undefined,
  connectionId: number,
  changeBytes: number,
): void {
  if (Math.abs(changeBytes) < MIN_COUNTED_BYTES) return
  budget?.add(Share.RESPONSES, connectionId, changeBytes)
}
