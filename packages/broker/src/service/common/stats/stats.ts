/**
 * Counters for RocketMQ's tools (codes 28, 315): totals, and sums and rates over the last minute,
 * hour and day. Invariants: the number of counters is bounded (further topics and consumer groups
 * count only in the broker's totals), and a counter that is unchanged for a day is dropped.
 */

import { LIMITS, maxOf } from '@ringledger/base'
import { splitTopicGroup } from '@ringledger/protocol'
import { MESSAGE_SIZE_BOUNDS } from '@ringledger/store/shared'
import { TRANSACTION_TIME_BOUNDS } from '../../../metrics/bounds.ts'
import { DayTotals } from './day-totals.ts'
import { RejectedClients } from './rejected-clients.ts'
import { TopicHistograms } from './topic-histograms.ts'

/** The name of a statistic in VIEW_BROKER_STATS_DATA. */
export const StatName = {
  TOPIC_PUT_NUMS: 'TOPIC_PUT_NUMS',
  TOPIC_PUT_SIZE: 'TOPIC_PUT_SIZE',
  GROUP_GET_NUMS: 'GROUP_GET_NUMS',
  GROUP_GET_SIZE: 'GROUP_GET_SIZE',
  SNDBCK_PUT_NUMS: 'SNDBCK_PUT_NUMS',
  /** Messages that became dead letters. */
  DLQ_PUT_NUMS: 'DLQ_PUT_NUMS',
  BROKER_PUT_NUMS: 'BROKER_PUT_NUMS',
  BROKER_PUT_SIZE: 'BROKER_PUT_SIZE',
  BROKER_GET_NUMS: 'BROKER_GET_NUMS',
  /** Pulls that found no message. */
  BROKER_GET_MISSES: 'BROKER_GET_MISSES',
  /** Transactions by outcome, per topic. */
  COMMITTED_NUMS: 'COMMITTED_NUMS',
  ROLLED_BACK_NUMS: 'ROLLED_BACK_NUMS',
  /** Timer messages that were delivered, for each topic. */
  TIMED_NUMS: 'TIMED_NUMS',
  /** Popped messages that were not acknowledged in time, per topic and consumer group. */
  POP_RETURNED_NUMS: 'POP_RETURNED_NUMS',
  /** Requests rejected by flow control. */
  BUSY_ANSWERS: 'BUSY_ANSWERS',
} as const
export type StatName = (typeof StatName)[keyof typeof StatName]

/** Key of counters for the whole broker. */
export const WHOLE_BROKER = ''
const MAX_KEYS = LIMITS.statistics.capacity
/** Time between two samples. */
export const SAMPLE_MS = 10_000
const COUNTERS_PER_STEP = 500
const SAMPLES_PER_TEN_MINUTES = 60
const SAMPLES_PER_HOUR = 360

export interface StatWindow {
  readonly sum: number
  /** Per second. */
  readonly tps: number
  readonly avgpt: number
}

export interface StatView {
  readonly minute: StatWindow
  readonly hour: StatWindow
  readonly day: StatWindow
}

/** A span of time with its number of samples and the ticks between two of them. */
class Window {
  readonly steps: number
  readonly everyTicks: number
  readonly #timesMs: number[] = [0]

  constructor(steps: number, everyTicks: number) {
    this.steps = steps
    this.everyTicks = everyTicks
  }

  isDue(tick: number): boolean {
    return tick % this.everyTicks === 0
  }

  sampledAt(nowMs: number): void {
    keep(this.#timesMs, nowMs, this.steps)
  }

  /** Time of the sample that has `after` newer ones. */
  timeMs(after: number): number {
    return this.#timesMs.at(-1 - after) ?? 0
  }
}

/** Keeps one sample more than the window has steps, because a sum is a difference. */
function keep(samples: number[], sample: number, steps: number): void {
  samples.push(sample)
  if (samples.length > steps + 1) samples.shift()
}

/** A counter's value and number of additions at each sample of one window. */
interface Samples {
  readonly values: number[]
  readonly times: number[]
}

const newSamples = (): Samples => ({ values: [0], times: [0] })

class Counter {
  readonly name: StatName
  readonly key: string
  value = 0
  times = 0
  /** The number of the broker's samples when this counter last took part in one. */
  tick: number
  readonly samples: readonly [minute: Samples, hour: Samples, day: Samples] = [
    newSamples(),
    newSamples(),
    newSamples(),
  ]

