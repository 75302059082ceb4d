/** Work on the files of a stopped broker. */
export { StateFiles } from './state/state-files.ts'
export { StoppedQueues } from './store/queues/stopped-queues.ts'
export {
  type BuilderMark,
  type BuiltStore,
  PlainStoreBuilder,
  type PlainStoreBuilderOptions,
} from './store/rollback/plain-store-builder.ts'
