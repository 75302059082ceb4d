/** Warns of each capacity limit before it is reached. The texts are those of the table of limits. */

import {
  isNearLimit,
  LIMITS,
  type Limit,
  type LimitName,
  type LimitUsage,
  parseLimitUsages,
  shellWord,
} from '@ringledger/base'
import { numberText, sizeText } from '../../client/text.ts'
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
} from '../facts/facts.ts'
import { clusterOf } from '../facts/remedy-commands.ts'
import { reportsOf } from '../facts/unchecked.ts'

/** Replicas share most tables, so a broker group has one finding per limit, for its fullest one. */
export function findNearLimits(facts: ClusterFacts): Finding[] {
  const { nameServers, nodes } = facts
  const ofBrokers = [...byBroker(nodes).values()].flatMap((replicas) => {
    const near = reportsOf(replicas, 'limits')
      .flatMap(([node, usages]) => lastingUsages(node, usages).map((usage) => ({ ...usage, node })))
      .sort((left, right) => right.used - left.used || left.node.id - right.node.id)
    return near
      .filter((usage) => usage === near.find(({ name }) => name === usage.name))
      .map((usage) =>
        findingOf(nameOf(usage.node), usage, remedyFor(facts, usage.node.broker, usage.name)),
      )
  })
  const ofNameServers = nameServers.flatMap(({ address, limits }) =>
    parseLimitUsages(limits)
      .filter(isNearLimit)
      .map((usage) => findingOf(`the name server ${address}`, usage, LIMITS[usage.name].remedy)),
  )
  return [...ofBrokers, ...ofNameServers]
}

export function remedyFor(facts: ClusterFacts, broker: string, limit: LimitName): string {
  return LIMITS[limit].remedy
    .replaceAll('<cluster>', () => shellWord(clusterOf(facts, broker)))
    .replaceAll('<broker>', () => shellWord(broker))
}

/** A burst that only one of the two samples shows is no finding. */
function lastingUsages({ earlier }: NodeFacts, latest: readonly LimitUsage[]): LimitUsage[] {
  const first = (earlier?.or('limits', latest) ?? latest).filter(isNearLimit)
  return latest.filter(
    (usage) => isNearLimit(usage) && first.some(({ name }) => name === usage.name),
  )
}

function findingOf(server: string, { name, used, capacity }: LimitUsage, advice: string): Finding {
  const { what, unit, effect }: Limit = LIMITS[name]
  const text = unit === 'bytes' ? sizeText : numberText
  const usage = `${text(used)} of ${text(capacity)}`
  return {
    kind: 'limit',
    cause: name,
    problem:
      used >= capacity
        ? `${server} has reached its limit on ${what} (${usage}): ${effect}`
        : `${server} is near its limit on ${what} (${usage}). At the limit, ${effect}`,
    advice,
  }
}
