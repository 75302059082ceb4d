/** Name servers, registrations and the group address. */
import type { Case, Drill } from '../drill.ts'
import { FOREVER_MS } from '../faults.ts'

const SECOND = '10.0.1.2:9876'

/** A follower changes its port during a network partition, so the second name server keeps a stale route. */
async function moveUnnoticed(drill: Drill): Promise<void> {
  const [moved] = drill.followers
  const ends = [moved.host.address, '10.0.1.2']
  await drill.restart(moved, { listenPort: 20_911 })
  await drill.pass(2_000)
  drill.cluster.isBlocked = (from, to) => ends.includes(from.address) && ends.includes(to.address)
  await drill.restart(moved, { listenPort: 10_911 })
}

export const CASES: readonly Case[] = [
  {
    kind: 'noBroker',
    name: 'the brokers are started',
    layout: 'replicas=1',
    async run(drill) {
      const nodes = drill.cluster.brokers.flatMap((broker) => broker.nodes)
      for (const node of nodes) drill.kill(node)
      await drill.pass(100)
      for (const { name } of drill.cluster.brokers) await drill.mqadmin(`forgetBroker -b ${name}`)
      const advice = await drill.advice()
      advice.says(/^start the brokers/)
      for (const node of nodes) node.start()
      await drill.cluster.settle()
    },
  },
  {
    kind: 'nameServerDown',
    name: 'all are down, and are started one after the other',
    async run(drill) {
      const { nameServers } = drill.cluster
      for (const address of nameServers.addresses) nameServers.restartAt(address, FOREVER_MS)
      const outage = await drill.advice(/no name server responds/)
      outage.says(/^start one/)
      nameServers.restartAt(SECOND, 0)
      const advice = await drill.advice(/does not respond/)
      advice.says(/^restart it/)
      nameServers.restartAt(/\S+:9876/.exec(advice.problem)![0], 0)
    },
  },
  {
    kind: 'notRegistered',
    name: 'a missing name server is added to namesrvAddr',
    async run(drill) {
      const [node] = drill.followers
      await drill.restart(node, { namesrvAddr: SECOND })
      const key = (await drill.advice(/is not registered/)).says(/every name server in (\w+)/)
      await drill.restart(node, { [key]: drill.cluster.nameServers.addresses.join(';') })
    },
  },
  {
    kind: 'notRegistered',
    name: 'the only replica gets the right namesrvAddr',
    layout: 'replicas=1',
    async run(drill) {
      const node = drill.leader
      await drill.restart(node, { namesrvAddr: '10.0.1.9:9876' })
      const key = (await drill.advice(/is the leader/)).says(/every name server in (\w+)/)
      await drill.restart(node, { [key]: drill.cluster.nameServers.addresses.join(';') })
    },
  },
  {
    kind: 'oldAddress',
    name: 'the name server is restarted',
    async run(drill) {
      await moveUnnoticed(drill)
      const advice = await drill.advice()
      advice.says(/restart that name server/)
      drill.cluster.nameServers.restartAt(advice.problem.split(' ')[0], 0)
      const next = await drill.advice(/is not registered/, 'notRegistered')
      next.says(/reachable from the broker/)
      drill.cluster.isBlocked = () => false
    },
  },
  {
    kind: 'groupAddressDown',
    name: 'the load balancer forwards to the replicas again',
    scenario: () => ({ groupAddress: '10.0.3.1:10921' }),
    async run(drill) {
      const { balancers } = drill.cluster.wires
      balancers.clear()
      const advice = await drill.advice()
      advice.says(/load balancer.* forwards to the replicas/)
      const [, address] = /group address (\S+):/.exec(advice.problem)!
      balancers.set(address, () => drill.broker.nodes.map(({ host }) => host))
    },
  },
]
