/** Commands that several findings advise. Invariant: they run with any number of broker groups. */
import { shellWord } from '@ringledger/base'
import type { ClusterFacts } from './facts.ts'
import { leaderIn } from './group-state.ts'

export function clusterOf({ nameServers, known }: ClusterFacts, broker: string): string {
  const listed = nameServers.flatMap(({ brokers }) => brokers ?? [])
  return (listed.find(({ name }) => name === broker) ?? known.get(broker))?.cluster ?? ''
}

/** Changes all replicas of one broker group. `valueWords` is quoted already, or a placeholder. */
export function settingCommand(broker: string, key: string, valueWords: string): string {
  return `mqadmin updateBrokerConfig --brokerName ${shellWord(broker)} -k ${shellWord(key)} -v ${valueWords}`
}

/**
 * Addresses the leader, because `-c` would create the topic on the broker groups that lack it.
 * `changeWords`: as for `-a`, with placeholders.
 */
export function attributeCommand(
  { nodes }: ClusterFacts,
  broker: string,
  topic: string,
  changeWords: string,
): string {
  const leader = leaderIn(nodes.filter((node) => node.broker === broker))
  const addressWords = leader === undefined ? '<leader>' : shellWord(leader.address)
  return `mqadmin updateTopic -b ${addressWords} -t ${shellWord(topic)} -a ${changeWords}`
}

export function startOrDeleteAdvice(facts: ClusterFacts, broker: string, group: string): string {
  return `start its consumers. If it is no longer needed, delete it with its backlog and dead letters: mqadmin deleteSubGroup -c ${shellWord(clusterOf(facts, broker))} -g ${shellWord(group)} -r true`
}
