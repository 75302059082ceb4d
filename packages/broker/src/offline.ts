/** What commands do to the store of a stopped broker. It loads none of the threads. */

export type { BackupInfo, SurvivorReport } from '@ringledger/io'
export {
  type BuilderMark,
  type BuiltStore,
  PlainStoreBuilder,
  type PlainStoreBuilderOptions,
  StoppedQueues,
} from '@ringledger/store/offline'
export {
  type BucketRestorePlan,
  bucketArgumentsOf,
  restoreBrokerFromBucket,
} from './process/bucket-restore.ts'
export {
  backupBroker,
  confirmBrokerMoved,
  forceBroker,
  restoreBroker,
  topicsWithHistory,
} from './process/disaster-recovery.ts'
export * from './process/fenced-store.ts'
export { promoteStore } from './process/promotion.ts'
export type { SiteReport } from './service/common/context/site.ts'
export { passedPopsIn } from './service/consuming/pop/records/passed-pops.ts'
