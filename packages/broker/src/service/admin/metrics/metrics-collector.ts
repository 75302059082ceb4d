/**
 * Collects the broker thread's metrics. For each scrape it iterates over the tables in steps of
 * about 1 ms, so that a scrape never blocks clients.
 */

import {
  isDlqTopic,
  isRetryTopic,
  isSystemGroup,
  isSystemTopic,
  SystemTopic,
  splitTopicGroup,
} from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import { MetricSamples, type SamplePiece } from '../../../metrics/samples.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { oncePerClient } from '../../common/context/once-per-client.ts'
import { entryStoreTime } from '../../common/context/store-view.ts'
import { STEP_ITEMS, STORAGE, versionText } from '../../common/stats/sample-labels.ts'
import { StatName, WHOLE_BROKER } from '../../common/stats/stats.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import { StoreTimes } from '../../consuming/api.ts'
import type { AdminContext } from '../context.ts'
import { addClientMemorySamples } from './client-memory.ts'
import { addInbound } from './inbound-samples.ts'
import { limitUsages } from './limit-usage.ts'
import { addReadSamples } from './read-samples.ts'
import { addTimes } from './time-samples.ts'

/** The number of samples per batch to the main thread. */
const PIECE_SAMPLES = 2_000
const CONSUME_MODES: Readonly<Record<string, string>> = {
  CONSUME_ACTIVELY: 'pull',
  CONSUME_PASSIVELY: 'push',
  CONSUME_POP: 'pop',
}

interface Client {
  readonly connectionId: number
  readonly language: string
  readonly version: number
}

/** `workMs`: what all pieces together have taken. */
export type OnSampleBatch = (piece: SamplePiece, isLast: boolean, workMs: number) => void

