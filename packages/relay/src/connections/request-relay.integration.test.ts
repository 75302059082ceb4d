import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import {
  decodeCommand,
  encodeCommand,
  jsonBody,
  parseJsonBody,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
} from '@ringledger/protocol'
import { RemotingClient } from '../../../network/src/client.ts'
import type { Connection } from '../../../network/src/connection.ts'
import { silentLog } from '../../../network/src/log.ts'
import { dial, listening } from '../../../network/src/testing.ts'
import { MAX_DEFERRED } from './relayed-connection.ts'
import { RequestRelay, type RequestRelayOptions } from './request-relay.ts'

const HOST = '127.0.0.1'
const KEY = 'key'
const LONG_MS = 600_000
const { HEART_BEAT, LOCK_BATCH_MQ, PULL_MESSAGE, SEND_MESSAGE_V2: SEND } = RequestCode
const HEARTBEAT = {
  code: HEART_BEAT,
  body: jsonBody({ clientID: 'one', consumerDataSet: [{ groupName: 'G' }] }),
}

interface Received extends RemotingCommand {
  readonly from: string
  respond(body?: object): void
}

/** A broker that responds only when the test says so. */
async function broker(context: TestContext, key?: string) {
  const received: Received[] = []
  let wake = () => {}
  const onFrame = (connection: Connection, buffer: Buffer, start: number, end: number) => {
    const request = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    const respond = (body: object = {}) => {
      const { opaque } = request
      connection.outbox.write(
        encodeCommand({ code: 0, opaque, flag: RESPONSE_FLAG, body: jsonBody(body) }),
      )
    }
    received.push({ ...request, from: connection.remoteAddress, respond })
    wake()
    return true
  }
  const listener = await listening(context, { onFrame })
  if (key !== undefined) listener.acceptForwarded({ key, isOpen: () => true })
  const next = async (code: number): Promise<Received> => {
    while (received.length === 0) await new Promise<void>((resolve) => (wake = resolve))
    const request = received.shift() as Received
    assert.equal(request.code, code)
    return request
  }
  return { target: { host: HOST, port: listener.port, key }, next, received }
}

async function relayed(
  context: TestContext,
  consumers: string[] = [],
  intercept: RequestRelayOptions['intercept'] = () => undefined,
) {
  const probe = createServer().listen(0, HOST)
  await once(probe, 'listening')
  const { port } = probe.address() as { port: number }
  await once(probe.close(), 'close')
  const old = await broker(context)
  const relay = new RequestRelay({
    ...{ host: HOST, port, vipPort: 0, log: silentLog, credentials: undefined },
    intercept: (request) =>
      request.code === RequestCode.LIVE_MIGRATION
        ? Promise.resolve({ code: 0 })
        : intercept(request),
    consumersOf: async () => consumers,
    onResponse: () => {},
  })
  await relay.listen()
  context.after(() => relay.close())
  relay.forwardTo(old.target)
  const connect = async () => {
    const client = new RemotingClient()
    await client.connect(`${HOST}:${port}`)
    return client
  }
  /** Resolves when the relay has read everything that the client sent before. */
  const settle = (client: RemotingClient) =>
    client.request({ code: RequestCode.LIVE_MIGRATION }, LONG_MS)
  return { relay, old, port, connect, settle }
}

test('a hold waits for sends, also one-way ones, but not for long polls', async (context) => {
  const { relay, old, connect, settle } = await relayed(context)
  const client = await connect()
  client.request({ code: PULL_MESSAGE }, LONG_MS).catch(() => {})
  client.oneway({ code: SEND })
  client.oneway({ code: RequestCode.END_TRANSACTION, ext: { commitOrRollback: 0 } })
  await old.next(PULL_MESSAGE)
  const send = await old.next(SEND)
  await old.next(RequestCode.END_TRANSACTION)
  let isDrained = false
  const drained = relay.hold().then(() => (isDrained = true))
  const held = client.request({ code: SEND }, LONG_MS)
  await settle(client)
  assert.equal(isDrained, false)
  send.respond()
  await drained
  assert.equal(old.received.length, 0)
  relay.release()
  ;(await old.next(SEND)).respond()
  assert.equal((await held).code, 0)
})

