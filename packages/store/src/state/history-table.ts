/**
 * The replicated root of the topics' history in object storage (docs/design/history.md). Unlike the
 * other tables it is never fuzzy: its file and its snapshots are copies of one moment, and it
 * ignores the records that it contains already. Invariants: it depends on the log alone; cursors,
 * pack numbers and first offsets never decrease; a pack that a span gives up is held until a
 * `tierRelease` has sealed it and a second one has released it.
 */

import { minOf } from '@ringledger/base'
import {
  type DataVersion,
  historyRetentionMs,
  readDataVersion,
  type TopicConfig,
} from './configs.ts'
import type {
  HistoryClass,
  HistoryContent,
  HistoryRecord,
  HistoryRoot,
  HistoryRow,
  HistorySpan,
  HistoryTopic,
  PackRange,
} from './history-rows.ts'

const DAY_MS = 86_400_000
/** Each change of class adds one, until its packs have expired. */
const MAX_SPANS = 64
const NO_ROOT: HistoryRoot = {
  position: 0,
  dropped: [],
  sealed: { position: 0, atMs: 0, ranges: [] },
  adopterId: '',
  adoptedIds: [],
}

type RecordOf<Kind> = Extract<HistoryRecord, { kind: Kind }>
export type HistoryChange =
  HistoryRecord | { kind: 'topic'; config: TopicConfig } | { kind: 'deleteTopic'; topic: string }

export function retentionClassOf(retentionMs: number): number {
  return Math.max(0, Math.ceil(Math.log2(retentionMs / DAY_MS)))
}

export class HistoryTable {
  readonly #classes = new Map<number, HistoryClass>()
  readonly #topics = new Map<string, HistoryTopic>()
  /** The classes in use, with the number of spans that still need packs of them. */
  readonly #unfinishedSpans = new Map<number, number>()
  #root: HistoryRoot = NO_ROOT
  #version: DataVersion = readDataVersion(undefined)

  /** The topics that have the attribute, by name. */
  get topics(): ReadonlyMap<string, HistoryTopic> {
    return this.#topics
  }

  get classes(): ReadonlyMap<number, HistoryClass> {
    return this.#classes
  }

  get root(): HistoryRoot {
    return this.#root
  }

  /** A new object after every change. Its counter is the table's position. */
  get version(): DataVersion {
    return this.#version
  }

  /** A topic has had a history, so every replica must support it. */
  get isEnabled(): boolean {
    return this.#root.position > 0
  }

