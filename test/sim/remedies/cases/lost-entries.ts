/** A replica has dispatched entries that the log of its broker group no longer has. */
import assert from 'node:assert/strict'
import { CheckpointFile } from '../../../../packages/store/src/store/writer/checkpoint-file.ts'
import type { SimNode } from '../../broker/node.ts'
import { Ending } from '../../ending.ts'
import type { Case, Drill } from '../drill.ts'
import { FOREVER_MS, replaceDisk } from '../faults.ts'

const LOST = 6

/**
 * All hosts lose power while only the leader has synced the newest messages, and their consume
 * queues. The others return first, and store `newCount` other messages at those positions.
 */
async function loseCommits(drill: Drill, knowsCommit: boolean, newCount: number): Promise<SimNode> {
  const { broker, producer, leader, followers } = drill
  await drill.pass(6_000)
  const log = leader.process!.log!
  const markedPosition = log.committedPosition
  const kept = new Set(producer.acknowledged.keys())
  for (const { process } of followers)
    process!.threads.io.stalledUntilMs = broker.loop.nowMs + 5_000
  // The commit position is saved without a sync, so a power loss can leave an older one.
  if (!knowsCommit) log.checkpoint = () => {}
  await producer.send(broker, LOST, { sizeBytes: 1_500 })
  await drill.mqadmin(`updateTopic -b ${broker.address} -t Lost`)
  leader.store!.syncSoon()
  await drill.pass(2_000)
  log.probe()
  assert.equal(log.committedPosition > markedPosition, knowsCommit)
  for (const { disk } of followers) disk.keepsUnsyncedSectors = false
  for (const node of broker.nodes) node.stop(Ending.power, node === leader ? FOREVER_MS : 100)
  while (broker.leader === undefined) await drill.pass(100)
  assert.ok(!drill.leader.store!.state.topics.has('Lost'), 'the power loss has lost nothing')
  for (const name of producer.acknowledged.keys())
    if (!kept.has(name)) producer.acknowledged.delete(name)
  // A silent host resets its old connections at its planned return, and the leader has none.
  for (const client of [producer.client, drill.admin, drill.consumer.client]) await client.close()
  await producer.send(broker, newCount, { sizeBytes: 1_111 })
  return leader
}

async function elect(drill: Drill, node: SimNode): Promise<void> {
  await drill.awaitHealth()
  await drill.mqadmin(`electMaster -c C --brokerName broker-a -b ${node.number + 1}`)
  await drill.broker.settle()
  assert.equal(drill.leader.name, node.name)
}

function haltsCase(knowsCommit: boolean, newCount: number): Case {
  return {
    kind: 'memberDown',
    name: `after a power loss of all hosts, the former leader has lost commits in its ${knowsCommit ? 'resume mark' : 'queues'}, and the others ${newCount} new messages`,
    settings: { flushDiskType: 'ASYNC_FLUSH' },
    async run(drill) {
      const former = await loseCommits(drill, knowsCommit, newCount)
      // A service manager starts it again.
      for (let starts = 0; starts < 2; starts++) {
        let reason = ''
        former.onHalted = (text) => {
          reason = text
          drill.kill(former)
        }
        former.start()
        await drill.pass(5_000)
        const failure = `${former.name} keeps the queues of entries that its broker group has lost`
        assert.match(reason, /move this replica's store away and start it empty/, failure)
      }
      Reflect.deleteProperty(former, 'onHalted')
      await drill.producer.send(drill.broker, 2)
      await drill.advice()
      await replaceDisk(drill, former)
      await elect(drill, former)
      assert.ok(!former.store!.state.topics.has('Lost'))
    },
  }
}

/** As 0.5.0 could leave it: the checkpoint has no term, and lies within an entry. */
function misplaceCheckpoint({ disk }: SimNode): void {
  const file = new CheckpointFile('/store/ringledger-dispatch', disk)
  const { handedOver } = file.found!
  const mark = { ...handedOver, position: handedOver.position - 9, term: 0, stateEnd: 0 }
  file.write({ ...file.found!, handedOver: mark, synced: mark })
  file.close()
}

export const CASES: readonly Case[] = [
  ...[false, true].flatMap((knowsCommit) =>
    [0, 2 * LOST].map((count) => haltsCase(knowsCommit, count)),
  ),
  {
    kind: 'memberDegraded',
    name: 'a replica whose dispatch is blocked does not lead, and is started empty',
    async run(drill) {
      const node = drill.followers[0] as SimNode
      await drill.pass(2_000)
      drill.kill(node)
      misplaceCheckpoint(node)
      await drill.restart(node)
      const advice = await drill.advice(/an unreadable entry blocks its dispatch/)
      const election = `electMaster -c C --brokerName broker-a -b ${node.number + 1}`
      assert.notEqual((await drill.cluster.mqadmin(election.split(' '))).exitCode, 0)
      await drill.cluster.mqadmin(`${election} --skipChecks`.split(' '))
      await drill.broker.settle()
      assert.notEqual(drill.leader.name, node.name)
      await drill.broker.failOver('kill')
      assert.notEqual(drill.leader.name, node.name)
      advice.says(/move its store away and start it empty/)
      await replaceDisk(drill, node)
      await elect(drill, node)
    },
  },
]
