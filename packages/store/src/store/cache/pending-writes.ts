/**
 * The writes that the writer thread has not confirmed yet, by file. Invariant: a read of a file,
 * completed with the writes that were pending at its start, has every earlier write. So no read
 * waits for the writer, which a full disk can stop for any time.
 */

export interface PendingWrite {
  readonly position: number
  readonly bytes: Uint8Array
  /** The length of the file after the write. */
  readonly fileBytes: number
}

const NONE: readonly PendingWrite[] = []

export class PendingWrites {
  readonly #byPath = new Map<string, PendingWrite[]>()

  has(path: string): boolean {
    return this.#byPath.has(path)
  }

  add(path: string, write: PendingWrite): void {
    const writes = this.#byPath.get(path)
    if (writes === undefined) this.#byPath.set(path, [write])
    else writes.push(write)
  }

  removeOldest(path: string): void {
    const writes = this.#byPath.get(path)
    if (writes?.length === 1) this.#byPath.delete(path)
    else writes?.shift()
  }

  /** Oldest first. The result does not change. */
  of(path: string): readonly PendingWrite[] {
    return this.#byPath.get(path)?.slice() ?? NONE
  }
}

/**
 * Applies `writes` to `target`, into which a read at `position` has put `readBytes`. Returns the
 * size of the result. The file may not exist yet.
 */
export function completeRead(
  writes: readonly PendingWrite[],
  target: Uint8Array,
  position: number,
  readBytes: number,
): number {
  let sizeBytes = readBytes
  for (const { position: at, bytes, fileBytes } of writes) {
    const available = Math.min(target.length, fileBytes - position)
    if (available > sizeBytes) target.fill(0, sizeBytes, available)
    sizeBytes = Math.max(sizeBytes, available)
    const from = Math.max(at, position)
    const to = Math.min(at + bytes.length, position + target.length)
    if (from < to) target.set(bytes.subarray(from - at, to - at), from - position)
  }
  return sizeBytes
}
