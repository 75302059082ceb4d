/**
 * RocketMQ's Rust client against three replicas with users. It is no part of `test:all`, because
 * the first build takes 5 minutes of CPU time. Needs Cargo and `protoc`.
 *
 * `node --test test/clients/grpc-rust/check.ts`
 */
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { RequestCode, signed } from '@ringledger/protocol'
import { type Arguments, ClientDriver } from '../../harness/client-driver.ts'
import { newName } from '../../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { ask, createTopic } from '../../harness/name-server.ts'
import { ProgramCache } from '../../support/program-cache.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
const SHOP = { user: 'shop', secret: 'shop-secret' }
const COUNT = 20
const COMMAND_LIMIT_MS = 30_000
const SOURCES = ['Cargo.toml', 'driver.rs'].map((name) => join(import.meta.dirname, name))

const cache = new ProgramCache('ringledger-test', 60 * 60_000)
const built = cache.once('grpc-rust', SOURCES, (made) => {
  for (const source of SOURCES) copyFileSync(source, join(made, basename(source)))
  cache.run('cargo', ['install', '--debug', '--path', '.', '--root', '.'], made)
  cache.run('cargo', ['clean', '--target-dir', 'target'], made)
})

const cluster = useCluster({
  nodes: 3,
  groupAddress: 'shared',
  settings: {
    ...STEADY_LEADER,
    transactionTimeOut: '1000',
    transactionCheckInterval: '1000',
    authenticationEnabled: 'true',
    authorizationEnabled: 'true',
    initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
    innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'n', secretKey: 'n-secret' }),
  },
})

async function leaderAddress(): Promise<string> {
  return cluster().addressOf(await cluster().leader())
}

async function administer(code: number, ext: Record<string, string>, content: object) {
  const body = Buffer.from(JSON.stringify(content))
  await ask(await leaderAddress(), signed({ code, ext, body }, ADMIN))
}

let userCreated: Promise<void> | undefined

async function createUser(): Promise<void> {
  await administer(RequestCode.AUTH_CREATE_USER, { username: SHOP.user }, { password: SHOP.secret })
  const entries = ['Topic:Shop*', 'Group:shop*'].map((resource) => {
    return { resource, actions: ['Pub', 'Sub'], decision: 'Allow' }
  })
  const policies = [{ policyType: 'Custom', entries }]
  await administer(RequestCode.AUTH_CREATE_ACL, { subject: `User:${SHOP.user}` }, { policies })
}

/** A client, by default of all replicas, and a new topic with a consumer group. */
async function setUp(t: TestContext, type: string, endpoint?: string) {
  userCreated ??= createUser()
  await userCreated
  const { ids, nameServer, directory } = cluster()
  const from = { ...SHOP, topic: newName('Shop'), group: newName('shop') }
  await createTopic(
    await leaderAddress(),
    nameServer,
    from.topic,
    2,
    `+message.type=${type}`,
    ADMIN,
  )
  const group = { groupName: from.group, consumeMessageOrderly: type === 'FIFO' }
  await administer(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, group)
  const program = { command: join(built, 'bin', 'driver'), args: [] }
  const endpoints = endpoint ?? ids.map((id) => cluster().addressOf(id)).join(',')
  const log = join(directory, 'logs', `${from.topic}.log`)
  const driver = new ClientDriver(program, endpoints, log, COMMAND_LIMIT_MS)
  t.after(() => driver.kill())
  // A new consumer group begins with what comes after its first receive.
  await driver.call('take', { ...from, count: 0 })
  return { driver, from, keys: () => driver.deliveries.map(({ key }) => key) }
}

function numbered(prefix: string): string[] {
  return Array.from({ length: COUNT }, (_, at) => `${prefix}-${at}`)
}

test('it sends, receives and acknowledges', async (t) => {
  const { driver, from, keys } = await setUp(t, 'NORMAL')
  await driver.call('send', { ...from, prefix: 'plain', count: COUNT })
  await driver.call('take', { ...from, count: COUNT })
  assert.deepEqual(keys().sort(), numbered('plain').sort())
  for (const { key, body, times } of driver.deliveries) assert.deepEqual([body, times], [key, 0])
})

test('it is rejected without a signature, with a wrong one, and without permission', async (t) => {
  const { driver, from } = await setUp(t, 'NORMAL')
  await cluster().createTopic('Salaries', 2, ADMIN)
  const attempts = [
    { topic: from.topic },
    { ...from, secret: 'wrong' },
    { ...from, topic: 'Salaries' },
  ]
  for (const attempt of attempts) {
    await assert.rejects(driver.call('send', { ...attempt, prefix: 'no', count: 1 }), /FORBIDDEN/)
  }
  await assert.rejects(driver.call('take', { ...from, group: 'other', count: 0 }), /FORBIDDEN/)
})

// The next message of an ordered queue comes only after an acknowledgement.
test('it consumes a message group in order', async (t) => {
  const { driver, from, keys } = await setUp(t, 'FIFO')
  for (const prefix of ['first', 'second']) {
    await driver.call('send', { ...from, prefix, count: COUNT, fifo: 'one' })
  }
  await driver.call('take', { ...from, count: 2 * COUNT })
  assert.deepEqual(keys(), [...numbered('first'), ...numbered('second')])
})

test('it ends transactions, and is asked about open ones', async (t) => {
  const { driver, from, keys } = await setUp(t, 'TRANSACTION')
  for (const end of ['commit', 'rollback', 'open']) {
    await driver.call('transact', { ...from, prefix: end, count: 2, end })
  }
  await driver.call('take', { ...from, count: 4 })
  assert.deepEqual(keys().sort(), ['commit-0', 'commit-1', 'open-0', 'open-1'])
})

// The client retries nothing, and would send a share of its calls to a dead replica in a list.
test('through the group address, an application that retries survives a failover', async (t) => {
  const { driver, from, keys } = await setUp(t, 'NORMAL', cluster().groupAddress)
  const retried = (command: string, values: Arguments) => {
    const attempt = () => driver.call(command, { ...from, ...values })
    return eventually(attempt, { what: command, limitMs: COMMAND_LIMIT_MS })
  }
  await driver.call('send', { ...from, prefix: 'before', count: COUNT })
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await cluster().whole()
  for (const prefix of numbered('after')) await retried('send', { prefix, count: 1 })
  await retried('take', { count: 2 * COUNT })
  const after = numbered('after').map((prefix) => `${prefix}-0`)
  assert.deepEqual(keys().sort(), [...after, ...numbered('before')].sort())
})
