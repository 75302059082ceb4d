/**
 * A cache of topic routes from the name servers, for cluster-wide queue assignment. Invariants:
 * concurrent lookups of a topic share one query, a route is refreshed while it is in use, and a
 * lookup waits only briefly.
 */

import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '@ringledger/base'
import { LIMITS } from '@ringledger/base'
import { FORWARDED_KEY_HOLD_MS } from '@ringledger/network/shared'
import { type AbsentBrokers, isWriteable, sqsTopicOf } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { ClusterResponses, TopicRoute } from '../../../shared/cluster-questions.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerReport } from '../context/report.ts'

/** Clients query every 20 s. */
const REFRESH_MS = 15_000
const RETRY_MS = 1_000
const FORGET_MS = 120_000
/** After 1 s without a response, a client assumes that the broker cannot assign queues. */
const HOLD_MS = 700
/** A name server delays a route by up to 2 s during an election, and clients wait for 3 s. */
const KEY_HOLD_MS = 2_500
const LOOK_MS = 100
const MAX_TOPICS = LIMITS.routedTopics.capacity
const MAX_WAITING = 20_000
const NOBODY: AbsentBrokers = new Map()

type OnRoute = (route: TopicRoute | undefined) => void

interface WantedRoute {
  route: TopicRoute | undefined
  wantedAtMs: number
  askAtMs: number
  /** A lookup has timed out. */
  isLate?: boolean
  absent?: AbsentBrokers
  /** Since when there is no route, or only one from before a change of the topic. */
  doubtedMs?: number | undefined
}

interface Waiting {
  readonly topic: string
  readonly untilMs: number
  readonly onRoute: OnRoute
  readonly isForKey?: boolean
}

export interface ClusterRoutesDependencies {
  readonly clock: Clock
  readonly ask: BrokerReport['askCluster']
  /** The name servers have given another route, or the topic's is no longer refreshed. */
  readonly onOutdated?: (topic: string) => void
}

export class ClusterRoutes implements BrokerService {
  readonly runsOn = 'every node'
  readonly #clock: Clock
  readonly #ask: BrokerReport['askCluster']
  readonly #onOutdated: ClusterRoutesDependencies['onOutdated']
  readonly #routes = new Map<string, WantedRoute>()
  /** The oldest first. */
  #waiting: Waiting[] = []
  #nextMs = Number.POSITIVE_INFINITY

  constructor({ clock, ask, onOutdated }: ClusterRoutesDependencies) {
    this.#clock = clock
    this.#ask = ask
    this.#onOutdated = onOutdated
  }

  /** Calls back immediately or after a short wait; with undefined if the route is unavailable. */
  find(topic: string, onRoute: OnRoute): void {
    const nowMs = this.#clock.monotonicMs()
    const known = this.#routes.get(topic)
    if (known !== undefined) known.wantedAtMs = nowMs
    if (known?.route !== undefined) {
      onRoute(known.route)
      return
    }
    const isFull = known === undefined && this.#routes.size >= MAX_TOPICS
    if (isFull || this.#waiting.length >= MAX_WAITING) {
      onRoute(undefined)
      return
    }
    if (known === undefined) {
      this.#routes.set(topic, unknownRoute(nowMs))
    }
    this.#waiting.push({ topic, untilMs: nowMs + HOLD_MS, onRoute })
    this.#nextMs = Math.min(this.#nextMs, nowMs)
  }

  /** Like `find`, but only the first callers wait: sends must not while name servers are down. */
  findQuickly(topic: string, onRoute: OnRoute): void {
    const known = this.#routes.get(topic)
    if (known?.isLate) {
      known.wantedAtMs = this.#clock.monotonicMs()
      onRoute(known.route)
    } else this.find(topic, onRoute)
  }

