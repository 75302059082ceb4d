/**
 * Collects the new checkpoints and the acknowledgements between two batches, and encodes them as
 * late as possible, so that they share a record. Invariants: each gets the result of its own record
 * exactly once; whoever can read a checkpoint's `ck` can read its later acknowledgements.
 */

import type { AppendResult } from '../../../../shared/core-port-api.ts'
import type { Encoding, OnWritten } from '../../groups/revive-queue.ts'
import type { Checkpoint, OpenMarks } from '../model/checkpoint.ts'
import type { Reservations } from './pop-queue.ts'
import { type OpenedRange, PopsWriter } from './pops-record.ts'
import { encodeDone, encodePops } from './revive-records.ts'

const MAX_MARKS_PER_RECORD = 2_000
/** An acknowledgement whose consumer does not wait for it waits this long for other work. */
export const ACK_WAIT_MS = 20

export interface Opened extends OpenedRange {
  readonly reservations: Reservations
}

export interface RoundLog {
  /** False: nothing was written, and `onWritten` will not be called. */
  append(record: Buffer, onWritten: OnWritten): boolean
  /** The checkpoints of one `pops` record, in its order. */
  onOpened(opened: readonly Opened[], result: AppendResult): void
  onMarked(checkpoint: Checkpoint, mask: number, result: AppendResult): void
}

/** Waits for the results of a round's records. */
class Round {
  readonly waiting: OnWritten[] = []
  recordCount = 0
  #resultCount = 0
  #isSealed = false
  /** The first failure, if there is one. */
  #result: AppendResult | undefined

  onResult(result: AppendResult): void {
    if (this.#result?.ok !== false) this.#result = result
    this.#resultCount += 1
    if (this.#isSealed) this.seal()
  }

  /** No further record follows. */
  seal(): void {
    this.#isSealed = true
    if (this.#result === undefined || this.#resultCount < this.recordCount) return
    for (const onWritten of this.waiting) onWritten(this.#result)
  }
}

export class Rounds {
  /** Of the round that is being collected. */
  number = 0
  /** The monotonic time from which that round should be written. */
  dueMs: number = Number.POSITIVE_INFINITY
  readonly #context: Encoding
  readonly #log: RoundLog
  readonly #writer = new PopsWriter()
  #round = new Round()
  /** The checkpoints that are in the writer. */
  #opened: Opened[] = []
  #marks: OpenMarks[] = []
  #isClosed = false

  constructor(context: Encoding, log: RoundLog) {
    this.#context = context
    this.#log = log
  }

  get hasWork(): boolean {
    return this.dueMs !== Number.POSITIVE_INFINITY
  }

  get unwrittenMarks(): readonly OpenMarks[] {
    return this.#marks
  }

  open(opened: Opened): void {
    this.dueMs = 0
    this.#writer.addPop(opened)
    this.#opened.push(opened)
    if (this.#writer.isFull) this.writeOpened()
  }

  /** The marks that the next record has for the checkpoint. */
  marksOf(checkpoint: Checkpoint, mayWait: boolean): OpenMarks {
    if (!mayWait) this.dueMs = 0
    else if (!this.hasWork) this.dueMs = this.#context.clock.monotonicMs() + ACK_WAIT_MS
    const earlier = checkpoint.marks
    if (earlier?.isWritten === false) return earlier
    checkpoint.marks = {
      checkpoint,
      id: checkpoint.id,
      mask: 0,
      timedOutMask: 0,
      waiting: undefined,
      isWritten: false,
      failure: undefined,
      earlier,
    }
    this.#marks.push(checkpoint.marks)
    return checkpoint.marks
  }

  /** Calls back after all records of this round, of which there is at least one. */
  after(onWritten: OnWritten, mayWait = false): void {
    if (!mayWait || !this.hasWork) this.dueMs = 0
    this.#round.waiting.push(onWritten)
  }

  /** Adds a record of another kind to this round. */
  add(record: Buffer, onWritten: OnWritten): void {
    this.dueMs = 0
    this.#append(this.#round, record, onWritten)
  }

  /** The checkpoints so far precede whatever is appended next. */
  writeOpened(): void {
    if (this.#opened.length > 0) this.#append(this.#round, ...this.#takePops([]))
  }

  /** Ends the round. All is encoded first, because the callback of a rejection may add more. */
  write(): void {
    const round = this.#round
    const records: [Buffer, OnWritten][] = []
    const asText: OpenMarks[] = []
    let inPops: OpenMarks[] = []
    for (const marks of this.#marks) {
      marks.isWritten = true
      marks.id = marks.checkpoint.id
      if (marks.checkpoint.storage !== 'pops') {
        asText.push(marks)
        continue
      }
      this.#writer.addDone(marks)
      inPops.push(marks)
      if (!this.#writer.isFull) continue
      records.push(this.#takePops(inPops))
      inPops = []
    }
    if (!this.#writer.isEmpty) records.push(this.#takePops(inPops))
    while (asText.length > 0 || records.length + round.recordCount === 0) {
      const part = asText.splice(0, MAX_MARKS_PER_RECORD)
      records.push([encodeDone(this.#context, part), (result) => this.#onMarks(part, result)])
    }
    this.#round = new Round()
    this.#marks = []
    this.dueMs = Number.POSITIVE_INFINITY
    this.number += 1
    for (const [record, onWritten] of records) this.#append(round, record, onWritten)
    round.seal()
  }

  /** Fails what is not written yet. */
  close(): void {
    this.#isClosed = true
    if (this.hasWork) this.write()
  }

  #takePops(marks: readonly OpenMarks[]): [Buffer, OnWritten] {
    const opened = this.#opened
    this.#opened = []
    const onWritten: OnWritten = (result) => {
      if (opened.length > 0) this.#log.onOpened(opened, result)
      this.#onMarks(marks, result)
    }
    return [encodePops(this.#context, this.#writer.take()), onWritten]
  }

  #append(round: Round, record: Buffer, onWritten: OnWritten): void {
    round.recordCount += 1
    const onDone: OnWritten = (result) => {
      onWritten(result)
      round.onResult(result)
    }
    if (this.#isClosed) onDone({ ok: false, code: 'LEADERSHIP_LOST' })
    else if (!this.#log.append(record, onDone)) onDone({ ok: false, code: 'BUSY' })
  }

  #onMarks(all: readonly OpenMarks[], result: AppendResult): void {
    for (const marks of all) {
      unlink(marks)
      if (!result.ok) marks.failure = result.code
      this.#log.onMarked(marks.checkpoint, marks.mask, result)
      if (marks.waiting !== undefined) for (const onWritten of marks.waiting) onWritten(result)
    }
  }
}

/** They need not be the oldest, because a rejection overtakes the commits of earlier records. */
function unlink(marks: OpenMarks): void {
  const { checkpoint, earlier } = marks
  if (checkpoint.marks === marks) checkpoint.marks = earlier
  for (let later = checkpoint.marks; later !== undefined; later = later.earlier) {
    if (later.earlier === marks) later.earlier = earlier
  }
}