  /** The log is needed from here on: the lowest cursor in use; Infinity if there is none. */
  get packedTo(): number {
    let lowest = Number.POSITIVE_INFINITY
    for (const id of this.#unfinishedSpans.keys()) lowest = Math.min(lowest, this.#class(id).cursor)
    return lowest
  }

  /** The same for one topic: its messages below this position are in packs. */
  packedToOf({ spans }: HistoryTopic): number {
    const cursors = spans
      .filter(({ endPack }) => endPack === undefined)
      .map(({ classId, fromPosition }) => Math.max(fromPosition, this.#class(classId).cursor))
    return minOf(cursors)
  }

  /** The packs that no span needs, but that must not be deleted yet. */
  get held(): PackRange[] {
    return [...this.#root.sealed.ranges, ...this.#root.dropped]
  }

  problemOf(config: TopicConfig): string | undefined {
    const spans = this.#topics.get(config.topicName)?.spans ?? []
    const retentionMs = historyRetentionMs(config)
    if (retentionMs === undefined || spans.length < MAX_SPANS) return undefined
    if (spans.at(-1)?.classId === retentionClassOf(retentionMs)) return undefined
    return `the history of ${config.topicName} has the limit of ${MAX_SPANS} retention periods`
  }

  apply(record: HistoryChange, position: number, endPosition: number): void {
    if (position < this.#root.position || !this.#change(record, position, endPosition)) return
    this.#setRoot({ ...this.#root, position: endPosition })
  }

  content(): HistoryContent {
    const classes = [...this.#classes.values()]
    return { ...this.#root, classes, topics: [...this.#topics.values()] }
  }

  /** Adds rows of a file or of a snapshot, in their order. */
  takeRows(rows: Iterable<HistoryRow>): void {
    for (const one of rows) {
      if (one.row === 'root') this.#setRoot(fieldsOf(one))
      else if (one.row === 'class') this.#classes.set(one.id, fieldsOf(one))
      else if (one.row === 'topic') this.#put({ ...fieldsOf(one), firstOffsets: new Map() })
      else this.#raiseOffsets(this.#topics.get(one.name), one.firstOffsets)
    }
  }

  clear(): void {
    this.#classes.clear()
    this.#topics.clear()
    this.#unfinishedSpans.clear()
    if (this.isEnabled) this.#setRoot(NO_ROOT)
  }

  /** Returns false if the record has no effect. */
  #change(record: HistoryChange, position: number, endPosition: number): boolean {
    switch (record.kind) {
      case 'tier':
        return false
      case 'topic':
        return this.#configure(record.config, position, endPosition)
      case 'deleteTopic':
        return this.#discard(record.topic)
      case 'tierClass':
        return this.#advance(record)
      case 'tierTopic':
        return this.#raise(record)
      case 'tierSize':
        return this.#count(record)
      case 'tierSkip':
        return this.#skip(record.position)
      case 'tierAdopt':
        this.#root = { ...this.#root, adopterId: record.adopterId, adoptedIds: record.adoptedIds }
        return true
      case 'tierRelease':
        this.#release(record.atMs, endPosition)
        return true
    }
  }

  #configure(config: TopicConfig, position: number, endPosition: number): boolean {
    const name = config.topicName
    const retentionMs = historyRetentionMs(config)
    if (retentionMs === undefined) return this.#discard(name)
    const fresh = {
      name,
      id: position,
      trimmedRetentionMs: 0,
      firstOffsets: new Map(),
      hasGap: false,
      messageCount: 0,
      sizeBytes: 0,
    }
    const known = this.#topics.get(name)
    if (known?.retentionMs === retentionMs) return false
    const classId = retentionClassOf(retentionMs)
    let spans = known?.spans ?? []
    if (spans.at(-1)?.classId !== classId) {
      // Retention has not waited for the cursor of an unused class.
      if (!this.#unfinishedSpans.has(classId)) {
        this.#classes.set(classId, { ...this.#class(classId), cursor: endPosition })
      }
      spans = [
        ...spans.map((span) => ({ ...span, toPosition: span.toPosition ?? endPosition })),
        { fromPosition: endPosition, classId, firstPack: this.#class(classId).nextPack },
      ]
    }
    this.#put({ ...(known ?? fresh), retentionMs, spans })
    return true
  }

  #discard(name: string): boolean {
    const topic = this.#topics.get(name)
    if (topic === undefined) return false
    for (const span of topic.spans) this.#drop(span, this.#endPackOf(span))
    this.#countSpans(topic, -1)
    this.#topics.delete(name)
    return true
  }

  #advance({ classId, cursor, pack, lost }: RecordOf<'tierClass'>): boolean {
    let row = this.#classes.get(classId)
    // The cursor of any other pack would pass messages that are in no recorded one.
    if (row === undefined || (pack !== undefined && pack.firstPack !== row.nextPack)) return false
    if (pack !== undefined) {
      const last = row.writers.at(-1)
      const isSame = last?.groupId === pack.groupId && last.term === pack.term
      const writers = isSame ? row.writers : [...row.writers, pack]
      row = { ...row, nextPack: row.nextPack + 1, writers }
    }
    if (lost !== undefined) {
      const spans = [...this.#topics.values()].flatMap((topic) => topic.spans)
      const isInSpan = ([, endPack]: typeof lost): boolean =>
        spans.some((span) => span.classId === classId && span.firstPack < endPack)
      row = { ...row, lost: [...(row.lost ?? []), lost].filter(isInSpan) }
    }
    this.#classes.set(classId, { ...row, cursor: Math.max(row.cursor, cursor) })
    this.#finishSpans()
    return true
  }

  #count({ sizes }: RecordOf<'tierSize'>): boolean {
    const bySpan = new Map(sizes.map((size) => [size[0], size]))
    for (const topic of this.#topics.values()) {
      let { messageCount, sizeBytes } = topic
      for (const { fromPosition } of topic.spans) {
        messageCount += bySpan.get(fromPosition)?.[1] ?? 0
        sizeBytes += bySpan.get(fromPosition)?.[2] ?? 0
      }
      if (messageCount > topic.messageCount) this.#put({ ...topic, messageCount, sizeBytes })
    }
    return true
  }

  #skip(position: number): boolean {
    if (this.packedTo >= position) return false
    for (const topic of this.#topics.values()) {
      if (this.packedToOf(topic) < position) this.#put({ ...topic, hasGap: true })
    }
    for (const id of this.#unfinishedSpans.keys()) {
      const row = this.#class(id)
      this.#classes.set(id, { ...row, cursor: Math.max(row.cursor, position) })
    }
    this.#finishSpans()
    return true
  }

  /** Gives an end to the spans whose messages are all packed. */
  #finishSpans(): void {
    const isDue = ({ classId, toPosition, endPack }: HistorySpan): boolean =>
      endPack === undefined && toPosition !== undefined && toPosition <= this.#class(classId).cursor
    for (const topic of this.#topics.values()) {
      if (!topic.spans.some(isDue)) continue
      const spans = topic.spans.map((span) =>
        isDue(span) ? { ...span, endPack: this.#endPackOf(span) } : span,
      )
      this.#put({ ...topic, spans: spans.filter(isNeeded) })
    }
  }

  #raise(record: RecordOf<'tierTopic'>): boolean {
    const topic = this.#topics.get(record.topic)
    if (topic?.id !== record.id) return false
    const { firstOffsets, firstPacks, trimmedRetentionMs = topic.trimmedRetentionMs } = record
    const wanted = new Map(firstPacks)
    const spans = topic.spans.map((span) => {
      const firstPack = Math.min(wanted.get(span.fromPosition) ?? 0, this.#endPackOf(span))
      this.#drop(span, firstPack)
      return firstPack > span.firstPack ? { ...span, firstPack } : span
    })
    this.#raiseOffsets(
      {
        ...topic,
        ...sizeAfter(topic, firstOffsets),
        trimmedRetentionMs,
        hasGap: topic.hasGap || record.hasGap === true,
        spans: spans.filter(isNeeded),
      },
      firstOffsets,
    )
    return true
  }

  #raiseOffsets(
    topic: HistoryTopic | undefined,
    raised: RecordOf<'tierTopic'>['firstOffsets'],
  ): void {
    if (topic === undefined) return
    const firstOffsets = new Map(topic.firstOffsets)
    for (const [queueId, offset] of raised) {
      firstOffsets.set(queueId, Math.max(offset, firstOffsets.get(queueId) ?? 0))
    }
    this.#put({ ...topic, firstOffsets })
  }

  /** The span gives up its packs below `endPack`. A wider range only delays a deletion. */
  #drop({ classId, firstPack }: HistorySpan, endPack: number): void {
    if (endPack <= firstPack) return
    const { dropped } = this.#root
    const known = dropped.find((range) => range.classId === classId)
    const range = {
      classId,
      firstPack: Math.min(firstPack, known?.firstPack ?? firstPack),
      endPack: Math.max(endPack, known?.endPack ?? endPack),
    }
    this.#root = { ...this.#root, dropped: [...dropped.filter((one) => one !== known), range] }
  }

