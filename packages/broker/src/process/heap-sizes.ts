/**
 * Sizes the young generations of the broker thread and of the threads with client sockets. Their
 * requests wait for a commit, and in a small young generation they would be copied and promoted
 * meanwhile. Invariant: together they grow by less than half of the memory for clients, which
 * follows the memory limit. V8 uses the space only under load.
 */
import { YOUNG_GENERATION_MIB } from '@ringledger/base'

const MIB = 1024 * 1024
/** A broker with the smallest budget for clients has no memory to spare. */
const SMALL_BUDGET_MIB = 96
const MAX_YOUNG_GENERATION_MIB = 48

/** `networkThreads`: 0 if the core thread has the sockets. */
export function youngGenerationMibOf(clientMemoryBytes: number, networkThreads: number): number {
  const spareMib = Math.max(0, clientMemoryBytes / MIB - SMALL_BUDGET_MIB) / 2
  const shareMib = spareMib / (1 + Math.max(1, networkThreads))
  // V8 would round other sizes up to the next of these.
  const doublings = Math.floor(Math.log2(1 + shareMib / YOUNG_GENERATION_MIB))
  return Math.min(MAX_YOUNG_GENERATION_MIB, YOUNG_GENERATION_MIB * 2 ** doublings)
}
