/** What a live migration needs of the plain log: a copy that follows a running Apache master. */

export { withRequestModes } from '@ringledger/upgrade/state'
export { plainLogFiles } from './files/file-list.ts'
export {
  DLedgerClient,
  type DLedgerPeer,
  DLedgerStream,
  plainEndOf,
} from './live/dledger-stream.ts'
export { HaStream } from './live/ha-stream.ts'
export { type CopyLayout, LogCopy } from './live/log-copy.ts'
