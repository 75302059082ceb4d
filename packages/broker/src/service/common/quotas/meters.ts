/**
 * The meters of all topics, consumer groups and users, with their current limits. Invariants: a
 * meter is returned only with the limits of the replicated state; that of a deleted subject is
 * dropped, so their number is bounded.
 */
import type { SendMeters } from '@ringledger/hot-path'
import { isRetryTopic } from '@ringledger/protocol'
import {
  DEFAULT_USER,
  type Direction,
  NO_LIMITS,
  quotaLimitsOf,
  type TopicConfig,
} from '@ringledger/store/state'
import type { Caller } from '../context/request.ts'
import type { StoreView } from '../context/store-view.ts'
import { Meter } from './meter.ts'

type State = Pick<StoreView['state'], 'access' | 'derived' | 'groups' | 'topics'>

export class Meters {
  readonly #state: State
  readonly #shared: SendMeters | undefined
  readonly #topics = new Map<string, Meter>()
  readonly #groups = new Map<string, Meter>()
  readonly #users = { send: new Map<string, Meter>(), receive: new Map<string, Meter>() }

  /** `shared`: absent without the module. */
  constructor(state: State, shared: SendMeters | undefined) {
    this.#state = state
    this.#shared = shared
  }

  *all(): Generator<Meter> {
    for (const meters of [this.#users.send, this.#users.receive, this.#groups, this.#topics]) {
      yield* meters.values()
    }
  }

  /** Retry topics have none: Java consumers send there when a send-back has failed. */
  ofTopic(config: TopicConfig | undefined): Meter | undefined {
    if (config === undefined || isRetryTopic(config.topicName)) return undefined
    const name = config.topicName
    const meter =
      this.#topics.get(name) ?? add(this.#topics, new Meter('topic', name, 'send', this.#shared))
    if (meter.source !== config) meter.setLimits(quotaLimitsOf('send', config.attributes), config)
    return meter
  }

  /** A derived consumer group has the meter of its parent. */
  ofGroup(group: string): Meter | undefined {
    const name = this.#state.derived.parentOf(group) ?? group
    const config = this.#state.groups.get(name)
    if (config === undefined) return undefined
    const meter =
      this.#groups.get(name) ?? add(this.#groups, new Meter('consumerGroup', name, 'receive'))
    if (meter.source !== config)
      meter.setLimits(quotaLimitsOf('receive', config.attributes), config)
    return meter
  }

  /** Super users are counted, but never limited. */
  ofUser(
    user: Pick<Caller, 'username' | 'isSuper'> | undefined,
    direction: Direction,
  ): Meter | undefined {
    if (user === undefined) return undefined
    const { username, isSuper } = user
    const { quotas, version } = this.#state.access
    const meters = this.#users[direction]
    const shared = direction === 'send' ? this.#shared : undefined
    const meter =
      meters.get(username) ?? add(meters, new Meter('user', username, direction, shared))
    const source = isSuper ? NO_LIMITS : version
    if (meter.source === source) return meter
    const rows = isSuper ? [] : [username, DEFAULT_USER].map((name) => quotas.get(name)?.attributes)
    meter.setLimits(quotaLimitsOf(direction, ...rows), source)
    return meter
  }

  /** For a user who may have made no request yet. An existing meter is left as it is. */
  addUser(username: string): void {
    for (const direction of ['send', 'receive'] as const) {
      if (!this.#users[direction].has(username))
        this.ofUser({ username, isSuper: false }, direction)
    }
  }

  /** Brings its limits up to date, without a request of its subject. */
  refresh(meter: Meter): void {
    const { kind, name: username, direction, source } = meter
    if (kind === 'consumerGroup') this.ofGroup(meter.name)
    if (kind !== 'user') return
    const row = this.#state.access.users.get(username)
    const isSuper = row === undefined ? source === NO_LIMITS : row.userType === 'Super'
    this.ofUser({ username, isSuper }, direction)
  }

  dropTopic(name: string): void {
    drop(this.#topics, name)
  }

  dropGroup(name: string): void {
    drop(this.#groups, name)
  }

  dropUser(name: string): void {
    drop(this.#users.send, name)
    drop(this.#users.receive, name)
  }

  /** The next requests create them again. Topics are published one by one instead. */
  dropGroupsAndUsers(): void {
    for (const meters of [this.#users.send, this.#users.receive, this.#groups]) {
      for (const name of meters.keys()) drop(meters, name)
    }
  }
}

function add(meters: Map<string, Meter>, meter: Meter): Meter {
  meters.set(meter.name, meter)
  return meter
}

function drop(meters: Map<string, Meter>, name: string): void {
  meters.get(name)?.close()
  meters.delete(name)
}
