/**
 * `manifest.json`, which describes a backup. Invariant: it is written last, so a
 * directory with a valid manifest is a complete backup.
 */
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { copyFile, hashFile, type Meter, sha256Of } from './copy-file.ts'
import { ifPresent } from './open-segments.ts'

export const MANIFEST = 'manifest.json'
const FORMAT = 1
/** The format of a backup that has files with `lengthBytes`. */
const TRIMMED_FORMAT = 2

/** The directories of a backup. */
export const Part = {
  /** Segments of the Raft log. The last one ends with the last entry. */
  LOG: 'log',
  /** Term, vote, membership configuration and identity. */
  STATE: 'state',
  /** A broker's `config/`. */
  TABLES: 'config',
  /** A broker's commit log from before DLedger mode. */
  OLD_LOG: 'commitlog',
} as const
export type Part = (typeof Part)[keyof typeof Part]

export interface BackupFile {
  readonly part: Part
  readonly name: string
  readonly sizeBytes: number
  readonly sha256: string
  /** The length of the restored file, if its padding is not in the backup. */
  readonly lengthBytes?: number
}

/** Describes the contents of a backup. */
export interface BackupInfo {
  /** When the backup was started, in ISO 8601. */
  readonly createdAt: string
  /** The replica from which it was taken. */
  readonly selfId: string
  /** Empty if the replica's Raft group had no id yet. */
  readonly groupId: string
  /** Empty unless it is the backup of a broker. */
  readonly brokerName: string
  readonly segmentBytes: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly endPosition: number
  /**
   * Entries that the replica had when the backup was started, but had not recorded as committed.
   * They are not in the backup, although some may have been acknowledged.
   */
  readonly omittedEntries: number
  readonly sizeBytes: number
}

export interface Manifest {
  readonly info: BackupInfo
  readonly files: readonly BackupFile[]
}

export function formatManifest({ info, files }: Manifest): Buffer {
  const isTrimmed = files.some(({ lengthBytes }) => lengthBytes !== undefined)
  const content = { format: isTrimmed ? TRIMMED_FORMAT : FORMAT, info, files }
  const sha256 = sha256Of(JSON.stringify(content))
  return Buffer.from(`${JSON.stringify({ ...content, sha256 }, null, 2)}\n`)
}

/** @throws LedgerError BAD_REQUEST if `directory` is no complete backup, CORRUPT */
export function readManifest(directory: string): Manifest {
  const path = join(directory, MANIFEST)
  const text = ifPresent(() => readFileSync(path, 'utf8'))
  if (text === undefined) {
    const why = existsSync(directory)
      ? `has no ${MANIFEST}: it is not a backup, or the backup was interrupted`
      : 'does not exist'
    throw new LedgerError('BAD_REQUEST', `${directory} ${why}`)
  }
  const { sha256, ...content } = parse(text)
  if (sha256 !== sha256Of(JSON.stringify(content))) {
    throw new LedgerError('CORRUPT', `${path} does not match its checksum; use another backup`)
  }
  if (content.format !== FORMAT && content.format !== TRIMMED_FORMAT) {
    const found = `${path} has format ${content.format}, which this release cannot read`
    throw new LedgerError('BAD_REQUEST', `${found}; restore it with the release that wrote it`)
  }
  const manifest = content as unknown as Manifest
  if (!Array.isArray(manifest.files) || !manifest.files.every(isPlainFile)) {
    throw new LedgerError('CORRUPT', `${path} lists a file outside of the backup`)
  }
  return manifest
}

function parse(text: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(text) }
  } catch {
    return {}
  }
}

function isPlainFile({ part, name }: BackupFile): boolean {
  return Object.values(Part).includes(part) && /^(?!\.\.?$)[^/\\\0]+$/.test(name)
}

export function sumOfSizes(files: readonly { readonly sizeBytes: number }[]): number {
  return files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

/**
 * Compares a file of the backup in `directory` with its checksum, and copies it if there is a
 * `target`. @throws LedgerError CORRUPT
 */
export async function checkFile(
  directory: string,
  { part, name, sizeBytes, sha256 }: BackupFile,
  meter: Meter,
  target?: { readonly path: string; readonly lengthBytes: number },
): Promise<void> {
  const path = join(directory, part, name)
  const descriptor = ifPresent(() => openSync(path, 'r'))
  if (descriptor === undefined) {
    throw new LedgerError('CORRUPT', `${path} is missing; use another backup`)
  }
  try {
    const source = { path, descriptor, sizeBytes }
    const found = await (target === undefined
      ? hashFile(source, meter)
      : copyFile(source, target.path, target.lengthBytes, meter))
    if (found === sha256) return
    throw new LedgerError('CORRUPT', `${path} does not match its checksum; use another backup`)
  } finally {
    closeSync(descriptor)
  }
}
