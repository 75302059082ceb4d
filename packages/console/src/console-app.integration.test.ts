import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Guard } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { nameServersFrom } from '../../mqadmin/src/client/admin.ts'
import { type BrokerHandler, captured, FakeCluster } from '../../mqadmin/src/cluster-fake.ts'
import { consoleApp } from './console-app.ts'

const OWN = { 'content-type': 'application/json', 'x-ringledger-console': '1' }

async function started(
  t: TestContext,
  handlers: [number, BrokerHandler][] = [],
  isReadOnly = false,
  credentials = undefined,
) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const broker = await cluster.addBroker('broker-a', 0, ['orders'], handlers)
  const nameServers = nameServersFrom(cluster.nameServerAddress, {})
  const app = consoleApp({ nameServers, isReadOnly, credentials }, new Guard(assert.fail))
  const get = (path: string, headers = {}) => app.request(`http://127.0.0.1${path}`, { headers })
  const post = (path: string, body: unknown, headers: Record<string, string> = OWN) =>
    app.request(`http://127.0.0.1${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    })
  return { cluster, app, broker, get, post }
}

test('a command of mqadmin returns its JSON, and takes its options', async (t) => {
  const { get } = await started(t)
  const topics = (await (await get('/api/commands/topicList')).json()) as string[]
  assert.ok(topics.includes('orders'))
  const route = await get('/api/commands/topicRoute?topic=orders')
  assert.match(await route.text(), /"brokerName":"broker-a"/)
  const wrong = await get('/api/commands/topicRoute?topik=orders')
  assert.deepEqual(
    [wrong.status, await wrong.json()],
    [400, { error: 'topicRoute has no option topik' }],
  )
  assert.equal((await get('/api/commands/topicRoute')).status, 400)
  assert.equal((await get('/api/commands/cleanExpiredCQ')).status, 404)
})

test('what changes something must be asked by the page itself, and not of a read-only console', async (t) => {
  const { broker, get, post } = await started(t, [[17, () => ({ code: 0 })]])
  const change = { topic: 'new', clusterName: 'RaftCluster', readQueueNums: '3' }
  const path = '/api/commands/updateTopic'
  assert.equal((await post(path, change, { 'content-type': 'text/plain' })).status, 403)
  assert.equal((await get(`${path}?topic=new&clusterName=RaftCluster`)).status, 404)
  assert.deepEqual(broker.asked(17), [])
  assert.equal((await post(path, change)).status, 200)
  assert.equal(broker.asked(17)[0]?.readQueueNums, '3')
  const readOnly = await started(t, [[17, () => ({ code: 0 })]], true)
  assert.equal((await readOnly.post(path, change)).status, 403)
  assert.deepEqual(readOnly.broker.asked(17), [])
})

test('a GET sends no pull that could create a consumer group', async (t) => {
  const offset = (text) => () => ({ code: 0, ext: { offset: text } })
  const { broker, get } = await started(
    t,
    [
      [30, offset('1')],
      [31, offset('0')],
    ],
    true,
  )
  const response = await get('/api/commands/consumeMessage?topic=orders&consumerGroup=new')
  assert.equal(response.status, 403)
  assert.deepEqual(broker.asked(11), [])
})

test('a page under a name that leads here by chance gets nothing', async (t) => {
  const { app } = await started(t)
  for (const [host, status] of [
    ['localhost:9877', 200],
    ['[::1]:9877', 200],
    ['evil.example', 403],
  ] as const) {
    const { status: got } = await app.request(`http://${host}/api/commands/topicList`)
    assert.equal(got, status, host)
  }
})

/** A broker with two users; only ann may see its metrics. */
const guarded: BrokerHandler = ({ ext }) => {
  const code = ResponseCode.NO_PERMISSION
  const { AccessKey: user } = ext
  if (user === 'ann') return captured('runtimeInfo')
  if (user === undefined) return { code, remark: 'username cannot be null.' }
  if (user !== 'shop') return { code, remark: `User:${user} is not found.` }
  const what = 'User:shop has no permission to access Cluster:RaftCluster from 10.0.0.1'
  return { code, remark: `${what}, no matched policies.` }
}

test("a signed-in user's requests are signed, and others must sign in", async (t) => {
  const { get, post } = await started(t, [[28, guarded]])
  const wrong = await post('/api/sign-in', { accessKey: 'eve', secretKey: 'guess' })
  assert.deepEqual([wrong.status, await wrong.json()], [401, { error: 'User:eve is not found.' }])
  const right = await post('/api/sign-in', { accessKey: 'ann', secretKey: 'her secret' })
  assert.equal(right.status, 200)
  const cookie = right.headers.get('set-cookie') ?? ''
  assert.match(cookie, /HttpOnly; SameSite=Strict/)
  assert.doesNotMatch(cookie, /ann|secret/)
  const about = async () =>
    (await get('/api/about', { cookie })).json() as Promise<{ user: string; nameServers: string[] }>
  assert.equal((await about()).user, 'ann')
  assert.equal((await about()).nameServers.length, 1)
  const signedIn = await get('/api/commands/clusterList', { cookie })
  assert.match(await signedIn.text(), /"answers":true/)
  for (const command of ['clusterList', 'doctor']) {
    assert.equal((await get(`/api/commands/${command}`)).status, 401)
  }
  await post('/api/sign-out', {}, { ...OWN, cookie })
  assert.equal((await about()).user, undefined)
})

