/** The relay and its watch against real client ports, as `ringledger relay` combines them. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { connect } from 'node:tls'
import {
  decodeCommand,
  encodeCommand,
  isSignedWith,
  jsonBody,
  ONEWAY_FLAG,
  RESPONSE_FLAG,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { RemotingClient } from '../../../network/src/client.ts'
import { GroupPort } from '../../../network/src/group/group-port.ts'
import { encodeHello } from '../../../network/src/group/relay-hello.ts'
import { RelayWatchers } from '../../../network/src/group/relay-watchers.ts'
import { probePort } from '../../../network/src/listen.ts'
import { silentLog } from '../../../network/src/log.ts'
import { dial, listening, receiving, signal } from '../../../network/src/testing.ts'
import { serverSettings, TestCa } from '../../../network/src/tls/certificates-fake.ts'
import { NO_TLS_FILES } from '../../../network/src/tls/settings.ts'
import { RequestRelay } from '../connections/request-relay.ts'
import { LeaderWatch } from './leader-watch.ts'

const HOST = '127.0.0.1'
const LONG_MS = 600_000
const { SEND_MESSAGE_V2: SEND, HEART_BEAT, PULL_MESSAGE } = RequestCode
const ANONYMOUS = { ...NO_TLS_FILES, verifiesServer: false }
const HTTP2_GREETING = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'

function queue() {
  const items = []
  let wake = () => {}
  const next = async () => {
    while (items.length === 0) await new Promise((resolve) => (wake = resolve))
    return items.shift()
  }
  return { items, next, push: (item) => wake(items.push(item)) }
}

/** It responds only when the test says so, and echoes HTTP/2. */
async function replica(t: TestContext, id: string, tls?) {
  const requests = queue()
  const onFrame = (connection, buffer, start, end) => {
    const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    const response = { code: 0, opaque: request.opaque, flag: RESPONSE_FLAG, remark: id }
    const respond = () => connection.outbox.write(encodeCommand(response))
    requests.push({ ...request, connection, respond })
  }
  const onHttp2 = ({ outbox }) => ({
    take: (bytes, start, end) => {
      outbox.write(bytes.subarray(start, end))
      return end
    },
    closed: () => {},
  })
  const listener = await listening(t, { onFrame, onHttp2 }, { tls })
  const relays = new RelayWatchers((forwarderId) => group.drainForwardedBy(forwarderId))
  const group = new GroupPort(listener, {
    ...{ host: HOST, port: 0, vipPort: 0, isShared: false, key: id, selfId: id, relays },
    drainTimes: { settleMs: 0, quietMs: 0, limitMs: LONG_MS },
    isIdle: () => true,
    endLongPolls: (_, onEnded) => onEnded(),
    redirectsPoll: () => false,
    log: silentLog,
  })
  const report = (leaderId: string, term: number) => {
    group.route({ leaderId, leads: leaderId === id, action: leaderId === id ? 'serve' : 'hold' })
    relays.update(leaderId === id, term)
  }
  return { id, listener, relays, requests, report, address: `${HOST}:${listener.port}` }
}

async function relayed(t: TestContext, { brokerTls, ...options } = {}) {
  const replicas = [await replica(t, 'n0', brokerTls), await replica(t, 'n1', brokerTls)]
  const port = await probePort({ host: HOST, port: 0 })
  const relay = new RequestRelay({
    ...{ host: HOST, port, vipPort: 0, log: silentLog, clientTimeoutMs: LONG_MS, ...options },
    intercept: () => undefined,
  })
  const leaders = queue()
  const watch = new LeaderWatch({
    onLeader: (target, wasReleased) => {
      relay.follow(target, wasReleased)
      leaders.push(watch.leader)
    },
    onLeaderless: (hasSteppedDown) => {
      relay.loseLeader(hasSteppedDown)
      leaders.push('')
    },
  })
  t.after(() => [watch.close(), relay.close()])
  await relay.listen()
  replicas[0].report('n0', 1)
  watch.setReplicas(replicas.map(({ address }) => address))
  assert.equal(await leaders.next(), replicas[0].address)
  const client = async (tls?) => {
    const made = new RemotingClient({ tls })
    t.after(() => made.close())
    await made.connect(`${HOST}:${port}`)
    return made
  }
  return { relay, watch, replicas, leaders, port, client }
}

