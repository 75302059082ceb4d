/** The store's file names and other constants, for threads that do not load the store. */

/** Below storePathRootDir: the dispatch progress of consume queues and key index. */
export const DISPATCH_NOTE = 'ringledger-dispatch'
/** Below storePathRootDir, with `-0` or `-1`: where the consume queues end. */
export const QUEUE_LIST = 'ringledger-queues'
/** Below `config/`: which records the tables there contain. */
export const TABLES_NOTE = 'ringledger-state.json'
/** Below `config/`: which messages of the timer topic are done. */
export const TIMERS_NOTE = 'ringledger-timers.json'

/** The log's first position while the log is being replaced: nothing may be read. */
export const LOG_RESETTING = -1

/** Upper bounds of histogram buckets. */
export const READ_TIME_BOUNDS_MS: readonly number[] = [0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 1_000]
export const MESSAGE_SIZE_BOUNDS: readonly number[] = [
  1_024, 4_096, 524_288, 1_048_576, 2_097_152, 4_194_304,
]

/** The index of the bucket that counts `value`. */
export function bucketOf(value: number, bounds: readonly number[]): number {
  let bucket = 0
  while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket++
  return bucket
}