test('a visitor who has not signed in sees no name of a cluster with users', async (t) => {
  const { get, post } = await started(t, [
    [28, guarded],
    [305, guarded],
  ])
  for (const command of ['topicList', 'groupList', 'topicRoute?topic=orders']) {
    const response = await get(`/api/commands/${command}`)
    assert.deepEqual(
      [response.status, await response.json()],
      [401, { error: 'username cannot be null.' }],
    )
  }
  const signedIn = await post('/api/sign-in', { accessKey: 'shop', secretKey: 'x' })
  const cookie = signedIn.headers.get('set-cookie') ?? ''
  assert.match(await (await get('/api/commands/topicList', { cookie })).text(), /orders/)
})

test('a sign-in is offered unless the brokers accept unsigned requests, and guards the tail', async (t) => {
  const isOffered = async ({ get }) => (await (await get('/api/sign-in')).json()).isOffered
  const withUsers = await started(t, [[305, guarded]])
  const asOperator = await started(t, [[305, guarded]], false, { accessKey: 'ann', secretKey: 'x' })
  const readOnly = await started(t, [[202, () => ({ code: 1, remark: 'no disk' })]], true)
  assert.deepEqual(await Promise.all([withUsers, asOperator, readOnly].map(isOffered)), [
    true,
    true,
    false,
  ])
  const shown = async ({ get }) => (await (await get('/api/about')).json()).nameServers.length
  assert.deepEqual([await shown(withUsers), await shown(readOnly)], [0, 1])
  const request = { topic: 'orders', cursor: { 'broker-a/0': 7 } }
  assert.equal((await withUsers.post('/api/tail', request)).status, 401)
  const { cursor, errors } = await (await readOnly.post('/api/tail', request)).json()
  assert.deepEqual(cursor, request.cursor)
  assert.match(errors['broker-a'], /no disk/)
})

test("users are managed only with a visitor's own keys, and no secret is returned", async (t) => {
  const responding = (text) => () => ({ code: 0, body: Buffer.from(text) })
  const secrets = 'initAuthenticationUser innerClientAuthenticationCredentials objectStoreSecretKey'
  const settings = secrets.split(' ').map((name) => `${name}=hush\n`)
  const handlers = [
    [26, responding(`${settings.join('')}listenPort=10911\n`)],
    [28, guarded],
    [3001, responding('')],
    [3005, responding('[{"username":"shop","password":"hush"}]')],
  ]
  const operator = { accessKey: 'operator', secretKey: 'x' }
  const { broker, get, post } = await started(t, handlers, false, operator)
  const user = { clusterName: 'RaftCluster', username: 'shop', password: 'hush' }
  const list = '/api/commands/listUser?clusterName=RaftCluster'
  assert.equal((await post('/api/commands/createUser', user)).status, 401)
  assert.equal((await get(list)).status, 401)
  const signedIn = await post('/api/sign-in', { accessKey: 'ann', secretKey: 'her secret' })
  const headers = { ...OWN, cookie: signedIn.headers.get('set-cookie') }
  const responses = [
    await post('/api/commands/createUser', user, headers),
    await get(list, headers),
    await get('/api/commands/getBrokerConfig?clusterName=RaftCluster'),
  ]
  const text = (await Promise.all(responses.map((response) => response.text()))).join()
  assert.match(text, /"brokers".*"username":"shop".*"listenPort":"10911"/)
  assert.doesNotMatch(text, /hush/)
  assert.deepEqual(
    broker.asked(3001).map(({ AccessKey }) => AccessKey),
    ['ann'],
  )
})

test('a change of a user that fails halfway says where it was applied', async (t) => {
  const { cluster, broker, post } = await started(t, [
    [28, guarded],
    [3002, () => ({ code: 0 })],
  ])
  const other = await cluster.addBroker(
    'broker-b',
    0,
    [],
    [[3002, () => ({ code: 16, remark: 'no such user' })]],
  )
  const signedIn = await post('/api/sign-in', { accessKey: 'ann', secretKey: 'her secret' })
  const headers = { ...OWN, cookie: signedIn.headers.get('set-cookie') }
  const user = { clusterName: 'RaftCluster', username: 'shop', password: 'hush' }
  const response = await post('/api/commands/updateUser', user, headers)
  assert.equal(response.status, 502)
  const { error, hint } = await response.json()
  assert.match(error, /no such user/)
  const report = new RegExp(`^done: applied on ${broker.address}\nleft: ${other.address}\n`)
  assert.match(hint, report)
  await other.close()
  assert.match((await (await post('/api/commands/updateUser', user, headers)).json()).hint, report)
})

