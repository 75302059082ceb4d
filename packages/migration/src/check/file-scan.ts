/**
 * Scans one commit log file of a plain store: verifies every message, finds the end of the data,
 * and computes a digest up to that end. Reads in windows, so memory use is independent of the file
 * size.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { assert } from '@ringledger/base'
import { PlainScan } from '@ringledger/protocol'
import type { XXHash } from 'xxhash-wasm'
import { type MessageTally, newTally, noteMessage, tallyMessage } from './message-tally.ts'
import type { CorruptionNote, FileReport, Mark } from './report.ts'

/** There is a digest at every multiple of this, so that a difference can be narrowed down. */
export const MARK_EVERY_BYTES: number = 16 * 1024 * 1024
const WINDOW_BYTES = 8 * 1024 * 1024

export interface FileScan {
  readonly file: FileReport
  readonly tally: MessageTally
}

export interface ScanRequest {
  readonly path: string
  /** Offset of the file's first byte in the log. */
  readonly offset: number
  /** More offsets in the log at which a digest is needed, ascending. */
  readonly digestAt: readonly number[]
}

/** `bytesDone` is called with the progress a few times a second. */
export function scanFile(
  request: ScanRequest,
  newHash: () => XXHash<bigint>,
  bytesDone: (bytes: number) => void,
): FileScan {
  const descriptor = openSync(request.path, 'r')
  try {
    const found = new Scan(descriptor, request, newHash(), bytesDone).run()
    bytesDone(found.file.sizeBytes)
    return found
  } finally {
    closeSync(descriptor)
  }
}

/** All positions are log offsets. */
class Scan {
  readonly #request: ScanRequest
  readonly #hash: XXHash<bigint>
  readonly #scan: PlainScan
  readonly #end: number
  /** Everything below is in the digest. */
  #hashed: number
  /** Everything below belongs into the digest. It is added one window at a time. */
  #checked: number
  #isHashing = false
  readonly #wanted: number[]
  readonly #marks: Mark[] = []
  readonly #corruption: CorruptionNote[] = []
  readonly #tally = newTally()
  /** For each mark, where the message begins that reaches it. */
  readonly #boundaries = new Map<number, number>()
  #nextBoundary: number

  constructor(
    descriptor: number,
    request: ScanRequest,
    hash: XXHash<bigint>,
    bytesDone: (bytes: number) => void,
  ) {
    const { offset } = request
    const file = {
      read(position: number, target: Buffer, at: number, maxBytes: number): number {
        bytesDone(position - offset)
        return readSync(descriptor, target, at, maxBytes, position - offset)
      },
    }
    this.#request = request
    this.#hash = hash
    this.#scan = new PlainScan(file, WINDOW_BYTES, () => this.#hashTo(this.#checked))
    this.#end = offset + fstatSync(descriptor).size
    this.#hashed = offset
    this.#checked = offset
    this.#nextBoundary = offset + MARK_EVERY_BYTES
    this.#wanted = [...request.digestAt]
  }

  run(): FileScan {
    const scan = this.#scan
    let at = this.#request.offset
    let lastAt = -1
    for (;;) {
      scan.look(at, this.#end)
      if (scan.kind === 'message') {
        this.#takeMessage(at)
        lastAt = at
      } else if (scan.kind === 'blank' || at + scan.sizeBytes === this.#end) break
      else {
        const resumesAt = at + scan.sizeBytes
        this.#corruption.push({ offset: at, reason: scan.reason, resumesAt })
      }
      at += scan.sizeBytes
    }
    const end = this.#judgeEnd(at)
    this.#hashTo(at)
    if (lastAt >= 0) {
      scan.look(lastAt, this.#end)
      this.#tally.last = noteMessage(scan.window.bytes, scan.offset)
    }
    return { file: this.#report(at, end), tally: this.#tally }
  }

  /**
   * Classifies the bytes after the last message: padding, zeros, stale data from an earlier use of
   * the file, or a torn message.
   */
  #judgeEnd(at: number): FileReport['end'] {
    const { kind, reason } = this.#scan
    if (kind === 'blank') return 'blank'
    if (reason === 'unused') return 'unused'
    if (reason === 'magic' || reason === 'offset') return 'leftover'
    this.#corruption.push({ offset: at, reason })
    return 'damaged'
  }

  #report(endOffset: number, end: FileReport['end']): FileReport {
    const { path, offset } = this.#request
    return {
      name: basename(path),
      offset,
      sizeBytes: this.#end - offset,
      endOffset,
      end,
      digest: hex(this.#hash.digest()),
      marks: this.#marks,
      messages: this.#tally.messages,
      damage: this.#corruption,
    }
  }

  #takeMessage(at: number): void {
    const { window, offset, sizeBytes } = this.#scan
    tallyMessage(this.#tally, window.bytes, offset)
    this.#checked = at + sizeBytes
    while (this.#checked >= this.#nextBoundary) {
      this.#boundaries.set(this.#nextBoundary, at)
      this.#nextBoundary += MARK_EVERY_BYTES
    }
  }

  /** Adds the file up to `to` to the digest, and records the marks that it passes. */
  #hashTo(to: number): void {
    if (this.#isHashing) return
    this.#isHashing = true
    while (this.#hashed < to) {
      const mark = this.#nextMark()
      this.#hashRun(Math.min(to, mark))
      if (this.#hashed === mark) this.#noteMark(mark)
    }
    this.#isHashing = false
  }

  #hashRun(stop: number): void {
    const { window } = this.#scan
    while (this.#hashed < stop) {
      const held = window.load(this.#hashed, 1, stop)
      assert(held > 0, 'verified bytes can be read again')
      const start = window.offsetOf(this.#hashed)
      this.#hash.update(window.bytes.subarray(start, start + held))
      this.#hashed += held
    }
  }

  #nextMark(): number {
    const { offset } = this.#request
    const passed = Math.floor((this.#hashed - offset) / MARK_EVERY_BYTES)
    const regular = offset + (passed + 1) * MARK_EVERY_BYTES
    while (this.#wanted.length > 0 && (this.#wanted[0] ?? 0) <= this.#hashed) this.#wanted.shift()
    return Math.min(regular, this.#wanted[0] ?? Number.POSITIVE_INFINITY)
  }

  #noteMark(offset: number): void {
    const messageAt = this.#boundaries.get(offset)
    const digest = hex(this.#hash.digest())
    this.#marks.push({ offset, digest, ...(messageAt === undefined ? {} : { messageAt }) })
  }
}

export function hex(digest: bigint): string {
  return digest.toString(16).padStart(16, '0')
}
