/**
 * Consumer group configuration, created on first use. Invariants: only the leader proposes a
 * creation, at most one per consumer group is in flight, and requests never wait for it.
 */

import type { Clock } from '@ringledger/base'
import { setNewest } from '@ringledger/base'
import {
  groupNameProblem,
  isSystemGroup,
  LIGHT_TOPIC_PREFIX,
  publicNameOf,
  ResponseCode,
  STORED_AT_SIGN,
} from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import {
  type ConsumerGroupConfig,
  type DerivedGroups,
  defaultConsumerGroupConfig,
} from '@ringledger/store/state'
import { RequestError } from '../context/request.ts'
import type { RoleView } from '../context/role.ts'
import type { StateChanges } from '../context/state-changes.ts'
import { laneConfigOf } from './derived-configs.ts'

const MAX_CREATIONS = 1_000
const MAX_REJECTED = 1_000
/** A running consumer repeats its heartbeat or its request within this time. */
const REJECTED_MS = 120_000

export interface SubscriptionGroupsDependencies {
  readonly clock: Clock
  readonly table: ReadonlyMap<string, ConsumerGroupConfig>
  readonly derived: Pick<DerivedGroups, 'baselineOf'>
  readonly changes: Pick<StateChanges, 'latest' | 'propose'>
  readonly settings: Pick<NodeSettings, 'autoCreateSubscriptionGroup' | 'enableLmq'>
  readonly role: RoleView
}

export class SubscriptionGroups {
  /** For `GroupExpiry`: since when each transient consumer group is unused. A use removes it. */
  readonly idleSinceMs: Map<string, number> = new Map()
  readonly #dependencies: SubscriptionGroupsDependencies
  readonly #creating = new Set<string>()
  /** By missing consumer group: when a consumer last asked for it, oldest first. */
  readonly #rejectedAtMs = new Map<string, number>()
  readonly #expiring = new Set<string>()

  constructor(dependencies: SubscriptionGroupsDependencies) {
    this.#dependencies = dependencies
  }

  /** A reader has the configuration of its consumer group. */
  get(group: string): ConsumerGroupConfig | undefined {
    const { table } = this.#dependencies
    return table.get(group) ?? this.#lightGroup(group) ?? table.get(publicNameOf(group))
  }

  all(): Iterable<ConsumerGroupConfig> {
    return this.#dependencies.table.values()
  }

  get size(): number {
    return this.#dependencies.table.size
  }

  /**
   * The consumer group's configuration, or the default while its creation is in flight. Undefined
   * if it does not exist and cannot be created.
   * @throws RequestError at the limit of consumer groups, and during the moment of its expiry
   */
  findOrCreate(group: string, isTransient = false): ConsumerGroupConfig | undefined {
    const known = this.#dependencies.table.get(group) ?? this.#lightGroup(group)
    if (known?.isTransient) this.#noteUse(group)
    if (known !== undefined) return known
    const config = this.wouldBe(group)
    const mayExpire = isTransient && this.#dependencies.derived.baselineOf(group) === undefined
    if (config !== undefined)
      this.#create(
        mayExpire
          ? { ...config, isTransient, isBroadcasting: true }
          : { ...config, isBroadcasting: false },
      )
    else if (groupNameProblem(group) === undefined) this.#noteRejection(group)
    return config
  }

  /**
   * Stores whether the consumer group's remoting consumers broadcast, so that every later leader
   * knows it. After a failure, the next heartbeat tries again.
   */
  storeModel(group: string, isBroadcasting: boolean): void {
    const { changes, role, table } = this.#dependencies
    if (!role.serving || isBroadcasting === (table.get(group)?.isBroadcasting === true)) return
    const latest = changes.latest.groups.get(group)
    if (latest === undefined || latest.isBroadcasting === isBroadcasting) return
    if (isBroadcasting && !latest.consumeBroadcastEnable) return
    changes.propose({ kind: 'group', config: { ...latest, isBroadcasting } }, () => {})
  }

  /** It does not exist, and a consumer cannot create it. */
  isMissing(group: string): boolean {
    return (this.get(group) ?? this.wouldBe(group)) === undefined
  }

  /** It is missing although it has consumers, so it was not just deleted after its last use. */
  isRejected(group: string): boolean {
    const atMs = this.#rejectedAtMs.get(group) ?? Number.NEGATIVE_INFINITY
    return this.#dependencies.clock.monotonicMs() - atMs < REJECTED_MS && this.isMissing(group)
  }

  rejected(): string[] {
    return [...this.#rejectedAtMs.keys()].filter((group) => this.isRejected(group))
  }

  #noteRejection(group: string): void {
    setNewest(this.#rejectedAtMs, group, this.#dependencies.clock.monotonicMs(), MAX_REJECTED)
  }

  /** Rejections from before it existed say nothing about a consumer group that is deleted now. */
  forgetRejections(group: string): void {
    this.#rejectedAtMs.delete(group)
  }

  /** Deletes a transient consumer group. `onDeleted` is not called if that fails. */
  expire(group: string, onDeleted: () => void): void {
    const record = { kind: 'deleteGroup', group, cleanOffset: true } as const
    const rejection = this.#dependencies.changes.propose(record, (failure) => {
      this.#expiring.delete(group)
      if (failure === undefined) onDeleted()
    })
    if (rejection === undefined) this.#expiring.add(group)
  }

  /**
   * The configuration that first use would create. Undefined if the name is invalid or automatic
   * creation is off; lanes and the consumer groups of RocketMQ's tools are always created.
   */
  wouldBe(group: string): ConsumerGroupConfig | undefined {
    const { derived, settings, table } = this.#dependencies
    if (groupNameProblem(group) !== undefined) return undefined
    const baseline = table.get(derived.baselineOf(group) ?? '')
    if (baseline !== undefined) return laneConfigOf(baseline, group, true)
    const isCreated = settings.autoCreateSubscriptionGroup || isSystemGroup(group)
    return isCreated ? defaultConsumerGroupConfig(group) : undefined
  }

  /**
   * As in RocketMQ, consumer groups of light queues (`%LMQ%…`) have no stored configuration.
   */
  #lightGroup(group: string): ConsumerGroupConfig | undefined {
    const isLight = this.#dependencies.settings.enableLmq && group.startsWith(LIGHT_TOPIC_PREFIX)
    return isLight && !group.includes(STORED_AT_SIGN)
      ? defaultConsumerGroupConfig(group)
      : undefined
  }

  /** The deletion would take the offsets and retries of a consumer that returns just then. */
  #noteUse(group: string): void {
    this.idleSinceMs.delete(group)
    if (!this.#expiring.has(group)) return
    const remark = `the unused consumer group ${group} is being deleted; a retry creates it again`
    throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
  }

  #create(config: ConsumerGroupConfig): void {
    const group = config.groupName
    if (!this.#dependencies.role.serving) return
    if (this.#creating.has(group) || this.#creating.size >= MAX_CREATIONS) return
    // The defaults would replace the settings of an operator's creation in flight.
    if (this.#dependencies.changes.latest.groups.get(group) !== undefined) return
    // A failed creation is retried when the consumer group is next used.
    const failure = this.#dependencies.changes.propose({ kind: 'group', config }, () =>
      this.#creating.delete(group),
    )
    if (failure === undefined) this.#creating.add(group)
    // Its consumers would otherwise receive messages, and be unable to commit or retry them.
    else if (failure.code === 'BAD_REQUEST') {
      const remark = `the consumer group ${group} cannot be created: ${failure.message}`
      throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
    }
  }
}
