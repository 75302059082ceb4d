/** Takes the samples from which the statistics of the last minute, hour and day are made. */
import type { BrokerService } from '../context/broker-service.ts'
import type { Needs } from '../context/context.ts'
import { STEP_ITEMS } from './sample-labels.ts'
import { SAMPLE_MS, StatName, WHOLE_BROKER } from './stats.ts'

type Context = Needs<'clock' | 'putCounts' | 'requestTimes' | 'stats'>

export class StatsSampler implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Context
  nextMs = 0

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
    return stats.sampleSome()
  }
}
