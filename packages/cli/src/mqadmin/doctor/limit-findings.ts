/** Warns of each capacity limit before it is reached. The texts are those of the table of limits. */
import {
  isNearLimit,
  LIMITS,
  type Limit,
  type LimitUsage,
  parseLimitUsages,
} from '@ringledger/base/internal'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
  numberText,
  sizeText,
} from './facts.ts'

/** Replicas share most tables, so a broker group has one finding per limit, for its fullest one. */
export function findNearLimits({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes).values()].flatMap((replicas) => {
    const near = replicas
      .flatMap((node) => lastingUsages(node).map((usage) => ({ ...usage, node })))
      .sort((left, right) => right.used - left.used || left.node.id - right.node.id)
    return near
      .filter((usage) => usage === near.find(({ name }) => name === usage.name))
      .map((usage) => findingOf(nameOf(usage.node), usage))
  })
}

/** A burst that only one of the two samples shows is no finding. */
function lastingUsages({ runtime, later = runtime }: NodeFacts): LimitUsage[] {
  const first = parseLimitUsages(runtime?.limits).filter(isNearLimit)
  return parseLimitUsages(later?.limits).filter(
    (usage) => isNearLimit(usage) && first.some(({ name }) => name === usage.name),
  )
}

function findingOf(server: string, { name, used, capacity }: LimitUsage): Finding {
  const { what, unit, effect, remedy }: Limit = LIMITS[name]
  const text = unit === 'bytes' ? sizeText : numberText
  const usage = `${text(used)} of ${text(capacity)}`
  return {
    kind: 'limit',
    cause: name,
    problem:
      used >= capacity
        ? `${server} has reached its limit on ${what} (${usage}): ${effect}`
        : `${server} is near its limit on ${what} (${usage}). At the limit, ${effect}`,
    advice: remedy,
  }
}
