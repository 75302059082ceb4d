/** Names the clients whose unread responses occupy a replica's memory. */

import { numberText, sizeText } from '../../client/text.ts'
import { type ClusterFacts, type Finding, nameOf } from '../facts/facts.ts'
import { latestOf } from '../facts/group-state.ts'
import { reportsOf } from '../facts/unchecked.ts'

export function findSlowClients({ nodes }: ClusterFacts): Finding[] {
  return reportsOf(nodes, 'slowClients').flatMap(([node, clients]): Finding[] => {
    if (clients.length === 0) return []
    const named = clients.map(([address, sizeBytes]) => `${address} (${sizeText(sizeBytes)})`)
    const others = (latestOf(node)?.or('slowClientCount', 0) ?? 0) - named.length
    const list = named.join(', ') + (others > 0 ? ` and ${numberText(others)} more` : '')
    return [
      {
        kind: 'slowClients',
        problem: `${nameOf(node)} holds back messages for clients that have left responses unread for at least 10 s: ${list}`,
        advice:
          'check those clients for long pauses and a congested network, and restart any that hangs',
      },
    ]
  })
}
