/**
 * Iterates over the messages of a plain commit log, skipping corrupt ranges and missing files.
 */
import type { ReadByPosition } from '@ringledger/base'
import { PlainScan } from '@ringledger/protocol'
import type { PlainLogFile, PlainWalk } from '../plain-log.ts'
import { fileEnd } from './file-list.ts'

/** The part of the log reader that the iteration needs. */
interface WalkedLog extends ReadByPosition {
  readonly endPosition: number
  readonly sealedPosition: number
  fileAt(position: number): PlainLogFile | undefined
  nextFileFrom(position: number): number
}

const WINDOW_BYTES = 1024 * 1024

export class MessageWalk implements PlainWalk {
  kind: PlainWalk['kind'] = 'gap'
  sizeBytes = 0
  reason = ''
  readonly #log: WalkedLog
  readonly #scan: PlainScan

  constructor(log: WalkedLog) {
    this.#log = log
    this.#scan = new PlainScan(log, WINDOW_BYTES)
  }

  get bytes(): Buffer {
    return this.#scan.window.bytes
  }

  get view(): DataView {
    return this.#scan.window.view
  }

  get offset(): number {
    return this.#scan.offset
  }

  look(position: number): void {
    const { endPosition, sealedPosition } = this.#log
    if (position >= sealedPosition && position < endPosition) {
      // These files are written only after clients have resumed.
      this.kind = 'blank'
      this.sizeBytes = endPosition - position
      return
    }
    const file = this.#log.fileAt(position)
    if (file === undefined) {
      this.kind = 'gap'
      this.sizeBytes = this.#log.nextFileFrom(position) - position
      this.reason = 'no file'
      return
    }
    const scan = this.#scan
    scan.look(position, fileEnd(file), Math.min(fileEnd(file), this.#log.endPosition))
    this.kind = scan.kind
    this.sizeBytes = scan.sizeBytes
    this.reason = scan.reason
  }
}
