/** What a restore can find out before it changes the store. Nothing here writes. */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  lstatSync,
  openSync,
  realpathSync,
  statSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { isWithin, LedgerError } from '@ringledger/base'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from '../files/config.ts'
import { peekIdentity } from '../files/identity-file.ts'
import { type BackupFile, type BackupInfo, type Manifest, Part } from './manifest.ts'
import { dataBytesOf } from './old-log-data.ts'
import { ifPresent, namesIn } from './open-segments.ts'
import { readProgress } from './store-reader.ts'

const INDEX_UNIT_BYTES = 32
const MIB: number = 1024 ** 2

function rejection(why: string): LedgerError {
  return new LedgerError('BAD_REQUEST', `${why}; nothing was changed`)
}

/** A replica with another group id is rejected by the Raft group that this store belongs to. */
export function checkGroup(from: string, info: BackupInfo, layout: StoreLayout, disk: Disk): void {
  const identity = peekIdentity(disk, layout)
  if (identity === undefined || identity.groupId === info.groupId) return
  // An upgraded Raft group admits a backup from before it had an id. A restored one does not.
  if (!identity.restored && (identity.groupId === '' || info.groupId === '')) return
  // Restored from this backup in the other mode, and never started.
  const { lastIndex, lastTerm } = readProgress(layout)
  if (identity.groupId === '' && lastIndex === info.lastIndex && lastTerm === info.lastTerm) return
  throw rejection(
    `${from} has group id ${info.groupId || '(none)'}, but the store belongs to ` +
      `${identity.groupId === '' ? 'a new Raft group' : `group id ${identity.groupId}`}, which would reject the ` +
      'restored replica. Use a backup of this Raft group, or restore all replicas as "new-group". ' +
      "To join the backup's Raft group, move the store away first",
  )
}

/** `existing`: the paths that the restore deletes. */
export function checkApart(from: string, existing: readonly string[]): void {
  const parts = Object.values(Part).map((part) => join(from, part))
  const sources = [from, ...parts].filter(existsSync).map((path) => realpathSync(path))
  const holder = existing.find((path) => {
    const real = realpathSync(path)
    return sources.some(
      (source, at) => isWithin(source, real) || (at > 0 && isWithin(real, source)),
    )
  })
  if (holder !== undefined) throw rejection(`${from} is inside the store; move it out of ${holder}`)
}

/** Finds an incomplete copy of a backup without reading it. */
export function checkComplete(from: string, { files }: Manifest): void {
  for (const { part, name, sizeBytes } of files) {
    const path = join(from, part, name)
    const foundBytes = ifPresent(() => statSync(path).size)
    if (foundBytes !== undefined && foundBytes >= sizeBytes) continue
    const found =
      foundBytes === undefined ? 'is missing' : `has ${foundBytes} bytes instead of ${sizeBytes}`
    throw new LedgerError('CORRUPT', `${path} ${found}; use another backup`)
  }
}

/** Each of `places` must be writable, and have space once `existing` is deleted. */
export async function checkTargets(
  from: string,
  { info, files }: Manifest,
  places: Readonly<Record<Part, string | undefined>>,
  existing: readonly string[],
  disk: Pick<Disk, 'freeBytes'>,
): Promise<void> {
  const devices = new Map<number, { directory: string; neededBytes: number }>()
  for (const part of Object.values(Part)) {
    const place = places[part]
    const own = files.filter((file) => file.part === part)
    if (place === undefined || own.length === 0) continue
    let directory = place
    while (!existsSync(directory)) directory = dirname(directory)
    const stats = statSync(directory)
    if (!stats.isDirectory()) throw rejection(`${directory} is not a directory`)
    accessSync(directory, constants.W_OK)
    const device = devices.getOrInsertComputed(stats.dev, () => ({ directory, neededBytes: 0 }))
    for (const file of own) device.neededBytes += await restoredBytesOf(from, file)
    if (part === Part.STATE)
      device.neededBytes += (info.lastIndex - info.firstIndex + 1) * INDEX_UNIT_BYTES
  }
  for (const { directory, neededBytes } of devices.values()) {
    checkSpace(directory, neededBytes, existing, disk)
  }
}

/** `directory` must have this space once `existing` is deleted. */
export function checkSpace(
  directory: string,
  neededBytes: number,
  existing: readonly string[],
  disk: Pick<Disk, 'freeBytes'>,
): void {
  const { dev } = statSync(directory)
  const freeBytes = existing.reduce(
    (sum, path) => sum + usedBytesOf(path, dev),
    disk.freeBytes(directory),
  )
  if (freeBytes >= neededBytes) return
  throw new LedgerError(
    'DISK_FULL',
    `the restore needs ${Math.ceil(neededBytes / MIB)} MiB in ${directory}, but would have ` +
      `${Math.floor(freeBytes / MIB)} MiB. Add disk space; nothing was changed`,
  )
}

/** A backup of 0.2.0 includes the padding of the old commit log, which is restored as holes. */
async function restoredBytesOf(
  from: string,
  { part, name, sizeBytes }: BackupFile,
): Promise<number> {
  if (part !== Part.OLD_LOG) return sizeBytes
  const path = join(from, part, name)
  const descriptor = openSync(path, 'r')
  try {
    return await dataBytesOf({ path, descriptor, sizeBytes })
  } finally {
    closeSync(descriptor)
  }
}

/** The space that deleting `path` frees on the device `dev`. */
function usedBytesOf(path: string, dev: number): number {
  const stats = lstatSync(path)
  if (!stats.isDirectory()) return stats.dev === dev && stats.nlink === 1 ? stats.blocks * 512 : 0
  return namesIn(path).reduce((sum, name) => sum + usedBytesOf(join(path, name), dev), 0)
}
