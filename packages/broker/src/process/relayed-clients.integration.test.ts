import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { createConnection, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { test } from 'node:test'
import { IS_LINUX } from '@ringledger/base'
import { NO_TLS_FILES, probePort, RemotingClient, silentLog } from '@ringledger/network'
import { RequestCode, ResponseCode, signed } from '@ringledger/protocol'
import { LeaderWatch, RequestRelay } from '@ringledger/relay'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

const HOST = '127.0.0.1'
const ROOT = { accessKey: 'root', secretKey: 'root-secret' }
const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
/** So that the test's group can make its first topic. */
const FREE = [RequestCode.UPDATE_AND_CREATE_TOPIC]
const ACCESS = {
  ...{ authenticationEnabled: true, authorizationEnabled: true },
  ...{ authenticationWhitelist: FREE, authorizationWhitelist: FREE },
  ...{ firstUsers: [ROOT], innerCredentials: ROOT },
}
const ENTRY = {
  resource: 'Topic:started',
  actions: ['Pub'],
  sourceIps: ['10.1.2.3'],
  decision: 'Allow',
}
const TLS = {
  server: {
    ...NO_TLS_FILES,
    mode: 'permissive',
    selfSigned: true,
    clientCertificate: 'none',
    loadBalancers: [HOST],
  },
}
const freePort = () => probePort({ host: HOST, port: 0 })

async function relayFor(t, { settings }, sharedPort) {
  const port = sharedPort ?? (await freePort())
  const relay = new RequestRelay({
    ...{ host: HOST, port, vipPort: 0, log: silentLog, intercept: () => undefined },
    tls: { ...TLS, client: { ...NO_TLS_FILES, verifiesServer: false } },
    service: { name: settings.brokerName, nameServers: ['any:9876'], log: silentLog },
    clientTimeoutMs: REQUEST_TIMEOUT_MS,
  })
  const found = Promise.withResolvers()
  const watch = new LeaderWatch({
    onLeader: (...leader) => found.resolve(relay.follow(...leader)),
    onLeaderless: (hasSteppedDown) => relay.loseLeader(hasSteppedDown),
  })
  t.after(() => [watch.close(), relay.close()])
  await relay.listen()
  watch.setReplicas([`${HOST}:${settings.listenPort}`])
  await found.promise
  return { port, watch, relay }
}

/** The port of a load balancer that names `from` as the client of each connection. */
async function proxyFor(t, port, from) {
  const server = createServer((client) => {
    const relayed = createConnection(port, HOST)
    relayed.write(`PROXY TCP4 ${from} ${HOST} 4000 1\r\n`)
    pipeline(client, relayed, client, () => {})
  })
  t.after(() => server.close())
  await once(server.listen(0, HOST), 'listening')
  return server.address().port
}

for (const threads of ['folded', 'separate']) {
  test(`ACLs see a relay's clients, and all threads drain them when it stops (${threads})`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    const address = { groupAddress: `${HOST}:1`, groupListenPort: await freePort() }
    await group.start(1, { threads, networkThreads: 2, access: ACCESS, tls: TLS, ...address })
    const node = await group.leader()
    const { port, watch } = await relayFor(t, node)
    const ask = async (from, request, user) => {
      const { remoting } = await group.client(node, await proxyFor(t, port, from))
      return (await remoting.request(signed(request, user), REQUEST_TIMEOUT_MS)).code
    }
    for (const [code, ext, body] of [
      [RequestCode.AUTH_CREATE_USER, { username: 'shop' }, { password: SHOP.secretKey }],
      [RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, { policies: [{ entries: [ENTRY] }] }],
    ]) {
      assert.equal(await ask(HOST, { code, ext, body: Buffer.from(JSON.stringify(body)) }, ROOT), 0)
    }
    const ext = { a: 'P', b: 'started', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
    const send = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('order') }
    assert.equal(await ask('10.1.2.3', send, SHOP), ResponseCode.SUCCESS)
    assert.equal(await ask('10.1.2.4', send, SHOP), ResponseCode.NO_PERMISSION)

    // With two network threads they may belong to different ones.
    const sessions = ['http', 'https', 'http', 'https'].map((scheme) =>
      connect(`${scheme}://${HOST}:${port}`, { rejectUnauthorized: false }).on('error', () => {}),
    )
    await Promise.all(sessions.map((session) => once(session, 'remoteSettings')))
    const asked = Promise.all(sessions.map((session) => once(session, 'goaway')))
    watch.announceStop()
    for (const [code] of await asked) assert.equal(code, 0)
  })
}

test('a producer with three attempts loses no send while relays replace each other', {
  skip: !IS_LINUX && 'only Linux shares ports',
}, async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(1, { groupAddress: `${HOST}:1`, groupListenPort: await freePort() })
  const node = await group.leader()
  let running = await relayFor(t, node)
  const ext = { a: 'P', b: 'started', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
  const send = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('order') }
  let client = new RemotingClient()
  t.after(() => client.close())
  const attempt = async () => {
    if (!client.connected) await (client = new RemotingClient()).connect(`${HOST}:${running.port}`)
    return (await client.request(send, REQUEST_TIMEOUT_MS)).code === ResponseCode.SUCCESS
  }
  const isSent = () => attempt().catch(() => false)
  const sendOne = async () => assert.ok((await isSent()) || (await isSent()) || (await isSent()))
  for (let count = 0; count < 2; count++) {
    await sendOne()
    const { relay, watch, port } = running
    running = await relayFor(t, node, port)
    let hasStopped = false
    void relay.drain(() => watch.announceStop()).then(() => (hasStopped = true))
    while (!hasStopped) await sendOne()
    relay.close()
  }
  await sendOne()
  assert.equal(running.relay.clientCount, 1)
})
