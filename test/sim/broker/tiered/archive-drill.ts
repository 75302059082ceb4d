/**
 * Lets retention overtake work that is in progress, which random runs rarely do. Owns the promises
 * that open pops, retries, deliveries, dead letters, timelines, first offsets and scrapes stay
 * right when their messages leave the local log, and that a purged or deleted topic stays away.
 */

import { decodeMessage, RequestCode, ResponseCode, retryTopicOf } from '@ringledger/protocol'
import type { SimClient } from '../../clients/client.ts'
import { type Popped, pop } from '../../clients/pop-consumer.ts'
import { ensure } from '../../failure.ts'
import { pullRequest } from '../../requests.ts'
import { nameOf, QUEUE_IDS } from '../history.ts'
import { UsedRatio } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { createGroup, createTopic } from '../operator.ts'
import { ADMIN } from '../settings.ts'
import type { Stored } from './committed-log.ts'
import { type DrillParts, restartAll } from './drill-parts.ts'
import { keptFor } from './history-operator.ts'
import { Group } from './names.ts'
import { HistoryReader, TIMEOUT_MS } from './reader.ts'
import type { TieredWorld } from './world.ts'

const PATIENCE_MS = 45_000
/** Usually longer than `archive` and a restart take. */
const OPEN_INVISIBLE_MS = 8_000
/** Enough for a pack, a snapshot and a round of retention. */
const STALL_MS = 3_000
const SCRAPE_INTERVAL_MS = 400
const QUIET_SCRAPES = 5
const RETRIES = retryTopicOf(Group.DRILL)

/** Returns when all that the log has now is below the log of every replica. */
export async function archive({ world, operator }: DrillParts): Promise<void> {
  const end = world.group.history.appliedPosition
  await underPressure(world, () =>
    insist(world, 'retention does not pass the packed log', async () => {
      await operator.sendSome(6, world.topics.local)
      return world.members.every(({ store }) => (store?.logFirstPosition ?? 0) >= end)
    }),
  )
}

export async function overtake(parts: DrillParts): Promise<void> {
  const { world, operator } = parts
  const { kept, fickle } = world.topics
  const reader = new HistoryReader(world, world.newClient('archiveAdmin', ADMIN))
  const { client } = reader
  const owed = messagesOf(world, kept).filter((stored) => world.log.isOwed(stored))
  const letters = owed.slice(0, 3)
  await client.insist(createTopic(fickle, keptFor('90d')))
  await operator.sendSome(4, fickle)
  for (const letter of letters) {
    await reader.sendBack(world.anyNode(), letter, Group.DEAD)
    await reader.sendBack(world.anyNode(), letter, Group.PULL)
  }
  await deleteDuringDelivery(parts, reader)
  await popSome(world, client, { maxMsgNums: '2', invisibleTime: `${OPEN_INVISIBLE_MS}` })
  const retried = await leaveRetries(parts, client)
  await archive(parts)
  for (const letter of letters) await reader.timeline(world.anyNode(), letter)
  // Open pops must come from their records, and no cache may hide a lookup.
  await restartAll(parts)
  await scrapeRepeatedly(world, client)
  await operator.sendSome(6, kept)
  await askForFirstOffsets(world, client)
  await discardOne(parts, client)
  await purgeAndDelete(world, reader)
  await pullRetry(world, client, retried)
  await popAll(world, client, owed)
}

