/**
 * Configuration of consumer groups, which are created on first use. Owns the rule that a group's
 * creation is proposed once at a time, and only by the leader; requests never wait for it.
 */
import { groupNameProblem, isSystemGroup, LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import type { NodeSettings } from '../../settings/node-settings.ts'
import { type ConsumerGroupConfig, defaultConsumerGroupConfig } from '../../state/configs.ts'
import type { RoleView } from '../context/role.ts'
import type { StateChanges } from '../context/state-changes.ts'

const MAX_CREATIONS = 1_000

export interface SubscriptionGroupsDependencies {
  readonly table: ReadonlyMap<string, ConsumerGroupConfig>
  readonly changes: Pick<StateChanges, 'propose'>
  readonly settings: Pick<NodeSettings, 'autoCreateSubscriptionGroup' | 'enableLmq'>
  readonly role: RoleView
}

export class SubscriptionGroups {
  readonly #parts: SubscriptionGroupsDependencies
  readonly #creating = new Set<string>()

  constructor(parts: SubscriptionGroupsDependencies) {
    this.#parts = parts
  }

  get(group: string): ConsumerGroupConfig | undefined {
    return this.#parts.table.get(group) ?? this.#lightGroup(group)
  }

  all(): Iterable<ConsumerGroupConfig> {
    return this.#parts.table.values()
  }

  get size(): number {
    return this.#parts.table.size
  }

  /**
   * The group's configuration; for a new group the default, while its record is still under way.
   * Undefined when there is none, and `wouldBe` neither.
   */
  findOrCreate(group: string): ConsumerGroupConfig | undefined {
    const known = this.get(group)
    if (known !== undefined) return known
    const config = this.wouldBe(group)
    if (config !== undefined) this.#create(config)
    return config
  }

  /**
   * What the first use of an unknown group would create. Undefined when the name is not allowed, or
   * when groups are not created on first use; those of RocketMQ's tools always are.
   */
  wouldBe(group: string): ConsumerGroupConfig | undefined {
    const isCreated = this.#parts.settings.autoCreateSubscriptionGroup || isSystemGroup(group)
    return isCreated && groupNameProblem(group) === undefined
      ? defaultConsumerGroupConfig(group)
      : undefined
  }

  /** As in RocketMQ, groups of light queues (`%LMQ%…`) have no configuration of their own. */
  #lightGroup(group: string): ConsumerGroupConfig | undefined {
    const isLight = this.#parts.settings.enableLmq && group.startsWith(LIGHT_TOPIC_PREFIX)
    return isLight ? defaultConsumerGroupConfig(group) : undefined
  }

  #create(config: ConsumerGroupConfig): void {
    const group = config.groupName
    if (!this.#parts.role.serving) return
    if (this.#creating.has(group) || this.#creating.size >= MAX_CREATIONS) return
    // A creation that fails is tried again when the group is next used.
    const failure = this.#parts.changes.propose({ kind: 'group', config }, () =>
      this.#creating.delete(group),
    )
    if (failure === undefined) this.#creating.add(group)
  }
}