test('the next broker gets heartbeats, granted locks, long polls and held sends, in this order', async (context) => {
  const { relay, old, connect, settle } = await relayed(context)
  const [holder, loser] = [await connect(), await connect()]
  const mqSet = [{ topic: 'T', brokerName: 'b', queueId: 1 }]
  const lock = (clientId: string) => ({
    code: LOCK_BATCH_MQ,
    body: jsonBody({ consumerGroup: 'G', clientId, mqSet }),
  })
  for (const [client, request, response] of [
    [holder, HEARTBEAT, {}],
    [holder, lock('one'), { lockOKMQSet: mqSet }],
    [loser, lock('two'), { lockOKMQSet: [] }],
  ] as const) {
    const done = client.request(request, LONG_MS)
    ;(await old.next(request.code)).respond(response)
    await done
  }
  const pull = holder.request({ code: PULL_MESSAGE }, LONG_MS)
  const { from } = await old.next(PULL_MESSAGE)
  await relay.hold()
  const send = holder.request({ code: SEND }, LONG_MS)
  await settle(holder)

  const next = await broker(context, KEY)
  const moved = relay.moveTo(next.target)
  const heartbeat = await next.next(HEART_BEAT)
  assert.notEqual(heartbeat.from, from)
  heartbeat.respond()
  const relock = await next.next(LOCK_BATCH_MQ)
  assert.deepEqual(parseJsonBody(relock.body), { consumerGroup: 'G', clientId: 'one', mqSet })
  assert.equal(next.received.length, 0)
  relock.respond()
  await moved
  ;(await next.next(PULL_MESSAGE)).respond({ by: 'next' })
  ;(await next.next(SEND)).respond({ by: 'next' })
  for (const { body } of [await pull, await send])
    assert.deepEqual(parseJsonBody(body), { by: 'next' })
  assert.equal(old.received.length + next.received.length, 0)
})

test('the master never lists a consumer twice for long', async (context) => {
  const consumers = ['one']
  const { relay, old, connect } = await relayed(context, consumers)
  const client = await connect()
  relay.isShared = true
  assert.equal((await client.request(HEARTBEAT, LONG_MS)).code, 0)
  relay.isShared = false
  const forwarded = client.request(HEARTBEAT, LONG_MS)
  ;(await old.next(HEART_BEAT)).respond()
  await forwarded
  const list = client.request({ code: RequestCode.GET_CONSUMER_LIST_BY_GROUP }, LONG_MS)
  ;(await old.next(RequestCode.GET_CONSUMER_LIST_BY_GROUP)).respond({
    consumerIdList: ['one', 'two', 'one'],
  })
  assert.deepEqual(parseJsonBody((await list).body), { consumerIdList: ['one', 'two'] })

  relay.isShared = true
  await relay.removeDuplicates()
  consumers.push('one')
  await relay.removeDuplicates()
  const { ext } = await old.next(RequestCode.UNREGISTER_CLIENT)
  assert.deepEqual(ext, { clientID: 'one', consumerGroup: 'G' })
  assert.equal(old.received.length, 0)
})

test('a TLS client is spliced and reported, and bytes that are no frame close the connection', async (context) => {
  const { relay, port } = await relayed(context)
  const echo = createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(0, HOST)
  context.after(() => echo.close())
  await once(echo, 'listening')
  relay.forwardTo({ host: HOST, port: (echo.address() as { port: number }).port, key: undefined })
  const secure = await dial(context, port)
  const hello = Buffer.from([0x16, 3, 1, 0, 0])
  secure.write(hello)
  assert.deepEqual(await once(secure, 'data'), [hello])
  assert.equal(relay.encryptedClient, `${HOST}:${secure.localPort}`)

  const stranger = await dial(context, port)
  stranger.write('GET / HTTP/1.1\r\n\r\n')
  await new Promise((resolve) => stranger.once('close', resolve))
})

test("a burst of the relay's own work waits in its socket, and affects no other client", async (context) => {
  const [limitReached, nameServer] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let startedCount = 0
  const { connect, settle } = await relayed(context, [], async ({ ext }) => {
    if (++startedCount === MAX_DEFERRED) limitReached.resolve()
    await nameServer.promise
    return { code: 0, remark: ext.topic }
  })
  const [greedy, other] = [await connect(), await connect()]
  const topics = Array.from({ length: 3_000 }, (_, at) => `T${at}`)
  const routes = topics.map((topic) =>
    greedy.request({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic } }, LONG_MS),
  )
  await limitReached.promise
  assert.equal((await settle(other)).code, 0)
  assert.equal(startedCount, MAX_DEFERRED)
  nameServer.resolve()
  assert.deepEqual(
    (await Promise.all(routes)).map(({ remark }) => remark),
    topics,
  )
})
