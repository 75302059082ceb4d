/**
 * The promises to RocketMQ's clients that speak gRPC: three consumers of a group that does not care
 * about order, and three of one that does, get thousands of messages while members leave and join
 * and the leader is killed. Ends with 1 when a message is lost, comes out of order, or comes twice
 * for another reason than `repeats.ts` allows, or when a group gets nothing for too long. With
 * `--proxy` the clients come to RocketMQ's proxy, and nothing is said about pauses.
 *
 * `node bench/scenarios/campaigns/grpc-campaign.ts [java] [nodejs] [python] [go] [--messages 10000]
 * [--proxy]`
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { hostText, RequestCode } from '@ringledger/protocol'
import { reviveRecordsOf } from '../../../packages/broker/src/service/consuming/pop/records/revive-records.ts'
import { ClientDriver } from '../../../test/harness/client-driver.ts'
import { CLUSTER_NAME, Cluster } from '../../../test/harness/cluster.ts'
import { GRPC_CLIENTS } from '../../../test/harness/grpc-clients.ts'
import type { Delivery, Sent } from '../../../test/harness/messages.ts'
import { ask, createTopic } from '../../../test/harness/name-server.ts'
import { PopHistory, type TimedRecord } from '../../../test/harness/pop-history.ts'
import { RocketMqProxy } from '../../../test/harness/proxy.ts'
import { type Copy, type Repeat, repeatsIn } from '../../../test/harness/repeats.ts'
import { readTopic } from '../../../test/load/read-topic.ts'

const SENDERS = 8
const QUEUES = 4
/** What is in progress when a member leaves returns after a minute at most. */
const LIMIT_MS = 420_000
/** The longest time in which a group with messages gets none. */
const MAX_PAUSE_MS = 2_000
/** What a leader gave out as it died has reached nobody, and returns after ten seconds. */
const MAX_RETURN_MS = 10_000 + MAX_PAUSE_MS
const PROGRESS_MS = 5_000

interface Course {
  readonly topic: string
  readonly group: string
  readonly isOrdered: boolean
}

interface Run {
  readonly cluster: Cluster
  readonly driver: ClientDriver
  readonly messages: number
  readonly isProxied: boolean
  /** When members were told to leave. */
  readonly leftMs: Map<string, number>
  /** When the leader was killed. */
  killedMs?: number
}

async function createCourse(cluster: Cluster, name: string, isOrdered: boolean): Promise<Course> {
  const course = { topic: `${name}-topic`, group: `${name}-group`, isOrdered }
  const address = cluster.addressOf(await cluster.leader())
  const type = `+message.type=${isOrdered ? 'FIFO' : 'NORMAL'}`
  await createTopic(address, cluster.nameServer, course.topic, QUEUES, type)
  const settings = { groupName: course.group, consumeMessageOrderly: isOrdered }
  const body = Buffer.from(JSON.stringify(settings))
  await ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  return course
}

async function sendAll({ driver, messages }: Run, { topic, isOrdered }: Course): Promise<void> {
  const count = Math.ceil(messages / SENDERS)
  await Promise.all(
    Array.from({ length: SENDERS }, (_, sender) => {
      const prefix = `${topic}-${sender}`
      return driver.call('send', { topic, prefix, count, ...(isOrdered ? { fifo: prefix } : {}) })
    }),
  )
}

/** Changes the members, and kills the leader, each at its part of the messages. */
async function disturb(run: Run, courses: readonly Course[]): Promise<void> {
  const { cluster, driver, messages, leftMs } = run
  const total = messages * courses.length
  const reached = async (part: number, what: string): Promise<void> => {
    await driver.until(what, () => driver.deliveries.length >= total * part)
    const seconds = Math.round(performance.now() / 1_000)
    const { deliveries, sent } = driver
    process.stdout.write(`  ${seconds} s, ${sent.length} sent, ${deliveries.length} got: ${what}\n`)
  }
  const leave = async (member: string): Promise<void> => {
    const fromMs = Date.now()
    leftMs.set(member, fromMs)
    await driver.call('leave', { member })
    process.stdout.write(`  ${member} has left after ${Date.now() - fromMs} ms\n`)
  }
  await reached(0.2, 'a member leaves')
  // A client may take so long to end that no message would be left for what follows.
  const leaving = courses.map(({ group }) => leave(`${group}-1`))
  await reached(0.35, 'a member joins')
  await Promise.all(
    courses.map((course) => driver.call('push', { ...to(course), member: `${course.group}-3` })),
  )
  await reached(0.5, 'the leader is killed')
  const leader = await cluster.leader()
  run.killedMs = Date.now()
  await cluster.kill(leader, 'SIGKILL')
  await reached(0.7, 'it is started again, a member leaves')
  await cluster.boot(leader)
  await Promise.all([...leaving, ...courses.map(({ group }) => leave(`${group}-0`))])
}