export class MetricsCollector implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: AdminContext
  readonly #services: readonly BrokerService[]
  readonly #onPiece: OnSampleBatch
  readonly #storeTimes: StoreTimes
  #samples = new MetricSamples(0)
  #steps: Generator<void> | undefined
  #workMs = 0

  /** Each of `services` may add its own metrics. */
  constructor(context: AdminContext, services: readonly BrokerService[], onPiece: OnSampleBatch) {
    this.#context = context
    this.#services = services
    this.#onPiece = onPiece
    this.#storeTimes = new StoreTimes(context.clock, context.store.reads)
  }

  get nextMs(): number {
    return this.#steps === undefined || this.#storeTimes.isWaiting ? Number.POSITIVE_INFINITY : 0
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic') this.#storeTimes.forget(record.topic)
    else if (record.kind === 'deleteGroup') this.#storeTimes.forgetGroup(record.group)
  }

  /** Ignored while an earlier collection is in progress. */
  request(maxSeries: number): void {
    if (this.#steps !== undefined) return
    this.#samples = new MetricSamples(maxSeries)
    this.#steps = this.#collect()
    this.#workMs = 0
  }

  duty(): boolean {
    if (this.#steps === undefined || this.#storeTimes.isWaiting) return false
    const { clock } = this.#context
    const startedMs = clock.monotonicMs()
    const isLast = this.#advance(this.#steps)
    this.#workMs += clock.monotonicMs() - startedMs
    if (isLast) this.#steps = undefined
    if (isLast || this.#samples.size >= PIECE_SAMPLES) {
      this.#onPiece(this.#samples.take(), isLast, this.#workMs)
    }
    return !isLast
  }

  /** True after the last step. */
  #advance(steps: Generator<void>): boolean {
    try {
      return steps.next().done === true
    } catch (error) {
      this.#context.guard.contain(error, 'a scrape of the metrics')
      this.#samples.add('ringledger_metrics_complete', 0)
      return true
    }
  }

  *#collect(): Generator<void> {
    const samples = this.#samples
    const context = this.#context
    while (context.putCounts.refreshSome(STEP_ITEMS)) yield
    yield* this.#addTotals(samples)
    yield
    for (const service of this.#services) service.measure?.(samples)
    addTimes(context, samples)
    addReadSamples(context, samples)
    addClientMemorySamples(context, samples)
    for (const { name, used, capacity } of limitUsages(context)) {
      samples.add('ringledger_limit_used', used, name)
      samples.add('ringledger_limit_capacity', capacity, name)
    }
    yield
    yield* this.#messageTotals(samples)
    yield* this.#topicHistograms(samples)
    yield* this.#clients(samples)
    for (const service of this.#services) yield* service.measureInSteps?.(samples) ?? []
    yield* context.consuming.backlogSamples(this.#storeTimes, samples)
  }

  *#addTotals(samples: MetricSamples): Generator<void> {
    const { clock, consuming, settings, stats, store, subscriptionGroups } = this.#context
    samples.add('rocketmq_topic_number', store.state.topics.size)
    samples.add('rocketmq_consumer_group_number', subscriptionGroups.size)
    samples.add('rocketmq_broker_permission', settings.brokerPermission)
    samples.add('rocketmq_processor_watermark', consuming.waitingPulls, 'pull')
    samples.add('rocketmq_storage_flush_behind_bytes', store.unsyncedBytes, ...STORAGE)
    samples.add('rocketmq_storage_dispatch_behind_bytes', store.undispatchedBytes, ...STORAGE)
    samples.add('ringledger_busy_answers_total', stats.total(StatName.BUSY_ANSWERS, WHOLE_BROKER))
    samples.add('ringledger_denied_requests_total', this.#context.access?.gate.rejections ?? 0)
    const firstMs = yield* this.#storeTimes.load(() =>
      entryStoreTime(store, store.queues.logMinPosition),
    )
    if (firstMs <= 0) return
    const ageMs = Math.max(0, clock.wallMs() - firstMs)
    samples.add('rocketmq_storage_message_reserve_time_milliseconds', ageMs, ...STORAGE)
  }

  *#messageTotals(samples: MetricSamples): Generator<void> {
    let items = 0
    for (const { name, key, value } of this.#context.stats.counters()) {
      this.#addTotal(samples, name, key, value)
      items += 1
      if (items % STEP_ITEMS === 0) yield
    }
  }

  #addTotal(samples: MetricSamples, name: StatName, key: string, value: number): void {
    const [stored, group] = splitTopicGroup(key)
    const isDead = name === StatName.DLQ_PUT_NUMS
    const isOut = name === StatName.GROUP_GET_NUMS || name === StatName.GROUP_GET_SIZE
    // As in RocketMQ, POP retries are outbound under their own topic, and pulled retries are not.
    const topic = isOut ? poppedTopicOf(stored, group) : stored
    if (!isDead && (isRetryTopic(topic) || isDlqTopic(topic))) return
    // A transaction can end after its topic's deletion, and a snapshot deletes without a record.
    if (!isLightTopic(topic) && this.#context.topics.get(topic) === undefined) return
    const isSystem = String(isSystemTopic(topic) || isSystemGroup(group))
    switch (name) {
      case StatName.GROUP_GET_NUMS:
      case StatName.GROUP_GET_SIZE: {
        const isRetry = topic !== stored
        const total = isRetry ? this.#retryTotal(name, stored, topic, group) : value
        if (isRetry && total === 0) break
        const unit = name === StatName.GROUP_GET_NUMS ? 'messages' : 'throughput'
        samples.add(`rocketmq_${unit}_out_total`, total, topic, group, isSystem, String(isRetry))
        break
      }
      case StatName.COMMITTED_NUMS:
        samples.add('rocketmq_commit_messages_total', value, topic)
        break
      case StatName.ROLLED_BACK_NUMS:
        samples.add('rocketmq_rollback_messages_total', value, topic)
        break
      case StatName.TIMED_NUMS:
        // The timer topic only gets the records of dropped timers.
        if (topic === SystemTopic.TIMER) break
        samples.add('rocketmq_timer_dequeue_total', value, ...STORAGE, topic)
        break
      case StatName.POP_RETURNED_NUMS:
        samples.add('rocketmq_pop_revive_retry_messages_total', value, topic, group, 'PUT_OK')
        break
      case StatName.DLQ_PUT_NUMS:
        samples.add('rocketmq_send_to_dlq_messages_total', value, topic, group, isSystem)
        break
      default:
    }
  }

  /** A POP retry topic has two names, which share a series. It belongs to the first one in use. */
  #retryTotal(name: StatName, stored: string, topic: string, group: string): number {
    const names = popRetryTopicsOf(topic, group)
    const totals = names.map((one) => this.#context.stats.total(name, `${one}@${group}`))
    const isFirst = names[totals.findIndex((total) => total > 0)] === stored
    return isFirst ? totals.reduce((sum, total) => sum + total) : 0
  }

  *#topicHistograms(samples: MetricSamples): Generator<void> {
    const { stats, store } = this.#context
    const { messageSizes, transactionTimes } = stats
    let items = 0
    for (const [topic, sizes] of messageSizes.all()) {
      items += 1
      if (items % STEP_ITEMS === 0) yield
      if (!store.state.topics.has(topic)) messageSizes.forget(topic)
      else addInbound(this.#context, samples, topic, sizes)
    }
    for (const [topic, { counts, sum }] of transactionTimes.all()) {
      if (!store.state.topics.has(topic)) transactionTimes.forget(topic)
      else {
        samples.addHistogram('rocketmq_finish_message_latency_milliseconds', counts, sum, topic)
      }
    }
    yield
  }

  *#clients(samples: MetricSamples): Generator<void> {
    const producers = new Map<string, number>()
    for (const [, members] of this.#context.producers.all()) {
      for (const member of oncePerClient(members.values(), this.#context))
        count(producers, this.#labelsOf(member))
      yield
    }
    for (const [key, connections] of producers) {
      samples.add('rocketmq_producer_connections', connections, ...key.split('\n'))
    }
    for (const { name, consumeType, members } of this.#context.consumers.allRegistered()) {
      const consumers = new Map<string, number>()
      for (const member of oncePerClient(members.values(), this.#context))
        count(consumers, this.#labelsOf(member))
      const mode = CONSUME_MODES[consumeType] ?? 'unknown'
      for (const [key, connections] of consumers) {
        const [language = '', version = '', protocol = ''] = key.split('\n')
        const labels = [name, language, version, mode, protocol, String(isSystemGroup(name))]
        samples.add('rocketmq_consumer_connections', connections, ...labels)
      }
      yield
    }
  }

  #labelsOf({ connectionId, language, version }: Client): string {
    const protocol = this.#context.calls.speaksGrpc(connectionId) ? 'grpc' : 'remoting'
    return `${language.toLowerCase()}\n${versionText(version)}\n${protocol}`
  }
}

function count(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}
