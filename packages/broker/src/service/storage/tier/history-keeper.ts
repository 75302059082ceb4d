/**
 * The broker thread's side of the uploader (docs/design/history.md): tells the tier thread the rows
 * and how far the leader's log reaches, and records what it has done. Invariants: the scan never
 * passes a record that the uploader's rows lack, nor a topic whose first offsets are not recorded;
 * packs are released only when no restore can end at a state that needs them.
 */

import { hasBackup, keepsUnconsumed } from '@ringledger/settings'
import type { ReadWait } from '@ringledger/store'
import type { DataVersion, SealedPacks, StateRecord } from '@ringledger/store/state'
import type {
  BackupStatus,
  HistoryRows,
  HistoryStatus,
  TopicExpiry,
  UploaderChange,
} from '@ringledger/tier'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { HistoryView } from '../../common/context/open-work.ts'
import type { BrokerReport } from '../../common/context/report.ts'
import { RequestError } from '../../common/context/request.ts'
import type { SlicedRequests, Steps } from '../../common/context/sliced-requests.ts'
import { TermOwner } from '../../common/context/term.ts'
import type { Needs } from '../context.ts'
import { HistoryRecords } from './history-records.ts'
import { HistoryStarts, lacksStart } from './history-starts.ts'
import { withoutUnconsumed } from './kept-packs.ts'
import { withAllFirstOffsets } from './losses.ts'

const NO_BUCKET = 'this replica has no bucket. Set objectStoreBucket on every replica'
const HOUR_MS = 3_600_000
const TOPICS_PER_STEP = 1_000

type Context = Needs<
  'changes' | 'clock' | 'consuming' | 'log' | 'retention' | 'role' | 'settings' | 'store' | 'topics'
>

/** The backup's status in this term. */
type Backup = { readonly status: BackupStatus | undefined }

/** What ends with a leader's term. */
interface Term {
  readonly records: HistoryRecords
  readonly starts: HistoryStarts
  progressAtMs: number
  appliedIds: number[]
  sentVersion: DataVersion | undefined
  scanLimit: number
  isReleasing: boolean
  /** The oldest wish of retention that the packs have not reached yet. */
  awaited: { readonly position: number; readonly sinceMs: number } | undefined
}

