/**
 * Writes the files that Apache's broker checks at startup, so that it can open this store:
 * `checkpoint` has the timestamps up to which queues and key index are complete, and `abort` exists
 * while a broker runs. RingLedger's recovery uses them only to detect an unclean shutdown.
 */
import { join } from 'node:path'
import { type Disk, type DiskFile, openOrCreate } from '@ringledger/io/readers'
import { setInt64 } from '@ringledger/protocol'

const CHECKPOINT_BYTES = 4096
const USED_BYTES = 24

export class ApacheMarks {
  /** False when the last run was killed or crashed. */
  readonly lastExitWasClean: boolean
  readonly #disk: Disk
  readonly #abortPath: string
  readonly #file: DiskFile
  readonly #bytes: Buffer = Buffer.alloc(USED_BYTES)
  readonly #view: DataView = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, USED_BYTES)

  constructor(disk: Disk, rootDirectory: string) {
    this.#disk = disk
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
    this.#file = openOrCreate(disk, join(rootDirectory, 'checkpoint'))
    this.#file.setLength(CHECKPOINT_BYTES)
  }

  /**
   * Store timestamps of the newest message in the queues, and of the newest one in the key index.
   */
  write(queuesTimestampMs: number, indexTimestampMs: number): void {
    setInt64(this.#view, 0, queuesTimestampMs)
    setInt64(this.#view, 8, queuesTimestampMs)
    setInt64(this.#view, 16, indexTimestampMs)
    this.#file.writeAt(this.#bytes, 0, USED_BYTES, 0)
  }

  /** `clean`: everything was written, so `abort` is removed. */
  close(clean: boolean): void {
    this.#file.close()
    if (clean) this.#disk.removeAll(this.#abortPath)
  }
}