  #release(atMs: number, position: number): void {
    const sealed = { position, atMs, ranges: this.#root.dropped }
    this.#root = { ...this.#root, dropped: [], sealed }
  }

  #put(topic: HistoryTopic): void {
    const known = this.#topics.get(topic.name)
    if (known !== undefined) this.#countSpans(known, -1)
    this.#countSpans(topic, 1)
    this.#topics.set(topic.name, topic)
  }

  #countSpans({ spans }: HistoryTopic, step: 1 | -1): void {
    for (const { classId, endPack } of spans) {
      if (endPack !== undefined) continue
      const count = (this.#unfinishedSpans.get(classId) ?? 0) + step
      if (count > 0) this.#unfinishedSpans.set(classId, count)
      else this.#unfinishedSpans.delete(classId)
    }
  }

  #endPackOf({ classId, endPack }: HistorySpan): number {
    return endPack ?? this.#class(classId).nextPack
  }

  #class(id: number): HistoryClass {
    return this.#classes.get(id) ?? { id, cursor: 0, nextPack: 0, writers: [] }
  }

  #setRoot(root: HistoryRoot): void {
    this.#root = root
    this.#version = { stateVersion: 0, counter: root.position, timestamp: 0 }
  }
}

function sizeAfter(
  { messageCount, sizeBytes, firstOffsets }: HistoryTopic,
  raised: RecordOf<'tierTopic'>['firstOffsets'],
): Pick<HistoryTopic, 'messageCount' | 'sizeBytes'> {
  let rest = messageCount
  for (const [queueId, offset] of raised) {
    rest -= Math.max(0, offset - (firstOffsets.get(queueId) ?? 0))
  }
  if (rest <= 0) return { messageCount: 0, sizeBytes: 0 }
  return { messageCount: rest, sizeBytes: Math.round(sizeBytes * (rest / messageCount)) }
}

function isNeeded({ firstPack, endPack }: HistorySpan): boolean {
  return endPack === undefined || firstPack < endPack
}

function fieldsOf<Row extends HistoryRow>({ row: _, ...fields }: Row): Omit<Row, 'row'> {
  return fields
}
