/**
 * Writes the files that Apache's broker checks at startup, so that it can open this store:
 * `checkpoint` has the timestamps up to which queues and key index are complete, and `abort` exists
 * while a broker runs. RingLedger's recovery uses them only to detect an unclean shutdown.
 */
import { join } from 'node:path'
import { openOrCreate } from '@ringledger/io/readers'
import { setInt64 } from '@ringledger/protocol'
import type { StoreFiles } from '../writer/store-files.ts'

const CHECKPOINT_BYTES = 4096
const USED_BYTES = 24

export class ApacheMarks {
  /** False when the last run was killed or crashed. */
  readonly lastExitWasClean: boolean
  readonly #files: StoreFiles
  readonly #abortPath: string
  readonly #path: string
  readonly #bytes: Buffer = Buffer.alloc(USED_BYTES)
  readonly #view: DataView = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, USED_BYTES)

  constructor(files: StoreFiles, rootDirectory: string) {
    const { disk } = files
    this.#files = files
    this.#path = join(rootDirectory, 'checkpoint')
    this.#abortPath = join(rootDirectory, 'abort')
    this.lastExitWasClean = !disk.exists(this.#abortPath)
    const abort = openOrCreate(disk, this.#abortPath)
    try {
      const processId = Buffer.from(String(process.pid))
      abort.writeAt(processId, 0, processId.length, 0)
      abort.setLength(processId.length)
    } finally {
      abort.close()
    }
  }

  /**
   * Store timestamps of the newest message in the queues, and of the newest one in the key index.
   */
  write(queuesTimestampMs: number, indexTimestampMs: number): void {
    setInt64(this.#view, 0, queuesTimestampMs)
    setInt64(this.#view, 8, queuesTimestampMs)
    setInt64(this.#view, 16, indexTimestampMs)
    const file = { path: this.#path, fileBytes: CHECKPOINT_BYTES, depth: 0, isOptional: true }
    this.#files.write({ ...file, position: 0 }, this.#bytes)
  }

  /** Everything was written. */
  noteCleanExit(): void {
    this.#files.disk.removeAll(this.#abortPath)
  }
}
