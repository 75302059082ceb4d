/**
 * Remembers across restarts that peers must prove the secret. Invariant: only a store that has run
 * in its Raft group without that requirement waits for the proofs. An empty, copied or restored one
 * requires them at once, so a stranger cannot pose as an old replica to it.
 */
import { dirname } from 'node:path'
import { logEvent, NO_IDENTITY, type ReplicaIdentity, Standing } from '@ringledger/base'
import { type Disk, DiskError, OpenMode, storeLayout } from '@ringledger/io/readers'
import type { NetworkLog } from '@ringledger/network'
import type { LedgerSettings } from '../shared/settings.ts'

export class SecretRecord {
  /** See `PeerHubOptions`. */
  readonly awaitsProofs: boolean
  readonly #disk: Disk
  readonly #path: string
  readonly #log: NetworkLog

  constructor(
    { secrets, store }: Pick<LedgerSettings, 'secrets' | 'store'>,
    disk: Disk,
    log: NetworkLog,
    { standing, groupId }: ReplicaIdentity = NO_IDENTITY,
  ) {
    this.#disk = disk
    this.#path = storeLayout(store).secretRequiredPath
    this.#log = log
    const isSaved = disk.exists(this.#path)
    this.awaitsProofs = !isSaved && standing !== Standing.new && groupId !== ''
    if (secrets === undefined || secrets.isOptional) {
      // The next upgrade, or the next secret, is rolled out like the first.
      if (isSaved) disk.remove(this.#path)
    } else if (!isSaved && !this.awaitsProofs) this.save()
  }

  /** A full disk must not stop the replica, which is needed to free space. */
  save(): void {
    try {
      this.#disk.open(this.#path, OpenMode.CREATE).close()
      this.#disk.syncDirectory(dirname(this.#path))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const line = `recording that the secret is required failed, so the next start waits for the proofs of all replicas again: ${error.message}`
      logEvent(this.#log, line, 'raft.secret_not_saved', { path: this.#path })
    }
  }
}
