/** What gRPC consumers get, and which status codes clients see. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { crc32, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { encodeBatch, MessageSysFlag, RequestCode } from '@ringledger/protocol'
import { Encoding, FilterType } from '../../../../grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App, bodiesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

const { OK, INVALID_RECEIPT_HANDLE } = GrpcCode
const LITE = { attributes: { '+lite.bind.topic': 'T' } }

/** The topic is at group B, and the client asks group A. */
function setUp(t, type = '', config = {}, headers = {}) {
  const cluster = new GrpcCluster(t)
  const { a, b } = cluster
  b.createTopic('T', type)
  for (const group of [a, b]) {
    group.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName: 'G', ...config })
  }
  const sendRemoting = (body, sysFlag = 0, code = RequestCode.SEND_MESSAGE_V2) => {
    const header = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: `${sysFlag}`, g: '1', h: '0' }
    b.admin(code, header, body)
  }
  return { cluster, b, sendRemoting, app: new App(cluster, a, headers) }
}

test('a simple consumer of an ordered group gets the messages of any queue', async (t) => {
  const { b, app } = setUp(t, 'FIFO', { consumeMessageOrderly: true })
  await app.send('m', { messageGroup: 'a' })
  const queueId = b.stored('T').indexOf(0)
  assert.deepEqual(await app.receive({ queueId, autoRenew: true }), [])
  assert.deepEqual(bodiesOf(await app.receive({ queueId })), ['m'])
})

test('a receive of more than 32 messages gets 32', async (t) => {
  const { app, sendRemoting } = setUp(t)
  for (let count = 0; count < 40; count++) sendRemoting(Buffer.from('m'))
  assert.equal((await app.receive({ batchSize: 64 })).length, 32)
})

test('a poll that names no time ends well before its deadline', async (t) => {
  const { cluster, app } = setUp(t, '', {}, { 'grpc-timeout': '8S' })
  const poll = await app.poll({ longPollingTimeout: undefined })
  await cluster.pass(6_250)
  assert.equal(poll.code, undefined)
  await cluster.pass(250)
  assert.equal(poll.code, GrpcCode.MESSAGE_NOT_FOUND)
})

for (const consumeMessageOrderly of [false, true]) {
  test(`a late receipt is rejected, a repeated one is not; ordered: ${consumeMessageOrderly}`, async (t) => {
    const { cluster, b, app } = setUp(t, '', { consumeMessageOrderly })
    await app.send('m')
    const [first] = await app.receive({ invisibleDuration: 2_000 })
    await cluster.pass(4_000)
    const [second] = await app.receive()
    const late = [await app.ack(first), await app.changeTime(first, 1), await app.giveUp(first)]
    assert.deepEqual(
      late.map(({ code }) => code),
      Array(3).fill(INVALID_RECEIPT_HANDLE),
    )
    assert.deepEqual(b.stored('%DLQ%G', 1), [0])
    assert.deepEqual([(await app.ack(second)).code, (await app.ack(second)).code], [OK, OK])
  })
}

test('a consumer learns the retry policy of its group', async (t) => {
  const policyOf = async (groupRetryPolicy) => {
    const config = { groupName: 'G', retryMaxTimes: 3, groupRetryPolicy }
    cluster.a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
    return (await app.subscribe()).read('TelemetryCommand')[0].settings.backoffPolicy
  }
  const { cluster, app } = setUp(t)
  const listed = (next) => policyOf({ type: 'CUSTOMIZED', customizedRetryPolicy: { next } })
  assert.deepEqual(await listed([8_000, 9_500]), {
    maxAttempts: 4,
    exponentialBackoff: undefined,
    customizedBackoff: { next: [8_000, 9_500] },
  })
  assert.deepEqual((await listed('soon')).customizedBackoff.next.slice(0, 2), [1_000, 5_000])
  const growing = await policyOf({ type: 'EXPONENTIAL', exponentialRetryPolicy: { initial: 100 } })
  assert.deepEqual(growing.exponentialBackoff, { initial: 100, max: 7_200_000, multiplier: 2 })
})