for (const fault of ['dies', 'vanishes']) {
  test(`when the leader ${fault}, the next gets the heartbeat and the signed requests`, async (t) => {
    const {
      replicas: [old, next],
      client,
      relay,
    } = await relayed(t)
    const one = await client()
    const sign = (request) => signed(request, { accessKey: 'user', secretKey: 'secret' })
    const heartbeat = one.request(
      sign({ code: HEART_BEAT, body: jsonBody({ clientID: 'c' }) }),
      LONG_MS,
    )
    ;(await old.requests.next()).respond()
    await heartbeat
    const send = one.request(sign({ code: SEND, body: Buffer.alloc(3_000_000, 7) }), LONG_MS)
    one.oneway(sign({ code: SEND, flag: ONEWAY_FLAG, ext: { b: 'Topic' } }))
    const change = one.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER }, LONG_MS)
    for (let count = 0; count < 3; count++) await old.requests.next()
    if (fault === 'dies') await old.listener.close()
    next.report('n1', 2)
    for (const code of [HEART_BEAT, SEND, SEND]) {
      const request = await next.requests.next()
      assert.deepEqual([request.code, isSignedWith('secret', request)], [code, true])
      request.respond()
    }
    assert.equal((await send).remark, 'n1')
    assert.match((await change).remark, /may or may not take effect/)
    assert.deepEqual(relay.counts, { requests: 4, repeated: 2, failed: 1 })
  })
}

test('a planned change neither drains the connection nor repeats a send', async (t) => {
  const {
    replicas: [old, next],
    client,
    leaders,
    relay,
  } = await relayed(t)
  const one = await client()
  const first = one.request({ code: SEND }, LONG_MS)
  const taken = await old.requests.next()
  old.report('n1', 2)
  assert.equal(await leaders.next(), '')
  assert.equal(taken.connection.isObserved, false)
  const second = one.request({ code: SEND }, LONG_MS)
  taken.respond()
  assert.equal((await first).remark, 'n0')
  next.report('n1', 2)
  ;(await next.requests.next()).respond()
  assert.equal((await second).remark, 'n1')
  assert.deepEqual([relay.counts.repeated, old.requests.items.length], [0, 0])
})

test('without a leader a send fails unstored, and a new replica is found', async (t) => {
  const {
    replicas: [old],
    client,
    leaders,
    watch,
  } = await relayed(t, { clientTimeoutMs: 1 })
  await old.listener.close()
  assert.equal(await leaders.next(), '')
  const one = await client()
  assert.equal(
    (await one.request({ code: SEND }, LONG_MS)).code,
    ResponseCode.SERVICE_NOT_AVAILABLE,
  )
  const added = await replica(t, 'n2')
  added.report('n2', 5)
  watch.setReplicas([added.address])
  assert.equal(await leaders.next(), added.address)
  assert.deepEqual(watch.replicas, [{ address: added.address, state: 'leader' }])
})

test('one-way messages of a client that exits at once arrive', async (t) => {
  const {
    replicas: [leader],
    port,
  } = await relayed(t)
  const frames = [1, 2].map((opaque) =>
    encodeCommand({ code: SEND, opaque, flag: ONEWAY_FLAG, ext: { opaque } }),
  )
  ;(await dial(t, port)).end(Buffer.concat(frames))
  for (const opaque of ['1', '2']) assert.equal((await leader.requests.next()).ext.opaque, opaque)
})

test("a client's address counts only if the broker trusts the relay", async (t) => {
  const trusting = (...loadBalancers) => ({
    ...serverSettings(NO_TLS_FILES),
    mode: 'disabled',
    loadBalancers,
  })
  const header = 'PROXY TCP4 10.1.2.3 10.0.0.1 4000 1\r\n'
  for (const isTrusted of [true, false]) {
    const brokerTls = trusting(isTrusted ? HOST : '10.9.9.9')
    const tls = { server: trusting(HOST), client: ANONYMOUS }
    const {
      replicas: [leader],
      port,
      watch,
    } = await relayed(t, { brokerTls, tls })
    ;(await dial(t, port)).write(
      Buffer.concat([Buffer.from(header), encodeCommand({ code: SEND, opaque: 1 })]),
    )
    const { connection } = await leader.requests.next()
    assert.equal(connection.remoteAddress === '10.1.2.3:4000', isTrusted)
    assert.deepEqual([watch.isTrusted, connection.isForGroup], [isTrusted, true])
  }
  // A client of a trusted relay sends a header of its own.
  const {
    replicas: [leader],
    port,
  } = await relayed(t, { brokerTls: trusting(HOST) })
  const forger = await dial(t, port)
  forger.write(Buffer.concat([Buffer.from(header), encodeCommand({ code: SEND, opaque: 1 })]))
  await new Promise((resolve) => forger.resume().once('close', resolve))
  assert.equal(leader.requests.items.length, 0)
})

