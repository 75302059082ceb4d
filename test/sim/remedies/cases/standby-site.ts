/** A standby site that is down, cut off or behind. It never holds up a rolling restart. */
import assert from 'node:assert/strict'
import { TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'
import { blockPeers, replicaIn } from '../faults.ts'

function standbyCase(name: string, run: Case['run']): Case {
  return {
    ...{ kind: 'standbyBehind', name, scenario: () => ({ nodes: 4 }) },
    async run(drill) {
      await drill.restart(drill.replica('n3'), { siteName: 'west' })
      await drill.mqadmin('addMember --brokerName broker-a -i n3 -m 10.0.0.4:40911 --learner')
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
  standbyCase('it is restarted after a rolling restart without it', async (drill) => {
    drill.kill(drill.replica('n3'))
    await drill.restartAll({})
    const advice = await drill.advice(/is down or cut off, and is at least \d+ s behind/)
    await drill.restart(drill.replica(advice.says(/^restart (n\d)/)))
  }),
  standbyCase('its link is repaired, after it has restarted without a leader', async (drill) => {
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
