/**
 * The queue list: the end offset of every consume queue at each checkpoint, so that startup need
 * not open the queues. Each checkpoint appends the rows that changed (`saved-queues.ts` has their
 * format). When most rows are outdated, the whole list is rewritten to the other of two files.
 * Invariant: a `ListMark` identifies a prefix of one file by its checksum, so a torn, overwritten
 * or missing list is never used; recovery then searches the queue files.
 */
import { dirname } from 'node:path'
import {
  type Disk,
  type DiskFile,
  openOrCreate,
  readFile,
  syncOrFail,
} from '@ringledger/io/readers'
import { crc32 } from '@ringledger/protocol'

/** Outdated rows of this size are not worth a rewrite. */
const DEFAULT_SLACK_BYTES = 256 * 1024

export interface ListMark {
  /** 0 or 1 */
  readonly file: number
  readonly sizeBytes: number
  readonly crc: number
  /** The size after the last rewrite. */
  readonly baseBytes: number
}

export class QueueList {
  readonly #disk: Disk
  readonly #path: string
  readonly #slackBytes: number
  readonly #files = new Map<number, DiskFile>()
  /** Undefined: the next rows must be those of all queues. */
  #mark: ListMark | undefined
  /** The file that the next rewrite must not overwrite. */
  #lastFile = 1
  #unwritten: { file: number; position: number; bytes: Buffer }[] = []
  readonly #unsynced = new Set<number>()

  /** `path`: of the files, without their number. */
  constructor(disk: Disk, path: string, slackBytes: number = DEFAULT_SLACK_BYTES) {
    this.#disk = disk
    this.#path = path
    this.#slackBytes = slackBytes
  }

  /** Undefined when the file does not have what the mark describes. */
  read({ file, sizeBytes, crc }: ListMark): Buffer | undefined {
    const bytes = readFile(this.#disk, this.#pathOf(file))
    if (bytes === undefined || bytes.length < sizeBytes) return undefined
    return crc32(bytes, 0, sizeBytes) === crc ? bytes.subarray(0, sizeBytes) : undefined
  }

  /** The queues are as the list had them at `mark`. */
  continueAt(mark: ListMark): void {
    this.#mark = mark
    this.#lastFile = mark.file
    this.#unsynced.add(mark.file)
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
    this.#mark = { file: this.#lastFile, sizeBytes: 0, crc: 0, baseBytes: rows.length }
    this.#unwritten.push({ file: this.#lastFile, position: 0, bytes: Buffer.alloc(0) })
    return this.append(rows)
  }

  /** Takes rows that changed; not allowed while a rewrite is required. `flush` writes them. */
  append(rows: Buffer): ListMark {
    const mark = this.#mark as ListMark
    if (rows.length === 0) return mark
    this.#unwritten.push({ file: mark.file, position: mark.sizeBytes, bytes: rows })
    const crc = crc32(rows, 0, rows.length, mark.crc)
    this.#mark = { ...mark, sizeBytes: mark.sizeBytes + rows.length, crc }
    return this.#mark
  }

  /** Can be retried after a full disk. */
  flush(): void {
    for (let next = this.#unwritten[0]; next !== undefined; next = this.#unwritten[0]) {
      const { file, position, bytes } = next
      this.#unsynced.add(file)
      if (bytes.length === 0) this.#open(file).setLength(0)
      else this.#open(file).writeAt(bytes, 0, bytes.length, position)
      this.#unwritten.shift()
    }
  }

  /** The names of the files are synced with the checkpoint, which lies beside them. */
  sync(): void {
    for (const file of this.#unsynced) syncOrFail(this.#open(file))
    this.#unsynced.clear()
  }

  /** Invalidates all marks, durably. For changes of queues that rows cannot describe. */
  discard(): void {
    this.close()
    this.#mark = undefined
    this.#unwritten = []
    this.#unsynced.clear()
    const paths = [0, 1].map((file) => this.#pathOf(file)).filter((path) => this.#disk.exists(path))
    for (const path of paths) this.#disk.remove(path)
    if (paths.length > 0) this.#disk.syncDirectory(dirname(this.#path))
  }

  close(): void {
    for (const file of this.#files.values()) file.close()
    this.#files.clear()
  }

  #open(number: number): DiskFile {
    const file = this.#files.get(number) ?? openOrCreate(this.#disk, this.#pathOf(number))
    this.#files.set(number, file)
    return file
  }

  #pathOf(file: number): string {
    return `${this.#path}-${file}`
  }
}
