/**
 * Segment files that another process may be writing, opened read-only. An open file stays readable
 * after retention deletes it, so the range that was opened does not shrink.
 */
import { close, closeSync, fstatSync, openSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { offsetOfFileName } from '@ringledger/protocol'
import { STAT_BLOCK_BYTES } from '../disk/disk-usage.ts'
import { readFully } from './copy-file.ts'

const QUICKLY_FREED_BYTES = 8 * 1024 ** 2

export interface OpenSegment {
  readonly name: string
  readonly path: string
  readonly position: number
  readonly sizeBytes: number
  readonly descriptor: number
}

export class OpenSegments {
  /** Oldest first. */
  readonly files: readonly OpenSegment[]
  readonly #open: Set<OpenSegment>

  /** Opens the files in `directories` that start before `endPosition`. */
  constructor(directories: readonly string[], endPosition: number = Number.POSITIVE_INFINITY) {
    const files: OpenSegment[] = []
    this.#open = new Set()
    try {
      // Newest first: retention deletes the oldest, so a missing file ends the range without a gap.
      for (const found of listSegments(directories).reverse()) {
        if (found.position >= endPosition) continue
        const descriptor = ifPresent(() => openSync(found.path, 'r'))
        if (descriptor === undefined && files.length > 0) break
        if (descriptor === undefined) continue
        const file = { ...found, descriptor, sizeBytes: fstatSync(descriptor).size }
        files.push(file)
        this.#open.add(file)
      }
    } catch (error) {
      this.close()
      throw error
    }
    this.files = files.reverse()
  }

  get firstPosition(): number {
    return this.files[0]?.position ?? 0
  }

  get endPosition(): number {
    const last = this.files.at(-1)
    return last === undefined ? 0 : last.position + last.sizeBytes
  }

  /** Reads within one file; returns 0 where there is none. */
  read(position: number, target: Uint8Array, offset: number, sizeBytes: number): number {
    const file = this.files.findLast((one) => one.position <= position)
    if (file === undefined) return 0
    return readFully(file.descriptor, target, offset, sizeBytes, position - file.position)
  }

  /** Lets the file system free the space of a file that was deleted in the meantime. */
  release(file: OpenSegment): void {
    if (this.#open.delete(file)) closeAfterReading(file.descriptor)
  }

  close(): void {
    for (const file of this.#open) this.release(file)
  }
}

function listSegments(
  directories: readonly string[],
): { name: string; path: string; position: number }[] {
  const found = directories.flatMap((directory) =>
    namesIn(directory).flatMap((name) => {
      const position = offsetOfFileName(name)
      return position === undefined ? [] : [{ name, path: join(directory, name), position }]
    }),
  )
  return found.sort((left, right) => left.position - right.position)
}

/** Empty if the directory does not exist. */
export function namesIn(directory: string): string[] {
  return ifPresent(() => readdirSync(directory)) ?? []
}

/** The result of a file call, or undefined if the file does not exist. */
export function ifPresent<Result>(call: () => Result): Result | undefined {
  try {
    return call()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

/** The last close of a removed file frees its space, for which no reader should wait. */
function closeAfterReading(descriptor: number): void {
  if (isLargeAndRemoved(descriptor)) close(descriptor, () => {})
  else closeSync(descriptor)
}

function isLargeAndRemoved(descriptor: number): boolean {
  try {
    const { nlink, blocks } = fstatSync(descriptor)
    return nlink === 0 && blocks * STAT_BLOCK_BYTES > QUICKLY_FREED_BYTES
  } catch {
    // NFS reports a removed file as stale.
    return false
  }
}