test('a tag with the same hash is another tag', async (t) => {
  const { app } = setUp(t)
  for (const tag of ['BB', 'Aa', 'BB']) await app.send(tag, { tag, messageGroup: 'a' })
  const filterExpression = { type: FilterType.TAG, expression: 'Aa || C' }
  assert.deepEqual(bodiesOf(await app.receive({ filterExpression })), ['Aa'])
  await app.send('BB', { tag: 'BB', messageGroup: 'a' })
  assert.deepEqual(await app.receive({ filterExpression }), [])
})

test('a lite topic continues behind a dead letter, made by its consumer or by the broker', async (t) => {
  const { cluster, b, app } = setUp(t, 'LITE', { ...LITE, retryMaxTimes: 1 })
  await app.subscribeLite('one')
  for (const body of ['m0', 'm1', 'm2']) await app.send(body, { liteTopic: 'one' })
  const next = () => app.receive({ batchSize: 1, invisibleDuration: 1_000 })
  assert.equal((await app.giveUp((await next())[0])).code, OK)
  const seen = []
  for (let round = 0; round < 4; round++) {
    for (const { body, systemProperties } of await next()) {
      seen.push(`${body} ${systemProperties.deliveryAttempt}`)
    }
    await cluster.pass(1_250)
  }
  assert.deepEqual(seen, ['m1 1', 'm1 2', 'm2 1'])
  assert.deepEqual(b.stored('%DLQ%G', 1), [2])
})

test('a subscription to a lite topic begins at its offset', async (t) => {
  const { app } = setUp(t, 'LITE', LITE)
  for (const body of ['m0', 'm1', 'm2']) await app.send(body, { liteTopic: 'one' })
  assert.equal((await app.subscribeLite('one', { offset: 1 })).code, OK)
  assert.deepEqual(bodiesOf(await app.receive()), ['m1', 'm2'])
})

test('messages of a batch without ids get their own, and keep them when they return', async (t) => {
  const { cluster, app, sendRemoting } = setUp(t)
  const batch = encodeBatch(
    ['a', 'b'].map((body) => ({ flag: 0, body: Buffer.from(body), properties: Buffer.alloc(0) })),
  )
  sendRemoting(batch, 0, RequestCode.SEND_BATCH_MESSAGE)
  const ids = async () => {
    const messages = await app.receive({ invisibleDuration: 1_000 })
    return messages.map(({ systemProperties }) => systemProperties.messageId)
  }
  const first = await ids()
  assert.equal(new Set(first.filter(Boolean)).size, 2)
  await cluster.pass(3_000)
  assert.deepEqual(await ids(), first)
})

test('only gzip is labelled gzip, and a digest covers the body as it is delivered', async (t) => {
  const { app, sendRemoting } = setUp(t)
  const { COMPRESSED, COMPRESSION_LZ4, COMPRESSION_ZLIB, COMPRESSION_ZSTD } = MessageSysFlag
  const text = Buffer.from('text')
  sendRemoting(deflateSync(text), COMPRESSED)
  sendRemoting(deflateSync(text), COMPRESSED | COMPRESSION_ZLIB)
  sendRemoting(zstdCompressSync(text), COMPRESSED | COMPRESSION_ZSTD)
  const lz4 = Buffer.from(`04224d1860408204000080${text.toString('hex')}00000000`, 'hex')
  sendRemoting(lz4, COMPRESSED | COMPRESSION_LZ4)
  sendRemoting(gzipSync(text), COMPRESSED)
  const messages = await app.receive()
  assert.deepEqual(
    messages.map(({ body, systemProperties }) => [body, systemProperties.bodyEncoding]),
    [...Array(4).fill([text, Encoding.IDENTITY]), [gzipSync(text), Encoding.GZIP]],
  )
  for (const { body, systemProperties } of messages) {
    const expected = createHash('sha1').update(body).digest('hex').toUpperCase()
    assert.deepEqual(systemProperties.bodyDigest, { type: 3, checksum: expected })
  }
})

