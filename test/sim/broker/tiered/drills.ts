/**
 * Scripted troubles of the bucket in a broker group without other faults. Owns the promises that an
 * outage disturbs only readers of history, that a disk which fills up meanwhile is freed
 * afterwards, and that no pack goes to a wrong bucket.
 */

import { RequestCode } from '@ringledger/protocol'
import { popRetryTopicsOf } from '../../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import { openPopPosition } from '../../../../packages/broker/src/service/consuming/pop/records/checkpoint-log.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { ensure } from '../../failure.ts'
import { awaitNoProblem } from '../environment.ts'
import { UsedRatio } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { createGroup } from '../operator.ts'
import { ADMIN } from '../settings.ts'
import { archive, newestOf, overtake } from './archive-drill.ts'
import { type DrillParts, restartAll } from './drill-parts.ts'
import { lostExpired, lostPack, unwritable } from './loss-drills.ts'
import { Group } from './names.ts'
import { HistoryReader, TIMEOUT_MS } from './reader.ts'

/** More than the reads in flight that a broker allows for its disk. */
const HANGING_PULLS = 40
/** More than the redeliveries that may wait for the disk in these seeds. */
const HANGING_POPS = 4
const OLD_INVISIBLE_MS = 2_500
/** Shorter than a broker waits for its bucket. */
const UNDISTURBED_MS = 3_000

export const DRILLS = {
  outage,
  fullDisk: (parts: DrillParts) => fullDisk(parts, false),
  skip: (parts: DrillParts) => fullDisk(parts, true),
  wrongBucket,
  overtake,
  lostPack,
  lostExpired,
  unwritable,
  none: async () => {},
} as const

async function outage(parts: DrillParts): Promise<void> {
  const { world, bucket, operator } = parts
  const { kept, local } = world.topics
  const reader = new HistoryReader(world, world.newClient('outageConsumer'))
  const popSome = async (topic: string, more = {}) => {
    const fields = { consumerGroup: Group.DRILL, topic, ...more }
    return (await pop(reader.client.askAt(), fields, TIMEOUT_MS)).messages
  }
  const popOne = (topic: string, invisibleTime: number) =>
    popSome(topic, { maxMsgNums: 1, invisibleTime })
  await archive(parts)
  const pops = Array.from({ length: HANGING_POPS }, () => popOne(kept, OLD_INVISIBLE_MS))
  const open = new Set((await Promise.all(pops)).flat().map(({ name }) => name))
  bucket.trouble = 'outage'
  // The caches must not have them.
  await restartAll(parts)
  await world.loop.pass(OLD_INVISIBLE_MS)
  const leader = world.group.leader as SimNode
  const pulls = Array.from({ length: HANGING_PULLS }, (_, at) => {
    return reader.pull(leader, kept, at % 2, at >> 1)
  })
  const startMs = world.loop.nowMs
  const startPosition = world.group.history.appliedPosition
  const demand = async (what: string, succeeds: () => Promise<boolean>): Promise<void> => {
    do {
      await world.loop.pass(50)
      const isLate = world.loop.nowMs - startMs > UNDISTURBED_MS && world.group.leader === leader
      ensure(!isLate, `an outage of the bucket holds up ${what}`)
    } while (!(await succeeds()))
  }
  await demand('a send', async () => (await operator.sendSome(1, local)) > 0)
  await demand('a local pull', async () => {
    const last = world.log.lifeOf(local).queues.flat().at(-1)
    if (last === undefined) return false
    const { queueId, queueOffset } = last.message
    return ((await reader.pull(leader, local, queueId, queueOffset)) ?? 0) > queueOffset
  })
  await demand('a local redelivery', async () => {
    // Whether a pop takes the retry or the next message of the backlog is a matter of chance.
    const isPopped = (await popOne(local, 100)).length > 0
    const retries = popRetryTopicsOf(local, Group.DRILL).flatMap((one) => world.log.queueOf(one, 0))
    return isPopped && retries.some(({ position }) => position >= startPosition)
  })
  // After a clock step, the times of the log do not tell what the bucket has.
  // docs/guarantees.md: "Queries by time assume sorted store timestamps"
  if (world.scenario.faults.clockStep === 0) {
    await demand('a query for a new message', async () => {
      await operator.sendSome(1, kept)
      const { name: key, message, position } = newestOf(world, kept)
      const times = { beginTimestamp: message.storeTimestampMs, endTimestamp: 2 ** 48 }
      const ext = { topic: kept, key, maxNum: 64, ...times }
      const isNew = position >= startPosition
      return isNew && (await reader.ask(leader, { code: RequestCode.QUERY_MESSAGE, ext }, key))
    })
  }
  await Promise.all(pulls)
  bucket.trouble = undefined
  for (const endMs = world.loop.nowMs + 30_000; open.size > 0; await world.loop.pass(100)) {
    ensure(world.loop.nowMs < endMs, `${[...open]} was popped before an outage, and never returns`)
    const all = await popSome(kept)
    for (const { name } of all) open.delete(name)
    await Promise.all(all.map((popped) => popped.ack()))
  }
  await recreateDrillGroup(parts)
}

