/**
 * The broker thread's side of the continuous backup: tells the tier thread how far the leader's log
 * reaches, and shows its status. Invariants: retention never waits for the bucket; the age is
 * computed here, so it grows also while the tier thread hangs.
 */

import { hasBackup } from '@ringledger/settings'
import type { BackupStatus } from '@ringledger/tier'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { BackupView } from '../../common/context/open-work.ts'
import type { BrokerReport } from '../../common/context/report.ts'
import type { Needs } from '../context.ts'

/** The id of a new broker group is committed a moment after its first leader serves. */
const AWAIT_ID_MS = 200

type BackupContext = Needs<'clock' | 'log' | 'role' | 'settings' | 'store'>

export class ContinuousBackup implements BrokerService {
  readonly runsOn = 'leader'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: BackupContext
  readonly #report: Pick<BrokerReport, 'backup'>
  readonly #isEnabled: boolean
  #status: BackupStatus | undefined

  constructor(context: BackupContext, report: Pick<BrokerReport, 'backup'>) {
    this.#context = context
    this.#report = report
    this.#isEnabled = hasBackup(context.settings)
  }

  start(): void {
    if (this.#isEnabled) this.nextMs = 0
  }

  stop(): void {
    if (this.#isEnabled) this.#report.backup?.(undefined)
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const { clock, role, settings, store } = this.#context
    const groupId = role.standing?.groupId ?? ''
    this.nextMs = nowMs + (groupId === '' ? AWAIT_ID_MS : settings.backupIntervalMs)
    if (groupId === '') return false
    const { sealed } = store.state.history.root
    this.#report.backup?.({
      groupId,
      term: role.term,
      firstPosition: store.logFirstPosition,
      committedPosition: store.committedPosition,
      hasSnapshot: !store.lacksState && store.state.snapshotPosition >= store.logFirstPosition,
      sealedPosition: sealed.ranges.length > 0 ? sealed.position : 0,
      wallMs: clock.wallMs(),
      monotonicMs: nowMs,
    })
    return false
  }

  onStatus(status: BackupStatus): void {
    const { log, role } = this.#context
    const before = this.#status
    this.#status = status
    if (!role.serving) return
    if (status.problem !== '' && !before?.problem) {
      log(`continuous backup: ${status.problem}`, 'backup.failed')
    }
    if (status.state === before?.state && (status.problem !== '' || !before.problem)) return
    const position = status.restorable?.position ?? 0
    if (status.state === 'gap') {
      const cause = 'retention has deleted entries before their upload'
      const line = `continuous backup: ${cause}; a restore ends at position ${position} for now`
      log(line, 'backup.gap', { position })
    } else if (status.state === 'continuous' && status.problem === '') {
      log(`continuous backup: restorable up to position ${position}`)
    }
  }

  /** Undefined until the tier thread has reported on this term. */
  get status(): BackupStatus | undefined {
    return this.#status?.term === this.#context.role.term ? this.#status : undefined
  }

  /** Undefined without a bucket, and on a replica that does not serve. */
  get view(): BackupView | undefined {
    const { clock, role, store } = this.#context
    if (!this.#isEnabled || !role.serving) return undefined
    const { status } = this
    const { state = 'unknown', restorable, problem = '' } = status ?? {}
    return {
      state,
      ageMs: restorable && clock.monotonicMs() - restorable.monotonicMs,
      restorablePosition: restorable?.position,
      lagBytes: status && Math.max(0, store.committedPosition - status.uploadPosition),
      problem,
      failedRequests: Object.values(status?.failedRequests ?? {}).reduce(
        (sum, one) => sum + one,
        0,
      ),
    }
  }

  measure(samples: MetricSamples): void {
    if (!this.#isEnabled) return
    const { uploadedBytes = 0, failedRequests = {} } = this.#status ?? {}
    samples.add('ringledger_backup_uploaded_bytes_total', uploadedBytes)
    for (const [reason, count] of Object.entries(failedRequests)) {
      samples.add('ringledger_object_store_failed_requests_total', count, reason)
    }
    const { view } = this
    if (view === undefined) return
    samples.add('ringledger_backup_failing', Number(view.problem !== ''))
    if (view.ageMs !== undefined) samples.add('ringledger_backup_age_seconds', view.ageMs / 1_000)
    if (view.lagBytes !== undefined) samples.add('ringledger_backup_lag_bytes', view.lagBytes)
  }
}
