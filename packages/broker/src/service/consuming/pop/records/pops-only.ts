/**
 * Tracks the open checkpoints that only `pops` records cover, and decides when they are rewritten
 * as `ck`. Each holds back its queue's consumer offset, from which Apache's broker would repeat
 * all messages, because it skips `pops`. Invariant: plain mode writes no `pops` record.
 */

import { isPlain } from '@ringledger/settings'
import type { Needs } from '../../context.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import type { PopQueue } from './pop-queue.ts'
import { RecordOrder } from './record-order.ts'

/** Nearly all messages are acknowledged sooner. */
const REWRITE_AFTER_MS = 5_000
/** The records of this time become due together. */
const AGE_STEP_MS = 100

export class PopsOnly {
  /** The committed ones. */
  readonly order: RecordOrder = new RecordOrder()
  /** With those in flight. */
  count = 0
  readonly #context: Needs<'offsets' | 'settings'>
  /** The records below each `end` are due at that time. */
  readonly #ages: { readonly dueMs: number; end: number }[] = []
  #dueBelow = 0
  #isAllowed: boolean
  #owesOffsets = false
  readonly #waiting: (() => void)[] = []

  constructor(context: Needs<'offsets' | 'settings'>) {
    this.#context = context
    this.#isAllowed = !isPlain(context.settings)
  }

  get isAllowed(): boolean {
    return this.#isAllowed
  }

  /** The checkpoints of the records below this offset must be rewritten. */
  get dueBelow(): number {
    return this.isAllowed ? this.#dueBelow : Number.POSITIVE_INFINITY
  }

  /** The checkpoint's queue must be a `PopQueue`. */
  add(checkpoint: Checkpoint): void {
    checkpoint.storage = 'pops'
    this.#count(checkpoint.queue as PopQueue, 1)
    this.#owesOffsets = true
  }

  /** The checkpoint has a `ck`, is finished, or has failed. */
  remove(checkpoint: Checkpoint): void {
    if (checkpoint.storage === 'own record') return
    checkpoint.storage = 'own record'
    this.#count(checkpoint.queue as PopQueue, -1)
  }

  onCommitted(recordOffset: number, nowMs: number): void {
    const dueMs = nowMs + REWRITE_AFTER_MS
    const last = this.#ages.at(-1)
    if (last !== undefined && dueMs - last.dueMs < AGE_STEP_MS) last.end = recordOffset + 1
    else this.#ages.push({ dueMs, end: recordOffset + 1 })
  }

  makeDue(belowRecord: number): void {
    this.#dueBelow = Math.max(this.#dueBelow, belowRecord)
  }

  /** For the rest of the term. Calls back when none is left, and the positions are saved. */
  end(onDone: () => void): void {
    this.#isAllowed = false
    this.#owesOffsets = true
    this.#waiting.push(onDone)
  }

  duty(nowMs: number): void {
    for (let age = this.#ages[0]; age !== undefined && age.dueMs <= nowMs; age = this.#ages[0]) {
      this.makeDue(age.end)
      this.#ages.shift()
    }
    if (this.isAllowed || this.count > 0 || !this.#owesOffsets) return
    this.#owesOffsets = false
    this.#context.offsets.flushWithPositions(nowMs)
    this.callBack()
  }

  /** Also when leadership is lost. */
  callBack(): void {
    for (const onDone of this.#waiting.splice(0)) onDone()
  }

  #count(queue: PopQueue, change: 1 | -1): void {
    queue.popsOnlyCount += change
    this.count += change
  }
}
