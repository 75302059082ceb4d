import assert from 'node:assert/strict'
import { mkdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type RemotingCommand, RequestCode, signed } from '@ringledger/protocol'
import { useDriver } from '../harness/client-test.ts'
import { BROKER_NAME, CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { codeOf, GrpcLoadClient, sendRequest } from '../harness/grpc-load.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { aliOnsClient, goClient, javaAdmin, signingClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn', 'go')
const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
const NODE = { accessKey: 'node', secretKey: 'node-secret' }
const TOPIC = 'Orders'
const OTHER_TOPIC = 'Salaries'
const GROUP = 'shop-group'
const SHOP = { user: 'shop', secret: 'shop-secret' }
/** ali-ons does not tell that its heartbeat was rejected, but that its group has no members. */
const NO_RIGHT = /code: 16|MQClientException CODE: 1 .*no consumer/i

const USERS = {
  authenticationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(NODE),
}
const READER = { accessKey: 'reader', secretKey: 'reader-secret' }

const cluster = useCluster({
  nodes: 3,
  settings: { ...STEADY_LEADER, ...USERS, authorizationEnabled: 'true' },
  nameServerSettings: USERS,
})
const newest = useDriver(cluster, (home) => signingClient('5.4.0', home))
const older = useDriver(cluster, (home) => signingClient('4.9.4', home))
const go = useDriver(cluster, goClient)
const aliOns = useDriver(cluster, aliOnsClient)
const realAdminOf = ({ accessKey, secretKey }) =>
  useDriver(cluster, (home) => {
    mkdirSync(join(home, 'conf'))
    const tools = `accessKey: ${accessKey}\nsecretKey: ${secretKey}\n`
    writeFileSync(join(home, 'conf', 'tools.yml'), tools)
    const program = javaAdmin(home)
    return { ...program, args: [`-Drocketmq.home.dir=${home}`, ...program.args] }
  })
const realAdmin = realAdminOf(ADMIN)
const realReader = realAdminOf(READER)

/** Our own mqadmin, signed. */
function own(...words: string[]): Promise<string> {
  return mqadminAt(cluster(), words, ADMIN)
}

async function real(...words: string[]): Promise<string> {
  const { output } = await realAdmin().say('admin', [...words, '-n', cluster().nameServer])
  return String(output)
}

async function askSigned(code: number, ext: Record<string, string>): Promise<RemotingCommand> {
  const address = cluster().addressOf(await cluster().leader())
  return ask(address, signed({ code, ext }, ADMIN))
}

async function stored(topic: string): Promise<number> {
  let count = 0
  for (let queueId = 0; queueId < 4; queueId++) {
    const ext = { topic, queueId: String(queueId) }
    count += Number((await askSigned(RequestCode.GET_MAX_OFFSET, ext)).ext.offset)
  }
  return count
}

test('the name server lists topics for every user of the brokers, and for nobody else', {
  skip,
}, async () => {
  const { nameServer } = cluster()
  const onCluster = ['-c', CLUSTER_NAME]
  await own('updateTopic', ...onCluster, '-t', 'Payroll', '-r', '1', '-w', '1')
  await own('createUser', ...onCluster, '-u', READER.accessKey, '-p', READER.secretKey)
  assert.match(await mqadminAt(cluster(), ['topicList'], READER), /Payroll/)
  const { output } = await realReader().say('admin', ['topicList', '-n', nameServer])
  assert.match(String(output), /Payroll/)
  await own('deleteUser', ...onCluster, '-u', READER.accessKey)
  await assert.rejects(mqadminAt(cluster(), ['topicList'], READER), /User:reader is not found/)
  await assert.rejects(mqadminAt(cluster(), ['topicList']), /requires authentication/)
})

test('signed gRPC sends are stored once, and only while their user may send', async (t) => {
  const [topic, onCluster] = ['Events', ['-c', CLUSTER_NAME]]
  const user = { accessKey: 'app', secretKey: 'app-secret' }
  const acl = ['-s', 'User:app', '-r', `Topic:${topic}`]
  await own('updateTopic', ...onCluster, '-t', topic, '-r', '4', '-w', '4')
  await own('createUser', ...onCluster, '-u', user.accessKey, '-p', user.secretKey)
  await own('createAcl', ...onCluster, ...acl, '-a', 'Pub', '-d', 'Allow')
  let count = 0
  /** The status codes of a client's sends, the later ones of which overlap. */
  const sendTo = async (id: string, credentials: typeof user): Promise<number[]> => {
    const client = await GrpcLoadClient.open(cluster().addressOf(id), 'app', { credentials })
    t.after(() => client.close())
    const send = async (): Promise<number> =>
      codeOf(await client.call('SendMessage', sendRequest(topic, `id${count++}`, Buffer.from('x'))))
    return [...new Set([await send(), ...(await Promise.all(Array.from({ length: 99 }, send)))])]
  }
  const [ok, forbidden] = [[20_000], [40_300]]
  const { ids } = cluster()
  for (const id of ids) assert.deepEqual(await sendTo(id, user), ok)
  for (const id of ids) assert.deepEqual(await sendTo(id, { ...user, secretKey: 'no' }), forbidden)
  await own('deleteAcl', ...onCluster, ...acl)
  for (const id of ids) assert.deepEqual(await sendTo(id, user), forbidden)
  assert.equal(await stored(topic), 100 * ids.length)
})

