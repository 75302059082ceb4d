/** Ordered and compressed receives, which the socket's thread encodes unless they need a decision. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { MESSAGE_PREFIX_BYTES } from '@ringledger/grpc'
import { MessageSysFlag, RequestCode } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { Encoding, proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { setLevel } from '../consuming/pop/order/key-client-fake.ts'
import { popLeader } from '../consuming/pop/pop-client-fake.ts'
import { acknowledging, call } from './grpc-client-fake.ts'

const { COMPRESSED, COMPRESSION_LZ4, COMPRESSION_ZSTD } = MessageSysFlag
const NO_DELIVERIES = { sent: 0, returned: 0 }
const MIB = 1_024 * 1_024
const BOMB = zstdCompressSync(Buffer.alloc(9 * MIB))
const LARGE = Buffer.alloc(2 * MIB, 'large')
const LARGE_DEFLATED = deflateSync(LARGE)

function lz4(text) {
  const size = Buffer.from([text.length, 0, 0, 0x80])
  return Buffer.concat([Buffer.from('04224d18604082', 'hex'), size, text, Buffer.alloc(4)])
}

/** From a text, what the producer sends. Without `plain`, the consumer gets it as it is stored. */
const CODECS = {
  none: (text) => ({ sysFlag: 0, stored: text, plain: text }),
  zlib: (text) => ({ sysFlag: COMPRESSED, stored: deflateSync(text), plain: text }),
  zstd: (text) => ({
    sysFlag: COMPRESSED | COMPRESSION_ZSTD,
    stored: zstdCompressSync(text),
    plain: text,
  }),
  lz4: (text) => ({ sysFlag: COMPRESSED | COMPRESSION_LZ4, stored: lz4(text), plain: text }),
  gzip: (text) => ({ sysFlag: COMPRESSED, stored: gzipSync(text) }),
  corrupt: (text) => ({ sysFlag: COMPRESSED, stored: deflateSync(text).subarray(0, -1) }),
  bomb: () => ({ sysFlag: COMPRESSED | COMPRESSION_ZSTD, stored: BOMB }),
  large: () => ({ sysFlag: COMPRESSED, stored: LARGE_DEFLATED, plain: LARGE }),
}

class Shop {
  /** The index is the message's id. */
  sent = []

  constructor(t, level, { threads = 'separate', ...wanted } = {}) {
    this.broker = popLeader(t, { threads })
    this.wanted = { batchSize: 32, autoRenew: false, expression: '*', ...wanted }
    if (level !== 'none') setLevel(this.broker, level, { retryMaxTimes: 2 })
    this.receive()
  }

  send(codec, { text = 'text', key = 'a', queueId = 0, reconsumeTimes = 0 } = {}) {
    const made = CODECS[codec](Buffer.from(text))
    const id = this.sent.push(made) - 1
    const i = `UNIQ_KEY\u0001${id}\u0002TAGS\u0001A\u0002__SHARDINGKEY\u0001${key}\u0002`
    const place = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: `${queueId}` }
    const ext = { ...place, f: `${made.sysFlag}`, g: '1', h: '0', i, j: `${reconsumeTimes}` }
    const request = { code: RequestCode.SEND_MESSAGE_V2, ext, body: made.stored }
    assert.equal(this.broker.request(request).code, 0)
  }

  /** Checks each body. */
  receive() {
    const { batchSize, autoRenew, expression, language = 'JAVA' } = this.wanted
    const body = proto.encode('ReceiveMessageRequest', {
      group: { name: 'G' },
      messageQueue: { topic: { name: 'T' }, id: -1 },
      filterExpression: { expression },
      ...{ batchSize, autoRenew, invisibleDuration: 10_000, longPollingTimeout: 0 },
    })
    const ext = { method: 'ReceiveMessage', clientId: 'c', language }
    const response = this.broker.request({ code: RequestCode.GRPC_CALL_FOR_LEADER, ext, body })
    const messages = []
    for (let at = 0; at < response.body.length;) {
      const start = at + MESSAGE_PREFIX_BYTES
      at = start + response.body.readUInt32BE(at + 1)
      const { message } = proto.decode('ReceiveMessageResponse', response.body.subarray(start, at))
      if (!message?.systemProperties.receiptHandle) continue
      const { messageId, bodyEncoding } = message.systemProperties
      const { plain, stored } = this.sent[messageId]
      assert.ok(message.body.equals(plain ?? stored), `the body of ${messageId}`)
      assert.equal(bodyEncoding, plain ? Encoding.IDENTITY : Encoding.GZIP)
      messages.push(message.systemProperties)
    }
    return { messages, renewed: response.ext.renewed }
  }

  /** Returns how many messages it got. */
  consume() {
    const { messages } = this.receive()
    this.acknowledge(messages)
    return messages.length
  }

  acknowledge(messages) {
    const handles = messages.map(({ receiptHandle }) => receiptHandle)
    if (handles.length > 0) call(this.broker, 'AckMessage', acknowledging(handles))
  }
}