  constructor(name: StatName, key: string, tick: number) {
    this.tick = tick
    this.name = name
    this.key = key
  }
}

type PullCounters = readonly [messages: Counter | undefined, bytes: Counter | undefined]

export class BrokerStats {
  readonly rejectedClients: RejectedClients = new RejectedClients()
  readonly dayTotals: DayTotals = new DayTotals()
  /** Of stored messages that are no copies; `PutCounts` counts them. */
  readonly messageSizes: TopicHistograms = new TopicHistograms(MESSAGE_SIZE_BOUNDS)
  /** Seconds from a half message's store time to its commit. */
  readonly transactionTimes: TopicHistograms = new TopicHistograms(TRANSACTION_TIME_BOUNDS)
  readonly #counters = new Map<string, Counter>()
  readonly #windows: readonly [minute: Window, hour: Window, day: Window] = [
    new Window(6, 1),
    new Window(6, SAMPLES_PER_TEN_MINUTES),
    new Window(24, SAMPLES_PER_HOUR),
  ]
  /** Shortcuts into `#counters` for every pull, which save building and hashing their keys. */
  readonly #totals = new Map<StatName, Counter | undefined>()
  readonly #pulled = new Map<string, Map<string, PullCounters>>()
  #tick = 0
  /** The counters that the newest sample has not reached yet. */
  #unsampled: Iterator<[string, Counter], undefined> | undefined
  /** The longest time of a read since each of the last samples. */
  readonly #readTimesMs: number[] = [0]

  get size(): number {
    return this.#counters.size
  }

  /** Adds to one counter; `times` is the number of events. */
  add(name: StatName, key: string, value: number, times = 1): void {
    const counter = key === WHOLE_BROKER ? this.#totalOf(name) : this.#counterOf(name, key)
    this.#addTo(counter, value, times)
  }

  /** Counts messages that a consumer group pulled. */
  pulled(topic: string, group: string, count: number, sizeBytes: number): void {
    const counters = this.#pulled.get(topic)?.get(group) ?? this.#pullCountersOf(topic, group)
    this.#addTo(counters[0], count, 1)
    this.#addTo(counters[1], sizeBytes, 1)
    this.add(StatName.BROKER_GET_NUMS, WHOLE_BROKER, count)
  }

  hasPulled(topic: string, group: string): boolean {
    return this.#pulled.get(topic)?.has(group) === true
  }

