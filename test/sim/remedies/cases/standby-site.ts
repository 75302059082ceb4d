/** A standby site that is missing, down, cut off or behind. It never holds up a rolling restart. */

import assert from 'node:assert/strict'
import type { SimNode } from '../../broker/node.ts'
import { TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'
import { blockPeers, replicaIn } from '../faults.ts'

const SPARE_REPLICAS = { scenario: () => ({ nodes: 4 }), otherScenario: { nodes: 2 } }

function peerOf({ name, host }: SimNode): string {
  return `${name}-${host.address}:40911`
}

function startInWest(drill: Drill, node: SimNode, site = [node]): Promise<void> {
  return drill.restart(node, { siteName: 'west', dLegerPeers: site.map(peerOf).join(';') })
}

export async function addStandby(drill: Drill, node: SimNode, site = [node]): Promise<void> {
  const { name, host, settings } = node
  await startInWest(drill, node, site)
  await drill.mqadmin(
    `addMember --brokerName ${settings.brokerName} -i ${name} -m ${host.address}:40911 --learner`,
  )
}

async function addAsAdvised(drill: Drill, problem: RegExp, node: SimNode, site = [node]) {
  const advice = await drill.advice(problem)
  await drill.mqadmin('doctor --wait 10')
  await startInWest(drill, node, site)
  await drill.follow(advice, 'site add', { 'broker.conf': node.settings.configFile! })
}

function standbyCase(name: string, run: Case['run']): Case {
  return {
    ...{ kind: 'standbyBehind', name, ...SPARE_REPLICAS },
    async run(drill) {
      for (const { nodes } of drill.cluster.brokers) await addStandby(drill, nodes.at(-1)!)
      await drill.advice(/broker-a: the standby site west is 0\.\d s behind/, 'hint')
      await drill.awaitHealth()
      assert.doesNotMatch(await drill.mqadmin(`topicRoute -t ${TOPIC}`), /10\.0\.0\.4/)
      await run(drill)
    },
  }
}

async function assertRestartMayContinue(drill: Drill): Promise<void> {
  assert.match(await drill.mqadmin('doctor --wait 0'), /Every server of the primary site is up/)
}

export const CASES: readonly Case[] = [
  {
    kind: 'noStandby',
    name: 'a site that was never added is added, and then to the second broker group',
    ...SPARE_REPLICAS,
    layout: 'replicas=1',
    scenario: () => ({ nodes: 2 }),
    async run(drill) {
      for (const { nodes } of drill.cluster.brokers)
        await drill.restart(nodes[0], { siteName: 'east' })
      await addAsAdvised(drill, /^broker-a .* it has siteName=east/, drill.broker.nodes[1])
      await addAsAdvised(drill, /^broker-b .* broker-a has one in west/, drill.other.nodes[1])
    },
  },
  {
    kind: 'noStandby',
    name: 'the rest of a site is added',
    ...SPARE_REPLICAS,
    layout: 'replicas=1',
    scenario: () => ({ nodes: 3 }),
    async run(drill) {
      const west = drill.broker.nodes.slice(1)
      await addStandby(drill, west[0], west)
      await addStandby(drill, drill.other.nodes[1])
      await drill.restart(drill.replica('n0'), { siteName: 'east' })
      await addAsAdvised(drill, /does not replicate to n2/, west[1], west)
    },
  },
  standbyCase('it is restarted after a rolling restart without it', async (drill) => {
    drill.kill(drill.replica('n3'))
    await drill.restartAll({})
    const advice = await drill.advice(/is down or cut off, and is at least \d+ s behind/)
    await drill.restart(drill.replica(advice.says(/^restart (n\d)/)))
  }),
  standbyCase('its link is repaired, after it has restarted without a leader', async (drill) => {
    // Its resume mark gets a commit position only with a later entry. Without one, it has no time.
    await drill.pass(5_000)
    await drill.producer.send(drill.broker, 1)
    await drill.pass(5_000)
    blockPeers(drill, drill.replica('n3'), true)
    await drill.restart(drill.replica('n3'))
    const advice = await drill.advice(/is cut off from its leader, and is \d+ s behind/)
    await assertRestartMayContinue(drill)
    advice.says(/^check the link/)
    blockPeers(drill, replicaIn(drill, advice), false)
  }),
  standbyCase('its link gets more bandwidth', async (drill) => {
    const { bandwidth } = drill.broker.network
    bandwidth.limitLink(drill.leader.number, 3, 4_000)
    await drill.producer.send(drill.broker, 40, { sizeBytes: 3_000 })
    const advice = await drill.advice(/has not caught up, and is \d+ s behind/)
    await assertRestartMayContinue(drill)
    advice.says(/bandwidth of the link/)
    bandwidth.limitLink(drill.leader.number, 3, 1e9)
  }),
]
