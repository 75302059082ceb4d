/**
 * Brokers that are not there at all. Owns the rule that nobody is told that all is well where
 * nothing can be written: what is missing is known from what name servers remember, and from what
 * the operator expects.
 */
import { replicaName } from '../replica-names.ts'
import { byBroker, type ClusterFacts, durationText, type Finding, type NodeFacts } from './facts.ts'

export function findNoBroker({ nodes, nameServers, expected }: ClusterFacts): Finding[] {
  const there = byBroker(nodes)
  const missing = expected.filter((name) => !there.has(name))
  if (missing.length === 0 && nodes.length > 0) return []
  const asked = nameServers
    .flatMap(({ address, brokers }) => (brokers === undefined ? [] : [address]))
    .join(', ')
  const what =
    missing.length === 0 ? 'no broker is registered' : `${missing.join(' and ')}: unknown`
  return [
    {
      kind: 'noBroker',
      problem: `${what} at ${asked}: nothing can be written`,
      advice:
        'start the brokers, and look into their logs: a group that starts for the first time waits for all of its members. A name server that has just started hears from them within half a minute',
    },
  ]
}

/** Groups of which no member answers. */
export function findDeadBrokerGroups({ nodes, known }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)].flatMap(([broker, members]) => {
    if (members.some(({ runtime }) => runtime !== undefined)) return []
    const waitsFor = members.find((member) => member.waitsFor !== undefined)?.waitsFor
    if (waitsFor !== undefined) return waitingGroup(broker, waitsFor)
    const since = known.get(broker)?.goneAtMs
    const time = since === undefined ? '' : ` for ${durationText((Date.now() - since) / 1_000)}`
    const isListed = members.some(({ id }) => id >= 0)
    const forget = isListed ? '' : `. If it is gone for good: mqadmin forgetBroker -b ${broker}`
    return {
      kind: 'noLeader',
      problem: `${broker} is down${time}: ${noneResponses(members)}. Its topics can be neither written nor read`,
      advice: `${wayBack(members)}${isListed ? REACH : forget}`,
      ...(isListed ? {} : { missing: broker }),
    }
  })
}

/** Name servers drop a broker whose connection ends at once, and a silent one after two minutes. */
const REACH = ', or check that this machine reaches them: a name server still lists them'

function waitingGroup(broker: string, waitsFor: string): Finding {
  return {
    kind: 'noLeader',
    problem: `${broker} has not started yet: nothing can be written to its topics before ${waitsFor} is there`,
    advice: `start ${waitsFor}: only the first start of a group needs all of its members`,
  }
}

function noneResponses(members: readonly NodeFacts[]): string {
  const names = members.map(({ selfId, address }) => replicaName(selfId, address)).sort()
  const [only = ''] = names
  return names.length === 1 ? `${only} does not answer` : `none of ${names.join(', ')} answers`
}

function wayBack(members: readonly NodeFacts[]): string {
  const isGroup = members.length > 2 && members.every(({ selfId }) => /^n\d/.test(selfId ?? ''))
  if (!isGroup) return 'start it again; its log says why it ended'
  const most = Math.floor(members.length / 2) + 1
  return `start its members again, on at least ${most} of the ${members.length} servers; the log of each says why it ended`
}

export function findMissingLeaders({ nodes }: ClusterFacts): Finding[] {
  return [...byBroker(nodes)]
    .filter(([, members]) => members.some(({ runtime }) => runtime !== undefined))
    .filter(([, members]) => !members.some(({ id, runtime }) => id === 0 && runtime))
    .map(([broker, members]) => ({
      kind: 'noLeader',
      problem: `${broker} has no leader that answers: nothing can be written to its topics`,
      advice:
        blockedAdvice(members) ??
        'a group elects one within seconds while most of its members run and reach each other',
    }))
}

const FORCE = 'force-new-group'

/** A replica that has given up on an election knows more than one that waits for others. */
function blockedAdvice(members: readonly NodeFacts[]): string | undefined {
  const blocked = members.filter(({ runtime }) => runtime?.raftBlocked)
  const stuck = blocked.find(({ runtime }) => runtime?.raftBlocked?.includes(FORCE))
  const teller = stuck ?? blocked[0]
  if (teller === undefined) return undefined
  const said = `${replicaName(teller.selfId, teller.address)} reports: ${teller.runtime?.raftBlocked}`
  if (stuck === undefined) return said
  return `${said}. With that broker stopped: mqadmin store ${FORCE} -c <broker.conf>`
}