test('bodies, order, attempts and handles do not depend on the thread that encodes', async () => {
  const message = fc.record({
    text: fc.stringMatching(/^[a-z0-9]{1,100}$/),
    key: fc.constantFrom('a', 'b', 'c'),
    queueId: fc.nat(1),
    reconsumeTimes: fc.constantFrom(0, 0, 1, 16, 17),
  })
  const step = fc.record({
    sends: fc.array(fc.tuple(fc.nat(), message), { maxLength: 5 }),
    acknowledgedCount: fc.nat(4),
    laterMs: fc.constantFrom(0, 11_000),
  })
  const wanted = fc.record({
    batchSize: fc.integer({ min: 1, max: 32 }),
    autoRenew: fc.boolean(),
    language: fc.constantFrom('JAVA', 'GO'),
    expression: fc.constantFrom('*', 'A'),
    threads: fc.constantFrom('separate', 'separate', 'separate', 'folded'),
  })
  const scenario = fc.record({
    level: fc.constantFrom('none', 'none', 'queue', 'key'),
    codecs: fc.constantFrom(['none'], ['none', 'zlib', 'zstd', 'lz4', 'gzip'], Object.keys(CODECS)),
    allowedPlainBytes: fc.constantFrom(0, 150, 32 * MIB, 32 * MIB),
    steps: fc.array(step, { minLength: 4, maxLength: 8 }),
    wanted,
  })
  const property = fc.property(scenario, ({ level, codecs, allowedPlainBytes, steps, wanted }) => {
    const [direct, reference] = [true, false].map((isDirect) => {
      const shop = new Shop({ after() {} }, level, wanted)
      shop.broker.port.allowedPlainBytes = allowedPlainBytes
      if (!isDirect) shop.broker.agent.services.pop.popped.send = () => false
      const responses = steps.map(({ sends, acknowledgedCount, laterMs }) => {
        for (const [dice, fields] of sends) shop.send(codecs[dice % codecs.length], fields)
        const received = shop.receive()
        shop.acknowledge(received.messages.slice(0, acknowledgedCount))
        shop.broker.advance(laterMs)
        return received
      })
      shop.broker.close()
      return responses
    })
    assert.deepEqual(direct, reference)
  })
  await fc.assert(property, { numRuns: 25, seed: 1, endOnFailure: true })
})

for (const level of ['queue', 'key']) {
  test(`in ${level} order, the socket's thread encodes every attempt that is left`, (t) => {
    const shop = new Shop(t, level)
    shop.send('none', { reconsumeTimes: 5 })
    const attempts = [1, 2, 3, 4].map(() => {
      const { messages } = shop.receive()
      shop.broker.advance(11_000)
      return messages[0]?.deliveryAttempt
    })
    assert.deepEqual(attempts, [1, 2, 3, undefined])
    assert.deepEqual(shop.broker.port.deliveries, { sent: 3, returned: 0 })
    assert.equal(shop.broker.store.queues.maxOffset('%DLQ%G', 0), 1)
  })
}

test('the core thread neither decompresses, nor encodes ordered messages', (t) => {
  for (const [level, codec, expression] of [
    ['queue', 'none', '*'],
    ['none', 'zlib', '*'],
    ['none', 'zstd', 'A'],
  ]) {
    const shop = new Shop(t, level, { threads: 'folded', expression })
    shop.send(codec)
    assert.deepEqual([shop.consume(), shop.broker.port.deliveries.sent], [1, 0])
  }
})

for (const expression of ['*', 'A']) {
  test(`the socket's thread decompresses within its limits; filter ${expression}`, (t) => {
    const shop = new Shop(t, 'none', { expression })
    const { port } = shop.broker
    const outcomeOf = (...codecs) => {
      Object.assign(port.deliveries, NO_DELIVERIES)
      for (const codec of codecs) shop.send(codec)
      const count = shop.consume()
      return `${count} ${Object.keys(port.deliveries).filter((name) => port.deliveries[name])}`
    }
    assert.equal(outcomeOf('zlib', 'zstd', 'lz4', 'gzip', 'none', 'large'), '6 sent')
    for (const codec of ['corrupt', 'bomb']) {
      assert.equal(outcomeOf('zlib', codec, 'zlib'), '3 returned')
      // The next such body is not decompressed twice.
      assert.equal(outcomeOf(codec), '1 ')
      shop.broker.advance(5_000)
    }
    port.allowedPlainBytes = 'text'.length
    assert.equal(outcomeOf('zlib', 'none'), '2 sent')
    assert.equal(outcomeOf('zlib', 'zlib'), '2 returned')
    shop.broker.advance(5_000)
    port.allowedPlainBytes = 32 * MIB
    assert.equal(outcomeOf('large', 'large'), '1 returned')
  })
}
