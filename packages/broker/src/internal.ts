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
} from '@ringledger/store/plain-store-builder'
export { StoppedQueues } from '@ringledger/store/stopped-queues'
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
export type { FileAccount, Permission } from './service/access/files/acl-yaml.ts'
export type * from './service/timeline/timeline-types.ts'
