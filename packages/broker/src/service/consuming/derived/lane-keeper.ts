/**
 * Opens and closes lanes, and hands back what a closed one has left
 * (docs/design/derived-groups.md#lanes). Invariants: a lane's offsets precede its span in the log;
 * a span is forgotten only after the committed offsets of both sides have passed it.
 */
import { isDeepStrictEqual } from 'node:util'
import { isReadable, isRetryTopic, retryTopicOf } from '@ringledger/protocol'
import { isPlain } from '@ringledger/settings'
import {
  asPermanent,
  isOpenSpan,
  type LaneChange,
  MAX_SPANS,
  queueCountOf,
  type Span,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import { laneConfigOf } from '../../common/configs/derived-configs.ts'
import type { GroupQueue } from '../../common/context/open-work.ts'
import { queuesOf } from '../../common/context/store-view.ts'
import type { TermService } from '../../common/context/term.ts'
import { existingPopRetryTopics } from '../../common/topics/pop-retry-topics.ts'
import type { ConsumingContext } from '../context.ts'
import { derivedStartOf } from '../groups/offsets/initial-offsets.ts'
import type { PopService } from '../pop/pop-service.ts'
import { handBackOf } from './hand-back.ts'
import { Sweep } from './sweep.ts'

const SWEEP_MS = 250

/** By queue id: an offset that no message of the lane has reached. */
type Ends = ReadonlyMap<number, number>

/** A lane in one topic. */
interface Track {
  readonly group: string
  readonly baseline: string
  readonly topic: string
  /** Monotonic time at which a consumer was last there. */
  seenMs: number
  /** Offsets or a record are on their way to the log. */
  isChanging: boolean
  /** Of the closed spans, by the position of the closing record. */
  readonly ends: Map<number, Ends>
}

export class LaneKeeper implements TermService {
  readonly #context: ConsumingContext
  readonly #pop: PopService
  readonly #startedMs: number
  readonly #sweep = new Sweep(() => this.#walk(), SWEEP_MS)
  /** By lane and topic. */
  readonly #tracks = new Map<string, Map<string, Track>>()

  constructor(context: ConsumingContext, pop: PopService) {
    this.#context = context
    this.#pop = pop
    this.#startedMs = context.clock.monotonicMs()
  }

  get nextMs(): number {
    const { derived } = this.#context.store.state
    return derived.hasBaselines ? this.#sweep.dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    return nowMs >= this.nextMs && this.#sweep.run(nowMs)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteGroup') this.#tracks.delete(record.group)
    if (record.kind === 'deleteTopic') {
      for (const tracks of this.#tracks.values()) tracks.delete(record.topic)
    }
    if (record.kind === 'deleteOffsets') {
      for (const topic of record.topics) this.#tracks.get(record.group)?.delete(topic)
    }
    // An emergency stop, or a setting that the lanes inherit.
    if (record.kind === 'group') this.#sweep.dueMs = 0
  }

  measure(samples: MetricSamples): void {
    for (const [group, tracks] of this.#tracks) {
      for (const topic of tracks.keys()) {
        samples.add('ringledger_lane_open', Number(this.#isOpen({ group, topic })), group, topic)
      }
    }
  }

  *#walk(): Generator<void> {
    const { derived } = this.#context.store.state
    for (const baseline of derived.baselines()) {
      for (const group of derived.namedAfter(baseline)) {
        if (!this.#inherit(group, baseline)) continue
        for (const topic of this.#topicsOf(group)) {
          this.#context.store.reads.blocking('first offset', () =>
            this.#keep(group, baseline, topic),
          )
          yield
        }
        this.#handBackRetries(group, baseline, retryTopicOf(group), undefined)
        yield
      }
    }
  }

  /** False if the lane is being deleted. */
  #inherit(group: string, baseline: string): boolean {
    const { changes } = this.#context
    const [own, parent] = [group, baseline].map((name) => changes.latest.groups.get(name))
    if (own === undefined || parent === undefined) return false
    const config = laneConfigOf(parent, group, own.consumeEnable)
    if (!isDeepStrictEqual(config, asPermanent(own)))
      changes.propose({ kind: 'group', config }, () => {})
    return true
  }

  #topicsOf(group: string): string[] {
    const { consumers, store } = this.#context
    const topics = new Set(consumers.readModes.topicsOf(group))
    for (const { subscriptions } of consumers.of(group).declarations) {
      for (const topic of subscriptions.keys()) topics.add(topic)
    }
    store.state.forEachTopicOfGroup(group, (topic) => topics.add(topic))
    return [...topics].filter((topic) => !isRetryTopic(topic))
  }

  #keep(group: string, baseline: string, topic: string): void {
    const { changes, clock, consumers, settings, store } = this.#context
    const config = store.state.topics.get(topic)
    const lane = store.state.groups.get(group)
    // The sweep has paused since it listed them.
    if (config === undefined || lane === undefined || changes.isBeingDeleted(topic)) return
    if (changes.latest.groups.isBeingDeleted(group)) return
    const track = this.#trackOf(group, baseline, topic)
    const nowMs = clock.monotonicMs()
    const lastMs = this.#hasConsumer(track) ? nowMs : consumers.readModes.lastReadMs(group, topic)
    track.seenMs = Math.max(track.seenMs, lastMs)
    if (track.isChanging) return
    const isWanted = lane.consumeEnable && nowMs - track.seenMs <= settings.laneGraceMs
    const spans = store.state.derived.spansOf(group, topic)
    const open = spans.find(isOpenSpan)
    // After a rollback. No position of a plain log can close a span.
    if (isPlain(settings) && spans[0] !== undefined) this.#propose(track, spans[0].id, 'forget')
    else if (this.#forgetPassed(track, spans)) return
    else if (open !== undefined) {
      const mayClose = !lane.consumeEnable || !this.#mayReturn(group, nowMs)
      if (!isWanted && mayClose) this.#propose(track, open.id, 'close')
    } else if (!isWanted || !this.#open(track, config, spans)) this.#handBack(track, config)
  }

  #trackOf(group: string, baseline: string, topic: string): Track {
    const tracks = this.#tracks.get(group) ?? new Map<string, Track>()
    const seenMs = Number.NEGATIVE_INFINITY
    const fresh = { group, baseline, topic, seenMs, isChanging: false, ends: new Map() }
    const track = tracks.get(topic) ?? fresh
    this.#tracks.set(group, tracks.set(topic, track))
    return track
  }

  #hasConsumer({ group, topic }: Track): boolean {
    const { consumers, popLongPolls } = this.#context
    if (popLongPolls.cursors.find(topic, group)?.polls.first !== undefined) return true
    const { declarations } = consumers.of(group)
    return declarations.some((one) => !one.isBroadcasting && one.subscriptions.has(topic))
  }

  /** The consumers of an earlier leader may not have found this one yet. */
  #mayReturn(group: string, nowMs: number): boolean {
    const { consumers, settings } = this.#context
    if (nowMs - this.#startedMs <= settings.laneGraceMs) return true
    return !consumers.registered(group) && consumers.roster.clientIdsOf(group).length > 0
  }

  #isOpen({ group, topic }: Pick<Track, 'group' | 'topic'>): boolean {
    return this.#context.store.state.derived.isOpen(group, topic)
  }

  /** False: it cannot open now, so the baseline continues to get its messages. */
  #open(track: Track, config: TopicConfig, spans: readonly Span[]): boolean {
    const context = this.#context
    const { clock, consumers, offsets, settings, store } = context
    const { group, baseline, topic } = track
    if (spans.length >= MAX_SPANS || isPlain(settings)) return false
    // It reads no retries, so it could never take a message back.
    if (consumers.of(baseline).isBroadcasting) return false
    const nowMs = clock.monotonicMs()
    let areStored = true
    const queueCount = queueCountOf(config)
    for (let queueId = 0; queueId < queueCount; queueId++) {
      areStored &&= store.state.offset(topic, group, queueId) >= 0
      if (offsets.query(topic, group, queueId) >= 0) continue
      const start = derivedStartOf({ topic, group, queueId }, context) ?? 0
      if (!offsets.update(topic, group, queueId, start, nowMs)) return false
    }
    if (areStored) {
      let id = 0
      while (spans.some((span) => span.id === id)) id++
      this.#propose(track, id, 'open')
      return true
    }
    track.isChanging = true
    offsets.sync((failure) => {
      track.isChanging = false
      if (failure === undefined) this.#sweep.dueMs = 0
    }, nowMs)
    offsets.flushSoon(nowMs)
    return true
  }

  #propose(track: Track, span: number, step: LaneChange['step']): void {
    const { changes, log } = this.#context
    const { group, topic } = track
    const rejection = changes.propose({ kind: 'lane', group, topic, span, step }, (failure) => {
      track.isChanging = false
      if (failure !== undefined || step === 'forget') return
      log(`${step === 'open' ? 'opened' : 'closed'} the lane ${group} for the topic ${topic}`)
      this.#sweep.dueMs = 0
    })
    track.isChanging = rejection === undefined
  }

  /** Also notes the ends of the spans that have closed. True: a record is on its way. */
  #forgetPassed(track: Track, spans: readonly Span[]): boolean {
    const { consumers, offsets, store } = this.#context
    const { group, baseline, topic, ends } = track
    const closed = spans.filter((span) => !isOpenSpan(span))
    for (const position of ends.keys()) {
      if (!closed.some(({ toPosition }) => toPosition === position)) ends.delete(position)
    }
    for (const { toPosition } of closed) {
      if (ends.has(toPosition)) continue
      const queues = queuesOf(store.queues, topic)
      ends.set(toPosition, new Map(queues.map(({ queueId, maxOffset }) => [queueId, maxOffset])))
    }
    const isRead =
      offsets.hasAny(topic, baseline) || consumers.of(baseline).subscriptions.has(topic)
    const passed = closed.find(({ toPosition }) => {
      const own = ends.get(toPosition) as Ends
      return (
        this.#hasPassed(group, topic, own) && (!isRead || this.#hasPassed(baseline, topic, own))
      )
    })
    if (passed !== undefined) this.#propose(track, passed.id, 'forget')
    return track.isChanging
  }

  /** The next leader would resume at the committed offset, and this one's consumers at theirs. */
  #hasPassed(group: string, topic: string, ends: Ends): boolean {
    const { offsets, store } = this.#context
    return ends.entries().every(([queueId, end]) => {
      const stored = store.state.offset(topic, group, queueId)
      const offset = Math.min(stored, offsets.query(topic, group, queueId))
      return Math.max(offset, store.queues.minOffset(topic, queueId)) >= end
    })
  }

  /** Afterwards the lane follows the ends of the queues, so that it has no lag. */
  #handBack(track: Track, config: TopicConfig): void {
    const context = this.#context
    const { group, baseline, topic } = track
    if (this.#pop.checkpoints === undefined || !context.offsets.hasAny(topic, group)) return
    for (const { queueId, maxOffset } of queuesOf(context.store.queues, topic)) {
      const queue = { topic, group, queueId }
      let end = 0
      for (const ends of track.ends.values()) end = Math.max(end, ends.get(queueId) ?? 0)
      if (this.#nextOffset(queue) >= end || end <= context.store.queues.minOffset(topic, queueId)) {
        const position = this.#pop.checkpointLog.queueOf(topic, group, queueId)
        if (position.next() < maxOffset) position.skipTo(maxOffset)
      } else if (isReadable(config.perm) && queueId < config.readQueueNums) {
        const isDue = (): boolean => !this.#isOpen(track) && this.#nextOffset(queue) < end
        const converter = () => (isDue() ? handBackOf(context, group, baseline, topic) : undefined)
        this.#pop.mover.offer({ ...queue, converter })
      }
    }
    for (const name of existingPopRetryTopics(context.store.state, topic, group)) {
      this.#handBackRetries(group, baseline, name, topic)
    }
  }

  /** `topic`: the one of a POP retry topic. The pull retry topic has the retries of all. */
  #handBackRetries(group: string, baseline: string, name: string, topic: string | undefined): void {
    const context = this.#context
    if (this.#pop.checkpoints === undefined) return
    const isClosed = (): boolean => {
      const topics = topic === undefined ? this.#topicsOf(group) : [topic]
      const isLane = context.store.state.derived.baselineOf(group) === baseline
      return isLane && !topics.some((one) => this.#isOpen({ group, topic: one }))
    }
    const converter = () => (isClosed() ? handBackOf(context, group, baseline, topic) : undefined)
    for (const { queueId, maxOffset } of queuesOf(context.store.queues, name)) {
      const queue = { topic: name, group, queueId }
      const hasBacklog = Math.max(0, this.#nextOffset(queue)) < maxOffset
      if (hasBacklog && isClosed()) this.#pop.mover.offer({ ...queue, converter })
    }
  }

  /** Without the messages whose copies are in flight. */
  #nextOffset({ topic, group, queueId }: GroupQueue): number {
    return this.#context.offsets.query(topic, group, queueId)
  }
}
