/** Both kinds of relay in this process, between scripted name servers and replicas. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { IS_LINUX } from '@ringledger/base'
import {
  ConnectionPool,
  NO_TLS_FILES,
  RelayWatchers,
  RemotingListener,
  silentLog,
} from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  parseJsonBody,
  RESPONSE_FLAG,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { eventually } from '../../../test/harness/eventually.ts'
import { freeLocalRelayPort } from '../../../test/support/ports.ts'
import { MemoryPool } from './connections/relay-memory.ts'
import { NameServers } from './groups/name-servers.ts'
import { openGroupAddresses, openLocalRelay } from './open-ports.ts'

const host = '127.0.0.1'
const LONG_MS = 600_000
const POOL_BYTES = 32 * 1024 * 1024
const SEND = { code: RequestCode.SEND_MESSAGE_V2 }
const ROUTE = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: 'T' } }
const SERVER_TLS = { ...NO_TLS_FILES, selfSigned: true, clientCertificate: 'none' }

/** `respond` returns undefined for no response. */
async function server(t, respond, tls?) {
  const onFrame = (connection, buffer, start, end) => {
    const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    const response = respond(request)
    const head = { code: 0, opaque: request.opaque, flag: RESPONSE_FLAG }
    if (response !== undefined) connection.outbox.write(encodeCommand({ ...head, ...response }))
    return true
  }
  const listener = new RemotingListener({ onFrame }, { host, port: 0, log: silentLog, tls })
  await listener.listen()
  t.after(() => listener.close())
  return { listener, address: `${host}:${listener.port}` }
}

/** The leader of a broker group, which responds with its group id. */
async function leader(t, brokerName, groupId, tls?) {
  const { listener, address } = await server(t, () => ({ remark: groupId }), tls)
  const relays = new RelayWatchers(() => {})
  relays.identify({ brokerName, followerId: 2, groupId })
  relays.update(true, 1)
  listener.acceptForwarded({ key: 'key', relays, isOpen: () => true })
  return { brokerName, brokerAddrs: { 0: address }, relays }
}

/** Every topic is on all `brokers`. Like Apache's, it does not quote the broker ids. */
async function nameServer(t, ...brokers) {
  const codes = new Set()
  const made = await server(t, ({ code }) => {
    const brokerDatas = brokers.map(({ relays: _, ...data }) => data)
    const brokerAddrTable = Object.fromEntries(brokerDatas.map((one) => [one.brokerName, one]))
    const text = JSON.stringify(code === ROUTE.code ? { brokerDatas } : { brokerAddrTable })
    codes.add(code)
    return { body: Buffer.from(text.replaceAll('"0":', '0:')) }
  })
  return { ...made, brokers, codes }
}

async function hostFor(t) {
  const directory = mkdtempSync(join(tmpdir(), 'relay-'))
  const endpoint = { host, port: await freeLocalRelayPort() }
  const stops = []
  t.after(async () => {
    for (const stop of stops) await stop()
    rmSync(directory, { recursive: true })
  })
  const ask = async (address, request) => {
    const pool = new ConnectionPool({})
    return await pool.request(address, request, LONG_MS).finally(() => pool.close())
  }
  const start = async (servers, { brokerName, tls } = {}) => {
    const nameServers = new NameServers(
      servers.map(({ address }) => address),
      undefined,
    )
    const pools = { requests: new MemoryPool(POOL_BYTES), responses: new MemoryPool(POOL_BYTES) }
    const shared = {
      nameServers,
      pools,
      tls,
      log: silentLog,
      clientTimeoutMs: LONG_MS,
      onLeader() {},
    }
    stops.push(() => nameServers.close())
    const ports = await (brokerName
      ? openGroupAddresses([[brokerName, endpoint]], shared, directory)
      : openLocalRelay(endpoint, shared, directory))
    const stop = () => ports.close().then(() => nameServers.close())
    stops.push(stop)
    return { stop, groups: ports.groups }
  }
  const own = `${host}:${endpoint.port}`
  /** By broker name. A busy machine may get a direct route first. */
  const routes = () =>
    eventually(
      async () => {
        const { brokerDatas } = parseJsonBody((await ask(own, ROUTE)).body) ?? {}
        const isLocal = ({ brokerAddrs }) => Number(brokerAddrs[0].split(':')[1]) > endpoint.port
        if (!brokerDatas?.every(isLocal)) return undefined
        return Object.fromEntries(brokerDatas.map((one) => [one.brokerName, one.brokerAddrs]))
      },
      { what: 'routes through the relay' },
    )
  return { directory, own, ask, start, routes }
}

function foreignAt({ groups }) {
  const find = async () => [...groups].find((one) => one.hasForeignReplica)
  return eventually(find, { what: 'a foreign replica' })
}

