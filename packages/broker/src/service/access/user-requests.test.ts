import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type RemotingCommand, signed } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { AccessSettings } from '../../../../settings/src/access-keys.ts'
import { TestBroker } from '../broker-agent-fake.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }
const INNER = { accessKey: 'node', secretKey: 'node-secret' }
const ACCESS: AccessSettings = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  authenticationWhitelist: [],
  authorizationWhitelist: [],
  firstUsers: [ROOT, INNER],
  innerCredentials: INNER,
}
const SECRETS: Record<string, string> = { root: 'root-secret', node: 'node-secret' }

const TO_EVERYTHING = {
  policyType: 'Custom',
  entries: [{ resource: '*', actions: ['All'], decision: 'Allow' }],
}

/** A request signed by the user; its secret is `<name>-secret` unless it was changed. */
function ask(
  broker: TestBroker,
  by: string,
  code: number,
  ext: Record<string, string> = {},
  body?: object,
): RemotingCommand {
  const secretKey = SECRETS[by] ?? `${by}-secret`
  const bytes = body === undefined ? Buffer.alloc(0) : Buffer.from(JSON.stringify(body))
  const request = signed({ code, ext, body: bytes, version: 493 }, { accessKey: by, secretKey })
  const response = broker.request({ code, ext: request.ext, body: bytes })
  assert.ok(response)
  return response
}

const send = (broker: TestBroker, by: string, topic: string): number => {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
  return ask(broker, by, 310, { ...ext, j: '0', k: 'false', m: 'false' }, {}).code
}

function createUser(broker: TestBroker, username: string, more: object = {}, by = 'root') {
  return ask(broker, by, 3001, { username }, { password: `${username}-secret`, ...more })
}

function allow(broker: TestBroker, username: string, resource: string, ...actions: string[]) {
  const entries = [{ resource, actions, decision: 'Allow' }]
  const body = { policies: [{ policyType: 'Custom', entries }] }
  return ask(broker, 'root', 3006, { subject: `User:${username}` }, body)
}

function protectedBroker(access: AccessSettings = ACCESS): TestBroker {
  const broker = new TestBroker({ access })
  broker.lead()
  for (const topic of ['T', 'U']) {
    broker.agent.context.topics.create(defaultTopicConfig(topic, 4), () => {})
  }
  broker.run()
  return broker
}

test('a user may do what its permissions say, from the next request on', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  assert.equal(createUser(broker, 'anna').code, 0)
  assert.equal(send(broker, 'anna', 'T'), 16)
  assert.equal(allow(broker, 'anna', 'Topic:T', 'Pub').code, 0)
  assert.equal(send(broker, 'anna', 'T'), 0)
  assert.equal(send(broker, 'anna', 'U'), 16)
  assert.equal(allow(broker, 'anna', 'Topic:U', 'Pub').code, 0)
  assert.equal(send(broker, 'anna', 'U'), 0)
  const removal = { subject: 'User:anna', resource: 'Topic:T' }
  assert.equal(ask(broker, 'root', 3008, removal).code, 0)
  assert.equal(send(broker, 'anna', 'T'), 16)
  assert.equal(send(broker, 'anna', 'U'), 0)
  assert.equal(ask(broker, 'root', 3002, { username: 'anna' }, { userStatus: 'disable' }).code, 0)
  assert.equal(send(broker, 'anna', 'U'), 16)
  assert.equal(ask(broker, 'root', 3003, { username: 'anna' }).code, 0)
  createUser(broker, 'anna')
  assert.equal(send(broker, 'anna', 'U'), 16)
  assert.equal(broker.store.queues.maxOffset('U', 0), 2)
  assert.equal(broker.store.queues.maxOffset('T', 0), 1)
})

test('a consumer may send to the retry topic of its group, as Java clients do', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  createUser(broker, 'anna')
  allow(broker, 'anna', 'Group:G', 'Sub')
  assert.equal(send(broker, 'anna', '%RETRY%G'), 0)
  assert.equal(send(broker, 'anna', '%RETRY%H'), 16)
  assert.equal(send(broker, 'anna', 'T'), 16)
})

test('threads with sockets may reuse a grant, until users or permissions change', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  const granted = () => broker.port.grants.map(({ username, topic }) => `${username} ${topic}`)
  assert.equal(broker.port.published.get('T')?.fast, true)
  createUser(broker, 'anna')
  allow(broker, 'anna', 'Topic:T', 'Pub')
  const changes: readonly (() => RemotingCommand)[] = [
    () => allow(broker, 'anna', 'Topic:U', 'Pub'),
    () => createUser(broker, 'bert'),
    () => ask(broker, 'root', 3008, { subject: 'User:anna', resource: 'Topic:U' }),
    () => ask(broker, 'root', 3002, { username: 'anna' }, { password: 'anna-secret' }),
    () => ask(broker, 'root', 3007, { subject: 'User:anna' }, { policies: [TO_EVERYTHING] }),
    () => ask(broker, 'root', 3003, { username: 'bert' }),
  ]
  for (const change of changes) {
    for (const topic of ['T', 'T', 'nowhere']) send(broker, 'anna', topic)
    assert.equal(granted()[0], 'anna T')
    assert.equal(change().code, 0)
    assert.deepEqual(granted(), [])
  }
  ask(broker, 'root', 3002, { username: 'anna' }, { userStatus: 'disable' })
  assert.equal(send(broker, 'anna', 'T'), 16)
  assert.deepEqual(granted(), [])
})

