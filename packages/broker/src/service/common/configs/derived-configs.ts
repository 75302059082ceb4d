/**
 * The configuration of derived consumer groups and of their parents. Invariant: no consumer group
 * that exists becomes a lane or stops being one, because its consumers would silently get other
 * messages.
 */
import {
  baselineNameIn,
  broadcastsToReaders,
  LANE_PROPERTY,
  lanePropertyOf,
  MESSAGE_MODEL,
  ORDER_LEVEL,
  orderLevelOf,
} from '@ringledger/protocol'
import { asPermanent, type ConsumerGroupConfig, type LatestTables } from '@ringledger/store/state'
import { invalid } from '../context/request.ts'
import type { StateView } from '../context/store-view.ts'
import { boundTopicOf } from '../topics/lite-names.ts'

/** Of one baseline. */
export const MAX_LANES = 64

/** A lane has its baseline's configuration, and can only be stopped by itself. */
export function laneConfigOf(
  baseline: ConsumerGroupConfig,
  groupName: string,
  consumeEnable: boolean,
): ConsumerGroupConfig {
  const { [LANE_PROPERTY]: _, ...attributes } = baseline.attributes
  // Without offsets on the broker, nothing would show what the baseline must take over.
  const consumeBroadcastEnable = false
  return { ...asPermanent(baseline), groupName, consumeEnable, consumeBroadcastEnable, attributes }
}

/** @throws RequestError INVALID_PARAMETER for a lane */
export function requireOwnConfig({ derived }: StateView, group: string): void {
  const baseline = derived.baselineOf(group)
  if (baseline === undefined) return
  throw invalid(
    `${group} is a lane, and inherits all settings except consumeEnable: change them in ${baseline}`,
  )
}

/** The attribute of the two that the consumer group has, as an operator writes it. */
export function derivingAttributeOf(config: ConsumerGroupConfig | undefined): string | undefined {
  if (broadcastsToReaders(config)) return `${MESSAGE_MODEL}=broadcasting`
  return lanePropertyOf(config) === undefined ? undefined : LANE_PROPERTY
}

/** Why the configuration cannot follow the changes in flight. */
export function derivationProblem(
  config: ConsumerGroupConfig,
  { derived }: StateView,
  { groups }: LatestTables,
): string | undefined {
  const { groupName } = config
  const lanesOf = (baseline: string): string[] => [
    ...[...derived.namedAfter(baseline)].filter((name) => groups.get(name)),
    ...groups.namesBeingAdded().filter((name) => baselineNameIn(name) === baseline),
  ]
  const baseline = baselineNameIn(groupName)
  if (baseline !== undefined && lanePropertyOf(groups.get(baseline)) !== undefined) {
    if (derivingAttributeOf(config)) return `${groupName} is a lane of ${baseline}`
    if (groups.get(groupName) !== undefined || lanesOf(baseline).length < MAX_LANES)
      return undefined
    return `${baseline} has ${MAX_LANES} lanes, which is the limit: delete unused ones`
  }
  const conflict = conflictIn(config)
  if (conflict !== undefined) {
    return `the attribute ${derivingAttributeOf(config)} is rejected: ${conflict}`
  }
  const before = lanePropertyOf(groups.get(groupName))
  const [other] = before === lanePropertyOf(config) ? [] : lanesOf(groupName)
  if (other === undefined) return undefined
  return before === undefined
    ? `the attribute ${LANE_PROPERTY} is rejected: the consumer group ${other} exists and gets all messages, but would become a lane. Delete it first`
    : `the attribute ${LANE_PROPERTY} cannot change while the lane ${other} exists: delete all lanes first`
}

function conflictIn(config: ConsumerGroupConfig): string | undefined {
  if (derivingAttributeOf(config) === undefined) return undefined
  if (boundTopicOf(config) !== undefined) {
    return 'a consumer group with lite.bind.topic divides its messages by lite topic'
  }
  if (broadcastsToReaders(config)) {
    if (lanePropertyOf(config) !== undefined) {
      return `every consumer gets every message, so ${LANE_PROPERTY} could divert none`
    }
    return orderLevelOf(config) === 'key' ? `it needs ${ORDER_LEVEL}=queue` : undefined
  }
  return config.consumeMessageOrderly
    ? 'the consumer group is ordered (-o true), and there is no order between a lane and its baseline'
    : undefined
}
