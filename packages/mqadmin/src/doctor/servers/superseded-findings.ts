/** Finds replicas that a name server rejects as superseded, but that are not fenced. */
import { parseSuccessions, shellWord } from '@ringledger/base'
import { RequestCode, ResponseCode, SUPERSEDED_NAMESPACE } from '@ringledger/protocol'
import { answerOf } from '../../client/fact.ts'
import type { ClusterFacts, Finding, NodeFacts } from '../facts/facts.ts'
import { memberId, responds } from '../facts/group-state.ts'
import type { Inquiry } from '../facts/inquiry.ts'
import { nameServersWithout } from './name-server-findings.ts'

type NameServers = ClusterFacts['nameServers']

/** Asks only about running replicas that a name server does not list. */
export function withClaims(
  inquiry: Inquiry,
  nameServers: NameServers,
  nodes: readonly NodeFacts[],
): Promise<NameServers> {
  return Promise.all(
    nameServers.map(async (server) => {
      const unlisted = nodes.filter(
        (node) => responds(node) && nameServersWithout(node, [server]).length > 0,
      )
      const superseded: string[] = []
      for (const key of new Set(unlisted.flatMap(({ groupId }) => groupId || []))) {
        const claims = await inquiry.ask('claims of succession', server.address, (admin, address) =>
          admin.invokeNameServerAt(address, {
            code: RequestCode.GET_KV_CONFIG,
            ext: { namespace: SUPERSEDED_NAMESPACE, key },
            accept: [ResponseCode.QUERY_NOT_FOUND],
          }),
        )
        if (parseSuccessions(answerOf(claims)?.ext.value).length > 0) superseded.push(key)
      }
      return { ...server, superseded }
    }),
  )
}

export function findSupersededReplicas({ nodes, nameServers }: ClusterFacts): Finding[] {
  const byGroupId = Map.groupBy(nodes.filter(responds), ({ groupId = '' }) => groupId)
  return [...byGroupId].flatMap(([groupId, members]) => {
    const rejecting = nameServers.filter(({ superseded }) => superseded?.includes(groupId))
    if (rejecting.length === 0) return []
    const { broker } = members[0] as NodeFacts
    const replicas = members.map(memberId).sort()
    return {
      kind: 'superseded',
      broker,
      replicas,
      problem: `${broker} is in no route at ${rejecting.map(({ address }) => address).join(', ')}, because of a claim that its group id ${groupId} is superseded. The claim has not fenced ${replicas.join(', ')}: it lacks a valid proof, or has not arrived there`,
      advice: `if a promotion or --supersede has replaced this broker group, stop these replicas and keep their stores. Otherwise protect the name servers as in docs/operate/security.md#name-servers, and delete the claim: mqadmin deleteKvConfig -s ${SUPERSEDED_NAMESPACE} -k ${shellWord(groupId)}`,
    }
  })
}
