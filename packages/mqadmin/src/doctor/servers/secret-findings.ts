/** Replicas that reject each other's secret, and replication ports that do not require it. */
import { visible } from '@ringledger/base'
import { byBroker, type ClusterFacts, type Finding } from '../facts/facts.ts'
import { latestOf, memberId } from '../facts/group-state.ts'

/** Also between two followers, which the leader does not notice, and the next election does. */
export function findSecretMismatches({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    const pairs = members.flatMap((node) => {
      const ids = latestOf(node)?.optional('raftSecretMismatches')
      return ids === undefined ? [] : `${memberId(node)} with ${visible(ids)}`
    })
    if (pairs.length === 0) return []
    return {
      kind: 'settingsDiffer',
      broker,
      problem: `${broker}: replicas cannot connect, because the proof of their secret fails: ${pairs.sort().join('; ')}`,
      advice:
        'give all replicas the same innerClientAuthenticationCredentials and at least release 0.8.0, and restart those that you have changed. Their logs name the cause (raft.peer_rejected)',
    }
  })
}

/** Only a hint, because an upgrade and a downgrade wait for a healthy cluster after each step. */
export function openReplicationHint({ nodes }: ClusterFacts): string {
  const lines = [...byBroker(nodes)].flatMap(([broker, members]) => {
    const open = members.filter((node) => latestOf(node)?.optional('raftAdmitsWithoutSecret'))
    if (open.length === 0) return []
    return `hint: ${broker}: whoever reaches the replication port of ${open.map(memberId).sort().join(', ')} can read the log. The secret is required once all replicas run 0.8.0 with innerClientAuthenticationCredentials, and without allowReplicasWithoutSecret\n`
  })
  return lines.join('')
}
