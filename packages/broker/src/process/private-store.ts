/** A store has messages and secret keys. Invariant: it is private before any of them is written. */
import { isWithin, makePrivate, makePrivateOnWindows, onDisk } from '@ringledger/base'
import type { NodeSettings } from '@ringledger/settings'

function directoriesOf(settings: NodeSettings): string[] {
  const { storePathRootDir, storePathDLedgerCommitLog, storePathCommitLog } = settings
  return [storePathRootDir, storePathDLedgerCommitLog, ...storePathCommitLog.split(',')]
}

/** The directories inside the root inherit its permissions. */
export function makeNewStorePrivate(settings: NodeSettings): void {
  const root = settings.storePathRootDir
  for (const path of directoriesOf(settings)) {
    if (path !== root && isWithin(path, root)) continue
    onDisk(`creation of ${path}`, () => makePrivateOnWindows(path))
  }
}

/** An earlier release, Apache's broker or an operator may have created these directories. */
export function makeStorePrivate(settings: NodeSettings): void {
  makeNewStorePrivate(settings)
  for (const path of directoriesOf(settings)) {
    onDisk(`restriction of ${path} to its owner`, () => makePrivate(path))
  }
}
