/**
 * What commands need of a stopped broker: its store and its ACL files. Also response types
 * and defaults.
 */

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
export type { FileAccount, Permission } from './service/access/files/acl-yaml.ts'
export type { SiteReport } from './service/common/context/site.ts'
export type * from './service/consuming/timeline/timeline-types.ts'