function to({ topic, group }: Course): { topic: string; group: string } {
  return { topic, group }
}

/** Resolves when each message of both groups came at least once. */
async function allDelivered({ driver, messages }: Run, courses: readonly Course[]): Promise<void> {
  const seen = new Set<string>()
  let looked = 0
  let saidMs = performance.now()
  await driver.until('all messages', () => {
    for (; looked < driver.deliveries.length; looked++) seen.add(driver.deliveries[looked]!.key)
    const nowMs = performance.now()
    if (nowMs - saidMs > PROGRESS_MS) {
      saidMs = nowMs
      process.stdout.write(`  ${Math.round(nowMs / 1_000)} s, ${seen.size} different ones got\n`)
    }
    return seen.size >= messages * courses.length
  })
}

/** What the log says of the messages that came twice. */
async function readRepeats(run: Run, { topic, group }: Course): Promise<Repeat[]> {
  const { cluster, driver, leftMs, killedMs } = run
  const address = cluster.addressOf(await cluster.leader())
  const copies = new Map<string, Copy[]>()
  await readTopic(address, topic, (message) => {
    const { queueId, queueOffset, storeTimestampMs, storeHost, properties } = message
    const key = properties.get('KEYS') ?? ''
    const place = { queue: queueId, offset: queueOffset, storedMs: storeTimestampMs }
    const copy = { ...place, leader: hostText(storeHost) }
    copies.set(key, [...(copies.get(key) ?? []), copy])
  })
  const records: TimedRecord[] = []
  const onRecord: Parameters<typeof readTopic>[2] = (message) => {
    const { queueOffset, storeTimestampMs } = message
    for (const record of reviveRecordsOf(message)) {
      records.push({ record, storedMs: storeTimestampMs, recordOffset: queueOffset })
    }
  }
  await readTopic(address, `rmq_sys_REVIVE_LOG_${CLUSTER_NAME}`, onRecord, 1)
  const deliveries = driver.deliveries.filter((delivery) => delivery.topic === topic)
  const pops = new PopHistory(records)
  return repeatsIn({ group, deliveries, copies, leftMs, killedMs, pops })
}

/** What was promised and did not happen. */
async function broken(run: Run, course: Course): Promise<string[]> {
  const { driver, messages } = run
  const sent = driver.sent.filter(({ topic }: Sent) => topic === course.topic)
  const keys = new Set(
    driver.deliveries.filter(({ topic }) => topic === course.topic).map(({ key }) => key),
  )
  const lost = sent.filter(({ key }) => !keys.has(key))
  const disordered = course.isOrdered ? outOfOrder([...keys]) : []
  const repeats = await readRepeats(run, course)
  const count = (wanted: Repeat['reason']): number =>
    repeats.filter(({ reason }) => reason === wanted).length
  const order = course.isOrdered ? `, ${disordered.length} out of order` : ''
  const firsts = firstDeliveries(run, course)
  // When only messages are left that have to return, the group has none that it could get.
  const last = firsts.findLastIndex(({ times }) => times === 0)
  const pauses = pausesOf(firsts.slice(0, last + 1))
  const returnMs = pausesOf(firsts.slice(last))[0]?.ms ?? 0
  const [longestMs = 0] = pauses.map(({ ms }) => ms)
  const list = pauses.slice(0, 3).map(({ ms, after }) => `${ms} ms after ${after}`)
  if (returnMs > 0) list.push(`${returnMs} ms until the last ${firsts.length - last - 1} returned`)
  process.stdout.write(`  ${course.topic}: longest pauses ${list.join(', ')}\n`)
  process.stdout.write(
    `  ${course.topic}: ${sent.length} sent, ${lost.length} lost${order}, ` +
      `${repeats.length} came twice: ${count('sent twice')} sent again as the leader died, ` +
      `${count('left behind')} left behind by a member, ${count('too late')} too late for the dead ` +
      `leader's time, ${count('unknown')} without a reason\n`,
  )
  for (const { key, reason, history } of repeats) {
    process.stdout.write(`    ${key}, ${reason}: ${history}\n`)
  }
  return [
    ...(sent.length < messages ? [`only ${sent.length} of ${messages} were sent`] : []),
    ...(lost.length > 0 ? [`lost: ${lost.slice(0, 5).map(({ key }) => key)}`] : []),
    ...(disordered.length > 0 ? [`out of order: ${disordered.slice(0, 5)}`] : []),
    ...(longestMs > MAX_PAUSE_MS && !run.isProxied ? [`a pause of ${longestMs} ms`] : []),
    ...(returnMs > MAX_RETURN_MS && !run.isProxied ? [`a return after ${returnMs} ms`] : []),
    ...((firsts[last]?.atMs ?? 0) < (run.killedMs ?? 0) ? ['the kill came after the end'] : []),
    ...(count('unknown') > 0 ? [`${count('unknown')} came twice without a reason`] : []),
  ]
}