export class HistoryKeeper extends TermOwner<Term> implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: Context
  readonly #report: Pick<BrokerReport, 'history'>
  readonly #backup: Backup
  readonly #sliced: SlicedRequests
  readonly #wait: ReadWait
  #status: HistoryStatus = {
    term: 0,
    problem: '',
    isBucketFound: false,
    uploadedBytes: 0,
    failedRequests: {},
  }

  constructor(
    context: Context,
    report: Pick<BrokerReport, 'history'>,
    backup: Backup,
    sliced: SlicedRequests,
  ) {
    super()
    this.#context = context
    this.#sliced = sliced
    this.#report = report
    this.#backup = backup
    this.#wait = context.store.reads.newWait()
  }

  get nextMs(): number {
    const term = this.leading
    if (term === undefined || !this.#context.store.state.history.isEnabled) {
      return Number.POSITIVE_INFINITY
    }
    return Math.min(term.progressAtMs, term.records.nextMs)
  }

  protected begin(): Term {
    const records = new HistoryRecords(this.#context)
    return {
      records,
      starts: new HistoryStarts(this.#context.store, records, this.#wait),
      progressAtMs: 0,
      appliedIds: [],
      sentVersion: undefined,
      scanLimit: 0,
      isReleasing: false,
      awaited: undefined,
    }
  }

  protected override end({ sentVersion }: Term): void {
    if (sentVersion !== undefined) this.#report.history?.(undefined)
  }

  duty(nowMs: number): boolean {
    const { store, settings } = this.#context
    const term = this.leading
    if (term === undefined || !store.state.history.isEnabled) return false
    term.records.duty(nowMs)
    if (nowMs >= term.progressAtMs) {
      term.progressAtMs = nowMs + settings.backupIntervalMs
      term.starts.refill()
      this.#release(term)
      this.#timeRetention(term, nowMs)
      this.#tellProgress(term, nowMs)
    }
    return term.starts.duty()
  }

  onRecord(record: StateRecord): void {
    const { topics } = this.#context.store.state.history
    const topic = record.kind === 'topic' ? topics.get(record.config.topicName) : undefined
    if (topic !== undefined && lacksStart(topic)) this.leading?.starts.add(topic)
  }

  onChange(ofTerm: number, id: number, change: UploaderChange): void {
    const term = this.leading
    if (term === undefined || ofTerm !== this.#context.role.term) return
    const record = (complete: UploaderChange): void =>
      term.records.addChange(complete, () => {
        term.appliedIds.push(id)
        term.progressAtMs = 0
      })
    if (change.kind === 'packed') record(change)
    else this.#sliced.run(this.#complete(change.topics, record))
  }

  *#complete(
    found: readonly TopicExpiry[],
    record: (change: UploaderChange) => void,
  ): Steps<undefined> {
    let topics: TopicExpiry[] = []
    for (const expiry of found) {
      try {
        topics.push(expiry.hasLostPack ? yield* withAllFirstOffsets(this.#context, expiry) : expiry)
      } catch (error) {
        // The next round finds this expiry again.
        if (!(error instanceof RequestError)) throw error
      }
    }
    try {
      if (keepsUnconsumed(this.#context.settings)) {
        topics = yield* withoutUnconsumed(this.#context, topics)
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      topics = []
    }
    record({ kind: 'expired', topics })
  }

  onStatus(status: HistoryStatus): void {
    const before = this.#status
    this.#status = status
    if (status.problem !== '' && before.problem === '') {
      this.#context.log(`history: ${status.problem}`, 'history.failed')
    }
  }

  /** Undefined on a replica that does not serve, and while no topic has a history. */
  get view(): HistoryView | undefined {
    const { clock, role, settings, store } = this.#context
    const { history } = store.state
    if (!role.serving || history.topics.size === 0) return undefined
    const { term, failedRequests } = this.#status
    const backup = this.#backup.status
    let problem = term === role.term ? this.#status.problem : ''
    // Nothing is uploaded before the backup has recognised the bucket.
    if (backup?.state === 'unknown') problem ||= backup.problem
    const nowMs = clock.monotonicMs()
    return {
      lagBytes: Math.max(0, store.committedPosition - history.packedTo),
      awaitedMs: nowMs - (this.leading?.awaited?.sinceMs ?? nowMs),
      problem: hasBackup(settings) ? problem : NO_BUCKET,
      failedRequests: Object.values(failedRequests).reduce((sum, one) => sum + one, 0),
    }
  }

  measure(samples: MetricSamples): void {
    if (!hasBackup(this.#context.settings) && this.view === undefined) return
    samples.add('ringledger_history_uploaded_bytes_total', this.#status.uploadedBytes)
    for (const [reason, count] of Object.entries(this.#status.failedRequests)) {
      samples.add('ringledger_history_failed_requests_total', count, reason)
    }
    const { view } = this
    if (view === undefined) return
    samples.add('ringledger_history_failing', Number(view.problem !== ''))
    samples.add('ringledger_history_lag_bytes', view.lagBytes)
    samples.add('ringledger_history_retention_wait_seconds', view.awaitedMs / 1_000)
  }

  /** Only the leader reports sizes, so that a sum over the replicas is right. */
  *measureInSteps(samples: MetricSamples): Generator<void> {
    const { role, store } = this.#context
    if (!role.serving) return
    let count = 0
    for (const { name, sizeBytes, messageCount } of store.state.history.topics.values()) {
      samples.add('ringledger_history_bytes', sizeBytes, name)
      samples.add('ringledger_history_messages', messageCount, name)
      if (++count % TOPICS_PER_STEP === 0) yield
    }
  }

  #timeRetention(term: Term, nowMs: number): void {
    const { awaitedPackPosition: position } = this.#context.retention
    const { packedTo } = this.#context.store.state.history
    if (position <= packedTo) term.awaited = undefined
    else if ((term.awaited?.position ?? 0) <= packedTo) term.awaited = { position, sinceMs: nowMs }
  }

  #release(term: Term): void {
    const { clock, role, store } = this.#context
    const { dropped, sealed } = store.state.history.root
    if (term.isReleasing || dropped.length + sealed.ranges.length === 0) return
    // The backup in another bucket says nothing about the restores that need these packs.
    if (this.#status.term !== role.term || !this.#status.isBucketFound) return
    if (sealed.ranges.length > 0 && this.#mayBeRestored(sealed)) return
    term.isReleasing = true
    term.records.add([{ kind: 'tierRelease', atMs: Math.floor(clock.wallMs()) }], () => {
      term.isReleasing = false
    })
  }

  /** Also by the backup of a predecessor, until this broker group has one of its own. */
  #mayBeRestored({ position, atMs }: SealedPacks): boolean {
    const { clock, settings } = this.#context
    const { earliestPosition = 0, restorable } = this.#backup.status ?? {}
    const isRecent = Math.abs(clock.wallMs() - atMs) < settings.backupRewindHours * HOUR_MS
    return isRecent || Math.min(earliestPosition, restorable?.position ?? 0) < position
  }

  #tellProgress(term: Term, nowMs: number): void {
    const { clock, retention, role, settings, store } = this.#context
    const { history } = store.state
    const groupId = role.standing?.groupId ?? ''
    if (groupId === '' || !hasBackup(settings)) return
    const position = store.dispatchedPosition
    // Dispatch can pause after the padding of a segment, where no entry ends.
    const isEntryEnd = position % settings.mappedFileSizeCommitLog !== 0
    if (isEntryEnd && !history.topics.values().some(lacksStart)) term.scanLimit = position
    this.#report.history?.({
      groupId,
      term: role.term,
      rows: term.sentVersion === history.version ? undefined : this.#rows(groupId),
      scanLimit: term.scanLimit,
      awaitedPosition: retention.awaitedPackPosition,
      backupState: this.#backup.status?.state ?? 'unknown',
      appliedIds: term.appliedIds,
      wallMs: clock.wallMs(),
      monotonicMs: nowMs,
    })
    term.sentVersion = history.version
    term.appliedIds = []
  }

  #rows(groupId: string): HistoryRows {
    const { classes, topics, held, root } = this.#context.store.state.history
    return {
      classes: new Map(classes),
      topics: Array.from(topics.values(), ({ firstOffsets: _, ...row }) => row),
      held,
      releasePosition: root.sealed.position,
      adoptedIds: root.adopterId === groupId ? root.adoptedIds : [],
    }
  }
}