/** Lets a pop time out, and sends a message back. Returns that one when its retry is due. */
async function leaveRetries({ world, operator }: DrillParts, client: SimClient): Promise<Stored> {
  const { kept } = world.topics
  await popSome(world, client, { maxMsgNums: '2', invisibleTime: '100' })
  const from = world.group.history.appliedPosition
  await insist(world, 'a send fails without a fault', async () => {
    await operator.sendSome(1, kept)
    return newestOf(world, kept).position >= from
  })
  const newest = newestOf(world, kept)
  const ext = { offset: newest.position, group: Group.DRILL, delayLevel: 1 }
  await client.insist({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
  await insist(world, `${newest.name} was sent back, but is never due`, async () => {
    return messagesOf(world, RETRIES).some(({ name }) => name === newest.name)
  })
  return newest
}

async function pullRetry(world: TieredWorld, client: SimClient, { name }: Stored): Promise<void> {
  const { queueId, queueOffset } = messagesOf(world, RETRIES).find(
    (one) => one.name === name,
  )!.message
  const pull = pullRequest({
    consumerGroup: Group.DRILL,
    topic: RETRIES,
    queueId,
    queueOffset,
    maxMsgNums: 1,
  })
  await insist(world, `${name} is in the history, but its retry is gone`, async () => {
    const response = await client.ask({ ...pull, timeoutMs: TIMEOUT_MS }, name)
    const isFound = response?.code === ResponseCode.SUCCESS
    return isFound && nameOf(decodeMessage(response.body, 0)) === name
  })
}

/** The thread that owns the socket stalls, and then finds the delivery's memory reused. */
async function deleteDuringDelivery(parts: DrillParts, reader: HistoryReader): Promise<void> {
  const { world, operator } = parts
  const { loop, group, topics } = world
  const leader = group.leader
  const process = leader?.process
  if (!leader || !process?.broker?.port.takesDeliveries || !process.networkThreads.length) return
  await operator.sendSome(2, topics.kept)
  const { message, position } = newestOf(world, topics.kept)
  await insist(world, 'the log does not grow', async () => {
    await operator.sendSome(6, topics.local)
    return group.history.appliedPosition > position + leader.settings.mappedFileSizeCommitLog
  })
  const { port } = process.broker
  const send = port.sendDelivery
  port.sendDelivery = (delivery, pieces) => {
    for (const thread of process.networkThreads) thread.stalledUntilMs = loop.nowMs + STALL_MS
    for (const { disk } of world.members) disk.shownUsedRatio = UsedRatio.FORCED
    pieces.values[1]! += 1
    world.count('stalledDeliveries')
    send(delivery, pieces)
  }
  await reader.pull(leader, topics.kept, message.queueId, message.queueOffset, { maxMsgNums: 1 })
  port.sendDelivery = send
  for (const { disk } of world.members) disk.shownUsedRatio = 0
}

/** A consumer group that stays behind costs one lookup, however often its lag is scraped. */
async function scrapeRepeatedly(world: TieredWorld, client: SimClient): Promise<void> {
  for (const queueId of QUEUE_IDS) {
    const ext = { consumerGroup: Group.RESET, topic: world.topics.kept, queueId, commitOffset: 0 }
    await client.insist({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  }
  const process = world.group.leader?.process
  let quietScrapes = 0
  await insist(world, 'a repeated scrape reads the bucket', async () => {
    const before = process?.lookupCount
    process?.scrape()
    await world.loop.pass(SCRAPE_INTERVAL_MS)
    quietScrapes = process?.lookupCount === before ? quietScrapes + 1 : 0
    return quietScrapes === QUIET_SCRAPES
  })
}

/** "Not found" lets the client choose, as for any queue that has lost its first message. */
async function askForFirstOffsets(world: TieredWorld, client: SimClient): Promise<void> {
  const { kept: topic } = world.topics
  for (const queueId of QUEUE_IDS) {
    const [first] = world.log.queueOf(topic, queueId)
    if (first === undefined || !isBelowEveryLog(world, first)) continue
    const ext = { consumerGroup: 'Newcomer', topic, queueId }
    const response = await client.ask({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext }, topic)
    ensure(response?.code !== ResponseCode.SUCCESS, 'a new consumer group starts in the history')
  }
}

async function discardOne({ world, queries }: DrillParts, client: SimClient): Promise<void> {
  const { log, topics } = world
  const offset = log.queueOf(topics.dead, 0).length - 1
  log.discarded.add(`${topics.dead} ${offset}`)
  const [ext, body] = [{ group: Group.DEAD, queueId: 0 }, { ranges: [[offset, offset + 1]] }]
  await client.ask({ code: RequestCode.DISCARD_DEAD_LETTERS, ext, body }, `${offset}`)
  await queries.readAll([topics.dead])
}

/** The packs keep these messages, because other topics of their class need them. */
async function purgeAndDelete(world: TieredWorld, { client }: HistoryReader): Promise<void> {
  const { fickle: topic } = world.topics
  const old = messagesOf(world, topic).filter((stored) => isBelowEveryLog(world, stored))
  const search = async (what: string): Promise<void> => {
    for (const { position, name } of old.slice(-3)) {
      const ext = { offset: position, group: Group.RESET, delayLevel: -1 }
      const response = await client.ask({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }, name)
      ensure(response?.code !== ResponseCode.SUCCESS, `${name} is served from a ${what} topic`)
    }
  }
  await client.insist({ code: RequestCode.PURGE_TOPIC, ext: { topic } })
  await search('purged')
  await client.insist({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } })
  await client.insist(createTopic(topic, keptFor('90d')))
  await search('deleted')
}

/** Includes the messages of the pop that has been open since before the restart. */
async function popAll(world: TieredWorld, client: SimClient, owed: Stored[]): Promise<void> {
  const stillOwed = owed.filter((stored) => world.log.isOwedTo(stored, Group.DRILL))
  const missing = new Set(stillOwed.map(({ name }) => name))
  const problem = () => `${[...missing][0]} is in the history, but never reaches ${Group.DRILL}`
  await insist(world, problem, async () => {
    const acks = (await popSome(world, client)).map(async (popped) => {
      const { name } = popped
      missing.delete(name)
      const response = await popped.ack()
      const isRejected = response?.code === ResponseCode.NO_MESSAGE && !popped.isRetry
      ensure(!isRejected, `${name} cannot be acknowledged`)
    })
    await Promise.all(acks)
    return missing.size === 0
  })
  // An open pop would be redelivered at any later time.
  const ext = { groupName: Group.DRILL, cleanOffset: true, force: true }
  await client.insist({ code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext })
  await client.insist(createGroup(Group.DRILL))
}

async function popSome(world: TieredWorld, client: SimClient, more = {}): Promise<Popped[]> {
  const fields = { consumerGroup: Group.DRILL, topic: world.topics.kept, ...more }
  return (await pop(client.askAt(), fields, TIMEOUT_MS)).messages
}

async function underPressure({ members }: TieredWorld, work: () => Promise<void>): Promise<void> {
  for (const { disk } of members) disk.shownUsedRatio = UsedRatio.FORCED
  await work()
  for (const { disk } of members) disk.shownUsedRatio = 0
}

export async function insist(
  { loop }: TieredWorld,
  problem: string | (() => string),
  succeeds: () => Promise<boolean>,
): Promise<void> {
  for (const endMs = loop.nowMs + PATIENCE_MS; !(await succeeds()); await loop.pass(200)) {
    ensure(loop.nowMs < endMs, typeof problem === 'string' ? problem : problem())
  }
}

export function messagesOf({ log }: TieredWorld, topic: string): Stored[] {
  return log
    .lifeOf(topic)
    .queues.flat()
    .sort((one, other) => one.position - other.position)
}

export function newestOf(world: TieredWorld, topic: string): Stored {
  return messagesOf(world, topic).at(-1)!
}

function isBelowEveryLog({ members }: TieredWorld, { position }: Stored): boolean {
  return members.every(({ store }: SimNode) => position < (store?.logFirstPosition ?? 0))
}