test('no request goes to an address that the name servers do not know', async (t) => {
  const handlers = [[26, () => ({ code: 0 })]]
  const { broker, get } = await started(t, handlers)
  const { broker: foreign } = await started(t, handlers)
  const port = Number(foreign.address.split(':')[1]).toString(16).padStart(8, '0')
  for (const path of [
    `getBrokerConfig?brokerAddr=${foreign.address}`,
    `producer?broker=${foreign.address}`,
    `queryMsgById?topic=orders&msgId=7F000001${port}${'0'.repeat(16)}`,
  ]) {
    assert.match(await (await get(`/api/commands/${path}`)).text(), /know no broker at/)
  }
  assert.deepEqual(foreign.requests, [])
  assert.ok((await get(`/api/commands/getBrokerConfig?brokerAddr=${broker.address}`)).ok)
})

test('until a broker has responded, a visitor sees the outage but no topics', async (t) => {
  const { broker, get } = await started(t)
  await broker.close()
  const topics = await get('/api/commands/topicList')
  assert.equal(topics.status, 502)
  assert.doesNotMatch(await topics.text(), /orders/)
  assert.match(await (await get('/api/commands/clusterList')).text(), /"answers":false/)
})

test('a user without a permission on the cluster can sign in, and is told what is not shown', async (t) => {
  const { get, post } = await started(t, [[28, guarded]])
  const signedIn = await post('/api/sign-in', { accessKey: 'shop', secretKey: 'x' })
  assert.equal(signedIn.status, 200)
  const cookie = signedIn.headers.get('set-cookie') ?? ''
  const members = await get('/api/commands/clusterList', { cookie })
  assert.match(await members.text(), /"refusal":"[^"]*no permission to access Cluster:RaftCluster/)
  const doctor = await get('/api/commands/doctor', { cookie })
  assert.equal(doctor.status, 403)
  assert.match(await doctor.text(), /User:shop has no permission/)
})

test('nobody is signed in by a cluster that is down', async (t) => {
  const { broker, post } = await started(t)
  await broker.close()
  const response = await post('/api/sign-in', { accessKey: 'eve', secretKey: 'guess' })
  assert.deepEqual([response.status, response.headers.get('set-cookie')], [502, null])
})

test('the page comes as JavaScript that a browser finds whole, and no other file is served', async (t) => {
  const { get } = await started(t)
  const seen = new Set(['/page/main.ts'])
  for (const path of seen) {
    const file = await get(path)
    assert.deepEqual([file.status, path], [200, path])
    const text = await file.text()
    assert.doesNotMatch(text, /^import type|interface \w+ \{/m)
    for (const [, name = ''] of text.matchAll(/\bfrom ?['"]([\w./-]+)['"]/g)) {
      seen.add(new URL(name, `http://here${path}`).pathname)
    }
  }
  assert.ok(seen.has('/library/preact.js') && seen.has('/page/views/findings.ts'))
  assert.equal((await get('/page/views/..%2f..%2fsrc%2findex.ts')).status, 404)
  assert.equal((await get('/page/tsconfig.json')).status, 404)
  assert.equal((await get('/page/..%2f..%2fpackage.json')).status, 404)
})

test('what has not changed is not sent again, and the browser can fetch all modules at once', async (t) => {
  const { get } = await started(t)
  for (const path of ['/api/commands/topicList', '/page/main.ts']) {
    const etag = (await get(path)).headers.get('etag')
    assert.equal((await get(path, { 'if-none-match': etag })).status, 304)
  }
  const page = await (await get('/')).text()
  const modules = [...page.matchAll(/<link rel="modulepreload" href="([^"]+)">/g)].map(
    ([, path]) => path,
  )
  assert.ok(modules.includes('/page/views/findings.ts') && modules.includes('/library/preact.js'))
  for (const path of modules) assert.equal((await get(path)).status, 200, path)
})

test('identical concurrent requests share the response', async (t) => {
  const { broker, get } = await started(t, [[28, () => captured('runtimeInfo')]])
  const paths = ['clusterList', 'clusterList', 'clusterList?clusterName=RaftCluster']
  const responses = await Promise.all(paths.map((path) => get(`/api/commands/${path}`)))
  const [first, second] = await Promise.all(responses.map((response) => response.text()))
  assert.equal(second, first)
  assert.match(first, /"broker-a"/)
  assert.equal(broker.asked(28).length, 2)
  await get('/api/commands/clusterList')
  assert.equal(broker.asked(28).length, 3)
})
