/** What a thread without sockets needs, so that it loads no more of this package. */
export { isEncodable } from './group/requests.ts'
export * from './group/timetable.ts'
export { GUARANTEED_BYTES, MemoryBudget, Share } from './memory/memory-budget.ts'
