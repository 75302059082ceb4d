/**
 * The leader's work for the history of topics (docs/design/history.md): it packs the log, expires
 * packs and deletes garbage. It has no state of its own and no timer: each leader starts from the
 * replicated cursors, and each `HistoryProgress` starts the work that is due. Invariants: a pack is
 * recorded only after its upload; a key has one content; nothing is written or deleted before the
 * bucket is known to be the one that has the history.
 */

import { assert, LedgerError } from '@ringledger/base'
import type { LocalLog } from '../backup/local-log.ts'
import { type FailureReason, type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { type OnFailure, upload } from '../objects/retries.ts'
import { type OpenPack, type Packs, packKey, type SpanRow } from './contract.ts'
import { ExpirySchedule, findExpiry, paceMsOf } from './expiry.ts'
import { requirePacks } from './find-packs.ts'
import { collectGarbage } from './garbage.ts'
import { findInheritance, type Inheritance } from './inherited-packs.ts'
import type {
  HistoryProgress,
  HistoryRows,
  HistoryStatus,
  SpanSize,
  TopicExpiry,
  UploaderChange,
} from './uploader-messages.ts'
import { type ClassScan, LogScan } from './uploader-scan.ts'

/** Of the open packs and the one that is being uploaded. */
const MAX_PACKED_BYTES: number = 256 * 1024 ** 2
const MAX_SEGMENTS_BEHIND = 16
/** Releases and new leaders also start a collection. This one finds uploads that ended late. */
const GARBAGE_INTERVAL_MS: number = 24 * 3_600_000
const EXPIRIES_PER_CHANGE = 256

export interface UploaderDependencies {
  readonly store: ObjectStore
  readonly packs: Omit<Packs, 'lookup'>
  readonly log: LocalLog
  readonly segmentBytes: number
  /** `id` is among the `appliedIds` of a later progress, unless the term ends. */
  onChange(term: number, id: number, change: UploaderChange): void
  onStatus(status: HistoryStatus): void
}

export class HistoryUploader {
  readonly #dependencies: UploaderDependencies
  readonly #failedRequests: Partial<Record<FailureReason, number>> = {}
  #uploadedBytes = 0
  #term: TermUploader | undefined
  #lastTerm = 0

  constructor(dependencies: UploaderDependencies) {
    this.#dependencies = dependencies
  }

  /** Undefined: this replica no longer leads. */
  onProgress(progress: HistoryProgress | undefined): void {
    if (progress?.term !== this.#term?.term) {
      this.#term?.end()
      this.#term = progress && this.#begin(progress)
    }
    if (progress !== undefined) this.#term?.onProgress(progress)
  }

  /** Counts a failed request, also one of a lookup. */
  readonly onFailure: OnFailure = ({ code }) => {
    this.#failedRequests[code] = (this.#failedRequests[code] ?? 0) + 1
    this.#report()
  }

  #begin(first: HistoryProgress): TermUploader {
    assert(first.term > this.#lastTerm, 'a term, which is part of the keys, is led only once')
    this.#lastTerm = first.term
    const onUploaded = (sizeBytes: number): void => {
      this.#uploadedBytes += sizeBytes
    }
    const hooks = { onFailure: this.onFailure, onUploaded, report: () => this.#report() }
    return new TermUploader({ ...this.#dependencies, ...hooks }, first)
  }

  #report(): void {
    this.#dependencies.onStatus({
      term: this.#term?.term ?? 0,
      problem: this.#term?.problem ?? '',
      isBucketFound: this.#term?.isBucketFound ?? false,
      uploadedBytes: this.#uploadedBytes,
      failedRequests: { ...this.#failedRequests },
    })
  }
}

interface TermDependencies extends UploaderDependencies {
  readonly onFailure: OnFailure
  onUploaded(sizeBytes: number): void
  report(): void
}

interface ClosedPack {
  readonly classId: number
  readonly cursor: number
  readonly sizeBytes: number
  readonly sizes: readonly SpanSize[]
  /** Sealed once, so that every attempt sends the same bytes. */
  content: OpenPack | Buffer
}

/** A class in use. */
interface ClassUse {
  readonly spans: SpanRow[]
  paceMs: number
}

/** They run side by side, so that a long listing or expiry delays no upload. */
type Task = 'scan' | 'upload' | 'expire' | 'collect'

class TermUploader {
  readonly term: number
  readonly #dependencies: TermDependencies
  readonly #scan: LogScan
  readonly #schedule: ExpirySchedule
  readonly #inheritance: Promise<Inheritance>
  readonly #running = new Set<Task>()
  /** A task runs again if it got more work while it was ending. */
  readonly #wanted = new Set<Task>()
  readonly #problems: Record<Task, string> = { scan: '', upload: '', expire: '', collect: '' }
  /** By id. */
  readonly #changes = new Map<number, () => void>()
  #lastChangeId = 0
  #progress: HistoryProgress
  #rows: HistoryRows
  #uses = new Map<number, ClassUse>()
  #closed: ClosedPack | undefined
  #isBucketFound = false
  /** The last complete collection. */
  #collected = { atMs: Number.NEGATIVE_INFINITY, cause: '' }
  #hasEnded = false

  constructor(dependencies: TermDependencies, first: HistoryProgress) {
    assert(first.rows !== undefined, 'the first progress of a term has the rows')
    const { log, segmentBytes, packs } = dependencies
    this.term = first.term
    this.#dependencies = dependencies
    this.#scan = new LogScan(log, segmentBytes, () => packs.open())
    this.#schedule = new ExpirySchedule(first.monotonicMs)
    this.#progress = first
    this.#rows = first.rows
    this.#inheritance = findInheritance(log, first.rows, first)
  }

  get problem(): string {
    return Object.values(this.#problems).find((problem) => problem !== '') ?? ''
  }

  get isBucketFound(): boolean {
    return this.#isBucketFound
  }

  /** Requests in flight still complete. What they leave is garbage. */
  end(): void {
    this.#hasEnded = true
  }

  onProgress(progress: HistoryProgress): void {
    this.#progress = progress
    if (progress.rows !== undefined) {
      this.#rows = progress.rows
      this.#uses = usesOf(progress.rows)
      this.#scan.onRows(progress.rows)
    }
    for (const id of progress.appliedIds) {
      this.#changes.get(id)?.()
      this.#changes.delete(id)
    }
    void this.#run('scan', () => this.#scanLog())
    void this.#run('upload', () => this.#uploadClosed())
    void this.#run('expire', () => this.#expire())
    void this.#run('collect', () => this.#collect())
  }

  /** A task that fails is repeated at the next progress. Other errors are bugs, and are fatal. */
  async #run(task: Task, work: () => Promise<void>): Promise<void> {
    this.#wanted.add(task)
    if (this.#running.has(task)) return
    this.#running.add(task)
    try {
      while (this.#wanted.delete(task) && !this.#hasEnded) await work()
      this.#setProblem(task, '')
    } catch (error) {
      if (!(error instanceof ObjectStoreError || error instanceof LedgerError)) throw error
      this.#setProblem(task, error.message)
    } finally {
      this.#running.delete(task)
    }
  }

  #setProblem(task: Task, problem: string): void {
    if (this.#problems[task] === problem) return
    this.#problems[task] = problem
    this.#dependencies.report()
  }

  /** Resolves when the rows contain the change; never if the term ends first. */
  #record(change: UploaderChange): Promise<void> {
    const id = ++this.#lastChangeId
    return new Promise((resolve) => {
      this.#changes.set(id, resolve)
      if (!this.#hasEnded) this.#dependencies.onChange(this.term, id, change)
    })
  }

  async #scanLog(): Promise<void> {
    try {
      while (!this.#hasEnded) {
        await this.#passEmpty()
        this.#closeOne()
        const isFull = this.#scan.classes.values().some(({ pack }) => pack?.isFull)
        if (isFull || this.#packedBytes >= MAX_PACKED_BYTES) return
        if (!(await this.#scan.step(this.#progress.scanLimit, this.#progress.monotonicMs))) return
        this.#setProblem('scan', '')
      }
    } finally {
      // An open file would keep the space of a deleted segment.
      this.#dependencies.log.files.close()
    }
  }

  get #packedBytes(): number {
    let sizeBytes = this.#closed?.sizeBytes ?? 0
    for (const { pack } of this.#scan.classes.values()) sizeBytes += pack?.sizeBytes ?? 0
    return sizeBytes
  }

  /** A class without new messages needs no bucket to let retention continue. */
  async #passEmpty(): Promise<void> {
    const { segmentBytes } = this.#dependencies
    for (const scan of this.#scan.classes.values()) {
      const { classId, from, to, pack } = scan
      if (pack !== undefined || this.#closed?.classId === classId) continue
      const isInNewSegment = Math.floor(to / segmentBytes) > Math.floor(from / segmentBytes)
      if (!isInNewSegment && !this.#endsSpan(scan)) continue
      this.#scan.begin(classId, to)
      await this.#record({ kind: 'packed', classId, cursor: to, sizes: [] })
    }
  }

  #endsSpan({ classId, from, to }: ClassScan): boolean {
    const spans = this.#uses.get(classId)?.spans ?? []
    return spans.some(({ toPosition = 0 }) => from < toPosition && toPosition <= to)
  }

  #isDue(scan: ClassScan): boolean {
    const { classId, from, to, pack, openedMs } = scan
    const { awaitedPosition, monotonicMs, scanLimit } = this.#progress
    if (pack?.isFull || (from < awaitedPosition && awaitedPosition <= to)) return true
    if (to - from >= MAX_SEGMENTS_BEHIND * this.#dependencies.segmentBytes) return true
    const isOld = monotonicMs - openedMs >= (this.#uses.get(classId)?.paceMs ?? 0)
    // A scan with a backlog reaches one of the other limits soon, with a larger pack.
    const isCaughtUp = to >= Math.min(scanLimit, this.#dependencies.log.durablePosition())
    return isOld && (isCaughtUp || this.#endsSpan(scan))
  }

  /** One pack is uploaded at a time, because its number and its index follow from the rows. */
  #closeOne(): void {
    if (this.#closed !== undefined) return
    const open = [...this.#scan.classes.values()].filter(({ pack }) => pack !== undefined)
    let [scan] = open.filter((one) => this.#isDue(one)).sort((a, b) => a.from - b.from)
    if (scan === undefined && this.#packedBytes >= MAX_PACKED_BYTES) {
      scan = open.sort((a, b) => (b.pack?.sizeBytes ?? 0) - (a.pack?.sizeBytes ?? 0))[0]
    }
    if (scan?.pack === undefined) return
    const { classId, to: cursor, pack } = scan
    const sizes = Array.from(scan.sizes, ([spanId, one]): SpanSize => {
      return [spanId, one.messageCount, one.sizeBytes]
    })
    this.#closed = { classId, cursor, sizeBytes: pack.sizeBytes, sizes, content: pack }
    this.#scan.begin(classId, cursor)
    void this.#run('upload', () => this.#uploadClosed())
  }

  async #uploadClosed(): Promise<void> {
    for (let closed = this.#closed; closed !== undefined; closed = this.#closed) {
      if (!(await this.#findBucket()) || this.#hasEnded) return
      await this.#upload(closed)
      this.#closed = undefined
      this.#setProblem('upload', '')
      this.#closeOne()
      void this.#run('scan', () => this.#scanLog())
    }
  }

  async #upload(closed: ClosedPack): Promise<void> {
    const { store, packs, onFailure, onUploaded, report } = this.#dependencies
    const { classId, cursor, sizes } = closed
    const { nextPack = 0, writers = [] } = this.#rows.classes.get(classId) ?? {}
    if (!Buffer.isBuffer(closed.content)) {
      const spans = this.#uses.get(classId)?.spans
      // Its topics are gone. After a first attempt it is recorded anyway, to use up its key.
      if (spans === undefined) return
      const firstPack = spans.reduce((low, span) => Math.min(low, span.firstPack), nextPack)
      const spanIds = spans.map(({ fromPosition }) => fromPosition)
      const earlier = { classId, firstPack, endPack: nextPack, writers }
      closed.content = await packs.seal(closed.content, earlier, spanIds)
    }
    if (this.#hasEnded) return
    const bytes = closed.content
    const { groupId, term } = this.#progress
    await upload(store, packKey(groupId, classId, nextPack, term), bytes, onFailure)
    onUploaded(bytes.length)
    report()
    const pack = { firstPack: nextPack, groupId, term }
    await this.#record({ kind: 'packed', classId, cursor, pack, sizes })
  }

  /**
   * A replica with another bucket or prefix in its settings would split the history. Returns false
   * until the backup has shown that no copy of this broker group writes the same keys.
   */
  async #findBucket(): Promise<boolean> {
    if (this.#progress.backupState === 'unknown') return false
    if (this.#isBucketFound) return true
    const { store, onFailure } = this.#dependencies
    const inheritance = await this.#inheritance
    await requirePacks(store, this.#rows, { inheritance, wallMs: this.#progress.wallMs }, onFailure)
    this.#isBucketFound = true
    this.#dependencies.report()
    return true
  }

  async #expire(): Promise<void> {
    const { wallMs, monotonicMs } = this.#progress
    const { topics, classes } = this.#rows
    const due = this.#schedule.due(topics, monotonicMs)
    // In another bucket, all packs would look lost.
    if (due.length === 0 || !(await this.#findBucket())) return
    const inheritance = await this.#inheritance
    while (due.length > 0 && !this.#hasEnded) {
      const found: TopicExpiry[] = []
      const checked = due.splice(0, EXPIRIES_PER_CHANGE)
      for (const topic of checked) {
        const times = { wallMs, elapsedMs: this.#schedule.elapsedMs(topic, monotonicMs) }
        const expiry = await findExpiry(
          this.#dependencies.packs,
          topic,
          classes,
          times,
          inheritance,
        )
        if (expiry !== undefined) found.push(expiry)
      }
      if (found.length > 0) await this.#record({ kind: 'expired', topics: found })
      for (const topic of checked) this.#schedule.onChecked(topic, monotonicMs)
    }
  }

  async #collect(): Promise<void> {
    const { store, onFailure } = this.#dependencies
    const { groupId, term, backupState, monotonicMs: atMs } = this.#progress
    // Until this broker group has a backup, only a predecessor's can restore it.
    const adoptedIds = backupState === 'continuous' ? this.#rows.adoptedIds : []
    const rows = { ...this.#rows, adoptedIds }
    const cause = [rows.releasePosition, ...adoptedIds].join()
    const last = this.#collected
    if (cause === last.cause && atMs - last.atMs < GARBAGE_INTERVAL_MS) return
    if (!(await this.#findBucket())) return
    const collector = { store, onFailure, hasEnded: () => this.#hasEnded }
    await collectGarbage(collector, rows, { groupId, term })
    this.#collected = { atMs, cause }
  }
}

function usesOf({ topics }: HistoryRows): Map<number, ClassUse> {
  const uses = new Map<number, ClassUse>()
  for (const topic of topics) {
    for (const span of topic.spans) {
      if (span.endPack !== undefined) continue
      const use = uses.get(span.classId) ?? { spans: [], paceMs: Number.POSITIVE_INFINITY }
      use.spans.push(span)
      use.paceMs = Math.min(use.paceMs, paceMsOf(topic))
      uses.set(span.classId, use)
    }
  }
  return uses
}