test('a relay with weaker TLS settings admits nobody whom the broker would reject', async (t) => {
  const ca = new TestCa(t)
  const mutual = { clientCertificate: 'require', verifiesClients: true }
  const brokerTls = serverSettings(ca.sign('broker'), mutual)
  const server = serverSettings(ca.sign('relay'), {
    ...mutual,
    mode: 'permissive',
    clientCertificate: 'optional',
  })
  const tls = { server, client: { ...ca.sign('hop'), verifiesServer: true } }
  const {
    replicas: [leader, next],
    client,
  } = await relayed(t, { brokerTls, tls })
  for (const settings of [undefined, ANONYMOUS]) {
    await assert.rejects((await client(settings)).request({ code: SEND }, LONG_MS), {
      code: 'CLOSED',
    })
  }
  assert.equal(leader.requests.items.length, 0)
  const known = await client({ ...ca.sign('client'), verifiesServer: true })
  const send = known.request({ code: SEND }, LONG_MS)
  await leader.requests.next()
  await leader.listener.close()
  next.report('n1', 2)
  ;(await next.requests.next()).respond()
  assert.equal((await send).remark, 'n1')
})

test('gRPC passes through, also with TLS, and ends with its leader', async (t) => {
  const brokerTls = serverSettings(NO_TLS_FILES, { mode: 'permissive', selfSigned: true })
  const {
    replicas: [leader],
    port,
    relay,
  } = await relayed(t, { brokerTls, tls: { server: brokerTls, client: ANONYMOUS } })
  const secure = connect({ host: HOST, port, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
  const sockets = [secure.on('error', () => {}), await dial(t, port)]
  for (const socket of sockets) {
    const received = receiving(socket)
    socket.write(HTTP2_GREETING)
    assert.equal(String(await received.take(HTTP2_GREETING.length)), HTTP2_GREETING)
  }
  assert.deepEqual([secure.alpnProtocol, relay.splicedCount], ['h2', 2])
  const closed = sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve)))
  await leader.listener.close()
  await Promise.all(closed)
})

test('a leader accepts no client that is meant for another broker group', async (t) => {
  const { listener, relays, report } = await replica(t, 'n0')
  relays.identify({ brokerName: 'a', followerId: 1, groupId: 'own' })
  report('n0', 1)
  const accepts = async (groupId) => {
    const socket = await dial(t, listener.port)
    const client = { address: HOST, port: 1 }
    socket.write(encodeHello({ purpose: 'move', relayId: 'r', client, groupId }))
    return new Promise((resolve) => {
      socket.once('data', () => resolve(true)).once('close', () => resolve(false))
    })
  }
  // The last is the hello of 0.6.0.
  assert.deepEqual(await Promise.all(['own', 'other', undefined].map(accepts)), [true, false, true])
})

test('a stopping relay has the leader drain its connections, and no others', async (t) => {
  const {
    replicas: [leader],
    client,
    relay,
    watch,
  } = await relayed(t)
  const other = await dial(t, leader.listener.port)
  other.write(encodeHello({ purpose: 'move', relayId: 'other' }))
  await once(other, 'data')
  other.write(encodeCommand({ code: PULL_MESSAGE, opaque: 1 }))
  const bystander = (await leader.requests.next()).connection
  const one = await client()
  const closed = signal()
  one.onClose = closed.call
  const send = one.request({ code: SEND }, LONG_MS)
  const { connection, respond } = await leader.requests.next()
  respond()
  await send
  await relay.drain(() => watch.announceStop())
  await closed.promise
  assert.deepEqual([connection.isObserved, bystander.isObserved], [true, false])
})
