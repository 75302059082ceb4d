/**
 * The empty files `ringledger-unsynced-BOOT_ID`. Invariant: a replica acknowledges unsynced entries
 * only while the marker of the current boot is durable. A marker of another boot therefore shows a
 * power loss, and stays until the replica has caught up.
 */
import { join } from 'node:path'
import { readBootId } from '../disk/boot-id.ts'
import { type Disk, OpenMode } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'

const PREFIX = 'ringledger-unsynced-'

export class UnsyncedMarkers {
  readonly #disk: Disk
  readonly #directory: string
  readonly #own: string
  readonly #earlier: string[]

  /** Call it after recovery, which has synced what a killed process left in the page cache. */
  constructor(disk: Disk, { directory, asyncFlush }: StoreLayout) {
    this.#disk = disk
    this.#directory = directory
    this.#own = PREFIX + readBootId(disk)
    const names = disk.list(directory).filter((name) => name.startsWith(PREFIX))
    this.#earlier = names.filter((name) => name !== this.#own)
    if (!asyncFlush) this.removeOwn()
    else if (!names.includes(this.#own)) {
      disk.open(join(directory, this.#own), OpenMode.CREATE).close()
      disk.syncDirectory(directory)
    }
  }

  get hasLostPower(): boolean {
    return this.#earlier.length > 0
  }

  /** Everything that was acknowledged is synced. */
  removeOwn(): void {
    this.#remove(this.#own)
  }

  /** The replica has everything that is committed. */
  removeEarlier(): void {
    for (const name of this.#earlier.splice(0)) this.#remove(name)
  }

  #remove(name: string): void {
    const path = join(this.#directory, name)
    if (!this.#disk.exists(path)) return
    this.#disk.remove(path)
    this.#disk.syncDirectory(this.#directory)
  }
}