test('bodies that grow large are spread over several receives, and lose no attempt', async (t) => {
  const { cluster, app, sendRemoting } = setUp(t)
  const body = deflateSync(Buffer.alloc(1_500 * 1_024))
  for (let count = 0; count < 3; count++) sendRemoting(body, MessageSysFlag.COMPRESSED)
  const attempts = async () => {
    return (await app.receive()).map(({ systemProperties }) => systemProperties.deliveryAttempt)
  }
  assert.deepEqual(await attempts(), [1, 1])
  await cluster.pass(2_000)
  assert.deepEqual(await attempts(), [1])
})

for (const [order, type, config] of [
  ['queue order', '', { consumeMessageOrderly: true }],
  ['key order', '', { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } }],
  ['a lite topic', 'LITE', LITE],
]) {
  test(`in ${order}, bodies that grow large come in smaller batches, all plain`, async (t) => {
    const { b, app } = setUp(t, type, config)
    if (type === 'LITE') await app.subscribeLite('one')
    await app.receive()
    const sizesKib = [1_500, 1_501, 1_502, 5_000, 1, 2]
    for (const kib of sizesKib) {
      const header = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '1', g: '1', h: '0' }
      const i = type === 'LITE' ? '__LITE_TOPIC\u0001one' : `__SHARDINGKEY\u0001${kib}`
      b.admin(RequestCode.SEND_MESSAGE_V2, { ...header, i }, deflateSync(Buffer.alloc(kib * 1_024)))
    }
    const batches = []
    for (let batch = await app.receive(); batch.length > 0; batch = await app.receive()) {
      batches.push(batch.map(({ body }) => body.length / 1_024))
      for (const { systemProperties: one } of batch) {
        assert.deepEqual([one.bodyEncoding, one.deliveryAttempt], [Encoding.IDENTITY, 1])
      }
      await app.ack(...batch)
    }
    assert.deepEqual(batches, [[1_500, 1_501], [1_502], [5_000], [1, 2]])
  })
}

test('Java gets a CRC32 where that has no leading zero', async (t) => {
  const { app, sendRemoting } = setUp(t, '', {}, { 'x-mq-language': 'JAVA' })
  for (const body of ['a', 'c']) sendRemoting(Buffer.from(body))
  assert.equal(crc32('c').toString(16).length, 7)
  const [full, short] = (await app.receive()).map((one) => one.systemProperties.bodyDigest)
  assert.deepEqual([full, short.type], [{ type: 1, checksum: 'E8B7BE43' }, 3])
})

test('what is over a limit or malformed has the status code of RocketMQ', async (t) => {
  const { b, app } = setUp(t)
  const tooFarMs = b.broker.clock.wallMs() + 401 * 86_400_000
  const sql = { filterExpression: { type: FilterType.SQL, expression: 'a >' } }
  const cases = {
    MESSAGE_BODY_TOO_LARGE: () => app.trySend('x'.repeat(b.broker.settings.maxMessageSize + 1)),
    ILLEGAL_DELIVERY_TIME: () => app.trySend('m', { deliveryTimestamp: tooFarMs }),
    MESSAGE_PROPERTIES_TOO_LARGE: () => app.trySend('m', { keys: ['k'.repeat(33_000)] }),
    ILLEGAL_LITE_TOPIC: () => app.trySend('m', { liteTopic: 'a b' }),
    ILLEGAL_FILTER_EXPRESSION: () => app.poll(sql),
    ILLEGAL_INVISIBLE_TIME: () => app.poll({ invisibleDuration: 0 }),
    ILLEGAL_CONSUMER_GROUP: () => app.poll({ group: { name: 'a b' } }),
    INVALID_TRANSACTION_ID: () => app.commit(''),
  }
  for (const [name, run] of Object.entries(cases)) {
    assert.equal((await run()).code, GrpcCode[name], name)
  }
})
