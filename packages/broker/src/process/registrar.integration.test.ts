import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { type Connection, RemotingListener } from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'
import { Registrar } from './registrar.ts'

const REGISTRATION = {
  brokerId: 0,
  stateVersion: 1,
  counter: 1,
  timestampMs: 1,
  topics: new Map<string, string>(),
}

/** Responds to every request of the connection; the registrations here fit one chunk each. */
function responseAll(socket: Socket): void {
  socket.on('data', (chunk: Buffer) => {
    const { opaque } = decodeCommand(chunk)
    socket.write(encodeCommand({ code: 0, opaque, flag: RESPONSE_FLAG }))
  })
}

test('a node that moves is registered at its new address at once', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const seen: (string | undefined)[] = []
  const both = Promise.withResolvers<void>()
  server.on('connection', (socket) => {
    socket.on('data', (chunk: Buffer) => {
      seen.push(decodeCommand(chunk).ext.brokerAddr)
      if (seen.length === 2) both.resolve()
    })
    responseAll(socket)
  })
  const registrar = new Registrar({
    nameServers: [`127.0.0.1:${port}`],
    clusterName: 'c',
    brokerName: 'b',
    brokerAddress: '10.0.0.1:1',
    haServerAddress: '10.0.0.1:2',
    periodMs: 60_000,
    log: (_level, line) => {
      if (line.startsWith('registered')) {
        registrar.moveTo({ brokerAddress: '10.0.0.2:1', haServerAddress: '10.0.0.2:2' })
      }
    },
  })
  t.after(() => registrar.close(0))
  registrar.register(REGISTRATION)
  await both.promise
  assert.deepEqual(seen, ['10.0.0.1:1', '10.0.0.2:1'])
})

test('name servers are told zone and id, and that the topics of a follower count', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const seen = Promise.withResolvers<Readonly<Record<string, string>>>()
  server.on('connection', (socket) => {
    socket.on('data', (chunk: Buffer) => seen.resolve(decodeCommand(chunk).ext))
    responseAll(socket)
  })
  const registrar = new Registrar({
    nameServers: [`127.0.0.1:${port}`],
    clusterName: 'c',
    brokerName: 'b',
    brokerAddress: '10.0.0.1:1',
    haServerAddress: '10.0.0.1:2',
    zoneName: 'east',
    selfId: 'n1',
    periodMs: 60_000,
    log: () => {},
  })
  t.after(() => registrar.close(2))
  registrar.register({ ...REGISTRATION, brokerId: 2 })
  const ext = await seen.promise
  const { brokerId, __ZONE_NAME: zone, dLegerSelfId, enableActingMaster } = ext
  assert.deepEqual([brokerId, zone, dLegerSelfId, enableActingMaster], ['2', 'east', 'n1', 'false'])
})

test('a dead connection is replaced by a new one', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const lines: string[] = []
  const registered = Promise.withResolvers<void>()
  const registrar = new Registrar({
    nameServers: [`127.0.0.1:${port}`],
    clusterName: 'c',
    brokerName: 'b',
    brokerAddress: '127.0.0.1:1',
    haServerAddress: '127.0.0.1:2',
    periodMs: 60_000,
    requestTimeoutMs: 500,
    log: (_level, line) => {
      lines.push(line)
      if (line.startsWith('registered')) registered.resolve()
    },
  })
  t.after(() => registrar.close(1))
  const dead = once(server, 'connection')
  registrar.register(REGISTRATION)
  const [first] = (await dead) as [Socket]
  first.resume()
  server.on('connection', responseAll)
  await registered.promise
  assert.match(lines[0] ?? '', /registration with name server .* failed: no response from/)
  assert.equal(lines.length, 2)
})

interface RegisteredTopics {
  dataVersion: { counter: number; stateVersion: number; timestamp: number }
  topicConfigTable: Record<string, { perm: number }>
}

function topicsIn({ body }: RemotingCommand): RegisteredTopics {
  return JSON.parse(body.toString()).topicConfigSerializeWrapper
}

/** A name server; `onRequest` decides when a request gets a response. */
async function nameServer(
  t: TestContext,
  onRequest: (request: RemotingCommand, response: (code?: number) => void) => void,
): Promise<string> {
  const onFrame = (connection: Connection, buffer: Buffer, start: number, end: number): true => {
    const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    const { opaque } = request
    onRequest(request, (code = 0) =>
      connection.outbox.write(encodeCommand({ code, opaque, flag: RESPONSE_FLAG })),
    )
    return true
  }
  const listener = new RemotingListener({ onFrame }, { host: '127.0.0.1', port: 0 })
  await listener.listen()
  t.after(() => listener.close())
  return `127.0.0.1:${listener.port}`
}

function manyTopics(count: number): Map<string, string> {
  const config = JSON.stringify({ perm: 6, attributes: { about: 'x'.repeat(100) } })
  return new Map(Array.from({ length: count }, (_, at) => [`topic-${at}`, config]))
}

const OPTIONS = {
  clusterName: 'c',
  brokerName: 'b',
  brokerAddress: '10.0.0.1:1',
  haServerAddress: '10.0.0.1:2',
  periodMs: 60_000,
}

test('a name server has more time for the registration of ten thousand topics', async (t) => {
  const arrived = Promise.withResolvers<() => void>()
  const address = await nameServer(t, ({ code }, response) => {
    if (code === RequestCode.REGISTER_BROKER) arrived.resolve(response)
    else response()
  })
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const said = Promise.withResolvers<string>()
  const log = (_level: string, line: string): void => said.resolve(line)
  const registrar = new Registrar({ ...OPTIONS, nameServers: [address], log })
  t.after(() => registrar.close(0))
  registrar.register({ ...REGISTRATION, topics: manyTopics(10_000) })
  const response = await arrived.promise
  t.mock.timers.tick(5_000)
  response()
  assert.match(await said.promise, /^registered with/)
})

