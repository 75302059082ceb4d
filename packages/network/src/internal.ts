/** For RingLedger's own packages. This entry point is not published. */
export { limitHttpConnections } from './http-limit.ts'
export { GUARANTEED_BYTES, MemoryBudget, Share } from './memory/memory-budget.ts'
export { type Claim, type Reservations, ThreadMemory } from './memory/reservations.ts'
