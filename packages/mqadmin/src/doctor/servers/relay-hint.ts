/**
 * The hint about clients that can wait 30 s after a failover. It is not a finding: such a cluster
 * is healthy, and scripts rely on the exit code of `doctor`.
 */
import { visible } from '@ringledger/base'
import type { Admin } from '../../client/admin.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { statusAt } from '../../queries/replica-states.ts'
import { byBroker, type ClusterFacts } from '../facts/facts.ts'
import { leaderIn, responds } from '../facts/group-state.ts'

/** Empty if no leader reports such clients. */
export async function relayHint(admin: Admin, { nodes }: ClusterFacts): Promise<string> {
  const asked = [...byBroker(nodes)].map(async ([broker, members]) => {
    const leader = leaderIn(members)
    // A single replica has no failover.
    if (members.length < 2 || leader === undefined || !responds(leader)) return []
    const ext = { withSlowFailovers: 'true' }
    const status = await factOrDenial(statusAt(admin, leader.address, undefined, ext))
    const kinds = answerOf(status)?.optional('slowFailoverClients') ?? []
    return kinds.map((kind) => ({ broker, kind }))
  })
  const found = (await Promise.all(asked)).flat()
  if (found.length === 0) return ''
  const listOf = (key: 'broker' | 'kind'): string =>
    visible([...new Set(found.map((one) => one[key]))].sort().join(', '))
  return (
    `hint: remoting clients (${listOf('kind')}) of ${listOf('broker')} can wait 30 s after a crash of the leader\n` +
    '  run "ringledger relay -n NAME_SERVERS" beside those applications, as their name server: docs/operate/relay.md\n'
  )
}