  /**
   * Like `findQuickly`, for mapping a key. A route from before the topic's last change counts as
   * unavailable: the end of a pause for scaling is such a change.
   */
  findForKey(topic: string, onRoute: OnRoute, isForwarded = false): void {
    const nowMs = this.#clock.monotonicMs()
    const known = this.#routes.get(topic) ?? unknownRoute(nowMs)
    const holdMs = isForwarded ? FORWARDED_KEY_HOLD_MS : KEY_HOLD_MS
    const untilMs = Math.min((known.doubtedMs ?? 0) + KEY_HOLD_MS, nowMs + holdMs)
    const isFull = !this.#routes.has(topic) && this.#routes.size >= MAX_TOPICS
    known.wantedAtMs = nowMs
    if (known.doubtedMs === undefined) onRoute(known.route)
    else if (isFull || nowMs >= untilMs || this.#waiting.length >= MAX_WAITING) onRoute(undefined)
    else {
      this.#routes.set(topic, known)
      this.#waiting.push({ topic, untilMs, onRoute, isForKey: true })
      this.#nextMs = Math.min(this.#nextMs, nowMs)
    }
  }

  /** The broker groups that the cached route lacks. */
  absentFrom(topic: string): AbsentBrokers {
    return this.#routes.get(topic)?.absent ?? NOBODY
  }

  /** The broker group may have the topic, although the cached route does not list it. */
  mayLack(topic: string, brokerName: string): boolean {
    return this.#routes.get(topic)?.route === undefined || this.absentFrom(topic).has(brokerName)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') this.#doubt(this.#routes.get(record.config.topicName))
    // The route at a new topic's record may lack broker groups. The SQS gateway waits until the
    // name servers list all of them, and only then creates the queue's consumer group.
    const queueTopic = record.kind === 'group' ? sqsTopicOf(record.config) : undefined
    if (queueTopic !== undefined) this.#doubt(this.#routes.get(queueTopic))
  }

  onReplaced(): void {
    for (const wanted of this.#routes.values()) this.#doubt(wanted)
  }

  #doubt(wanted: WantedRoute | undefined): void {
    if (wanted === undefined) return
    wanted.askAtMs = this.#nextMs = this.#clock.monotonicMs()
    wanted.doubtedMs ??= wanted.askAtMs
  }

  get size(): number {
    return this.#routes.size
  }

  get nextMs(): number {
    return this.#nextMs
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.#nextMs) return false
    const due: string[] = []
    for (const [topic, wanted] of this.#routes) {
      if (nowMs - wanted.wantedAtMs >= FORGET_MS) {
        this.#routes.delete(topic)
        this.#onOutdated?.(topic)
      } else if (nowMs >= wanted.askAtMs) {
        wanted.askAtMs = nowMs + (wanted.doubtedMs === undefined ? REFRESH_MS : RETRY_MS)
        due.push(topic)
      }
    }
    if (due.length > 0) this.#ask({ routes: due, consumers: [] })
    const late = new Set<string>()
    for (const { topic, untilMs } of this.#waiting) if (nowMs >= untilMs) late.add(topic)
    for (const topic of late) {
      const wanted = this.#routes.get(topic)
      if (wanted !== undefined) wanted.isLate = true
    }
    // All of a topic together, so that no later send overtakes one that waits.
    this.#callBack(({ topic, untilMs, isForKey }) =>
      isForKey ? nowMs >= untilMs : late.has(topic),
    )
    const isIdle = this.#routes.size === 0
    const pauseMs = this.#waiting.length > 0 ? LOOK_MS : RETRY_MS
    this.#nextMs = isIdle ? Number.POSITIVE_INFINITY : nowMs + pauseMs
    return false
  }

  onClusterResponses({ routes, absent }: ClusterResponses): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [topic, route] of routes) {
      const wanted = this.#routes.get(topic)
      if (wanted === undefined) continue
      const before = [wanted.route, wanted.absent]
      wanted.absent = completed(absent?.get(topic) ?? NOBODY, wanted)
      wanted.route = route
      if (!isDeepStrictEqual(before, [route, wanted.absent])) this.#onOutdated?.(topic)
      wanted.doubtedMs = undefined
      wanted.askAtMs = nowMs + (wanted.absent.size > 0 ? RETRY_MS : REFRESH_MS)
    }
    this.#callBack(({ topic }) => routes.has(topic))
  }

  #callBack(isDue: (waiting: Waiting) => boolean): void {
    const due = this.#waiting.filter(isDue)
    if (due.length === 0) return
    this.#waiting = this.#waiting.filter((waiting) => !isDue(waiting))
    const nowMs = this.#clock.monotonicMs()
    for (const { topic, untilMs, onRoute, isForKey } of due) {
      // A busy thread can find the route before it notices the end of a wait.
      onRoute(isForKey && nowMs >= untilMs ? undefined : this.#routes.get(topic)?.route)
    }
  }
}

function unknownRoute(nowMs: number): WantedRoute {
  return { route: undefined, wantedAtMs: nowMs, askAtMs: nowMs, doubtedMs: nowMs }
}

/** A restarted name server does not know the queues of an absent broker group, but `last` may. */
function completed(absent: AbsentBrokers, last: WantedRoute): AbsentBrokers {
  const lastQueuesOf = (name: string): number | undefined => {
    if (last.route === undefined || last.doubtedMs !== undefined) return undefined
    if (last.absent?.has(name)) return last.absent.get(name)
    const { perm = 0, writeQueueNums = 0 } = last.route.get(name) ?? {}
    return isWriteable(perm) ? writeQueueNums : 0
  }
  return new Map([...absent].map(([name, queues]) => [name, queues ?? lastQueuesOf(name)]))
}
