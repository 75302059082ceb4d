/** Finds the files of a plain commit log: each is named by the position of its first byte. */
import { existsSync, lstatSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { withDescriptor } from '@ringledger/base'
import { offsetOfFileName } from '@ringledger/protocol'
import type { PlainLogFile } from '../plain-log.ts'

/**
 * `directories`: storePathCommitLog; several are joined by commas, as RocketMQ has it. Oldest
 * first.
 */
export function plainLogFiles(directories: string): PlainLogFile[] {
  const files: PlainLogFile[] = []
  for (const directory of directories.split(',')) {
    if (!existsSync(directory)) continue
    for (const name of withDescriptor(() => readdirSync(directory))) {
      const position = offsetOfFileName(name)
      if (position === undefined) continue
      const path = join(directory, name)
      const sizeBytes = sizeOf(path)
      if (sizeBytes !== undefined) files.push({ path, position, sizeBytes })
    }
  }
  return files.sort((left, right) => left.position - right.position)
}

/**
 * Undefined if another thread has deleted the file since the listing, as retention does.
 * @throws Error for a link to a missing file, whose messages may be on a disk that is not mounted
 */
function sizeOf(path: string): number | undefined {
  try {
    return statSync(path).size
  } catch (error) {
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) throw error
    return undefined
  }
}

/** The directory for a file of this name: the one that contains it, or else the first. */
export function directoryFor(directories: string, name: string): string {
  const all = directories.split(',')
  return all.find((directory) => existsSync(join(directory, name))) ?? (all[0] as string)
}

/** Position behind the file's last byte. */
export function fileEnd({ position, sizeBytes }: PlainLogFile): number {
  return position + sizeBytes
}
