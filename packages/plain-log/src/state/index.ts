/** The state that Apache's broker keeps beside its commit log, as a migration needs it. */

export { isDirectory, names } from './config-file.ts'
export { isForeign, keepExpiredQueues, takeOverTables } from './foreign-state.ts'
export { type StateProblem, stateProblems } from './inventory.ts'
export { expiredQueueEnds, readQueueEnds, saveQueueEnds } from './queue-ends.ts'
export { saveOwnListing } from './queue-listing.ts'
export { withRequestModes } from './table-conversion.ts'
export { readTableTexts, saveFromPeers, TAKEN_OVER_FILE, writeTableText } from './table-files.ts'
