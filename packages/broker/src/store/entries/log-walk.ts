/**
 * Reads the log step by step from its files: messages of a plain log, and behind them entries of
 * the Raft log. Owns the rule that a step has checked everything it returns. Damage of a plain log
 * is a step of its own: it is reported and means nothing, because nobody can repair it.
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
/** Far above any entry: a larger size is damage and not a reason to allocate. */
const MAX_ENTRY_BYTES = 64 * 1024 * 1024

export class LogWalk {
  readonly #files: LogFiles
  readonly #plan: EntryPlan
  readonly #log: EventLog
  readonly #window: ReadWindow
  readonly #plainWalk: PlainWalk | undefined
  /** Bytes of the plain log that were no message, so that messages may be missing. */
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
   * Looks at the entry or message at `position`. The log is read up to `end` at most. With
   * `stateOnly` ordinary messages are not examined. @throws CorruptLogError
   */
  look(position: number, end: number, stateOnly: boolean): void {
    const { plain } = this.#files
    if (plain !== undefined && position < plain.raftFirstPosition) {
      this.#lookAtMessage(position, stateOnly)
    } else this.#lookAtEntry(position, end, stateOnly)
  }

  /** To be called when the log was replaced: the next step reads it again. */
  forget(): void {
    this.#window.forget()
  }

  #lookAtEntry(position: number, end: number, stateOnly: boolean): void {
    const held = this.#load(position, end)
    const { bytes, view } = this.#window
    const offset = this.#window.offsetOf(position)
    const found = checkEntry(bytes, view, offset, held, { position })
    if (found === 'bodyCrc') throw this.#corrupt(position, found)
    const problem = this.#plan.look(bytes, view, offset, offset + held, position, end, stateOnly)
    if (problem !== '') throw this.#corrupt(position, problem)
  }

  /** Holds the whole entry at `position`, only the header of a blank. Returns what it holds. */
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
    throw this.#corrupt(position, `${held} readable bytes, of ${needed} needed`)
  }

  /** The bytes at `position` are not what was written. The next step reads them again. */
  #corrupt(position: number, reason: string): CorruptLogError {
    this.#window.forget()
    return new CorruptLogError(this.#files, position, reason)
  }

  #lookAtMessage(position: number, stateOnly: boolean): void {
    const walk = this.#plainWalk!
    walk.look(position)
    const { kind, bytes, view, offset, sizeBytes } = walk
    if (kind !== 'message') {
      this.#plan.skip(sizeBytes)
      if (kind === 'gap') this.#reportGap(position, sizeBytes, walk.reason)
      return
    }
    const problem = this.#plan.lookPlain(bytes, view, offset, position, sizeBytes, stateOnly)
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
