/** For RingLedger's own packages. This entry point is not published. */
export { ALL_CAPABILITIES, Capability } from './capabilities.ts'
export { limitHttpConnections } from './http-limit.ts'
export { GUARANTEED_BYTES, MemoryBudget, Share } from './memory/memory-budget.ts'
export { type Claim, type Reservations, ThreadMemory } from './memory/reservations.ts'
