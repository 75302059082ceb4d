/**
 * The history of a topic in an S3 server, read by real clients of a user. The cases share three
 * replicas, and each continues where the previous one has ended.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, afterEach, before, beforeEach, describe, test } from 'node:test'
import { signed } from '@ringledger/protocol'
import { CLUSTER_NAME, Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import type { Sent } from '../harness/messages.ts'
import { ask, topicRequest } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { S3_PROGRAM, type S3Server, startS3Server } from '../harness/s3-servers.ts'
import { cannotMount, SmallDisks } from '../harness/small-disk.ts'
import { missingTools } from '../support/external-tools.ts'
import { Applications, factsOf, type Path, Reader, SHOP, UNLIMITED } from './applications.ts'
import { ADMIN, Operator, SETTINGS, until } from './operator.ts'

const MIB = 1024 * 1024
const SEGMENT_BYTES = MIB / 4
const DISK_BYTES = 128 * MIB
const BODY_BYTES = 4_000
const COUNT = 4_200
const QUEUES = 4
const TOPIC = 'Orders'
const PATHS = ['pull', 'pop', 'grpc'] as const
const UNAVAILABLE = /14\b.*the history in object storage cannot be read now/
const ON_CLUSTER = ['-c', CLUSTER_NAME]

const skip = missingTools(S3_PROGRAM, 'java', 'mvn')
const withoutSmallDisks = skip || cannotMount()
const disks = new SmallDisks(DISK_BYTES)
const ends: (() => Promise<unknown>)[] = []
let hasFailed = false
let readers: Reader[] = []
let server: S3Server
let cluster: Cluster
let operator: Operator
let applications: Applications
/** The acknowledged messages of `TOPIC` that no replica has in its log. */
let history: Sent[]
/** Of each message of `TOPIC`, by key. */
let storeTimes: Map<string, number>

describe(`a history in ${S3_PROGRAM}`, { skip }, () => {
  before(start)
  // Later cases would only wait for what a failed one has left undone.
  beforeEach(() => assert.ok(!hasFailed, 'an earlier case has failed'))
  afterEach(async (context) => {
    server.resume()
    if (!context.passed && !hasFailed) process.stderr.write(cluster.logs())
    hasFailed ||= !context.passed
    await Promise.all(readers.map((reader) => reader.stop()))
    readers = []
  })
  after(async () => {
    for (const end of ends.reverse()) await end()
    disks.unmount()
  })

  test('grows to 20 times the local log, which it does not hold back', grows)
  test('is read by pull, POP and gRPC consumers while leaders are killed', isConsumed)
  test('is searched by key, offset id and unique id, by users who may', isSearched)
  test('is replayed from a time', isReplayed)
  test('has a timeline that says only what is still known', hasTimeline)
  test('is served by an empty replica, which does not download it', isServedByNewReplica)
  test('outlasts an outage that fills the disks', { skip: withoutSmallDisks }, outlastsOutage)
  test('returns after the loss of all disks, under running consumers', isRestored)
})

async function start() {
  server = await startS3Server()
  ends.push(() => server.stop())
  cluster = await Cluster.start({
    nodes: 3,
    settings: {
      ...SETTINGS,
      ...STEADY_LEADER,
      ...server.brokerSettings,
      authorizationEnabled: 'true',
      backupIntervalMs: '200',
      mappedFileSizeCommitLog: String(SEGMENT_BYTES),
      minimumFreeDiskBytes: String(2 * MIB),
      maxHashSlotNum: '500',
      maxIndexNum: '2000',
    },
    environment: (id, directory) => {
      if (!withoutSmallDisks) disks.mount(join(directory, id))
      return {}
    },
  })
  ends.push(async () => {
    disks.unmount()
    await cluster.stop()
  })
  operator = new Operator(cluster)
  applications = new Applications({ after: (end) => ends.push(end) }, cluster)
  await operator.createHistoryTopic(TOPIC, QUEUES)
  await createUser(SHOP.accessKey, 'Topic:Orders*,Group:shop-*')
  await createUser('guest', 'Topic:OrdersOfGuests')
}

async function createUser(name: string, resources: string) {
  await operator.mqadmin('createUser', ...ON_CLUSTER, '-u', name, '-p', `${name}-secret`)
  const permissions = ['-r', resources, '-a', 'Pub,Sub,Get', '-d', 'Allow']
  await operator.mqadmin('createAcl', ...ON_CLUSTER, '-s', `User:${name}`, ...permissions)
}