test('users of a protected group', { skip }, async (t) => {
  const onCluster = ['-c', CLUSTER_NAME]
  for (const topic of [TOPIC, OTHER_TOPIC]) {
    await own('updateTopic', ...onCluster, '-t', topic, '-r', '4', '-w', '4')
  }

  await t.test('the real mqadmin creates users and permissions, and ours shows them', async () => {
    const user = ['-u', SHOP.user, '-p', SHOP.secret, '-t', 'Normal']
    const created = await real('createUser', ...onCluster, ...user)
    assert.equal(created.match(/create user to \S+ success/g)?.length, 3, created)
    const permissions = ['-a', 'Pub,Sub', '-d', 'Allow', '-s', `User:${SHOP.user}`]
    const granted = await real(
      'createAcl',
      ...onCluster,
      ...['-r', `Topic:${TOPIC},Group:${GROUP}`],
      ...permissions,
    )
    assert.match(granted, /create acl to \S+ success/)
    assert.match(await real('listUser', ...onCluster), /shop +\S+ +Normal +enable/)
    const [from = '', to = ''] = cluster().ids.map((id) => cluster().addressOf(id))
    const copied = await real('copyUser', '-f', from, '-t', to, '-u', SHOP.user)
    assert.match(copied, /copy user of shop from \S+ to \S+ success/)
    const copiedPermissions = await real('copyAcl', '-f', from, '-t', to, '-s', `User:${SHOP.user}`)
    assert.match(copiedPermissions, /copy acl of User:shop from \S+ to \S+ success/)
    const shown = await own('listAcl', ...onCluster)
    assert.match(shown, /User:shop +Topic:Orders +Pub,Sub +Allow/)
    assert.doesNotMatch(await own('listUser', ...onCluster, '--json'), /secret/)
  })

  await t.test('users of RocketMQ 4 are shown, then imported', async () => {
    const file = join(cluster().directory, 'plain_acl.yml')
    const account = 'accessKey: old\n    secretKey: old-secret\n    defaultTopicPerm: PUB'
    writeFileSync(file, `accounts:\n  - ${account}\n    topicPerms:\n      - ${OTHER_TOPIC}=DENY\n`)
    const words = ['importAcl', ...onCluster, '-f', file]
    assert.match(await own(...words), /old +Topic:Salaries +- +Deny All/)
    assert.doesNotMatch(await own('listUser', ...onCluster), /old/)
    await own(...words, '--yes')
    assert.match(await own(...words), /the broker already has all of these users and ACLs/)
  })

  for (const [name, driver] of [
    ['Java 5.4.0', newest],
    ['Java 4.9.4', older],
    ['Go', go],
    ['ali-ons', aliOns],
  ] as const) {
    await t.test(`${name} may do what its user may, and nothing else`, async () => {
      const before = await stored(TOPIC)
      const group = { topic: TOPIC, group: GROUP, broker: BROKER_NAME }
      for (const wrong of [{}, { ...SHOP, secret: 'wrong' }]) {
        await assert.rejects(
          driver().call('send', { ...wrong, topic: TOPIC, count: 1 }),
          /CODE: 16/,
        )
        await assert.rejects(driver().call('pull', { ...wrong, ...group }), /code: 16/i)
      }
      const other = { ...SHOP, topic: OTHER_TOPIC }
      await assert.rejects(driver().call('send', { ...other, count: 1 }), /CODE: 16.*no permission/)
      await assert.rejects(driver().call('pull', { ...group, ...other }), NO_RIGHT)
      assert.deepEqual([await stored(TOPIC), await stored(OTHER_TOPIC)], [before, 0])
      const sent = await driver().call('send', { ...SHOP, topic: TOPIC, count: 20 })
      assert.equal(sent.count, 20)
      const got = await driver().call('listen', { ...SHOP, ...group, count: 20 })
      assert.equal(got.count, 20)
    })
  }

  await t.test('a new leader has the users at once, and a restarted one, too', changeLeader)
})

async function changeLeader(): Promise<void> {
  const old = await cluster().leader()
  await cluster().kill(old, 'SIGKILL')
  const sent = await eventually(
    () =>
      newest()
        .call('send', { ...SHOP, topic: TOPIC, count: 1 })
        .catch(() => undefined),
    { what: 'a send after the change of leader' },
  )
  assert.equal(sent.count, 1)
  const wrong = { ...SHOP, secret: 'wrong', topic: TOPIC, count: 1 }
  await assert.rejects(newest().call('send', wrong), /CODE: 16/)
  await cluster().restart(old)
  const users = join(cluster().storeOf(old), 'config', 'ringledger-users.json')
  const mode = await eventually(async () => statSync(users, { throwIfNoEntry: false })?.mode, {
    what: 'the file of users',
  })
  assert.equal(mode & 0o777, 0o600)
  for (const id of cluster().ids) assert.doesNotMatch(cluster().logOf(id), /-secret/)
}
