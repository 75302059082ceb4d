/** Copies one file and verifies the copy: it is synced, read back and compared by digest. */
import { closeSync, fstatSync, fsyncSync, futimesSync, openSync, readSync } from 'node:fs'
import { LedgerError, onSync, PRIVATE_FILE, writeFully } from '@ringledger/base'
import type { XXHash } from 'xxhash-wasm'
import { hex } from '../check/file-scan.ts'
import type { CopiedFile } from './marker.ts'

const CHUNK_BYTES = 8 * 1024 * 1024

/**
 * Calls `bytesDone` after each chunk. Asynchronous, so that other work can run between chunks.
 * @throws LedgerError DISK_FULL; DISK_FAILED, also if the copy differs from its source
 */
export async function copyVerified(
  name: string,
  from: string,
  to: string,
  newHash: () => XXHash<bigint>,
  bytesDone: (bytes: number) => Promise<void>,
): Promise<CopiedFile> {
  const source = openSync(from, 'r')
  const target = openSync(to, 'w+', PRIVATE_FILE)
  try {
    const { size, mtimeMs, atimeMs } = fstatSync(source)
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const written = newHash()
    let at = 0
    for (let count = 0; ; at += count) {
      count = readSync(source, chunk, 0, CHUNK_BYTES, at)
      if (count === 0) break
      written.update(chunk.subarray(0, count))
      writeFully(target, chunk, 0, count, at, `write of ${to}`)
      await bytesDone(count)
    }
    futimesSync(target, atimeMs / 1000, mtimeMs / 1000)
    onSync(`sync of ${to}`, () => fsyncSync(target))
    const digest = hex(written.digest())
    const found = await digestOf(target, chunk, newHash(), bytesDone)
    if (at !== size || found !== digest) {
      throw new LedgerError('DISK_FAILED', `the copy ${to} differs from its source ${from}`)
    }
    return { name, sizeBytes: size, mtimeMs, digest }
  } finally {
    closeSync(source)
    closeSync(target)
  }
}

async function digestOf(
  descriptor: number,
  chunk: Buffer,
  hash: XXHash<bigint>,
  bytesDone: (bytes: number) => Promise<void>,
): Promise<string> {
  for (let at = 0, count = 0; ; at += count) {
    count = readSync(descriptor, chunk, 0, chunk.length, at)
    if (count === 0) return hex(hash.digest())
    hash.update(chunk.subarray(0, count))
    await bytesDone(count)
  }
}