  /** Records the time that one pull took to find and copy its messages. */
  readTook(timeMs: number): void {
    const newest = this.#readTimesMs.length - 1
    if (timeMs > (this.#readTimesMs[newest] as number)) this.#readTimesMs[newest] = timeMs
  }

  /** During the last minute. */
  get longestReadMs(): number {
    return maxOf(this.#readTimesMs)
  }

  /** Keys are `topic` or `topic@group`. */
  forgetTopic(topic: string): void {
    const prefix = `${topic}@`
    this.#dropAll((key) => key === topic || key.startsWith(prefix))
    this.messageSizes.forget(topic)
    this.transactionTimes.forget(topic)
  }

  forgetGroup(group: string): void {
    const suffix = `@${group}`
    this.#dropAll((key) => key.endsWith(suffix))
    this.rejectedClients.forgetGroup(group)
  }

  /** Total of a counter since start. */
  total(name: StatName, key: string): number {
    return this.#counters.get(`${name}:${key}`)?.value ?? 0
  }

  /** All counters, the oldest first. */
  counters(): Iterable<{ readonly name: StatName; readonly key: string; readonly value: number }> {
    return this.#counters.values()
  }

  /** Undefined when nothing was counted with this name and key. */
  view(name: string, key: string, nowMs: number): StatView | undefined {
    const counter = this.#counters.get(`${name}:${key}`)
    if (counter === undefined) return undefined
    this.#catchUp(counter)
    const [minute, hour, day] = this.#windows
    return {
      minute: windowOf(counter, counter.samples[0], minute, nowMs),
      hour: windowOf(counter, counter.samples[1], hour, nowMs),
      day: windowOf(counter, counter.samples[2], day, nowMs),
    }
  }

  /**
   * Per second during about the last `spanMs`, at most ten minutes: the growth of the value, or of
   * the number of events.
   */
  rate(
    name: StatName,
    key: string,
    spanMs: number,
    nowMs: number,
    of: 'value' | 'times' = 'value',
  ): number {
    const counter = this.#counters.get(`${name}:${key}`)
    if (counter === undefined) return 0
    this.#catchUp(counter)
    const [minute, hour] = this.#windows
    const isLong = spanMs > minute.steps * SAMPLE_MS
    const window = isLong ? hour : minute
    const samples = counter.samples[isLong ? 1 : 0][of === 'value' ? 'values' : 'times']
    let after = 0
    while (after + 1 < samples.length && nowMs - window.timeMs(after) < spanMs) after += 1
    const seconds = (nowMs - window.timeMs(after)) / 1000
    return seconds > 0 ? (counter[of] - (samples.at(-1 - after) ?? 0)) / seconds : 0
  }

  /** Called every SAMPLE_MS. Counters take the sample at their next use, or in `sampleSome`. */
  sample(nowMs: number): void {
    while (this.sampleSome());
    for (const window of this.#windows) if (window.isDue(this.#tick)) window.sampledAt(nowMs)
    keep(this.#readTimesMs, 0, this.#windows[0].steps)
    this.#tick += 1
    this.#unsampled = this.#counters.entries()
    this.sampleSome()
  }

  /** Continues the newest sample; true while counters are left. */
  sampleSome(): boolean {
    for (let count = 0; count < COUNTERS_PER_STEP && this.#unsampled !== undefined; count++) {
      const entry = this.#unsampled.next().value
      if (entry === undefined) this.#unsampled = undefined
      else {
        const [key, counter] = entry
        this.#catchUp(counter)
        const isHourly = this.#windows[2].isDue(this.#tick - 1)
        if (isHourly && this.#isUnchanged(counter)) this.#drop(key)
      }
    }
    return this.#unsampled !== undefined
  }

  #dropAll(isMeant: (key: string) => boolean): void {
    for (const [full, { key }] of this.#counters) if (isMeant(key)) this.#drop(full)
  }

  #drop(key: string): void {
    const { name, key: pair } = this.#counters.get(key) as Counter
    this.#counters.delete(key)
    this.#totals.clear()
    if (name !== StatName.GROUP_GET_NUMS) return
    const [topic, group] = splitTopicGroup(pair)
    const ofTopic = this.#pulled.get(topic)
    if (ofTopic?.delete(group) && ofTopic.size === 0) this.#pulled.delete(topic)
  }

  #addTo(counter: Counter | undefined, value: number, times: number): void {
    if (counter === undefined) return
    this.#catchUp(counter)
    counter.value += value
    counter.times += times
  }

  #totalOf(name: StatName): Counter | undefined {
    const known = this.#totals.get(name)
    if (known !== undefined) return known
    const counter = this.#counterOf(name, WHOLE_BROKER)
    this.#totals.set(name, counter)
    return counter
  }

  #pullCountersOf(topic: string, group: string): PullCounters {
    const key = `${topic}@${group}`
    const messages = this.#counterOf(StatName.GROUP_GET_NUMS, key)
    const counters = [messages, this.#counterOf(StatName.GROUP_GET_SIZE, key)] as const
    if (messages === undefined) return counters
    const ofTopic = this.#pulled.get(topic) ?? new Map<string, PullCounters>()
    this.#pulled.set(topic, ofTopic.set(group, counters))
    return counters
  }

  #catchUp(counter: Counter): void {
    if (counter.tick === this.#tick) return
    for (const [index, window] of this.#windows.entries()) {
      if (window.isDue(counter.tick)) takeSample(counter, counter.samples[index] as Samples, window)
    }
    counter.tick = this.#tick
  }

  #isUnchanged({ value, samples: [, , day] }: Counter): boolean {
    return day.values.length > this.#windows[2].steps && day.values[0] === value
  }

  #counterOf(name: StatName, key: string): Counter | undefined {
    const full = `${name}:${key}`
    const known = this.#counters.get(full)
    const isFull = this.#counters.size >= MAX_KEYS && key !== WHOLE_BROKER
    if (known !== undefined || isFull) return known
    const counter = new Counter(name, key, this.#tick)
    this.#counters.set(full, counter)
    return counter
  }
}

function takeSample(counter: Counter, samples: Samples, window: Window): void {
  keep(samples.values, counter.value, window.steps)
  keep(samples.times, counter.times, window.steps)
}

/** The growth since the oldest sample of the window. */
function windowOf(counter: Counter, samples: Samples, window: Window, nowMs: number): StatWindow {
  const sum = counter.value - (samples.values[0] ?? 0)
  const times = counter.times - (samples.times[0] ?? 0)
  const seconds = (nowMs - window.timeMs(samples.values.length - 1)) / 1000
  return { sum, tps: seconds > 0 ? sum / seconds : 0, avgpt: times > 0 ? sum / times : 0 }
}
