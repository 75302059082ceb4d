/** Samples the meters, and reports them to `mqadmin quotas`, `doctor` and the metrics. */
import {
  extInt,
  QUOTA_OUTCOMES,
  type QuotaReport,
  type QuotaUsage,
  RequestCode,
} from '@ringledger/protocol'
import { DEFAULT_USER, NO_LIMITS, quotaLimitsOf } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { Needs } from '../context/context.ts'
import type { BrokerRequest, Response } from '../context/request.ts'
import { jsonResponse, Lazy } from '../context/sliced-json.ts'
import { type AnyHandler, type Steps, sorted } from '../context/sliced-requests.ts'
import type { Meter } from './meter.ts'

const SAMPLE_MS = 10_000
const METERS_PER_DUTY = 500
const DEFAULT_HEAVIEST = 10
const UNITS = ['messages', 'bytes'] as const

export class QuotaUsages implements BrokerService {
  readonly runsOn = 'every node'
  readonly handlers: ReadonlyMap<number, AnyHandler> = new Map([
    [RequestCode.GET_QUOTAS, this.#report.bind(this)],
  ])
  readonly #context: Needs<'clock' | 'quotas' | 'store'>
  #olderMs: number
  #newerMs: number
  /** The meters that the newest sample has not reached yet. */
  #unsampled: Iterator<Meter, undefined> | undefined

  constructor(context: Needs<'clock' | 'quotas' | 'store'>) {
    this.#context = context
    this.#olderMs = this.#newerMs = context.clock.monotonicMs()
  }

  get nextMs(): number {
    return this.#unsampled === undefined ? this.#newerMs + SAMPLE_MS : 0
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    if (this.#unsampled === undefined) {
      this.#olderMs = this.#newerMs
      this.#newerMs = nowMs
      this.#unsampled = this.#context.quotas.meters.all()
    }
    for (let count = 0; count < METERS_PER_DUTY && this.#unsampled !== undefined; count++) {
      const meter: Meter | undefined = this.#unsampled.next().value
      if (meter === undefined) this.#unsampled = undefined
      else meter.sample(nowMs, this.#newerMs - this.#olderMs)
    }
    return this.#unsampled !== undefined
  }

  /** Topics and consumer groups without a quota have RocketMQ's metrics instead. */
  *measureInSteps(samples: MetricSamples): Generator<void> {
    const { meters } = this.#context.quotas
    let count = 0
    for (const meter of meters.all()) {
      if (++count % METERS_PER_DUTY === 0) yield
      meters.refresh(meter)
      if (!meter.isLimited && meter.kind !== 'user') continue
      const { totals, limits, direction } = meter
      const labels = [meter.kind, meter.name, direction]
      for (const unit of UNITS) {
        samples.add('ringledger_quota_usage_total', totals[unit], ...labels, unit)
        if (limits[unit] < Infinity)
          samples.add('ringledger_quota_limit', limits[unit], ...labels, unit)
      }
      for (const outcome of meter.isLimited ? QUOTA_OUTCOMES : []) {
        if (direction === 'receive' && outcome !== 'delayed') continue
        samples.add('ringledger_quota_throttled_total', totals[outcome], ...labels, outcome)
      }
      yield
    }
  }

  /** All subjects with a quota, and the `heaviest` of each kind by messages and by bytes. */
  *#report({ ext }: BrokerRequest): Steps<Response> {
    const heaviest = extInt(ext, 'heaviest', DEFAULT_HEAVIEST)
    const { meters } = this.#context.quotas
    yield* this.#addIdleMeters()
    const active: QuotaUsage[] = []
    const rows = new Set<QuotaUsage>()
    for (const meter of meters.all()) {
      yield
      meters.refresh(meter)
      const usage = this.#usageOf(meter)
      if (meter.isLimited) rows.add(usage)
      if (usage.peakMessageRate > 0) active.push(usage)
    }
    for (const same of Map.groupBy(active, ({ kind, direction }) => kind + direction).values()) {
      for (const rate of ['messageRate', 'byteRate', 'peakByteRate'] as const) {
        const largestFirst = yield* sorted(same, (left, right) => right[rate] - left[rate])
        for (const usage of largestFirst.slice(0, Math.max(0, heaviest))) rows.add(usage)
      }
    }
    const userDefault: QuotaReport['userDefault'] =
      this.#context.store.state.access.quotas.get(DEFAULT_USER)?.attributes ?? {}
    const own = [...this.#context.store.state.access.quotas].filter(
      ([name]) => name !== DEFAULT_USER,
    )
    const userQuotas = Lazy.object(own, ([name, { attributes }]) => [name, attributes])
    return yield* jsonResponse({ userDefault, userQuotas, rows: Lazy.array([...rows]) })
  }

  /** A quota is shown even before its subject's first request. */
  *#addIdleMeters(): Steps<void> {
    const { quotas, store } = this.#context
    for (const { groupName, attributes } of store.state.groups.values()) {
      if (quotaLimitsOf('receive', attributes) !== NO_LIMITS) quotas.meters.ofGroup(groupName)
      yield
    }
    for (const username of store.state.access.quotas.keys()) {
      if (username !== DEFAULT_USER) quotas.meters.addUser(username)
      yield
    }
  }

  #usageOf({ kind, name, direction, limits, peak, recent, totals }: Meter): QuotaUsage {
    const seconds = Math.max(1, (this.#context.clock.monotonicMs() - this.#olderMs) / 1000)
    const [messageRate, byteRate] = [recent.messages / seconds, recent.bytes / seconds]
    const throttling = QUOTA_OUTCOMES.find((outcome) => recent[outcome] > 0)
    return {
      ...{ kind, name, direction },
      ...(limits.messages < Infinity && { messageLimit: limits.messages }),
      ...(limits.bytes < Infinity && { byteLimit: limits.bytes }),
      messageRate,
      byteRate,
      peakMessageRate: Math.max(peak.messages, messageRate),
      peakByteRate: Math.max(peak.bytes, byteRate),
      ...{ delayed: totals.delayed, rejected: totals.rejected, dropped: totals.dropped },
      ...(throttling && { throttling }),
    }
  }
}
