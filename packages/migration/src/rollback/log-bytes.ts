/** Reads a log from its equally sized segment files. At most one file is open at a time. */
import { closeSync, openSync } from 'node:fs'
import { readFully } from '@ringledger/base'
import type { ScannedLog } from '@ringledger/protocol'
import type { LogFile } from '../check/store-files.ts'

export class LogBytes implements ScannedLog {
  readonly segmentBytes: number
  readonly #files: ReadonlyMap<number, LogFile>
  #descriptor = -1
  #openOffset = -1

  constructor(files: readonly LogFile[], segmentBytes: number) {
    this.#files = new Map(files.map((file) => [file.offset, file]))
    this.segmentBytes = segmentBytes
  }

  /** Reads from one file; returns 0 if no file covers `position`. */
  read(position: number, target: Buffer, offset: number, maxBytes: number): number {
    const inFile = position % this.segmentBytes
    const file = this.#files.get(position - inFile)
    if (file === undefined) return 0
    if (file.offset !== this.#openOffset) {
      this.close()
      this.#descriptor = openSync(file.path, 'r')
      this.#openOffset = file.offset
    }
    const sizeBytes = Math.min(maxBytes, this.segmentBytes - inFile)
    const what = `read of ${file.path}`
    return readFully(this.#descriptor, target, offset, sizeBytes, inFile, what)
  }

  close(): void {
    if (this.#descriptor >= 0) closeSync(this.#descriptor)
    this.#descriptor = -1
    this.#openOffset = -1
  }
}
