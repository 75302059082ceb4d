/**
 * The log files for a reader that follows `arena.committed`, which on a broker's leader may be
 * beyond them. Invariant: `read` returns every committed byte that is not deleted, so that nobody
 * takes a part that is still to be written for corruption. The other methods know only the files.
 */
import { assert } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { Disk } from '../disk/disk.ts'
import type { StoreConfig } from '../files/config.ts'
import { LogFileReader } from './log-file-reader.ts'

export class CommittedLogReader extends LogFileReader {
  readonly #arena: LogArena

  constructor(
    arena: LogArena,
    config: StoreConfig,
    disk: Disk,
    onCorruption: (position: number) => void,
  ) {
    super(config, disk, onCorruption)
    this.#arena = arena
  }

  override read(position: number, target: Uint8Array, offset: number, maxBytes: number): number {
    const arena = this.#arena
    // In this order, because a starting core thread sets `durable` first.
    const to = Math.min(position + maxBytes, arena.committed)
    const from = Math.max(position, arena.durable)
    if (from >= to) return super.read(position, target, offset, maxBytes)
    const count = super.read(position, target, offset, from - position)
    if (count < from - position) return count
    arena.forEachPiece(from, to, (at, start, sizeBytes) => {
      arena.bytes.copy(target, offset + at - position, start, start + sizeBytes)
    })
    if (arena.holds(from)) return to - position
    assert(arena.durable > from, 'what the arena has overwritten is in the files')
    return this.read(position, target, offset, maxBytes)
  }
}
