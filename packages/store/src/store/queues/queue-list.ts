/**
 * The queue list: the end offset of every consume queue at each checkpoint, so that startup need
 * not open the queues. Each checkpoint appends the rows that changed (`saved-queues.ts` has their
 * format). When most rows are outdated, the whole list is rewritten to the other of two files.
 * Invariant: a `ListMark` identifies a prefix of one file by its checksum, so a torn, overwritten
 * or missing list is never used; recovery then searches the queue files.
 */
import { dirname } from 'node:path'
import { readFile } from '@ringledger/io/readers'
import { crc32 } from '@ringledger/protocol'
import type { ListMark } from '../writer/checkpoint-file.ts'
import type { StoreFiles } from '../writer/store-files.ts'

/** Outdated rows of this size are not worth a rewrite. */
const DEFAULT_SLACK_BYTES = 256 * 1024

export class QueueList {
  readonly #files: StoreFiles
  readonly #path: string
  readonly #slackBytes: number
  /** Undefined: the next rows must be those of all queues. */
  #mark: ListMark | undefined
  /** The file that the next rewrite must not overwrite. */
  #lastFile = 1

  /** `path`: of the files, without their number. */
  constructor(files: StoreFiles, path: string, slackBytes: number = DEFAULT_SLACK_BYTES) {
    this.#files = files
    this.#path = path
    this.#slackBytes = slackBytes
  }

  /** Undefined when the file does not have what the mark describes. */
  read({ file, sizeBytes, crc }: ListMark): Buffer | undefined {
    const bytes = readFile(this.#files.disk, this.#pathOf(file))
    if (bytes === undefined || bytes.length < sizeBytes) return undefined
    return crc32(bytes, 0, sizeBytes) === crc ? bytes.subarray(0, sizeBytes) : undefined
  }

  /** The queues are as the list had them at `mark`. */
  continueAt(mark: ListMark): void {
    this.#mark = mark
    this.#lastFile = mark.file
    this.#files.add({ kind: 'unsynced', path: this.#pathOf(mark.file), depth: 0 })
  }

  /** `synced`: the mark that a start after a power loss would use. Its file must stay. */
  needsRewrite(synced: ListMark | undefined): boolean {
    const mark = this.#mark
    if (mark === undefined) return true
    return mark.sizeBytes > 2 * mark.baseBytes + this.#slackBytes && synced?.file === mark.file
  }

  /** Takes the rows of all queues. */
  rewrite(rows: Buffer): ListMark {
    this.#lastFile = 1 - this.#lastFile
    const empty = { file: this.#lastFile, sizeBytes: 0, crc: 0, baseBytes: rows.length }
    return this.#write(empty, rows)
  }

  /** Takes rows that changed; not allowed while a rewrite is required. */
  append(rows: Buffer): ListMark {
    const mark = this.#mark as ListMark
    return rows.length === 0 ? mark : this.#write(mark, rows)
  }

  /** Invalidates all marks, durably. For changes of queues that rows cannot describe. */
  discard(): void {
    this.#mark = undefined
    for (const file of [0, 1]) {
      this.#files.remove({ kind: 'remove', path: this.#pathOf(file), isSynced: file === 1 })
    }
  }

  /** The same for a process that is about to exit, whose jobs may never run. */
  discardNow(): void {
    const { disk } = this.#files
    this.#mark = undefined
    for (const file of [0, 1]) disk.removeAll(this.#pathOf(file))
    disk.syncDirectory(dirname(this.#path))
  }

  /** The names of the files are synced with the checkpoint, which lies beside them. */
  #write(mark: ListMark, rows: Buffer): ListMark {
    const crc = crc32(rows, 0, rows.length, mark.crc)
    this.#mark = { ...mark, sizeBytes: mark.sizeBytes + rows.length, crc }
    const path = this.#pathOf(mark.file)
    this.#files.add({ kind: 'append', path, position: mark.sizeBytes }, [rows])
    return this.#mark
  }

  #pathOf(file: number): string {
    return `${this.#path}-${file}`
  }
}
