/** Finds replicas that run with `pauseConsumption`, which is easy to forget on a follower. */
import { byBroker, type ClusterFacts, type Finding } from '../facts/facts.ts'
import { latestOf, memberId } from '../facts/group-state.ts'
import { settingCommand } from '../facts/remedy-commands.ts'

export function findPausedReplicas({ nodes }: ClusterFacts): Finding[] {
  const paused = nodes.filter((node) => latestOf(node)?.optional('consumptionPaused'))
  return Array.from(byBroker(paused), ([broker, members]) => ({
    kind: 'consumptionPaused',
    problem: `${broker}: consumption and background work are paused on ${members.map(memberId).join(', ')}`,
    advice: `when the cause of the pause is removed, resume with: ${settingCommand(broker, 'pauseConsumption', 'false')}`,
  }))
}
