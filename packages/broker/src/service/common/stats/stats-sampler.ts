/**
 * Takes the samples from which the statistics of the last minute, hour and day are made, and keeps
 * the throughput of the last hour for the console's charts.
 */

import type { ThroughputSample } from '@ringledger/protocol'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import type { Handler, Needs } from '../context/context.ts'
import { STEP_ITEMS } from './sample-labels.ts'
import { SAMPLE_MS, StatName, WHOLE_BROKER } from './stats.ts'

type Context = Needs<'clock' | 'putCounts' | 'requestTimes' | 'role' | 'stats'>

const HISTORY_SAMPLES: number = 3_600_000 / SAMPLE_MS

export class StatsSampler implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Context
  readonly #history: ThroughputSample[] = []
  #last: { readonly atMs: number; readonly put: number; readonly get: number } | undefined
  nextMs = 0
  readonly handlers: ReadonlyMap<number, Handler> = new Map([
    [
      RequestCode.GET_THROUGHPUT_HISTORY,
      () => ({ code: ResponseCode.SUCCESS, body: jsonBody({ samples: this.#history }) }),
    ],
  ])

  constructor(context: Context) {
    this.#context = context
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return this.#context.stats.sampleSome()
    const { clock, stats, putCounts, requestTimes } = this.#context
    if (putCounts.refreshSome(STEP_ITEMS)) return true
    this.nextMs = nowMs + SAMPLE_MS
    stats.sample(nowMs)
    requestTimes.sendLatency.sample()
    const put = stats.total(StatName.BROKER_PUT_NUMS, WHOLE_BROKER)
    const get = stats.total(StatName.BROKER_GET_NUMS, WHOLE_BROKER)
    stats.dayTotals.observe(clock.wallMs(), { put, get })
    this.#keep(nowMs, put, get)
    return stats.sampleSome()
  }

  #keep(atMs: number, put: number, get: number): void {
    const { clock, requestTimes, role } = this.#context
    const last = this.#last
    this.#last = { atMs, put, get }
    if (last === undefined) return
    const rateOf = (count: number): number => Math.round((count * 10_000) / (atMs - last.atMs)) / 10
    const sendP99Ms = Math.round(requestTimes.sendLatency.recentMs(0.99) * 100) / 100
    this.#history.push([
      clock.wallMs(),
      rateOf(put - last.put),
      rateOf(get - last.get),
      sendP99Ms,
      role.serving,
    ])
    if (this.#history.length > HISTORY_SAMPLES) this.#history.shift()
  }
}
