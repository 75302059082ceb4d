/**
 * The snapshot of an application's state machine, as a file beside the log. Replicas transfer the
 * same bytes. Invariants: after a crash the file is the old snapshot or the new one; memory does
 * not depend on its size; reading it from start to end verifies its checksum.
 */
import { close, closeSync, fstatSync, openSync, renameSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'
import { LedgerError, PRIVATE_FILE, retryWhileInUse, syncDirectory } from '@ringledger/base'
import { readAsync, readFully, syncAsync, withDiskErrors, writeFully } from './copy-file.ts'
import { ifPresent } from './open-segments.ts'

export const SNAPSHOT_FILE = 'ringledger-snapshot'
const MAGIC = 'RLS1'
/** The format with sessions. */
const SESSIONS_MAGIC = 'RLS2'
const CHECKED_FROM = 8
const HEADER_BYTES = 32
const LENGTH_BYTES = 4
const MAX_SESSIONS_BYTES: number = 64 * 1024 ** 2
const CHUNK_BYTES: number = 256 * 1024
/** A sync of the log may have to wait for these dirty pages. */
const SYNC_EVERY_BYTES: number = 8 * 1024 ** 2

/** The last entry that a state contains. The index is -1 if there is none. */
export interface SnapshotPoint {
  readonly index: number
  readonly term: number
  readonly endPosition: number
}

/** An open snapshot. It stays readable when a newer one replaces it. */
export class SnapshotFile {
  readonly path: string
  readonly descriptor: number
  readonly sizeBytes: number
  /** Not verified until the file has been read. */
  readonly point: SnapshotPoint
  readonly #checksum: number
  readonly #stateOffset: number
  #checked = { offset: 0, checksum: 0 }
  #reads: Promise<unknown> = Promise.resolve()

  /** Undefined if there is no such file. @throws LedgerError CORRUPT */
  static open(path: string): SnapshotFile | undefined {
    const descriptor = ifPresent(() => openSync(path, 'r'))
    if (descriptor === undefined) return undefined
    try {
      return new SnapshotFile(path, descriptor)
    } catch (error) {
      closeSync(descriptor)
      throw error
    }
  }

  private constructor(path: string, descriptor: number) {
    this.path = path
    this.descriptor = descriptor
    this.sizeBytes = fstatSync(descriptor).size
    const header = Buffer.alloc(HEADER_BYTES + LENGTH_BYTES)
    readFully(descriptor, header, 0, header.length, 0)
    const magic = header.toString('latin1', 0, MAGIC.length)
    const sessionsBytes = magic === MAGIC ? 0 : LENGTH_BYTES + header.readUInt32BE(HEADER_BYTES)
    this.#stateOffset = HEADER_BYTES + sessionsBytes
    const fits = this.#stateOffset <= this.sizeBytes && sessionsBytes <= MAX_SESSIONS_BYTES
    if (!fits || (magic !== MAGIC && magic !== SESSIONS_MAGIC)) {
      throw new LedgerError('CORRUPT', `${path} does not have the header of a snapshot`)
    }
    this.#checksum = header.readUInt32BE(MAGIC.length)
    this.point = {
      index: Number(header.readBigInt64BE(8)),
      term: Number(header.readBigInt64BE(16)),
      endPosition: Number(header.readBigInt64BE(24)),
    }
  }

  get stateBytes(): number {
    return this.sizeBytes - this.#stateOffset
  }

  /** `onChecked` may throw to stop it. @throws LedgerError CORRUPT */
  async verify(onChecked?: (sizeBytes: number) => void): Promise<void> {
    const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES)
    for (let offset = 0; offset < this.sizeBytes; offset += CHUNK_BYTES) {
      const chunk = await this.#fill(buffer.subarray(0, this.sizeBytes - offset), offset)
      onChecked?.(chunk.length)
    }
  }

  /** Empty if there are none. Call it before `chunks`. */
  async sessions(): Promise<string> {
    return (await this.read(0, this.#stateOffset)).toString('utf8', HEADER_BYTES + LENGTH_BYTES)
  }

  /** The application's bytes. The caller may keep the chunks. */
  async *chunks(): AsyncGenerator<Buffer, void, undefined> {
    for (let offset = this.#stateOffset; offset < this.sizeBytes; offset += CHUNK_BYTES) {
      yield await this.read(offset, CHUNK_BYTES)
    }
  }

  /** @throws LedgerError CORRUPT instead of the last part, if all were read in order */
  read(offset: number, maxBytes: number): Promise<Buffer> {
    const sizeBytes = Math.max(0, Math.min(maxBytes, this.sizeBytes - offset))
    return this.#fill(Buffer.allocUnsafeSlow(sizeBytes), offset)
  }

  /** In the background, because the last descriptor of a replaced file frees all its blocks. */
  close(): void {
    void this.#reads.then(() => close(this.descriptor, () => {}))
  }

  async #fill(target: Buffer, offset: number): Promise<Buffer> {
    const read = readAsync(this.descriptor, target, 0, target.length, offset)
    this.#reads = Promise.allSettled([this.#reads, read]).then(() => {})
    if ((await read).bytesRead < target.length) throw this.#corrupt()
    if (offset === 0) this.#checked = { offset, checksum: 0 }
    if (offset !== this.#checked.offset) return target
    const checksum = crc32(target.subarray(offset === 0 ? CHECKED_FROM : 0), this.#checked.checksum)
    const end = offset + target.length
    if (end === this.sizeBytes && checksum !== this.#checksum) throw this.#corrupt()
    this.#checked = { offset: end, checksum }
    return target
  }

  #corrupt(): LedgerError {
    return new LedgerError('CORRUPT', `${this.path} does not match its checksum`)
  }
}

export interface SnapshotDraft {
  readonly path: string
  write(bytes: Uint8Array, offset: number): Promise<void>
  truncate(sizeBytes: number): Promise<void>
}

export function removeDraft(directory: string): Promise<void> {
  return rm(join(directory, `${SNAPSHOT_FILE}.tmp`), { force: true })
}

/** Replaces the replica's snapshot; see `replaceFile`. */
export function replaceSnapshot<Value>(
  directory: string,
  fill: (draft: SnapshotDraft) => Promise<Value>,
): Promise<Value> {
  return replaceFile(join(directory, SNAPSHOT_FILE), fill)
}

/**
 * Replaces `target` durably with what `fill` writes, unless that throws.
 * @throws LedgerError DISK_FULL, DISK_FAILED
 */
export function replaceFile<Value>(
  target: string,
  fill: (draft: SnapshotDraft) => Promise<Value>,
): Promise<Value> {
  const path = `${target}.tmp`
  return withDiskErrors(`write of ${target}`, async () => {
    await rm(path, { force: true })
    try {
      const value = await writeDraft(path, fill)
      // Freeing the blocks of a large file takes too long for the application's thread.
      await rename(path, target).catch(() => retryWhileInUse(() => renameSync(path, target)))
      syncDirectory(dirname(target))
      return value
    } catch (error) {
      // On a full disk, the log needs the space.
      await rm(path, { force: true })
      throw error
    }
  })
}

async function writeDraft<Value>(
  path: string,
  fill: (draft: SnapshotDraft) => Promise<Value>,
): Promise<Value> {
  const file = await open(path, 'wx', PRIVATE_FILE)
  let unsyncedBytes = 0
  const write = async (bytes: Uint8Array, offset: number): Promise<void> => {
    await writeFully(file, bytes, offset)
    unsyncedBytes += bytes.length
    if (unsyncedBytes < SYNC_EVERY_BYTES) return
    unsyncedBytes = 0
    await syncAsync(file.fd)
  }
  try {
    const value = await fill({ path, write, truncate: (sizeBytes) => file.truncate(sizeBytes) })
    await syncAsync(file.fd)
    return value
  } finally {
    await file.close()
  }
}

/**
 * Requests the first chunk synchronously, and copies each before it requests the next. Returns the
 * size of the file.
 */
export async function writeSnapshot(
  draft: SnapshotDraft,
  head: SnapshotPoint & { readonly sessions: string },
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  signal?: AbortSignal,
): Promise<number> {
  const header = headerOf(head, Buffer.from(head.sessions))
  const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  let checksum = crc32(header.subarray(CHECKED_FROM))
  let offset = header.length
  let filledBytes = 0
  const flush = async (): Promise<void> => {
    signal?.throwIfAborted()
    const bytes = buffer.subarray(0, filledBytes)
    checksum = crc32(bytes, checksum)
    await draft.write(bytes, offset)
    offset += filledBytes
    filledBytes = 0
  }
  for await (const chunk of chunks) {
    signal?.throwIfAborted()
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + CHUNK_BYTES - filledBytes)
      buffer.set(part, filledBytes)
      filledBytes += part.length
      at += part.length
      if (filledBytes === CHUNK_BYTES) await flush()
    }
  }
  if (filledBytes > 0) await flush()
  header.writeUInt32BE(checksum, MAGIC.length)
  await draft.write(header, 0)
  return offset
}

function headerOf({ index, term, endPosition }: SnapshotPoint, sessions: Buffer): Buffer {
  const hasSessions = sessions.length > 0
  const header = Buffer.alloc(HEADER_BYTES + (hasSessions ? LENGTH_BYTES + sessions.length : 0))
  header.write(hasSessions ? SESSIONS_MAGIC : MAGIC)
  header.writeBigInt64BE(BigInt(index), 8)
  header.writeBigInt64BE(BigInt(term), 16)
  header.writeBigInt64BE(BigInt(endPosition), 24)
  if (hasSessions) header.set(sessions, header.writeUInt32BE(sessions.length, HEADER_BYTES))
  return header
}
