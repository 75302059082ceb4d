/** Disks that fill up. No remedy may lose a message. */
import assert from 'node:assert/strict'
import { awaitNoProblem } from '../../broker/environment.ts'
import { Ending } from '../../ending.ts'
import { SEGMENT_BYTES } from '../../model/setup.ts'
import type { Replica } from '../config-files.ts'
import { type Case, type Drill, replicasOf } from '../drill.ts'

const DELETES_BY_AGE = { deleteUnconsumedEnable: true }
const KEEPS = { cleanFileForciblyEnable: false }
const LARGE = { sizeBytes: SEGMENT_BYTES / 5 }
/** Until a replica has looked at its disk. */
const NOTICED_MS = 5_500
/** Until consume queues and tables no longer need the log. */
const SYNCED_MS = 30_000

/** From now on the disk has this usage, and each segment more or less changes it by 1%. */
function setUsage({ disk }: Replica, ratio: number): void {
  const { usedBytes } = disk
  disk.usedRatio = () => ratio + (disk.usedBytes - usedBytes) / (100 * SEGMENT_BYTES)
}

/** The leader is last, so that it stays the leader. */
async function fillAll(drill: Drill, ratio: number): Promise<void> {
  for (const some of [drill.followers, [drill.leader]]) {
    for (const replica of some) setUsage(replica, ratio)
    await drill.pass(NOTICED_MS)
  }
}

async function fillWitness(drill: Drill) {
  const { broker, producer } = drill
  drill.kill(drill.followers[0] as Replica)
  await producer.send(broker, 50, LARGE)
  setUsage(drill.replica('n2'), 0.91)
  const advice = await drill.advice(/is full/)
  await drill.pass(NOTICED_MS)
  assert.match(await producer.trySend(broker), /^14 .*the disk is full/)
  await drill.mqadmin('updateSubGroup -c C -g WrittenToTheReserve')
  await drill.consumer.consume()
  return advice
}

function takeLastBytes({ broker }: Drill): void {
  for (const { disk } of replicasOf(broker)) disk.capacityBytes = disk.usedBytes
}

async function fillCompletely(drill: Drill): Promise<void> {
  await drill.producer.send(drill.broker, 80, LARGE)
  await drill.pass(SYNCED_MS)
  await fillAll(drill, 0.91)
  takeLastBytes(drill)
  await drill.pass(NOTICED_MS)
}

async function consumeAndDelete(drill: Drill): Promise<void> {
  const { broker, cluster, consumer } = drill
  await awaitNoProblem(cluster.loop, () => (broker.leader ? undefined : 'no leader serves'))
  const advice = await drill.advice(/pops and acknowledgements are rejected/)
  await consumer.consume()
  await drill.follow(advice, 'deleteConsumedCommitLog')
  await awaitNoProblem(cluster.loop, () => {
    const full = broker.nodes.find(({ disk }) => disk.freeBytes('') < 5 * SEGMENT_BYTES)
    return full && `${full.name} frees nothing`
  })
  for (const { disk } of replicasOf(broker)) disk.capacityBytes = Number.POSITIVE_INFINITY
}

function restartsOnFullDisks(layout: string): Case {
  return {
    kind: 'diskFull',
    name: `replicas restart while another program takes every free byte (${layout})`,
    layout,
    settings: { ...KEEPS, minimumFreeDiskBytes: 256 * SEGMENT_BYTES },
    async run(drill) {
      await fillCompletely(drill)
      drill.leader.stopInOrder()
      for (const ending of [Ending.kill, Ending.power]) {
        await drill.pass(2 * NOTICED_MS)
        for (const replica of replicasOf(drill.broker)) replica.stop(ending, 100)
        takeLastBytes(drill)
      }
      await drill.pass(2 * NOTICED_MS)
      await consumeAndDelete(drill)
    },
  }
}

