/**
 * Settings of old RocketMQ releases, which are still in tutorials and in files copied from them.
 */

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { ConfigEntry, ConfigRemarks } from '@ringledger/base'
import type { BrokerKeys } from '@ringledger/settings'
import { expandPath, type PathVariables } from './paths.ts'
import { type ConfigSource, writtenEntry } from './source.ts'

const OLD_COMMIT_LOG_SIZE = 'mapedFileSizeCommitLog'
const OLD_QUEUE_SIZE = 'mapedFileSizeConsumeQueue'

/** Spellings that RocketMQ reads up to 4.5.1. Later releases ignore them silently. */
const NEW_SPELLING: ReadonlyMap<string, string> = new Map([
  [OLD_COMMIT_LOG_SIZE, 'mappedFileSizeCommitLog'],
  [OLD_QUEUE_SIZE, 'mappedFileSizeConsumeQueue'],
  ['isEnableBatchPush', 'enableBatchPush'],
])

/** Paths that could be set up to 3.x. Since then they derive from `storePathRootDir`. */
const BELOW_ROOT: ReadonlyMap<string, string> = new Map([
  ['storePathConsumeQueue', 'consumequeue'],
  ['storePathIndex', 'index'],
  ['storeCheckpoint', 'checkpoint'],
  ['storeCheckPoint', 'checkpoint'],
  ['abortFile', 'abort'],
])

/** Returns the entries in today's spelling, without those that `checkStorePaths` reads. */
export function withNewSpelling(source: ConfigSource, remarks: ConfigRemarks): ConfigEntry[] {
  return source.entries.flatMap((entry) => {
    if (BELOW_ROOT.has(entry.key)) return []
    const key = NEW_SPELLING.get(entry.key)
    if (key === undefined) return entry
    const counts = writtenEntry(source, key) === undefined
    const note = counts ? 'which RocketMQ expects since 4.5.2' : 'which takes precedence'
    const message = `"${entry.key}" is the old spelling of "${key}", ${note}`
    remarks.warnings.push({ line: entry.line, message })
    return counts ? { ...entry, key } : []
  })
}

/** Warns about each configured path that differs from the one in use. */
export function checkStorePaths(
  source: ConfigSource,
  root: string,
  variables: PathVariables,
  remarks: ConfigRemarks,
): void {
  for (const [key, name] of BELOW_ROOT) {
    const written = writtenEntry(source, key)
    const place = join(root, name)
    if (written === undefined || expandPath(written.value, variables) === place) continue
    const message = `${key}=${written.value} has no effect: as in RocketMQ since 4.0 it is ${place}`
    remarks.warnings.push({ line: written.line, message })
  }
}

/**
 * RocketMQ ignores the old spellings since 4.5.2, so existing files can have another size. That
 * size cannot change any more, and takes precedence.
 */
export function keepFileSizes(
  keys: BrokerKeys,
  source: ConfigSource,
  remarks: ConfigRemarks,
): void {
  const queues = (): string[] => {
    const root = join(keys.storePathRootDir, 'consumequeue')
    return names(root).flatMap((topic) =>
      names(join(root, topic)).map((queue) => join(root, topic, queue)),
    )
  }
  const logs = (): string[] => {
    return [...keys.storePathCommitLog.split(','), keys.storePathDLedgerCommitLog]
  }
  const sized = [
    [OLD_COMMIT_LOG_SIZE, 'mappedFileSizeCommitLog', logs],
    [OLD_QUEUE_SIZE, 'mappedFileSizeConsumeQueue', queues],
  ] as const
  for (const [oldKey, key, directories] of sized) {
    const written = writtenEntry(source, oldKey)
    if (written === undefined || writtenEntry(source, key) !== undefined) continue
    const sizeBytes = fileSizeIn(directories(), keys[key])
    if (sizeBytes === keys[key]) continue
    const message =
      `${oldKey}=${written.value} is not the size of the existing files; write ` +
      `${key}=${sizeBytes}, which is used`
    remarks.warnings.push({ line: written.line, message })
    keys[key] = sizeBytes
  }
}

/**
 * Only the last file of a directory may be shorter, so that a single file can only prove a size too
 * small.
 */
function fileSizeIn(directories: readonly string[], expectedBytes: number): number {
  let longestBytes = expectedBytes
  for (const directory of directories) {
    const files = names(directory).filter((name) => /^\d{20}$/.test(name))
    if (files.length === 0) continue
    const sizeBytes = statSync(join(directory, files[0]!)).size
    if (files.length > 1) return sizeBytes
    longestBytes = Math.max(longestBytes, sizeBytes)
  }
  return longestBytes
}

function names(directory: string): string[] {
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true) return []
  return readdirSync(directory).sort()
}