/** `fromMs`: the time to which the real admin client first resets the consumer group. */
async function newReader(path: Path, topic: string, name: string, fromMs?: number) {
  const group = `shop-${name}-${path}`
  await operator.mqadmin('updateSubGroup', ...ON_CLUSTER, '-g', group)
  if (path === 'pop') {
    await operator.mqadmin('setConsumeMode', ...ON_CLUSTER, '-t', topic, '-g', group, '-m', 'POP')
  }
  // A new gRPC consumer group would start at the end.
  const timeMs = fromMs ?? (path === 'grpc' ? 0 : undefined)
  if (timeMs !== undefined)
    await applications.call('reset', { user: 'admin', topic, group, timeMs })
  const retries = ['-t', `%RETRY%${group}_${topic}`, '-b', cluster.name, '-i', '0']
  const showRetry = (offset) => operator.mqadmin('queryMsgByOffset', ...retries, '-o', `${offset}`)
  const reader = new Reader(applications, path, topic, group, showRetry)
  readers.push(reader)
  return reader
}

function newReaders(topic: string, name: string, fromMs?: number): Promise<Reader[]> {
  return Promise.all(PATHS.map((path) => newReader(path, topic, name, fromMs)))
}

async function failOver() {
  const old = await cluster.leader()
  await cluster.kill(old, 'SIGKILL')
  await cluster.restart(old)
}

