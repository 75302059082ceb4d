/** A memory budget for tests. */
import { MemoryBudget, ThreadMemory } from '@ringledger/network'
import { allocateClientMemory } from '../shared/client-memory.ts'

export function testMemory(sizeBytes?: number): ThreadMemory {
  return new ThreadMemory(new MemoryBudget(allocateClientMemory(sizeBytes)))
}