/** Its open pops would be redelivered at any later time. */
async function recreateDrillGroup({ world }: DrillParts): Promise<void> {
  const admin = world.newClient('outageAdmin', ADMIN)
  const ext = { groupName: Group.DRILL, cleanOffset: true, force: true }
  await admin.insist({ code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext })
  await admin.insist(createGroup(Group.DRILL))
}

/** The position from which recovery and the open pops need the log. */
function neededFrom(node: SimNode | undefined): number {
  const context = node?.process?.broker?.agent.context
  if (context === undefined) return 0
  return Math.min(context.store.state.snapshotPosition, openPopPosition(context))
}

/**
 * Each disk stays full until its replica has deleted a segment that waited for a pack. With
 * `skips`, the operator accepts a gap, and the outage lasts until sends succeed again.
 */
async function fullDisk({ world, bucket, operator }: DrillParts, skips: boolean): Promise<void> {
  const { loop, members, log, topics } = world
  const segmentBytes = members[0]!.settings.mappedFileSizeCommitLog
  bucket.trouble = 'outage'
  await loop.pass(500)
  const appliedAt = (): number => world.group.history.appliedPosition
  const endMs = loop.nowMs + 30_000
  for (const from = appliedAt(); appliedAt() < from + 3 * segmentBytes;) {
    ensure(loop.nowMs < endMs, 'an outage of the bucket holds up sends')
    await operator.sendSome(8, topics.kept)
  }
  const { packedTo } = log.table
  // A real disk takes much longer to fill than a snapshot, or a rewrite of the open pops.
  const segmentEnd = packedTo - (packedTo % segmentBytes) + segmentBytes
  while (neededFrom(world.group.leader) < segmentEnd) {
    ensure(loop.nowMs < endMs, 'an outage of the bucket holds up snapshots or open pops')
    await operator.sendSome(1, topics.kept)
    await loop.pass(200)
  }
  world.group.history.hasFilledDisk = true
  for (const { disk } of members) disk.shownUsedRatio = UsedRatio.FULL
  const awaitFull = (nodes: () => readonly (SimNode | undefined)[]) =>
    awaitNoProblem(loop, () => {
      const isFull = nodes().every((node) => node?.process?.broker?.agent.context.diskFull())
      return isFull ? undefined : 'a replica does not notice its full disk'
    })
  await awaitFull(() => [world.group.leader])
  const { leader } = world.group
  if ((await operator.sendSome(2, topics.kept)) > 0) {
    // The leader makes way for a replica that has not noticed its own disk yet.
    ensure(world.group.leader !== leader, 'a full disk accepts a send')
    await awaitFull(() => members)
    ensure((await operator.sendSome(2, topics.kept)) === 0, 'a full disk accepts a send')
  }
  await loop.pass(500)
  if (skips) await operator.skip()
  else bucket.trouble = undefined
  await awaitNoProblem(loop, () => {
    const full = members.filter(({ store }) => (store?.logFirstPosition ?? 0) <= packedTo)
    for (const node of members) if (!full.includes(node)) node.disk.shownUsedRatio = 0
    return full[0] && `the disk of ${full[0].name} stays full after an outage of the bucket`
  })
  for (const untilMs = loop.nowMs + 30_000; (await operator.sendSome(1, topics.kept)) === 0;) {
    ensure(loop.nowMs < untilMs, 'sends stay rejected after an outage of the bucket')
  }
  bucket.trouble = undefined
}

/** All replicas are restarted with the settings of another, empty bucket, and then corrected. */
async function wrongBucket(parts: DrillParts): Promise<void> {
  const { world, bucket, operator, queries } = parts
  await archive(parts)
  if (world.log.needed.size === 0) return
  bucket.trouble = 'wrongBucket'
  await restartAll(parts)
  let continues = true
  queries.start(() => continues, 4)
  for (const { disk } of world.members) disk.shownUsedRatio = UsedRatio.FORCED
  for (let round = 0; round < 6; round++) {
    await operator.sendSome(6, world.topics.kept)
    await world.loop.pass(400)
  }
  continues = false
  for (const { disk } of world.members) disk.shownUsedRatio = 0
  bucket.trouble = undefined
  await restartAll(parts)
}