test('where a white list exempts sends, the broker thread checks each', (t) => {
  const broker = protectedBroker({ ...ACCESS, authorizationWhitelist: [10] })
  t.after(() => broker.close())
  assert.equal(send(broker, 'root', 'T'), 0)
  assert.deepEqual(broker.port.grants, [])
})

test('users and permissions are shown without secrets, and can be copied', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  createUser(broker, 'anna')
  allow(broker, 'anna', 'Topic:T*', 'Pub', 'Sub')
  const { body } = ask(broker, 'root', 3004, { username: 'anna' })
  const shown = JSON.parse(String(body))
  assert.deepEqual([shown.username, shown.userType, shown.userStatus], ['anna', 'Normal', 'enable'])
  const list = String(ask(broker, 'root', 3005).body)
  assert.equal(JSON.parse(list).length, 3)
  assert.doesNotMatch(list + String(body), /-secret/)
  // As RocketMQ's proxy does, which checks signatures of its clients.
  const forNode = JSON.parse(String(ask(broker, 'node', 3004, { username: 'anna' }).body))
  assert.equal(forNode.password, 'anna-secret')
  // As mqadmin copyUser does.
  ask(broker, 'root', 3003, { username: 'anna' })
  assert.equal(ask(broker, 'root', 3001, { username: 'anna' }, shown).code, 0)
  assert.equal(allow(broker, 'anna', 'Topic:T*', 'Pub').code, 0)
  assert.equal(send(broker, 'anna', 'T'), 0)
  const forged = { ...shown, password: shown.password.replace(/.{4}$/, 'AAAA') }
  assert.equal(ask(broker, 'root', 3002, { username: 'anna' }, forged).code, 16)
  const permissions = JSON.parse(String(ask(broker, 'root', 3010, { subjectFilter: 'ann' }).body))
  const entry = { resource: 'Topic:T*', actions: ['Pub'], decision: 'Allow', sourceIps: [] }
  const policies = [{ policyType: 'Custom', entries: [entry] }]
  assert.deepEqual(permissions, [{ subject: 'User:anna', policies }])
  assert.equal(ask(broker, 'root', 3010, { resourceFilter: 'Group' }).body.length, 0)
})

test('only super users make and change super users, and one always remains', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  createUser(broker, 'clerk')
  allow(broker, 'clerk', 'Cluster:*', 'Update', 'Get')
  assert.equal(createUser(broker, 'anna', {}, 'clerk').code, 0)
  assert.equal(createUser(broker, 'anna', {}, 'clerk').code, 0, 'the same user again')
  assert.match(createUser(broker, 'anna', { password: 'x' }).remark ?? '', /is existed/)
  const types = { userType: 'Super' }
  assert.match(createUser(broker, 'boss', types, 'clerk').remark ?? '', /only be create by super/)
  for (const [username, body] of [
    ['clerk', types],
    ['root', { password: 'mine' }],
  ] as const) {
    assert.equal(ask(broker, 'clerk', 3002, { username }, body).code, 16)
  }
  assert.equal(ask(broker, 'clerk', 3003, { username: 'root' }).code, 16)
  assert.equal(ask(broker, 'root', 3003, { username: 'node' }).code, 0)
  assert.match(ask(broker, 'root', 3003, { username: 'root' }).remark ?? '', /last super user/)
  const disabled = { userStatus: 'disable' }
  assert.equal(ask(broker, 'root', 3002, { username: 'root' }, disabled).code, 16)
})

test('users outlive a restart, and a changed secret is not put back from the settings', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  createUser(broker, 'anna')
  allow(broker, 'anna', 'Topic:T', 'Pub')
  ask(broker, 'root', 3002, { username: 'root' }, { password: 'anew' })
  for (const isClean of [true, false]) {
    broker.restart(isClean)
    broker.lead(isClean ? 2 : 3)
    assert.equal(send(broker, 'anna', 'T'), 0)
    assert.equal(send(broker, 'root', 'T'), 16)
  }
})

test('a group imports no users, because only one member would have them', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  broker.store.state.change({ kind: 'takeOver', step: 'begin' })
  assert.equal(broker.store.state.access.users.size, 0)
})

test('state records with secrets cannot be read as messages', (t) => {
  const broker = protectedBroker()
  t.after(() => broker.close())
  let records = 0
  for (let offset = 0; offset < broker.port.arena.committed; offset++) {
    if (broker.store.reader.sizeAt(offset) <= 0) continue
    const response = ask(broker, 'root', 33, { offset: String(offset) })
    assert.doesNotMatch(String(response.body), /secret/)
    records += 1
  }
  assert.ok(records > 2)
})

test('a broker without settings of users says which are missing', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  for (const code of [3001, 3003, 3005, 3006, 3010]) {
    const response = broker.request({ code, ext: { username: 'u', subject: 'User:u' }, body: '{}' })
    assert.equal(response?.code, 1)
    assert.match(response?.remark ?? '', /this broker has no users: set initAuthenticationUser/)
  }
})
