/** The backup of three replicas with a history in an S3 server, and the errors of a wrong setup. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { START_DIRECTORY, startsOf } from '../../packages/tier/src/backup/keys.ts'
import { openObjectStore } from '../../packages/tier/src/index.ts'
import { listAll, retried } from '../../packages/tier/src/objects/retries.ts'
import { CLUSTER_NAME, Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { S3_PROGRAM, type S3Server, startS3Server } from '../harness/s3-servers.ts'
import { missingTools } from '../support/external-tools.ts'
import { Operator, SETTINGS, until } from './operator.ts'
import { GROUP, namesIn, QUEUE, Shop, sendRequest } from './shop.ts'

const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
const URL = 's3://backups/mq/test'
const MAX_LOSS_MS = 10_000

let server: S3Server
let cluster: Cluster
let operator: Operator
let shop: Shop | undefined

function startCluster() {
  return Cluster.start({
    nodes: 3,
    settings: {
      ...SETTINGS,
      ...server.brokerSettings,
      mappedFileSizeCommitLog: String(256 * 1024),
      objectStorePrefix: 'mq/test',
    },
  })
}

async function moreSent(count) {
  const wanted = shop.sent.length + count
  await until(`${count} more acknowledgements`, () => shop.sent.length >= wanted)
}

/** Resolves with a monotonic time, not before `sinceMs`, whose commits the bucket has. */
function backedUp(sinceMs, minAgeMs = 0) {
  const look = async () => {
    const askedMs = performance.now()
    const ageMs = Number((await operator.status()).backupAgeMs)
    const isDue = ageMs >= minAgeMs && performance.now() - askedMs + ageMs < MAX_LOSS_MS
    return isDue && askedMs - ageMs >= sinceMs ? askedMs - ageMs : undefined
  }
  return eventually(look, { what: 'a current backup', pauseMs: 100 })
}

/** Resolves when a restore no longer begins at the first segment. */
async function startsLater() {
  const prefix = `mq/test/${(await operator.status()).raftGroupId}`
  const store = await openObjectStore({ ...server.settings, prefix })
  await until('a later start of the backup', async () => {
    return startsOf(await listAll(store, START_DIRECTORY)).some(({ position }) => position > 0)
  })
}

async function storedNames() {
  const ext = { topic: QUEUE.topic, queueId: '0' }
  const end = Number((await operator.ask({ code: RequestCode.GET_MAX_OFFSET, ext })).ext.offset)
  const names = []
  while (names.length < end) {
    const place = { ...QUEUE, group: 'TOOLS_CONSUMER', queueOffset: names.length, maxMessages: 32 }
    names.push(...namesIn((await operator.ask(pullRequest(place))).body))
  }
  return new Set(names)
}

describe(`a continuous backup in ${S3_PROGRAM}`, { skip: missingTools(S3_PROGRAM) }, () => {
  before(async () => {
    server = await startS3Server()
    cluster = await startCluster()
    operator = new Operator(cluster)
  })
  after(async () => {
    await shop?.stop()
    await cluster?.stop()
    await server?.stop()
  })

  test('has the operations of an object store', storesObjects)
  test('names the cause of a wrong bucket, key or clock', namesCauses)
  test('brings back a broker group that has lost all disks under load', async (context) => {
    await survivesLoss(context).catch((error) => {
      process.stderr.write(cluster.logs())
      throw error
    })
  })
})

async function storesObjects() {
  const store = await openObjectStore({ ...server.settings, prefix: 'operations' })
  for (const key of ['d/2', 'd/1', 'd/sub/3']) {
    // On a busy host, a new server can exceed the time limit of a single request.
    assert.equal(await retried(() => store.put(key, Buffer.from(`object ${key}`))), true)
  }
  assert.equal(String(await store.get('d/1')), 'object d/1')
  assert.equal(String(await store.get('d/2', { offset: 3, sizeBytes: 3 })), 'ect')
  await assert.rejects(store.get('d/2', { offset: 3, sizeBytes: 30 }), { code: 'corrupt' })
  assert.deepEqual(await listAll(store, 'd/'), ['1', '2', 'sub/'])
  await store.delete('d/1')
  await store.delete('d/1')
  await assert.rejects(store.get('d/1'), { code: 'missing' })
  assert.deepEqual(await listAll(store, 'none/'), [])
}

