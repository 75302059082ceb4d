/** The continuous backup of three replicas in SeaweedFS, and the errors of a wrong setup. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { RequestCode, signed } from '@ringledger/protocol'
import { openObjectStore } from '../../packages/tier/src/index.ts'
import { listAll } from '../../packages/tier/src/objects/retries.ts'
import { CLUSTER_NAME, Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt, runMqadmin } from '../harness/mqadmin.ts'
import { ask, runtimeInfo } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { type S3Server, startSeaweedFs } from '../harness/seaweedfs.ts'
import { missingTools } from '../support/external-tools.ts'
import { GROUP, namesIn, QUEUE, Shop, sendRequest } from './shop.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
const URL = 's3://backups/mq/test'
const MAX_LOSS_MS = 10_000

let server: S3Server
let cluster: Cluster
let shop: Shop | undefined

const admin = (...words) => mqadminAt(cluster, words, ADMIN)
const leaderAddress = async () => cluster.addressOf(await cluster.leader())
const askLeader = async (request) => ask(await leaderAddress(), signed(request, ADMIN))
const status = async () => runtimeInfo(await leaderAddress(), ADMIN)
const until = (what, isTrue) => eventually(async () => (await isTrue()) || undefined, { what })

function restore(id, from, ...more) {
  const config = join(cluster.directory, `${id}.conf`)
  return runMqadmin([
    'store',
    'restore',
    '-c',
    config,
    '--from',
    from,
    '--as',
    'new-group',
    ...more,
  ])
}

function startCluster() {
  const { endpoint, bucket, accessKey, secretKey } = server.settings
  return Cluster.start({
    nodes: 3,
    settings: {
      authenticationEnabled: 'true',
      initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
      innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
      mappedFileSizeCommitLog: String(1024 * 1024),
      maxMessageSize: '65536',
      objectStoreEndpoint: endpoint,
      objectStoreBucket: bucket,
      objectStorePrefix: 'mq/test',
      objectStorePathStyle: 'true',
      objectStoreAccessKey: accessKey,
      objectStoreSecretKey: secretKey,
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
    const ageMs = Number((await status()).backupAgeMs)
    const isDue = ageMs >= minAgeMs && performance.now() - askedMs + ageMs < MAX_LOSS_MS
    return isDue && askedMs - ageMs >= sinceMs ? askedMs - ageMs : undefined
  }
  return eventually(look, { what: 'a current backup', pauseMs: 100 })
}

async function loseAllDisks() {
  await Promise.all(cluster.ids.map((id) => cluster.kill(id, 'SIGKILL')))
  for (const id of cluster.ids) rmSync(cluster.storeOf(id), { recursive: true })
}

async function startAll() {
  await Promise.all(cluster.ids.map((id) => cluster.boot(id)))
  await cluster.whole()
}

async function storedNames() {
  const ext = { topic: QUEUE.topic, queueId: '0' }
  const end = Number((await askLeader({ code: RequestCode.GET_MAX_OFFSET, ext })).ext.offset)
  const names = []
  while (names.length < end) {
    const place = { ...QUEUE, group: 'TOOLS_CONSUMER', queueOffset: names.length, maxMessages: 32 }
    names.push(...namesIn((await askLeader(pullRequest(place))).body))
  }
  return new Set(names)
}

describe('a continuous backup in SeaweedFS', { skip: missingTools('weed') }, () => {
  before(async () => {
    server = await startSeaweedFs()
    cluster = await startCluster()
  })
  after(async () => {
    await shop?.stop()
    await cluster?.stop()
    await server?.stop()
  })

  test('has the operations of an object store', storesObjects)
  test('names the cause of a wrong bucket, key or clock', namesCauses)
  test('brings back a broker group that has lost all disks under load', async () => {
    await survivesLoss().catch((error) => {
      process.stderr.write(cluster.logs())
      throw error
    })
  })
})

async function storesObjects() {
  const store = await openObjectStore({ ...server.settings, prefix: 'operations' })
  for (const key of ['d/2', 'd/1', 'd/sub/3']) await store.put(key, Buffer.from(`object ${key}`))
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
  const { code, stderr } = await restore('n0', URL, 'objectStoreSecretKey=other')
  assert.equal(code, 1)
  assert.match(stderr, /LIST s3:\/\/backups\/mq\/test\/ failed: .*check objectStoreSecretKey/)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() - 3_600_000 })
  await assert.rejects(list({}), /the clock of this host differs .* by 3\d\d\d s/)
}

async function survivesLoss() {
  await cluster.createTopic(QUEUE.topic, 1, ADMIN)
  await admin('createUser', '-c', CLUSTER_NAME, '-u', SHOP.accessKey, '-p', SHOP.secretKey)
  const dueMs = Date.now() + 3_600_000
  await askLeader(sendRequest('timer', `TIMER_DELIVER_MS\u0001${dueMs}`))
  shop = new Shop(cluster.nameServer, SHOP)
  await moreSent(300)
  const first = await cluster.leader()
  await cluster.kill(first, 'SIGKILL')
  await moreSent(300)
  const settledMs = performance.now()
  await cluster.restart(first)
  // With this age the consumer is ahead of the backup.
  const keptToMs = await backedUp(settledMs + 1_000, 1_500)
  await loseAllDisks()
  const acknowledged = [...shop.sent]
  // Not all of them: an empty replica joins the restored ones.
  for (const { code, stdout, stderr } of await Promise.all(
    ['n0', 'n1'].map((id) => restore(id, URL)),
  )) {
    assert.equal(code, 0, stderr)
    assert.match(stdout, /Last entry stored at/)
  }
  await startAll()

  const stored = await storedNames()
  const lost = acknowledged.filter(({ name, atMs }) => atMs <= keptToMs && !stored.has(name))
  assert.deepEqual(lost, [])
  assert.equal((await status()).waitingTimers, '1')
  await moreSent(300)
  shop.isProducing = false
  const later = shop.sent.slice(acknowledged.length)
  await until('the later messages', () => later.every(({ name }) => shop.received.has(name)))
  await shop.stop()
  await returnsToTime()
}

/** The new broker group has a backup of its own, and deletes its topic by accident. */
async function returnsToTime() {
  await backedUp(performance.now())
  const { raftGroupId } = await status()
  const names = await storedNames()
  const beforeAccident = String(Date.now())
  await admin('deleteTopic', '-c', CLUSTER_NAME, '-t', QUEUE.topic)
  await backedUp(performance.now())
  await Promise.all(cluster.ids.map((id) => cluster.kill(id, 'SIGKILL')))
  const { stderr } = await restore('n0', URL, '--replace')
  assert.match(stderr, new RegExp(`has 2 backups .*${URL}/${raftGroupId} `, 's'))
  const own = `${URL}/${raftGroupId}`
  assert.match((await restore('n0', own)).stderr, /the store is not empty/)
  for (const id of ['n1', 'n2']) rmSync(cluster.storeOf(id), { recursive: true })
  const restored = await restore('n0', own, '--replace', '--until', beforeAccident)
  assert.equal(restored.code, 0, restored.stderr)
  await startAll()
  assert.deepEqual(await storedNames(), names)
  // No consumer runs now, so this offset can only have come from the bucket.
  const ext = { consumerGroup: GROUP, topic: QUEUE.topic, queueId: '0' }
  const { offset } = (await askLeader({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })).ext
  assert.equal(Number(offset), shop.committedOffset)
}
