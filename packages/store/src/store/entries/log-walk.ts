/**
 * Iterates over the log files: the messages of a plain log, then the entries of the Raft log.
 * Invariant: a step verifies everything that it returns. A corrupt range of a plain log cannot be
 * repaired, so it is reported and skipped as one step.
 */
import { type EventLog, ReadWindow } from '@ringledger/base'
import type { PlainWalk } from '@ringledger/plain-log'
import {
  BLANK_HEADER_BYTES,
  checkEntry,
  entryMagic,
  entrySize,
  MAGIC_BLANK,
} from '@ringledger/protocol'
import { CorruptLogError, type LogFiles } from '../log/log-files.ts'
import type { EntryPlan } from './entry-plan.ts'

const WINDOW_BYTES = 1024 * 1024
/** Far above any entry: a larger size indicates corruption and must not be allocated. */
const MAX_ENTRY_BYTES = 64 * 1024 * 1024

export class LogWalk {
  readonly #files: LogFiles
  readonly #plan: EntryPlan
  readonly #log: EventLog
  readonly #window: ReadWindow
  readonly #plainWalk: PlainWalk | undefined
  /** Skipped bytes of the plain log, which may have contained messages. */
  gapBytes = 0

  /** Every step fills `plan`. */
  constructor(files: LogFiles, plan: EntryPlan, log: EventLog) {
    this.#files = files
    this.#plan = plan
    this.#log = log
    this.#window = new ReadWindow(files, WINDOW_BYTES)
    this.#plainWalk = files.plain?.walk()
  }

  /**
   * Parses the entry or message at `position`, reading no further than `end`. With `stateOnly`,
   * ordinary messages are not examined. @throws CorruptLogError
   */
  look(position: number, end: number, stateOnly: boolean): void {
    const { plain } = this.#files
    if (plain !== undefined && position < plain.raftFirstPosition) {
      this.#parseMessage(position, stateOnly)
    } else this.#parseEntry(position, end, stateOnly)
  }

  /** Drops the read buffer. Call it when the log was replaced. */
  forget(): void {
    this.#window.forget()
  }

  #parseEntry(position: number, end: number, stateOnly: boolean): void {
    const held = this.#load(position, end)
    const { bytes, view } = this.#window
    const offset = this.#window.offsetOf(position)
    const found = checkEntry(bytes, view, offset, held, { position })
    if (found === 'bodyCrc') throw this.#corrupt(position, found)
    const problem = this.#plan.parse(bytes, view, offset, offset + held, position, end, stateOnly)
    if (problem !== '') throw this.#corrupt(position, problem)
  }

  /** Buffers the entry at `position`, or only the header of padding. Returns the buffered size. */
  #load(position: number, end: number): number {
    const window = this.#window
    const known = window.load(position, BLANK_HEADER_BYTES, end)
    let needed = BLANK_HEADER_BYTES
    if (known >= needed) {
      const offset = window.offsetOf(position)
      const isPadding = entryMagic(window.view, offset) === MAGIC_BLANK
      if (!isPadding) needed = Math.max(needed, entrySize(window.view, offset))
    }
    const held = needed > MAX_ENTRY_BYTES ? known : window.load(position, needed, end)
    if (held >= needed) return held
    throw this.#corrupt(position, `only ${held} of ${needed} bytes are readable`)
  }

  /** Reports corruption at `position`. The next step reads the bytes again. */
  #corrupt(position: number, reason: string): CorruptLogError {
    this.#window.forget()
    return new CorruptLogError(this.#files, position, reason)
  }

  #parseMessage(position: number, stateOnly: boolean): void {
    const walk = this.#plainWalk!
    walk.look(position)
    const { kind, bytes, view, offset, sizeBytes } = walk
    if (kind !== 'message') {
      this.#plan.skip(sizeBytes)
      if (kind === 'gap') this.#reportGap(position, sizeBytes, walk.reason)
      return
    }
    const problem = this.#plan.parsePlain(bytes, view, offset, position, sizeBytes, stateOnly)
    if (problem === '') return
    this.#plan.skip(sizeBytes)
    this.#reportGap(position, sizeBytes, problem)
  }

  #reportGap(position: number, sizeBytes: number, reason: string): void {
    this.gapBytes += sizeBytes
    const line = this.#files.plain!.describeGap(position, position + sizeBytes, reason)
    if (line !== '') this.#log(line, 'store.messages_missing', { position, sizeBytes })
  }
}