test('a route has ids without quotes for clients before 4.9.4, as from Apache', async (t) => {
  const servers = await nameServer(t, await leader(t, 'a', 'id'))
  const { own, ask, start, routes } = await hostFor(t)
  await start([servers])
  await routes()
  const text = async (more) => `${(await ask(own, { ...ROUTE, ...more })).body}`
  assert.match(await text({ version: 400 }), /"brokerAddrs":\{0:"[^"]+",2:"/)
  assert.match(await text({ version: 401 }), /"brokerAddrs":\{"0":/)
  const ext = { ...ROUTE.ext, acceptStandardJsonOnly: true }
  assert.match(await text({ version: 317, ext }), /"brokerAddrs":\{"0":/)
})

test('each broker group gets a port, which a restart and a successor keep', async (t) => {
  // The first two want the same port.
  const names = ['broker-0', 'broker-14', 'late']
  const [first, second, late] = await Promise.all(names.map((one) => leader(t, one, `id-${one}`)))
  const servers = await nameServer(t, first, second)
  const { ask, start, routes } = await hostFor(t)
  const relay = await start([servers])
  assert.equal((await routes())[names[0]][2], first.brokerAddrs[0])
  servers.brokers.push(late)
  const before = await routes()
  const assertKept = async () => {
    for (const name of names) assert.equal((await ask(before[name][0], SEND)).remark, `id-${name}`)
  }
  await assertKept()
  await relay.stop()
  servers.brokers.reverse()
  const restarted = await start([servers])
  await assertKept()
  if (!IS_LINUX) return
  await start([servers])
  await restarted.stop()
  await assertKept()
  assert.deepEqual(await routes(), before)
})

test('queries pass a silent name server, changes pass none, and an outage is no missing topic', async (t) => {
  const silent = await server(t, () => undefined)
  const servers = await nameServer(t, await leader(t, 'a', 'one'))
  const { own, ask, start, routes } = await hostFor(t)
  await start([silent, servers])
  assert.equal((await ask((await routes()).a[0], SEND)).remark, 'one')
  for (const code of [RequestCode.REGISTER_BROKER, RequestCode.PUT_KV_CONFIG, SEND.code, -7]) {
    const { remark } = await ask(own, { code })
    assert.match(remark, new RegExp(`local relay.* need the name servers .*${servers.address}`))
    assert.equal(servers.codes.has(code), false)
  }
  await Promise.all([silent.listener.close(), servers.listener.close()])
  const { code, remark } = await ask(own, ROUTE)
  assert.equal(code, ResponseCode.SYSTEM_ERROR)
  assert.match(remark, /no name server responds/)
})

test('a plaintext application reaches a broker that requires TLS', async (t) => {
  const servers = await nameServer(
    t,
    await leader(t, 'a', 'one', { ...SERVER_TLS, mode: 'enforcing' }),
  )
  const { ask, start, routes } = await hostFor(t)
  const client = { ...NO_TLS_FILES, verifiesServer: false }
  const tls = { server: { ...SERVER_TLS, mode: 'permissive' }, client, encryptsEveryHop: true }
  await start([servers], { tls })
  const { a } = await routes()
  assert.deepEqual(Object.keys(a), ['0'])
  assert.equal((await ask(a[0], SEND)).remark, 'one')
})

test("a relay's status is only for a caller whom a name server has accepted", async (t) => {
  const { relays: _, ...a } = await leader(t, 'a', 'one')
  let verdict = {}
  const servers = await server(t, ({ code }) =>
    code === RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_NS
      ? verdict
      : { body: Buffer.from(JSON.stringify({ brokerAddrTable: { a } })) },
  )
  const { own, ask, start } = await hostFor(t)
  await start([servers], { brokerName: 'a' })
  assert.equal((await ask(own, SEND)).remark, 'one')
  const status = () => ask(own, { code: RequestCode.GET_RELAY_STATUS })
  assert.equal(parseJsonBody((await status()).body).groupId, 'one')
  for (const code of [ResponseCode.NO_PERMISSION, ResponseCode.SYSTEM_ERROR]) {
    verdict = { code, remark: 'not verified' }
    const { code: got, remark, body } = await status()
    assert.deepEqual([got, remark, body.length], [code, 'not verified', 0])
  }
  await servers.listener.close()
  const { code, remark, body } = await status()
  assert.deepEqual([code, body.length], [ResponseCode.SYSTEM_ERROR, 0])
  assert.match(remark, /no name server responds/)
})

for (const brokerName of ['a', undefined]) {
  test(`${brokerName ? 'a group address' : 'a local relay'} follows a restore, but not a restart with another cluster`, async (t) => {
    const first = await leader(t, 'a', 'one')
    const servers = await nameServer(t, first)
    const others = await nameServer(t, await leader(t, 'a', 'two'))
    const { directory, own, ask, start, routes } = await hostFor(t)
    const relay = await start([servers], { brokerName })
    const address = brokerName ? own : (await routes()).a[0]
    const idAt = async () =>
      parseJsonBody((await ask(address, { code: RequestCode.GET_RELAY_STATUS })).body).groupId
    assert.equal((await ask(address, SEND)).remark, 'one')
    servers.brokers[0] = await leader(t, 'a', 'restored')
    first.relays.update(false, 1)
    await eventually(async () => (await idAt()) === 'restored' || undefined, { what: 'the new id' })
    assert.equal((await ask(address, SEND)).remark, 'restored')
    await relay.stop()

    const misled = await start([others], { brokerName })
    const group = await foreignAt(misled)
    const [file] = readdirSync(directory).map((name) => join(directory, name))
    assert.deepEqual([group.hasLeader, await idAt()], [false, 'restored'])
    assert.ok(group.problem.includes(`delete ${file}`), group.problem)
    if (!brokerName) assert.match((await ask(own, ROUTE)).remark, /bound to the group id restored/)
    await misled.stop()

    rmSync(file)
    await start([others], { brokerName })
    assert.equal((await ask(brokerName ? own : (await routes()).a[0], SEND)).remark, 'two')
  })
}

test('a corrupt file stops the start, and is named', async (t) => {
  const servers = await nameServer(t)
  const { directory, own, start } = await hostFor(t)
  const path = join(directory, `${own.split(':')[1]}-${host}.json`)
  for (const text of ['', 'null', '{"version":1,"brokerName":"a","groupId":"x","nameServers":7}']) {
    writeFileSync(path, text)
    await assert.rejects(start([servers], { brokerName: 'a' }), ({ code, message }) => {
      return code === 'CORRUPT' && message.includes(path)
    })
  }
})