function firstDeliveries({ driver }: Run, { topic }: Course): Delivery[] {
  const firsts = new Map<string, Delivery>()
  for (const delivery of driver.deliveries) {
    if (delivery.topic === topic && !firsts.has(delivery.key)) firsts.set(delivery.key, delivery)
  }
  return [...firsts.values()]
}

/** Between these messages, the longest first. */
function pausesOf(deliveries: readonly Delivery[]): { ms: number; after: number }[] {
  return deliveries
    .map(({ atMs = 0 }, at) => ({ ms: (deliveries[at + 1]?.atMs ?? atMs) - atMs, after: at + 1 }))
    .sort((left, right) => right.ms - left.ms)
}

/** Keys that came for the first time after a later one of the same sender. */
function outOfOrder(keys: readonly string[]): string[] {
  const last = new Map<string, number>()
  return keys.filter((key) => {
    const at = key.lastIndexOf('-')
    const [sender, number] = [key.slice(0, at), Number(key.slice(at + 1))]
    const before = last.get(sender) ?? -1
    last.set(sender, Math.max(before, number))
    return number < before
  })
}

/** Returns what was broken. */
export async function campaign(
  language: string,
  messages: number,
  isProxied: boolean,
): Promise<string[]> {
  const client = GRPC_CLIENTS[language]
  if (client === undefined) throw new Error(`no client for ${language}`)
  const cluster = await Cluster.start({ nodes: 3 })
  const home = join(cluster.directory, 'grpc')
  mkdirSync(home)
  let proxy: RocketMqProxy | undefined
  let driver: ClientDriver | undefined
  try {
    if (isProxied) proxy = await RocketMqProxy.start(cluster)
    const leader = await cluster.leader()
    const followers = cluster.ids.filter((id) => id !== leader).map((id) => cluster.addressOf(id))
    // The client for Node.js takes one address to begin with.
    const members = language === 'nodejs' ? followers.slice(0, 1) : followers
    const log = join(cluster.directory, 'logs', 'grpc.log')
    driver = new ClientDriver(client(home), proxy?.endpoint ?? members.join(';'), log, LIMIT_MS)
    const run: Run = { cluster, driver, messages, isProxied, leftMs: new Map() }
    const courses = [
      await createCourse(cluster, 'plain', false),
      await createCourse(cluster, 'ordered', true),
    ]
    for (const course of courses) {
      for (const member of [0, 1, 2]) {
        await driver.call('push', { ...to(course), member: `${course.group}-${member}` })
      }
    }
    const sending = Promise.all(courses.map((course) => sendAll(run, course)))
    await Promise.all([disturb(run, courses), sending])
    await allDelivered(run, courses)
    const failures: string[] = []
    for (const course of courses) failures.push(...(await broken(run, course)))
    return failures
  } finally {
    await driver?.kill()
    await proxy?.end()
    await cluster.stop({ keepData: process.env.KEEP === 'true' })
  }
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      messages: { type: 'string', default: '10000' },
      proxy: { type: 'boolean', default: false },
    },
  })
  const languages = positionals.length > 0 ? positionals : Object.keys(GRPC_CLIENTS)
  for (const language of languages) {
    process.stdout.write(`${language}, ${values.messages} messages to each group\n`)
    for (const promise of await campaign(language, Number(values.messages), values.proxy)) {
      process.stdout.write(`BROKEN: ${promise}\n`)
      process.exitCode = 1
    }
  }
}

if (import.meta.main) await main()
