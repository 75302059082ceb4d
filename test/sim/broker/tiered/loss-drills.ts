/**
 * Takes packs away. Owns the promises that a lost pack costs only its own messages, that nobody
 * passes them unasked, and that doctor's advice lists them and ends with a healthy broker group.
 */

import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { reporting } from '../../../../packages/mqadmin/src/doctor/facts/facts-fake.ts'
import { findHistoryProblems } from '../../../../packages/mqadmin/src/doctor/servers/history-findings.ts'
import type { SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import { pullFields } from '../../requests.ts'
import { INDEXES_AT_ONCE, useShippedLimit } from '../limits.ts'
import type { SimNode } from '../node.ts'
import { createTopic } from '../operator.ts'
import { ADMIN, pick } from '../settings.ts'
import { archive, insist, messagesOf, newestOf } from './archive-drill.ts'
import type { Stored } from './committed-log.ts'
import { type DrillParts, restartAll } from './drill-parts.ts'
import { keptFor } from './history-operator.ts'
import { Group } from './names.ts'
import { HistoryReader } from './reader.ts'
import type { TieredWorld } from './world.ts'

export async function lostPack(parts: DrillParts): Promise<void> {
  const { world, bucket, queries } = parts
  const { kept } = world.topics
  const reader = new HistoryReader(world, world.newClient('lossAdmin', ADMIN))
  for (let round = 0; round < 3; round++) await packSome(parts, kept)
  const packed = messagesOf(world, kept).filter((one) => one.packKey && world.log.isOwed(one))
  const key = (world.random() < 0.4 ? packed.at(-1) : pick(world.random, packed))?.packKey as string
  bucket.lose(key, world.random() < 0.4)
  await restartAll(parts)
  await packSome(parts, kept)
  await searchIntact(world, reader, key)
  const { name } = await sendSome(parts, kept, 1)
  await insist(world, 'a lost pack fails a query for a local message', async () => {
    const ext = { topic: kept, key: name, maxNum: 64, beginTimestamp: 0, endTimestamp: 2 ** 48 }
    const isFound = await reader.ask(
      world.anyNode(),
      { code: RequestCode.QUERY_MESSAGE, ext },
      name,
    )
    // Two indexes at a time, in pages of 40 bytes, can take longer than a lookup may.
    // docs/design/reads.md: "wait for one lookup; by key; for statistics | 4 s; 15 s; 1 s"
    if (!isFound) useShippedLimit(INDEXES_AT_ONCE)
    return isFound
  })
  const lost = [...world.log.byPosition.values().filter(({ packKey }) => packKey === key)]
  for (const { message } of lost.filter((one) => one.message.topic === kept)) {
    const node = world.anyNode()
    await reader.pull(node, kept, message.queueId, message.queueOffset)
    if (node.process?.broker?.agent.context.store.history.lookups.recentFailure)
      await askDoctor(node, reader.client)
  }
  await acceptLoss(world, reader.client, key, lost)
  await queries.readAll([kept])
  const after = await verify(world, reader.client, { id: 'after', withRestore: true })
  ensure(after.lost.length === 0, 'a pack is still reported as lost after its loss was accepted')
  world.count('lostPacks')
}

/** As after a restore from an old directory backup, whose oldest packs are deleted by now. */
export async function lostExpired(parts: DrillParts): Promise<void> {
  const { world, bucket, queries } = parts
  const { brief } = world.topics
  // docs/guarantees.md: "store timestamps | follow the clock"
  if (world.scenario.faults.clockStep > 0) return
  const admin = world.newClient('lossAdmin', ADMIN)
  // No other topic has this class.
  await admin.insist(createTopic(brief, keptFor('10d')))
  const lost = await packSome(parts, brief)
  const intact = await packSome(parts, brief, 1)
  bucket.lose(lost.packKey as string, world.random() < 0.4)
  await restartAll(parts)
  await admin.insist(createTopic(brief, keptFor('2s')))
  const hasExpired = async () => [lost, intact].every(({ goneAt }) => Number.isFinite(goneAt))
  await insist(world, `a lost pack keeps ${lost.name} from expiring`, hasExpired)
  await queries.readAll([brief])
  world.count('expiredLostPacks')
}

/** Writes seem to succeed, but a proxy responds in place of the bucket. */
export async function unwritable(parts: DrillParts): Promise<void> {
  const { world, bucket } = parts
  bucket.trouble = 'unwritable'
  await restartAll(parts)
  const admin = world.newClient('probeAdmin', ADMIN)
  const response = await admin.ask(createTopic(world.topics.local, keptFor('90d')))
  ensure(response?.code !== ResponseCode.SUCCESS, 'a history is enabled without a working bucket')
  bucket.trouble = undefined
}

/** Returns the newest message. */
async function sendSome(
  { world, operator }: DrillParts,
  topic: string,
  count: number,
): Promise<Stored> {
  const from = world.group.history.appliedPosition
  await insist(world, 'a send fails without a fault', async () => {
    await operator.sendSome(count, topic)
    return (newestOf(world, topic)?.position ?? 0) >= from
  })
  return newestOf(world, topic)
}

/** The same, when it is below every log. */
async function packSome(parts: DrillParts, topic: string, count = 6): Promise<Stored> {
  const newest = await sendSome(parts, topic, count)
  await archive(parts)
  return newest
}

/** An earlier message of their own pack shows that the lost one is not needed. */
async function searchIntact(world: TieredWorld, reader: HistoryReader, key: string): Promise<void> {
  const { log, topics } = world
  const all = messagesOf(world, topics.kept).filter((one) => one.packKey && one.packKey !== key)
  const certain = all.filter((one) => {
    const isEarlier = ({ packKey, message }: Stored): boolean =>
      packKey === one.packKey && message.storeTimestampMs < one.message.storeTimestampMs
    return log.isOwed(one) && all.some(isEarlier) && log.isInTimeOrder(one)
  })
  for (const stored of certain.slice(-12)) {
    const problem = `a lost pack fails the search for the time of ${stored.name}`
    await insist(world, problem, () => reader.search(world.anyNode(), stored))
  }
}

async function askDoctor({ host }: SimNode, admin: SimClient): Promise<void> {
  const address = `${host.address}:10911`
  const response = await admin.ask({ code: RequestCode.GET_BROKER_RUNTIME_INFO }, '', address)
  if (response?.code !== ResponseCode.SUCCESS) return
  const node = { broker: 'a', address, ...reporting(JSON.parse(`${response.body}`).table) }
  const advice = findHistoryProblems({ nodes: [node] } as never).map((one) => one.advice)
  const isAdvised = advice.some((one) => one.endsWith('mqadmin tier lost -b a --deep'))
  ensure(isAdvised, `doctor does not name the remedy for a lost pack: ${advice}`)
}

/** `mqadmin tier lost --deep`, and then with `--yes`. */
async function acceptLoss(
  world: TieredWorld,
  admin: SimClient,
  key: string,
  lost: readonly Stored[],
): Promise<void> {
  const { log } = world
  const ext = { id: 'loss', deep: true }
  const ask = async (confirm: boolean) => {
    let body:
      | { queues: { topic: string; queueId: number; fromOffset: number; toOffset: number }[] }
      | undefined
    await insist(world, 'a loss cannot be listed or accepted', async () => {
      await verify(world, admin, ext)
      const response = await admin.ask({
        code: RequestCode.ACCEPT_LOST_PACKS,
        ext: { ...ext, confirm },
        timeoutMs: 30_000,
      })
      if (response?.code === ResponseCode.SUCCESS) body = JSON.parse(`${response.body}`)
      return body !== undefined
    })
    return body!.queues
  }
  const listed = (await ask(false)).flatMap(({ topic, queueId, fromOffset, toOffset }) => {
    return log.between(topic, queueId, fromOffset, toOffset)
  })
  const wrong = listed.find((one) => one && one.packKey !== key && log.isOwed(one))
  ensure(!wrong, `${wrong?.name} is listed as lost, but its pack is intact`)
  const unlisted = lost.find((one) => log.isOwed(one) && one.periodMs > 0 && !listed.includes(one))
  ensure(!unlisted, `${unlisted?.name} is lost, but is not listed`)
  log.acceptLoss(key)
  // The leader remembers a failure for a moment.
  await pullFirst(admin, lost)
  await ask(true)
  const remark = await pullFirst(admin, lost)
  ensure(!remark.includes('(missing)'), `a pull fails after its loss was accepted: ${remark}`)
}

/** Resolves to the leader's remark. */
async function pullFirst(client: SimClient, lost: readonly Stored[]) {
  const { topic, queueId, queueOffset } = (lost[0] as Stored).message
  const ext = pullFields({ consumerGroup: Group.PULL, topic, queueId, queueOffset })
  return (await client.ask({ code: RequestCode.PULL_MESSAGE, ext }))?.remark ?? ''
}

async function verify(world: TieredWorld, admin: SimClient, ext: Record<string, string | boolean>) {
  let verified = { isDone: false, problem: '', lost: [] }
  const problem = () => `a verification does not succeed: ${verified.problem}`
  await insist(world, problem, async () => {
    const response = await admin.ask({ code: RequestCode.VERIFY_BUCKET, ext })
    if (response?.code === ResponseCode.SUCCESS) verified = JSON.parse(`${response.body}`)
    return verified.isDone && verified.problem === ''
  })
  return verified
}