export const CASES: readonly Case[] = [
  {
    kind: 'diskFull',
    name: 'a backlog fills all disks, is consumed across a failover, and is deleted',
    settings: { ...KEEPS, ...DELETES_BY_AGE },
    async run(drill) {
      const { broker, consumer, producer } = drill
      await producer.send(broker, 100, LARGE)
      await fillAll(drill, 0.91)
      assert.match(await producer.trySend(broker), /^14 .*the disk is full/)
      const advice = await drill.advice(/consumers continue/)
      const early = await drill.follow(advice, 'deleteConsumedCommitLog')
      early.says(/messages of Orders that Billing has not committed/)
      const count = await drill.follow(advice, 'fileReservedTime', { hours: 0 })
      count.says(/would delete up to 102 unconsumed messages: 102 of Orders for Billing/)
      await broker.failOver('kill')
      assert.match(await drill.mqadmin('doctor --wait 60'), /warning: .*the disk is full/)
      await consumer.consume()
      await drill.follow(advice, 'deleteConsumedCommitLog')
    },
  },
  {
    kind: 'diskFull',
    name: 'a follower that has used up its reserve deletes segments, and catches up',
    layout: 'replicas=3 witness',
    settings: { ...KEEPS, minimumFreeDiskBytes: 16 * SEGMENT_BYTES },
    async run(drill) {
      const { broker, cluster, consumer, producer, leader } = drill
      const follower = drill.followers[0]!
      follower.disk.capacityBytes = follower.disk.usedBytes + 20 * SEGMENT_BYTES
      await producer.send(broker, 100, LARGE)
      await consumer.consume()
      await producer.send(broker, 10, LARGE)
      const advice = await drill.advice(/reserve is used up/)
      const lagBytes = () => leader.store!.dispatchedPosition - follower.store!.dispatchedPosition
      assert.ok(lagBytes() > 0)
      await drill.follow(advice, 'deleteConsumedCommitLog')
      await awaitNoProblem(cluster.loop, () => (lagBytes() > 0 ? 'it stays behind' : undefined))
      // A disk counts as full until 16 MiB are free, which is more than this one has.
      follower.disk.capacityBytes = Number.POSITIVE_INFINITY
    },
  },
  {
    kind: 'diskFull',
    name: 'another program takes the last byte of all disks',
    settings: KEEPS,
    async run(drill) {
      await fillCompletely(drill)
      await consumeAndDelete(drill)
    },
  },
  ...['replicas=1', 'replicas=3', 'replicas=3 witness'].map(restartsOnFullDisks),
  {
    kind: 'diskFull',
    name: 'without ballast, other files must go before a new leader serves',
    settings: KEEPS,
    async run(drill) {
      await fillCompletely(drill)
      const { leader, followers } = drill
      // Even the end of the log's last block.
      const fault = { operation: 'write', path: '/data/', errno: 'ENOSPC', sticky: true } as const
      for (const { disk } of followers) disk.failOn(fault)
      drill.kill(leader)
      const advice = await drill.advice(/is elected, but does not serve/)
      advice.says(/remove other files/)
      assert.deepEqual(advice.commands, [])
      for (const { disk } of drill.broker.nodes) {
        disk.clearFaults()
        disk.capacityBytes = Number.POSITIVE_INFINITY
      }
      await drill.restart(leader)
      const next = await drill.advice(/consumers continue/)
      await drill.consumer.consume()
      await drill.follow(next, 'deleteConsumedCommitLog')
    },
  },
  {
    kind: 'diskUse',
    name: 'consumed segments are deleted, and the backlog behind them is protected',
    async run(drill) {
      const { broker, consumer, producer } = drill
      await producer.send(broker, 70, LARGE)
      await consumer.consume()
      await producer.send(broker, 20, LARGE)
      await fillAll(drill, 0.8)
      const advice = await drill.advice()
      await drill.follow(advice, 'cleanFileForciblyEnable')
      const count = await drill.follow(advice, 'fileReservedTime', { hours: 1 })
      count.says(/no unconsumed message/)
      await drill.follow(advice, 'deleteConsumedCommitLog')
    },
  },
  {
    kind: 'witnessDisk',
    name: 'the missing data replica is restarted',
    layout: 'replicas=3 witness',
    async run(drill) {
      const advice = await fillWitness(drill)
      await drill.restart(drill.replica(advice.says(/restart (n\d)/)))
    },
  },
  {
    kind: 'witnessDisk',
    name: 'the missing data replica is removed, and returns later',
    layout: 'replicas=3 witness',
    async run(drill) {
      const advice = await fillWitness(drill)
      await drill.follow(advice, 'removeMember')
      await drill.pass(NOTICED_MS)
      await drill.producer.send(drill.broker, 4)
      const removed = drill.replica(advice.says(/-i (n\d)/))
      await drill.restart(removed)
      await drill.mqadmin(
        `addMember --brokerName broker-a -i ${removed.name} -m ${removed.host.address}:40911`,
      )
    },
  },
]
