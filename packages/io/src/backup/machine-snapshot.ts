/**
 * The snapshot of an application's state machine, as a file beside the log and between replicas.
 * Invariant: after a crash the file is the old snapshot or the new one, and no byte of it is used
 * before its checksum was verified.
 */
import { readFileSync, renameSync, statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { LedgerError } from '@ringledger/base'
import { retryWhileInUse, syncDirectory } from '@ringledger/base/internal'
import { withDiskErrors, writeNewFile } from './copy-file.ts'
import { ifPresent } from './open-segments.ts'

export const SNAPSHOT_FILE = 'ringledger-snapshot'
export const MAX_SNAPSHOT_BYTES: number = 1024 ** 3
const MAGIC = 'RLS1'
const CHECKED_FROM = 8
const HEADER_BYTES = 32

/** The last entry that a state contains. The index is -1 if there is none. */
export interface SnapshotPoint {
  readonly index: number
  readonly term: number
  readonly endPosition: number
}

export interface MachineSnapshot extends SnapshotPoint {
  /** The header and the state. */
  readonly bytes: Buffer
  readonly state: Buffer
}

/** Copies `state`. @throws LedgerError TOO_LARGE */
export function encodeSnapshot(point: SnapshotPoint, state: Uint8Array): MachineSnapshot {
  const limitBytes = MAX_SNAPSHOT_BYTES - HEADER_BYTES
  if (state.length > limitBytes) {
    const text = `a snapshot of ${state.length} bytes is above the limit of ${limitBytes}`
    throw new LedgerError('TOO_LARGE', text)
  }
  const bytes = Buffer.allocUnsafeSlow(HEADER_BYTES + state.length)
  bytes.write(MAGIC)
  bytes.writeBigInt64BE(BigInt(point.index), 8)
  bytes.writeBigInt64BE(BigInt(point.term), 16)
  bytes.writeBigInt64BE(BigInt(point.endPosition), 24)
  bytes.set(state, HEADER_BYTES)
  bytes.writeUInt32BE(crc32(bytes.subarray(CHECKED_FROM)), MAGIC.length)
  return { ...point, bytes, state: bytes.subarray(HEADER_BYTES) }
}

/** @throws LedgerError CORRUPT, which starts with `name` */
export function decodeSnapshot(whole: Uint8Array, name: string): MachineSnapshot {
  const bytes = Buffer.from(whole.buffer, whole.byteOffset, whole.length)
  if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 0, MAGIC.length) !== MAGIC) {
    throw new LedgerError('CORRUPT', `${name} does not have the header of a snapshot`)
  }
  if (bytes.readUInt32BE(MAGIC.length) !== crc32(bytes.subarray(CHECKED_FROM))) {
    throw new LedgerError('CORRUPT', `${name} does not match its checksum`)
  }
  return {
    index: Number(bytes.readBigInt64BE(8)),
    term: Number(bytes.readBigInt64BE(16)),
    endPosition: Number(bytes.readBigInt64BE(24)),
    bytes,
    state: bytes.subarray(HEADER_BYTES),
  }
}

/** Undefined if the replica's directory has none. @throws LedgerError CORRUPT */
export function readSnapshot(directory: string): MachineSnapshot | undefined {
  const path = join(directory, SNAPSHOT_FILE)
  return ifPresent(() => {
    if (statSync(path).size <= MAX_SNAPSHOT_BYTES) return decodeSnapshot(readFileSync(path), path)
    throw new LedgerError('CORRUPT', `${path} is larger than any snapshot`)
  })
}

/** @throws LedgerError DISK_FULL, DISK_FAILED */
export function writeSnapshot(directory: string, { bytes }: MachineSnapshot): Promise<void> {
  const path = join(directory, SNAPSHOT_FILE)
  const draft = `${path}.tmp`
  return withDiskErrors(`write of ${path}`, async () => {
    try {
      await rm(draft, { force: true })
      await writeNewFile(draft, bytes)
      retryWhileInUse(() => renameSync(draft, path))
    } catch (error) {
      // On a full disk, the log needs the space.
      await rm(draft, { force: true })
      throw error
    }
    syncDirectory(directory)
  })
}