test('topics are registered by parts, each with a version of its own', async (t) => {
  const parts: RegisteredTopics[] = []
  const address = await nameServer(t, (request, response) => {
    if (request.code === RequestCode.REGISTER_BROKER) parts.push(topicsIn(request))
    response()
  })
  const registered = Promise.withResolvers<void>()
  const options = { ...OPTIONS, nameServers: [address], maxTopicsPerRequest: 4 }
  const registrar = new Registrar({ ...options, log: () => registered.resolve() })
  t.after(() => registrar.close(0))
  const topics = manyTopics(10)
  registrar.register({ ...REGISTRATION, topics })
  await registered.promise
  const names = parts.map(({ topicConfigTable }) => Object.keys(topicConfigTable))
  assert.deepEqual(
    names.map(({ length }) => length),
    [4, 4, 2],
  )
  assert.deepEqual(names.flat(), [...topics.keys()])
  assert.equal(new Set(parts.map(({ dataVersion }) => dataVersion.timestamp)).size, 3)
})

for (const isOld of [false, true]) {
  const which = isOld ? 'an old name server' : 'a name server'
  test(`${which} gets every change of topics`, async (t) => {
    let known: string[] = []
    /** The topics that were registered individually, with their permission and number of queues. */
    const single: (readonly [topic: string, perm: number, queues: number])[] = []
    let onRegistered = (): void => {}
    const address = await nameServer(t, (request, response) => {
      if (request.code === RequestCode.REGISTER_BROKER) {
        known = Object.keys(topicsIn(request).topicConfigTable)
      } else if (request.code === RequestCode.REGISTER_TOPIC_IN_NAMESRV) {
        if (isOld) return response(ResponseCode.REQUEST_CODE_NOT_SUPPORTED)
        const { queueDatas } = JSON.parse(String(request.body))
        const [{ perm, writeQueueNums }] = queueDatas
        single.push([request.ext.topic ?? '', perm, writeQueueNums])
        known.push(request.ext.topic ?? '')
      }
      onRegistered()
      response()
    })
    const hears = async (isRight: () => boolean): Promise<void> => {
      while (!isRight()) await new Promise<void>((resolve) => (onRegistered = resolve))
    }
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(1, { nameServers: [address] })
    const client = await group.client(await group.leader())
    await hears(() => known.includes('started'))
    await client.createTopic('first')
    await hears(() => known.includes('first'))
    await client.createTopic('second')
    await hears(() => known.includes('second'))
    assert.ok(known.includes('TBW102'), 'and those that were there before')
    // Before them, a slow node may tell system topics, which have other numbers of queues.
    const last = [
      ['first', 6, 4],
      ['second', 6, 4],
    ]
    if (!isOld) assert.deepEqual(single.slice(-2), last, 'each by itself')
    const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'first' } }
    assert.equal((await client.remoting.request(request, REQUEST_TIMEOUT_MS)).code, 0)
    await hears(() => !known.includes('first'))
    assert.ok(known.includes('second'))
  })
}

/** Like Apache's: it knows neither group addresses nor leaderless replicas. */
async function plainNameServer(t: TestContext, options: object) {
  const ids = new Map<string, string>()
  let onChange = (): void => {}
  const onFrame = (connection: Connection, buffer: Buffer, start: number, end: number): void => {
    const { code, opaque, ext } = decodeCommand(buffer.subarray(start, end))
    for (const [id, address] of ids) if (address === ext.brokerAddr) ids.delete(id)
    if (code === RequestCode.REGISTER_BROKER) ids.set(ext.brokerId!, ext.brokerAddr!)
    const master = ext.brokerId !== '0' && ids.has('0') ? { masterAddr: ids.get('0') } : {}
    connection.outbox.write(encodeCommand({ code: 0, opaque, flag: RESPONSE_FLAG, ext: master }))
    onChange()
  }
  const server = new RemotingListener({ onFrame }, { host: '127.0.0.1', port: 0 })
  await server.listen()
  const registrar = new Registrar({
    nameServers: [`127.0.0.1:${server.port}`],
    clusterName: 'c',
    brokerName: 'b',
    brokerAddress: 'own:1',
    haServerAddress: 'own:2',
    followerId: 2,
    periodMs: 60_000,
    log: () => {},
    ...options,
  })
  t.after(() => registrar.close(2).then(() => server.close()))
  const lists = (wanted: object): Promise<void> =>
    new Promise((resolve) => {
      onChange = () => isDeepStrictEqual(Object.fromEntries(ids), wanted) && resolve()
    })
  return { registrar, ids, lists }
}

test("at Apache's name server a leader registers the group address as the master", async (t) => {
  const { registrar, ids, lists } = await plainNameServer(t, { groupAddress: 'vip:9' })
  registrar.register(REGISTRATION)
  await lists({ 0: 'vip:9', 2: 'own:1' })
  await registrar.close(0)
  assert.deepEqual([...ids], [['0', 'vip:9']], 'the next leader may have registered it')
})

test("a replica that is cut off from the leader leaves Apache's name server", async (t) => {
  const leaders: string[] = []
  const onOtherLeader = (address: string) => leaders.push(address)
  const { registrar, ids, lists } = await plainNameServer(t, { onOtherLeader })
  ids.set('0', 'other:1')
  registrar.register({ ...REGISTRATION, brokerId: 2 })
  await lists({ 0: 'other:1', 2: 'own:1' })
  registrar.setLeaderless(true)
  await lists({ 0: 'other:1' })
  assert.equal(leaders[0], 'other:1')
  registrar.setLeaderless(false)
  await lists({ 0: 'other:1', 2: 'own:1' })
})