function logBytesOf(id: string): number {
  return operator.segmentsOf(id).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

/** Lets retention delete the log, and returns those messages that no replica has any more. */
async function trim(sent: readonly Sent[]): Promise<Sent[]> {
  await operator.trimLog()
  const first = Math.min(...cluster.ids.map((id) => operator.segmentsOf(id)[0].position))
  return sent.filter(({ offsetMessageId: id }) => Number.parseInt(id.slice(-16), 16) < first)
}

/** Evenly spaced, with the first and the last. */
function samples(sent: readonly Sent[], count: number): Sent[] {
  const step = (sent.length - 1) / (count - 1)
  return Array.from({ length: count }, (_, at) => sent[Math.round(at * step)])
}

async function grows(context) {
  await operator.keepLogFor(0)
  const sending = applications.send(TOPIC, COUNT)
  await applications.java.acknowledged(COUNT / 2)
  await failOver()
  history = await trim(await sending)
  const historyBytes = history.length * BODY_BYTES
  const logBytes = Math.max(...cluster.ids.map(logBytesOf))
  context.diagnostic(`${historyBytes} bytes of bodies in the history, ${logBytes} in a log`)
  assert.ok(historyBytes >= 20 * logBytes)
}

async function isConsumed(context) {
  const all = await newReaders(TOPIC, 'all')
  const share = Math.floor(history.length / 3)
  await Promise.all(all.map((reader) => reader.start(share)))
  for (const round of [0.5, 1.5]) {
    await Promise.all(all.map((reader) => reader.reaches(round * share)))
    // No allowance reaches the end yet, so each new leader has history to serve.
    await failOver()
    await Promise.all(all.map((reader) => reader.allow(round < 1 ? share : UNLIMITED)))
  }
  for (const reader of all) {
    await reader.gets(applications.sentTo(TOPIC))
    context.diagnostic(`${reader.path}: ${reader.deliveries.length} deliveries`)
  }
  storeTimes = new Map(all[0].deliveries.map(({ key, storedMs }) => [key, storedMs]))
}

async function findsEach(sent: readonly Sent[]) {
  for (const message of sent) {
    for (const command of ['byKey', 'byOffsetId', 'byUniqueId']) {
      const found = await applications.call(command, { ...message })
      assert.deepEqual(factsOf(found), factsOf(message), command)
    }
  }
}

async function isSearched() {
  await findsEach(samples(history, 12))
  const [first] = history
  await assert.rejects(applications.once('byKey', { ...first, key: 'unknown' }), /no message/)
  await operator.createHistoryTopic('OrdersOfGuests', 1)
  // An offset id names a position in the log, whichever topic the request names.
  for (const topic of [TOPIC, 'OrdersOfGuests']) {
    const asked = applications.once('byOffsetId', { ...first, topic, user: 'guest' })
    await assert.rejects(asked, /CODE: 16.*no permission/)
  }
  await assert.rejects(applications.once('byKey', { ...first, user: 'guest' }))
}

async function isReplayed() {
  const sent = applications.sentTo(TOPIC)
  const from = (timeMs: number) => sent.filter(({ key }) => storeTimes.get(key) >= timeMs)
  const timeMs = storeTimes.get(history.at(-300).key)
  const replaying = await newReaders(TOPIC, 'replay', timeMs)
  await Promise.all(replaying.map((reader) => reader.start(UNLIMITED)))
  for (const reader of replaying) {
    await reader.gets(from(timeMs))
    const early = reader.deliveries.filter(({ key }) => storeTimes.get(key) < timeMs)
    assert.deepEqual(early, [], reader.group)
  }
}

/** The records of an old message's pops and retries have left the log with it. */
async function hasTimeline() {
  const timelineOf = async (...how: string[]) => {
    const text = await operator.mqadmin('messageTimeline', '-t', TOPIC, ...how, '--json')
    return JSON.parse(text)[0].timeline
  }
  const { key, messageId, offsetMessageId } = history[0]
  for (const how of [
    ['-k', key],
    ['-i', messageId],
    ['-i', offsetMessageId],
  ]) {
    const { message, groups, events } = await timelineOf(...how)
    assert.deepEqual([message, groups, events], [{ status: 'UNKNOWN', reason: 'REMOVED' }, [], []])
  }
  const [recent] = await applications.send(TOPIC, 1)
  assert.equal((await timelineOf('-k', recent.key)).message.status, 'STORED')
}

async function isServedByNewReplica(context) {
  await operator.trimLog()
  const leader = await cluster.leader()
  const id = cluster.ids.find((one) => one !== leader)
  server.pause()
  await operator.loseDisks([id])
  await cluster.restart(id)
  // Retention has deleted the entry with which the leader announced its address.
  const change = signed(topicRequest('Forwarded', 1, ''), ADMIN)
  await until('a forwarded request', () => ask(cluster.addressOf(id), change))
  await operator.transferLeadership(id)
  server.resume()
  const reader = await newReader('pull', TOPIC, 'new')
  await reader.start(UNLIMITED)
  await reader.gets(history)
  await findsEach(samples(history, 3))
  const storeBytes = operator.storeBytesOf(id)
  context.diagnostic(`${storeBytes} bytes in the store of the new replica`)
  assert.ok(storeBytes < (history.length * BODY_BYTES) / 5)
}

async function outlastsOutage() {
  // Nobody has read these, so no cache has them.
  const [unread, live] = ['OrdersUnread', 'OrdersLive']
  for (const topic of [unread, live]) await operator.createHistoryTopic(topic, 1)
  const old = await trim(await applications.send(unread, 200))
  server.pause()
  const waiting = await newReaders(unread, 'outage')
  const tailing = await newReader('pull', live, 'live')
  await Promise.all([...waiting, tailing].map((reader) => reader.start(UNLIMITED)))
  const place = { topic: unread, queueId: 0, group: 'TOOLS_CONSUMER', maxMessages: 1 }
  const failsToRead = (read: () => Promise<unknown>) => {
    const fails = () => assert.rejects(read(), UNAVAILABLE).then(() => true)
    return eventually(fails, { what: 'a retriable error' })
  }
  await Promise.all([
    failsToRead(() => operator.ask(pullRequest({ ...place, queueOffset: 0 }))),
    failsToRead(() => applications.once('byOffsetId', { ...old[0] })),
    applications.send(live, 100).then((sent) => tailing.gets(sent)),
  ])

  // Above 85% retention wants to delete the whole log, and above 90% sends are rejected.
  for (const id of cluster.ids) disks.fill(cluster.storeOf(id), Math.round(0.17 * DISK_BYTES))
  const isRejected = () => assert.rejects(applications.trySend(live, 50), /the disk is full/)
  await until('a rejected send', () => isRejected().then(() => true))
  await tailing.gets(applications.sentTo(live))
  for (const reader of waiting) assert.deepEqual(reader.deliveries, [], reader.group)

  server.resume()
  await tailing.gets(await applications.send(live, 20))
  for (const id of cluster.ids) disks.free(cluster.storeOf(id))
  const again = await newReader('pull', live, 'again')
  await again.start(UNLIMITED)
  await again.gets(applications.sentTo(live))
  for (const reader of waiting) await reader.gets(applications.sentTo(unread))
}

async function isRestored() {
  const topic = 'OrdersRestored'
  await operator.createHistoryTopic(topic, QUEUES)
  const running = await newReaders(topic, 'restored')
  await Promise.all(running.map((reader) => reader.start(UNLIMITED)))
  const early = await applications.send(topic, 100)
  const sentMs = performance.now()
  for (const reader of running) await reader.gets(early)
  await until('a backup of them', async () => {
    const askedMs = performance.now()
    return askedMs - Number((await operator.status()).backupAgeMs) >= sentMs
  })
  const interrupted = applications.trySend(topic, 300).catch(() => {})
  await applications.java.until('more load', () => applications.sentTo(topic).length >= 200)
  await operator.loseDisks(cluster.ids)
  await interrupted
  const { code, stderr } = await operator.restore('n0', `s3://${server.settings.bucket}`)
  assert.equal(code, 0, stderr)
  await operator.startAll()
  const later = await applications.send(topic, 200)
  for (const reader of running) await reader.gets(later)
  await findsEach([...samples(history, 3), ...samples(early, 2)])
}
