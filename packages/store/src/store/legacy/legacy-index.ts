/**
 * Determines how much of a key index written by another broker can be reused. To detect missing
 * files, it lists the log ranges before and between the files; those must contain no message with a
 * key.
 */

import { join } from 'node:path'
import { firstNotBefore } from '@ringledger/base'
import { type Disk, type DiskFile, OpenMode, withFile } from '@ringledger/io/readers'
import { type KeyIndexHeader, keyIndexFileBytes } from '@ringledger/protocol'
import { isIndexFileName } from '../index/index-file-name.ts'
import { readEntryAt, readHeaderOf } from '../index/index-recovery.ts'
import type { IndexMark } from '../writer/checkpoint-file.ts'
import type { IndexShape } from '../writer/jobs.ts'

interface LegacyIndexFile {
  readonly name: string
  readonly header: KeyIndexHeader
}

/** A range of the log. `isBehind`: the message at `from` itself is indexed. */
export interface Unindexed {
  readonly from: number
  readonly to: number
  readonly isBehind: boolean
}

export class LegacyIndex {
  readonly #disk: Disk
  readonly #directory: string
  readonly #slots: number
  readonly #files: readonly LegacyIndexFile[]

  private constructor(
    disk: Disk,
    directory: string,
    slots: number,
    files: readonly LegacyIndexFile[],
  ) {
    this.#disk = disk
    this.#directory = directory
    this.#slots = slots
    this.#files = files
  }

  /** Undefined when there is no index, or none of this shape. */
  static open(
    disk: Disk,
    directory: string,
    { slots, entries }: IndexShape,
  ): LegacyIndex | undefined {
    const names = disk.list(directory).filter(isIndexFileName)
    const files = names.map((name) => {
      const path = join(directory, name)
      const isOfShape = disk.stat(path)?.sizeBytes === keyIndexFileBytes(slots, entries)
      return isOfShape ? { name, header: readHeaderOf(disk, path) } : name
    })
    if (!files.every((file) => typeof file !== 'string')) return undefined
    const used = files.filter(({ header }) => header.indexCount > 1)
    const isSound = used.every(({ header }, at) => {
      const { beginPhysicalOffset, endPhysicalOffset, indexCount } = header
      const before = used[at - 1]?.header.endPhysicalOffset ?? 0
      const isOrdered = beginPhysicalOffset >= before && endPhysicalOffset >= beginPhysicalOffset
      return isOrdered && indexCount <= entries
    })
    return used.length > 0 && isSound ? new LegacyIndex(disk, directory, slots, used) : undefined
  }

  /** The last message with keys in the index. It may lack some of them. */
  get lastOffset(): number {
    return this.#files.at(-1)!.header.endPhysicalOffset
  }

  /** The parts of the log between `first` and the last indexed message that no file covers. */
  unindexed(first: number): Unindexed[] {
    const found: Unindexed[] = []
    let before: number | undefined
    for (const { header } of this.#files) {
      const from = before ?? first
      const to = header.beginPhysicalOffset
      if (to > from && from >= first) found.push({ from, to, isBehind: before !== undefined })
      before = header.endPhysicalOffset
    }
    return found
  }

  /** The index position just before the message at `position`. */
  markBelow(position: number): IndexMark {
    for (const { name, header } of this.#files.toReversed()) {
      if (header.beginPhysicalOffset >= position) continue
      const path = join(this.#directory, name)
      const indexCount = withFile(this.#disk, path, OpenMode.READ, (file) =>
        this.#countBelow(file, header, position),
      )
      if (indexCount > 1) return { fileName: name, indexCount }
    }
    return { fileName: '', indexCount: 0 }
  }

  #countBelow(file: DiskFile, { indexCount }: KeyIndexHeader, position: number): number {
    return firstNotBefore(
      1,
      indexCount,
      (at) => readEntryAt(file, at, this.#slots).physicalOffset < position,
    )
  }
}
