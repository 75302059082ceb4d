/** Findings about name servers: unreachable, or with missing or stale broker registrations. */
import {
  byBroker,
  type ClusterFacts,
  type Finding,
  type NodeFacts,
  nameOf,
} from '../facts/facts.ts'
import { leaderIdOf, leaderIn, leads, responds } from '../facts/group-state.ts'

export function findSilentNameServers({ nameServers }: ClusterFacts): Finding[] {
  return nameServers
    .filter(({ brokers }) => brokers === undefined)
    .map(({ address }) => ({
      kind: 'nameServerDown',
      problem: `the name server ${address} does not respond`,
      advice: 'restart it; clients fail over to another one if they are configured with several',
    }))
}

/** A broker group's addresses by broker id, according to one name server. */
type RegisteredAddresses = ReadonlyMap<number, string>

function registrationsOf(
  facts: ClusterFacts,
): { address: string; brokers: Map<string, RegisteredAddresses> }[] {
  return facts.nameServers.flatMap(({ address, brokers }) => {
    if (brokers === undefined) return []
    return { address, brokers: new Map(brokers.map(({ name, addresses }) => [name, addresses])) }
  })
}

const REGISTER =
  'list every name server in namesrvAddr of its broker.conf, and check that they are reachable from the broker'

type NameServers = ClusterFacts['nameServers']

/** The responding name servers that do not list the replica, or a leader not as the leader. */
export function nameServersWithout(node: NodeFacts, nameServers: NameServers): string[] {
  return nameServers.flatMap(({ address, brokers, superseded }) => {
    // That cause has a finding of its own.
    if (superseded?.includes(node.groupId ?? '')) return []
    const listed = [...(brokers?.find(({ name }) => name === node.broker)?.addresses ?? [])]
    const isListed = listed.some(([id, at]) => at === node.address && (node.id !== 0 || id === 0))
    return brokers === undefined || isListed ? [] : address
  })
}

function isUnroutedLeader(node: NodeFacts, nameServers: NameServers): boolean {
  const responding = nameServers.filter(({ brokers }) => brokers !== undefined)
  return leads(node) && nameServersWithout(node, responding).length === responding.length
}

export function findUnroutedLeaders({ nodes, nameServers }: ClusterFacts): Finding[] {
  return nodes
    .filter((node) => isUnroutedLeader(node, nameServers))
    .map((node) => ({
      kind: 'notRegistered',
      problem: `${nameOf(node)} is the leader, but no name server lists it as such`,
      advice: `a new leader registers when it has applied its log. If this persists, ${REGISTER}`,
    }))
}

export function findUnregisteredBrokers({
  nodes,
  nameServers,
}: Pick<ClusterFacts, 'nodes' | 'nameServers'>): Finding[] {
  // A replica registers when it knows a leader. If that is new, the registration may be in flight.
  const expected = [...byBroker(nodes).values()]
    .flatMap((members) => (leaderIn(members) === undefined ? [] : members))
    .filter((node) => responds(node) && leaderIdOf(node) !== '')
    .filter(({ earlier }) => earlier?.or('raftLeaderId', undefined) !== '')
  return expected.flatMap((node) => {
    const without = nameServersWithout(node, nameServers)
    if (without.length === 0 || isUnroutedLeader(node, nameServers)) return []
    const role = node.id === 0 ? ' as the leader' : ''
    return {
      kind: 'notRegistered',
      problem: `${node.broker} at ${node.address} is not registered${role} at ${without.join(', ')}: clients that query there cannot find it`,
      advice: REGISTER,
    }
  })
}

/** Clients keep using an address for as long as a name server lists it. */
export function findOldAddresses(facts: ClusterFacts): Finding[] {
  const responses = new Map(facts.nodes.map((node) => [node.address, responds(node)]))
  const told = registrationsOf(facts)
  return told.flatMap(({ address: nameServer, brokers }) =>
    [...brokers].flatMap(([broker, addresses]) =>
      [...addresses].flatMap(([id, address]) => {
        if (responses.get(address) !== false) return []
        const others = told.map((other) => other.brokers.get(broker)?.get(id))
        const current = others.find((other) => other !== undefined && responses.get(other) === true)
        if (current === undefined) return []
        return {
          kind: 'oldAddress',
          problem: `${nameServer} still routes clients of ${broker} to ${address}, which does not respond; the current address is ${current}`,
          advice:
            'the entry expires after 2 min without a heartbeat; if it does not, restart that name server',
        }
      }),
    ),
  )
}
