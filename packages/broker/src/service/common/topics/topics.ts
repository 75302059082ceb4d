/**
 * Topic management on top of the replicated table: queue slots, publication to the core thread, and
 * creation on demand. Invariants: a topic is published only after its record is applied here;
 * concurrent requests for the same new topic propose one record.
 */
import type { KeyRoute } from '@ringledger/hot-path'
import {
  isForbiddenToSend,
  isRetryTopic,
  isWriteable,
  SystemTopic,
  TopicPerm,
  topicNameProblem,
} from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { topicPrefixHash } from '@ringledger/store/shared'
import {
  defaultTopicConfig,
  isDeduplicated,
  isPaused,
  isSharedStatic,
  parseDelayLevels,
  queueCountOf,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import type { CorePort } from '../../../shared/core-port-api.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerReport } from '../context/report.ts'
import type { ChangeFailure, OnChange, StateChanges } from '../context/state-changes.ts'
import type { Meters } from '../quotas/meters.ts'
import { isLiteParent } from './lite-names.ts'
import { QueueSlots } from './queue-slots.ts'

/** Topics that are being created at once. */
const MAX_CREATIONS = 1_000
const MAX_WAITERS_PER_CREATION = 1_000

export interface TopicsDependencies {
  readonly table: ReadonlyMap<string, TopicConfig>
  readonly changes: Pick<StateChanges, 'propose'>
  readonly port: Pick<CorePort, 'publishTopic' | 'removeTopic'>
  readonly settings: NodeSettings
  readonly meters: Pick<Meters, 'ofTopic' | 'dropTopic'>
  readonly report: Pick<BrokerReport, 'topicsChanged'>
  /** Whether the recent keys of deduplicated topics are loaded. */
  knowsSentKeys(): boolean
  /** The next offset of a queue, as far as this replica has applied the log. */
  maxOffset(topic: string, queueId: number): number
}

export class Topics implements BrokerService {
  readonly runsOn = 'every node'
  readonly #dependencies: TopicsDependencies
  readonly #delayLevelCount: number
  readonly #slots = new QueueSlots()
  readonly #creations = new Map<string, OnChange[]>()
  readonly #keyRoutes = new Map<string, KeyRoute>()
  /** Topics changed since the last report. The first report is sent even if it is empty. */
  #changed = new Set<string>()
  #isReported = false

  constructor(dependencies: TopicsDependencies) {
    this.#dependencies = dependencies
    this.#delayLevelCount = parseDelayLevels(dependencies.settings.messageDelayLevel).length
    for (const config of dependencies.table.values()) this.#publish(config)
  }

  get(topic: string): TopicConfig | undefined {
    return this.#dependencies.table.get(topic)
  }

  all(): Iterable<TopicConfig> {
    return this.#dependencies.table.values()
  }

  get size(): number {
    return this.#dependencies.table.size
  }

  slotOf(topic: string, queueId: number): number {
    return this.#slots.slotOf(topic, queueId)
  }

  *nextOffsets(): Iterable<readonly [slot: number, nextQueueOffset: number]> {
    for (const [topic, queueId, slot] of this.#slots.all()) {
      yield [slot, this.#dependencies.maxOffset(topic, queueId)]
    }
  }

  /**
   * Creates a topic, or joins a creation in flight. Returns a failure if nothing was written;
   * `onDone` is then not called.
   */
  create(config: TopicConfig, onDone: OnChange): ChangeFailure {
    const waiting = this.#creations.get(config.topicName)
    if (waiting !== undefined) {
      if (waiting.length >= MAX_WAITERS_PER_CREATION) return BUSY
      waiting.push(onDone)
      return undefined
    }
    if (this.#creations.size >= MAX_CREATIONS) return BUSY
    const waiters = [onDone]
    const failure = this.#dependencies.changes.propose({ kind: 'topic', config }, (outcome) => {
      this.#creations.delete(config.topicName)
      for (const waiter of waiters) waiter(outcome)
    })
    if (failure === undefined) this.#creations.set(config.topicName, waiters)
    return failure
  }

  /**
   * The configuration of the topic that a send creates because there is none yet; undefined when
   * the topic that the client names as the template does not allow it.
   */
  fromDefaultTopic(
    topic: string,
    defaultTopic: string,
    wantedQueues: number,
  ): TopicConfig | undefined {
    const { settings, table } = this.#dependencies
    if (isRetryTopic(topic)) return defaultTopicConfig(topic, 1, TopicPerm.READ_WRITE)
    const template = table.get(defaultTopic)
    if (template === undefined || (template.perm & TopicPerm.INHERIT) === 0) return undefined
    const isKey = defaultTopic === SystemTopic.AUTO_CREATE_TOPIC_KEY
    if (isKey && !settings.autoCreateTopicEnable) return undefined
    if (topicNameProblem(topic) !== undefined) return undefined
    const queues = Math.max(1, Math.min(wantedQueues, template.writeQueueNums))
    const perm = template.perm & ~TopicPerm.INHERIT
    return {
      ...defaultTopicConfig(topic, queues, perm),
      topicFilterType: template.topicFilterType,
      topicSysFlag: template.topicSysFlag,
    }
  }

  get nextMs(): number {
    return this.#isReported ? Number.POSITIVE_INFINITY : 0
  }

  /** Changes within one turn are coalesced into one report. */
  duty(): boolean {
    if (this.#isReported) return false
    this.#isReported = true
    const changed = this.#changed
    this.#changed = new Set()
    this.#dependencies.report.topicsChanged(changed)
    return true
  }

  onReplaced(): void {
    const known = new Set<string>()
    for (const [topic] of this.#slots.all()) known.add(topic)
    for (const topic of known) if (this.get(topic) === undefined) this.#remove(topic)
    for (const config of this.all()) this.#publish(config)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') {
      const config = this.#dependencies.table.get(record.config.topicName)
      if (config === undefined) return
      this.#publish(config)
    } else if (record.kind === 'deleteTopic') {
      this.#remove(record.topic)
    }
  }

  /** Lets the core thread map the keys of gRPC sends, until the topic or its route changes. */
  setKeyRoute(topic: string, route: KeyRoute | undefined): void {
    const config = this.get(topic)
    const known = this.#keyRoutes.get(topic)
    const isSame =
      known?.queueCount === route?.queueCount && known?.firstQueue === route?.firstQueue
    if (config === undefined || isSame) return
    if (route === undefined) this.#keyRoutes.delete(topic)
    else this.#keyRoutes.set(topic, route)
    this.#tellCore(config)
  }

  /** Call it when the result of `knowsSentKeys` changes. */
  onSentKeys(): void {
    for (const config of this.all()) if (isDeduplicated(config)) this.#publish(config)
  }

  /** Call it when settings have changed. */
  onSettings(): void {
    for (const topic of [SystemTopic.TIMER, SystemTopic.TRANS_HALF]) {
      const config = this.get(topic)
      if (config !== undefined) this.#tellCore(config)
    }
  }

  /** See `PublishedTopic.waitLimit`. */
  #waitLimit(topic: string): number | undefined {
    const { timerWheelEnable, timerMaxDelaySec, rejectTransactionMessage } =
      this.#dependencies.settings
    if (topic === SystemTopic.SCHEDULE) return this.#delayLevelCount
    if (topic === SystemTopic.TIMER) return timerWheelEnable ? timerMaxDelaySec * 1000 : 0
    if (topic === SystemTopic.TRANS_HALF) return rejectTransactionMessage ? 0 : 1
    return undefined
  }

  #noteChange(topic: string): void {
    this.#changed.add(topic)
    this.#isReported = false
  }

  #remove(topic: string): void {
    this.#slots.release(topic)
    this.#keyRoutes.delete(topic)
    this.#dependencies.meters.dropTopic(topic)
    this.#dependencies.port.removeTopic(topic)
    this.#noteChange(topic)
  }

  #publish(config: TopicConfig): void {
    // The change may end a pause for scaling, after which the route is another one.
    this.#keyRoutes.delete(config.topicName)
    this.#noteChange(config.topicName)
    this.#tellCore(config)
  }

  #tellCore(config: TopicConfig): void {
    const topic = config.topicName
    const waitLimit = this.#waitLimit(topic)
    const queueCount = Math.max(queueCountOf(config), 1)
    const hasMoved = this.#slots.assign(topic, queueCount)
    const range = this.#slots.rangeOf(topic)
    if (range === undefined) return
    const nextOffsets = hasMoved
      ? Array.from({ length: range.count }, (_, id) => this.#dependencies.maxOffset(topic, id))
      : undefined
    const meter = this.#dependencies.meters.ofTopic(config)
    const keyRoute = this.#keyRoutes.get(topic)
    this.#dependencies.port.publishTopic({
      topic,
      queueSlotBase: range.base,
      queueCount,
      readQueueNums: config.readQueueNums,
      writeQueueNums: config.writeQueueNums,
      perm: config.perm,
      fast: waitLimit === undefined && this.#isFast(config) && !meter?.needsSlowPath,
      ...(meter?.address && { meter: meter.address }),
      ...(waitLimit === undefined ? {} : { waitLimit }),
      ...(isDeduplicated(config) ? { onceHash: topicPrefixHash(topic) } : {}),
      ...(keyRoute && { keyRoute }),
      ...(nextOffsets === undefined ? {} : { nextOffsets }),
    })
  }

  /**
   * Whether the core thread may handle the topic's sends on the fast path. That path does not
   * implement dead letters for retry topics, lite topics, or write restrictions.
   */
  #isFast(config: TopicConfig): boolean {
    return (
      isWriteable(this.#dependencies.settings.brokerPermission) &&
      config.writeQueueNums > 0 &&
      config.topicFilterType === 'SINGLE_TAG' &&
      !isRetryTopic(config.topicName) &&
      !isLiteParent(config) &&
      !isPaused(config) &&
      !isSharedStatic(config) &&
      (!isDeduplicated(config) || this.#dependencies.knowsSentKeys()) &&
      !isForbiddenToSend(config.topicName)
    )
  }
}

const BUSY: ChangeFailure = { code: 'BUSY', message: 'too many topics are being created' }
