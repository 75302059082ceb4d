/** Findings about name servers: unreachable, or with missing or stale broker registrations. */
import { byBroker, type ClusterFacts, type Finding } from './facts.ts'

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

export function findUnregisteredBrokers(facts: ClusterFacts): Finding[] {
  const told = registrationsOf(facts)
  // Replicas without a leader are not expected to be registered.
  const alive = [...byBroker(facts.nodes).values()].flatMap((members) => {
    const running = members.filter(({ runtime }) => runtime !== undefined)
    return running.some(({ id }) => id === 0) ? running : []
  })
  const places = new Set(alive.map(({ broker, address }) => `${broker} at ${address}`))
  return [...places].flatMap((place) => {
    const [broker = '', address = ''] = place.split(' at ')
    const without = told.filter(({ brokers }) => {
      const addresses = brokers.get(broker)
      return ![...(addresses?.values() ?? [])].includes(address)
    })
    if (without.length === 0) return []
    const names = without.map((nameServer) => nameServer.address).join(', ')
    return {
      kind: 'notRegistered',
      problem: `${place} is not registered at ${names}: clients that query there cannot find it`,
      advice:
        'list every name server in namesrvAddr of its broker.conf, and check that they are reachable from the broker',
    }
  })
}

/** Clients keep using an address for as long as a name server lists it. */
export function findOldAddresses(facts: ClusterFacts): Finding[] {
  const responses = new Map(facts.nodes.map((node) => [node.address, node.runtime !== undefined]))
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
