/** For RingLedger's own packages of the same version; no public API. */

export * from './backup/fenced-store.ts'
export * from './backup/machine-snapshot.ts'
export { restoreFromLog } from './backup/restore-log.ts'
export { entriesAfterFork } from './entries/after-fork.ts'
export { readFence, saveFence } from './files/fence-file.ts'
export { peekIdentity } from './files/identity-file.ts'
export { nothingToSupersede, type Supersede } from './store/new-group.ts'