async function namesCauses(t) {
  const list = async (wrong) => (await openObjectStore({ ...server.settings, ...wrong })).list('')
  await assert.rejects(list({ bucket: 'other' }), /the bucket other does not exist/)
  await assert.rejects(list({ accessKey: 'other' }), /check objectStoreAccessKey/)
  const { code, stderr } = await operator.restore('n0', URL, 'objectStoreSecretKey=other')
  assert.equal(code, 1)
  assert.match(stderr, /LIST s3:\/\/backups\/mq\/test\/ failed: .*check objectStoreSecretKey/)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() - 3_600_000 })
  await assert.rejects(list({}), /the clock of this host differs .* by 3\d\d\d s/)
}

async function survivesLoss(context) {
  await operator.createHistoryTopic(QUEUE.topic, 1)
  await operator.mqadmin(
    'createUser',
    '-c',
    CLUSTER_NAME,
    '-u',
    SHOP.accessKey,
    '-p',
    SHOP.secretKey,
  )
  const dueMs = Date.now() + 3_600_000
  await operator.ask(sendRequest('timer', `TIMER_DELIVER_MS\u0001${dueMs}`))
  shop = new Shop(cluster.nameServer, SHOP)
  await moreSent(300)
  const first = await cluster.leader()
  await cluster.kill(first, 'SIGKILL')
  await moreSent(300)
  await cluster.restart(first)
  await operator.trimLog()
  await startsLater()
  const settledMs = performance.now()
  // With this age the consumer is ahead of the backup.
  const keptToMs = await backedUp(settledMs + 1_000, 1_500)
  await operator.loseDisks(cluster.ids)
  const acknowledged = [...shop.sent]
  // Not all of them: an empty replica joins the restored ones.
  for (const { code, stdout, stderr } of await Promise.all(
    ['n0', 'n1'].map((id) => operator.restore(id, URL)),
  )) {
    assert.equal(code, 0, stderr)
    assert.match(stdout, /Last entry stored at/)
  }
  await operator.startAll()

  assert.ok(operator.segmentsOf('n0')[0].position > 0, 'the first messages are only in packs')
  const stored = await storedNames()
  const lost = acknowledged.filter(({ name }) => !stored.has(name))
  assert.deepEqual(
    lost.filter(({ atMs }) => atMs <= keptToMs),
    [],
  )
  const lossMs = lost.length === 0 ? 0 : acknowledged.at(-1).atMs - lost[0].atMs
  context.diagnostic(`the restore lacks ${lost.length} messages, of ${Math.round(lossMs)} ms`)
  assert.equal((await operator.status()).waitingTimers, '1')
  await moreSent(300)
  shop.isProducing = false
  const later = shop.sent.slice(acknowledged.length)
  await until('the later messages', () => later.every(({ name }) => shop.received.has(name)))
  await shop.stop()
  await returnsToTime()
}

/** The new broker group has a backup and packs of its own, and deletes its topic by accident. */
async function returnsToTime() {
  await operator.trimLog()
  await backedUp(performance.now())
  const { raftGroupId } = await operator.status()
  const names = await storedNames()
  const beforeAccident = String(Date.now())
  await operator.mqadmin('deleteTopic', '-c', CLUSTER_NAME, '-t', QUEUE.topic)
  await backedUp(performance.now())
  await Promise.all(cluster.ids.map((id) => cluster.kill(id, 'SIGKILL')))
  const { stderr } = await operator.restore('n0', URL, '--replace')
  assert.match(stderr, new RegExp(`has 2 backups .*${URL}/${raftGroupId} `, 's'))
  const leaders = cluster.ids.map((id) => cluster.addressOf(id)).join('|')
  assert.match(stderr, new RegExp(`${raftGroupId} .*, stored by (${leaders})`))
  const own = `${URL}/${raftGroupId}`
  assert.match((await operator.restore('n0', own)).stderr, /the store is not empty/)
  const clone = await operator.restore('n0', own, '--dry-run', 'objectStorePrefix=staging')
  assert.match(clone.stderr, new RegExp(`warning: ${URL} has the history of topics`))
  assert.match(clone.stdout, /Nothing was changed/)
  await operator.loseDisks(['n1', 'n2'])
  const restored = await operator.restore('n0', own, '--replace', '--until', beforeAccident)
  assert.equal(restored.code, 0, restored.stderr)
  await operator.startAll()
  assert.deepEqual(await storedNames(), names)
  // No consumer runs now, so this offset can only have come from the bucket.
  const ext = { consumerGroup: GROUP, topic: QUEUE.topic, queueId: '0' }
  const { offset } = (await operator.ask({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })).ext
  assert.equal(Number(offset), shop.committedOffset)
}
