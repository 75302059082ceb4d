/** The read-only subset of `index.ts`, which loads faster. */

export { JoinedLog } from './files/joined-log.ts'
export { PlainLogReader } from './files/log-reader.ts'
export { isQueueEndRow, parseQueueEnds, QUEUE_ENDS_FILE } from './state/queue-ends.ts'
export { parseListings, QUEUE_LISTINGS_FILE, type QueueListing } from './state/queue-listing.ts'
export { TAKEN_OVER_FILE } from './state/table-files.ts'
