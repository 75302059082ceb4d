/**
 * `mqadmin store` on a broker group that was migrated with an old commit log: backup under load,
 * restore of one replica and of the group, and a forced new group.
 */
import assert from 'node:assert/strict'
import { appendFileSync, existsSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { makePlainStore } from '../../packages/migration/src/agreement/plain-store-fake.ts'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { runMqadmin, signedBy } from '../harness/mqadmin.ts'
import { ask, runtimeInfo } from '../harness/name-server.ts'
import { auditNode } from '../load/audit.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { flood } from '../load/load.ts'
import { queueEnds, readTopic } from '../load/read-topic.ts'

const SEGMENT_BYTES = 1024 * 1024
const OLD_MESSAGES = 30
const OFFSET = { consumerGroup: 'readers', topic: 'Early', queueId: '0' }

const cluster = useCluster({
  nodes: 3,
  settings: {
    ...STEADY_LEADER,
    mappedFileSizeCommitLog: String(SEGMENT_BYTES),
    maxMessageSize: '65536',
    mappedFileSizeConsumeQueue: '40000',
    maxHashSlotNum: '500',
    maxIndexNum: '20000',
    initAuthenticationUser: JSON.stringify({ username: 'admin', password: 'secret' }),
    fileReservedTime: '1',
    deleteUnconsumedEnable: 'true',
    deleteWhen: String((new Date().getHours() + 12) % 24),
    cleanResourceInterval: '300',
  },
  prepare: (_id, store) =>
    makePlainStore(store, { messages: OLD_MESSAGES, fileBytes: SEGMENT_BYTES }),
})

function run(...argv) {
  const keys = signedBy({ accessKey: 'admin', secretKey: 'secret' })
  return runMqadmin(argv, { ...keys, NAMESRV_ADDR: cluster().nameServer })
}

async function mqadmin(...argv) {
  const { code, stdout, stderr } = await run(...argv)
  assert.equal(code, 0, stdout + stderr)
  return stdout
}

const configOf = (id) => join(cluster().directory, `${id}.conf`)
const store = (command, id, ...more) => ['store', command, '-c', configOf(id), ...more]
const lose = (id) => rmSync(cluster().storeOf(id), { recursive: true })
const killAll = (ids) => Promise.all(ids.map((id) => cluster().kill(id, 'SIGKILL')))
const load = (topic, messages) =>
  flood({ nameServer: cluster().nameServer, topic, messages, connections: 1, senders: 4 })

async function startAll(ids) {
  await Promise.all(ids.map((id) => cluster().boot(id)))
  await cluster().whole()
}

const runtimeOf = (id) => runtimeInfo(cluster().addressOf(id))

/** A replica rebuilds its queues after a restore, so it has everything only after a while. */
function assertHas(id, record) {
  const look = async () => {
    const address = cluster().addressOf(id)
    assert.deepEqual(await auditNode(address, record), NOTHING_WRONG)
    const offset = await ask(address, { code: RequestCode.QUERY_CONSUMER_OFFSET, ext: OFFSET })
    assert.equal(offset.ext.offset, '7')
    return true
  }
  return eventually(look, { what: `the messages and offsets on ${id}`, pauseMs: 200 })
}

async function oldMessagesOf(id) {
  let count = 0
  await readTopic(cluster().addressOf(id), 'T', () => count++)
  return count
}

test('backup, restore and force-new-group keep messages, offsets and users', async () => {
  const scene = await restoreOneReplica()
  await loseMajority(scene)
  await restoreTrimmedGroup(scene)
})

/** From a backup of another replica, taken under load. */
async function restoreOneReplica() {
  const { ids, directory } = cluster()
  await cluster().createTopic('T', 4)
  const early = await load('Early', 400)
  const leader = await cluster().leader()
  await mqadmin('updateSubGroup', '-c', CLUSTER_NAME, '-g', OFFSET.consumerGroup)
  const commit = { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: { ...OFFSET, commitOffset: '7' } }
  await ask(cluster().addressOf(leader), commit)
  await mqadmin('createUser', '-c', CLUSTER_NAME, '-u', 'shop', '-p', 'secret')

  const first = join(directory, 'first')
  let isLoaded = true
  const backup = mqadmin(...store('backup', leader, '--to', first, '--json')).finally(() => {
    isLoaded = false
  })
  for (let round = 0; isLoaded && round < 50; round++) await load('Busy', 200)
  assert.equal(JSON.parse(await backup).omittedEntries, 0)
  const late = await load('Late', 100)

  const [survivor, other] = ids.filter((id) => id !== leader)
  const restore = store('restore', survivor, '--from', first, '--as', 'replica')
  assert.equal((await run(...restore, '--replace')).code, 1, 'the broker is running')
  await killAll([survivor])
  assert.match((await run(...restore)).stderr, /the store is not empty/)
  await mqadmin(...restore, '--replace')
  await cluster().restart(survivor)
  await mqadmin('doctor', '--wait', '120')
  await assertHas(survivor, late)
  assert.equal(await oldMessagesOf(survivor), OLD_MESSAGES)
  return { leader, survivor, other, early, late }
}

/** The majority comes back with empty disks. */
async function loseMajority({ leader, survivor, other, early, late }) {
  const { ids } = cluster()
  await killAll([leader, other])
  for (const id of [leader, other]) lose(id)
  const neverServe = [leader, other].map((id) => assert.rejects(cluster().boot(id), /ended/))
  const advice = async () => /mqadmin store force-new-group/.exec((await run('doctor')).stdout)?.[0]
  await eventually(advice, { what: 'the advice of doctor' })
  await killAll(ids)
  await Promise.all(neverServe)
  const declined = await run(...store('force-new-group', survivor))
  assert.equal(declined.code, 1)
  assert.match(declined.stderr, /are lost.*nothing was changed/s)
  await mqadmin(...store('force-new-group', survivor, '--yes'))
  await startAll([survivor])
  await assertHas(survivor, late)
  lose(other)
  appendFileSync(configOf(other), '\njoinsGroup=true\n')
  const joining = cluster().boot(other)
  await mqadmin('addMember', '-i', other, '-m', cluster().peerAddressOf(other))
  await joining
  await assertHas(other, early)
  assert.equal(await oldMessagesOf(other), OLD_MESSAGES)
}

/** Retention first deletes every record of the topic, the offset and the user. */
async function restoreTrimmedGroup({ leader, survivor, other, early }) {
  const { ids, directory } = cluster()
  const ends = await queueEnds(cluster().addressOf(survivor), 'Early')
  await load('Busy', 4000)
  const kept = await load('Kept', 100)
  const root = cluster().storeOf(survivor)
  const data = join(root, `dledger-${survivor}`, 'data')
  const expired = [join(root, 'commitlog'), data]
    .flatMap((one) =>
      readdirSync(one)
        .sort()
        .map((name) => join(one, name)),
    )
    .slice(0, -4)
  for (const path of expired) utimesSync(path, 1, 1)
  await mqadmin('deleteExpiredCommitLog', '-c', CLUSTER_NAME)
  await eventually(async () => !expired.some(existsSync) || undefined, { what: 'retention' })
  const second = join(directory, 'second')
  const info = JSON.parse(await mqadmin(...store('backup', survivor, '--to', second, '--json')))
  assert.ok(info.firstIndex > early.attempted)
  const { raftGroupId } = await runtimeOf(survivor)
  assert.equal(info.groupId, raftGroupId)

  // A new group from two restored replicas and an empty one.
  await killAll([survivor, other])
  appendFileSync(configOf(other), 'joinsGroup=false\n')
  lose(survivor)
  for (const id of [leader, other]) {
    await mqadmin(...store('restore', id, '--from', second, '--as', 'new-group', '--replace'))
  }
  await startAll(ids)
  for (const id of ids) {
    await assertHas(id, kept)
    assert.deepEqual(await queueEnds(cluster().addressOf(id), 'Early'), ends)
  }
  assert.match(await mqadmin('listUser', '-c', CLUSTER_NAME), /shop/)
  assert.notEqual((await runtimeOf(await cluster().leader())).raftGroupId, raftGroupId)
  await assertHas(survivor, await load('After', 20))
}
