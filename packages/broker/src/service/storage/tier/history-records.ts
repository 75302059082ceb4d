/**
 * Proposes series of records of the history table, for one term of a leader. Invariant: a record is
 * proposed only after the earlier ones of its series are applied, and again until it is applied.
 */
import { type HistoryRecord, historyRetentionMs, piecesOf } from '@ringledger/store/state'
import type { TopicExpiry, UploaderChange } from '@ringledger/tier'
import type { Needs } from '../context.ts'

const RETRY_MS = 200

type Context = Needs<'changes' | 'clock' | 'topics'>

interface Series {
  readonly records: Iterator<HistoryRecord>
  /** Asked before each attempt, which then follows in the same duty. */
  isVoid(record: HistoryRecord): boolean
  onApplied(): void
  /** Rejected, or in flight. */
  record?: HistoryRecord | undefined
}

export class HistoryRecords {
  /** When `duty` has something to propose. */
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  #waiting: Series[] = []

  constructor(context: Context) {
    this.#context = context
  }

  add(records: Iterable<HistoryRecord>, onApplied: () => void): void {
    this.#wait({ records: records[Symbol.iterator](), isVoid: () => false, onApplied }, 0)
  }

  addChange(change: UploaderChange, onApplied: () => void): void {
    if (change.kind === 'packed') {
      this.add(packRecords(change), onApplied)
      return
    }
    const periodsMs = new Map(change.topics.map(({ name, retentionMs }) => [name, retentionMs]))
    // Once void, always void: first packs must not rise without all of their first offsets.
    const lengthened = new Set<string>()
    const isVoid = (record: HistoryRecord): boolean => {
      if (record.kind !== 'tierTopic') return false
      const { topic } = record
      if (this.#latestPeriodMs(topic) > (periodsMs.get(topic) ?? 0)) lengthened.add(topic)
      return lengthened.has(topic)
    }
    this.#wait({ records: change.topics.values().flatMap(topicRecords), isVoid, onApplied }, 0)
  }

  duty(nowMs: number): void {
    if (nowMs < this.nextMs) return
    const due = this.#waiting
    this.#waiting = []
    this.nextMs = Number.POSITIVE_INFINITY
    for (const series of due) this.#propose(series)
  }

  #latestPeriodMs(topic: string): number {
    const { changes, topics } = this.#context
    const config = changes.latestTopic(topic, topics.get(topic))
    return (config && historyRetentionMs(config)) ?? 0
  }

  #wait(series: Series, delayMs: number): void {
    this.#waiting.push(series)
    this.nextMs = Math.min(this.nextMs, this.#context.clock.monotonicMs() + delayMs)
  }

  #propose(series: Series): void {
    series.record ??= series.records.next().value
    while (series.record !== undefined && series.isVoid(series.record)) {
      series.record = series.records.next().value
    }
    if (series.record === undefined) {
      series.onApplied()
      return
    }
    const rejection = this.#context.changes.propose(series.record, (failure) => {
      if (failure === undefined) series.record = undefined
      this.#wait(series, failure === undefined ? 0 : RETRY_MS)
    })
    if (rejection !== undefined) this.#wait(series, RETRY_MS)
  }
}

function* packRecords(change: UploaderChange & { kind: 'packed' }): Generator<HistoryRecord> {
  const { classId, cursor, pack, sizes } = change
  yield { kind: 'tierClass', classId, cursor, ...(pack && { pack }) }
  for (const piece of piecesOf(sizes)) yield { kind: 'tierSize', sizes: piece }
}

/** The last record gives up the packs, when no first offset points into them any more. */
export function* topicRecords(expiry: TopicExpiry): Generator<HistoryRecord> {
  const { name: topic, id, retentionMs: trimmedRetentionMs, firstPacks } = expiry
  const pieces = [...piecesOf(expiry.firstOffsets)]
  const last = pieces.pop() ?? []
  for (const firstOffsets of pieces) {
    yield { kind: 'tierTopic', topic, id, firstOffsets, firstPacks: [] }
  }
  yield { kind: 'tierTopic', topic, id, firstOffsets: last, firstPacks, trimmedRetentionMs }
}
