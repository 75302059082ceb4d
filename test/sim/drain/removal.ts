/**
 * A load balancer that has not noticed a removal, and sends all new connections to the removed
 * replica. Owns the promise that Java's sends succeed there, and that no connection stays.
 */
import { ResponseCode, RocketMqVersion } from '@ringledger/protocol'
import { removeMember } from '../../../packages/mqadmin/src/commands/cluster/members.ts'
import type { BrokerGroup } from '../broker/broker-group.ts'
import { run } from '../broker/calm/operations.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { ROUTED } from '../broker/history.ts'
import type { SimNode } from '../broker/node.ts'
import { createTopic } from '../broker/operator.ts'
import { World } from '../broker/world.ts'
import { SimClient } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { sendRequest } from '../requests.ts'
import { FEATURES, seedOf } from './trial.ts'

const SENDS = 10
const PAUSE_MS = 200

export async function runRemoval(print?: (line: string) => void): Promise<void> {
  const world = new World(seedOf(1), FEATURES, print)
  const group = world.groups[0] as BrokerGroup
  const { loop } = world
  await loop.run(async () => {
    world.nameServers.start()
    await group.start()
    await new SimClient(group, 'operator').insist(createTopic('Sink'))
    await loop.pass(1_000)
    const removed = group.nodes.find((node) => node !== group.leader) as SimNode
    await run(group, removeMember, { brokerName: group.name, memberId: removed.name })
    await awaitNoProblem(loop, () => {
      return removed.process.registration.leaderId === '' ? undefined : 'the removal is unknown'
    })
    const { groupAddress } = group.scenario
    let connections = 0
    group.wires.balancers.set(groupAddress.split(':')[0], () => {
      connections++
      return [removed.host]
    })
    const java = new SimClient(group, 'java')
    java.version = RocketMqVersion.V5_3_1 + 1
    for (let count = 0; count < SENDS; count++) {
      const name = `${ROUTED}${count}`
      const response = await java.ask(sendRequest('Sink', name), name, groupAddress)
      ensure(response?.code === ResponseCode.SUCCESS, `the removed replica fails ${name}`)
      await loop.pass(PAUSE_MS)
    }
    ensure(connections > 2, 'the removed replica keeps its connections')
  })
}
