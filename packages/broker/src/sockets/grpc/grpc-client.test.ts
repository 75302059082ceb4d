import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { InjectedDefect } from '@ringledger/base'
import { Fields, MessageWriter, prefixed } from '@ringledger/grpc'
import {
  decodeCommand,
  encodeBinaryCommand,
  encodeCommand,
  RequestCode,
  versionName,
} from '@ringledger/protocol'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { languageOf, versionOf } from '../../shared/grpc/client-release.ts'
import { FakeConnection } from '../connection-fake.ts'
import { testMemory } from '../memory-fake.ts'
import { GrpcClient } from './grpc-client.ts'
import { grpcLimits } from './grpc-limits.ts'

const SERVICE = '/apache.rocketmq.v2.MessagingService/'

/** A client, and the requests that its calls become. */
function setUp(t, access?) {
  const [near, far] = duplexPair()
  const connection = new FakeConnection(5)
  const arrivals = new EventTarget()
  const requests = []
  const gate = {
    onClose: () => {},
    onFrames: (_client, frames, start, end) => {
      for (let at = start; at < end;) {
        const next = at + 4 + frames.readInt32BE(at)
        requests.push(decodeCommand(Buffer.from(frames.subarray(at, next))))
        at = next
      }
      arrivals.dispatchEvent(new Event('request'))
      return end
    },
  }
  const limits = grpcLimits({ maxMessageSize: 1_000, access }, testMemory())
  const client = new GrpcClient(connection, gate, limits)
  const flush = () => {
    const { outbox } = connection
    far.write(Buffer.from(outbox.bytes.subarray(0, outbox.usedBytes)))
    outbox.usedBytes = 0
  }
  flush()
  let rest = Buffer.alloc(0)
  far.on('data', (chunk) => {
    const bytes = Buffer.concat([rest, chunk])
    rest = bytes.subarray(client.take(bytes, 0, bytes.length))
    flush()
  })
  const session = connect('http://test', { createConnection: () => near })
  t.after(() => session.destroy())
  const call = (method, message, more = {}) => {
    const headers = { ':method': 'POST', ':path': `${SERVICE}${method}`, 'x-mq-client-id': 'me' }
    const stream = session.request({ ...headers, ...more })
    stream.on('error', () => {})
    stream.write(prefixed(message).fill(Number('grpc-encoding' in more), 0, 1))
    return stream
  }
  const requestAt = async (place) => {
    while (requests.length <= place) await once(arrivals, 'request')
    return requests[place]
  }
  const admit = ({ opaque }) => client.outbox.write(encodeCommand({ code: 0, opaque, flag: 1 }))
  return { admit, client, call, requestAt, flush, limits }
}

function named(writer, field, name) {
  const from = writer.sizeBytes
  return writer.text(2, name).wrap(field, from)
}

test('tools see the language and the release of a client', () => {
  const seen = (language, release) => `${languageOf(language)} ${versionName(versionOf(release))}`
  assert.equal(seen('JAVA', '5.0.8'), 'JAVA V5_0_8')
  assert.equal(seen('HTTP', '1.0.8'), 'NODE_JS V5_0_0')
  assert.equal(seen('PYTHON', 'v5.1.2'), 'PYTHON V5_1_2')
  assert.equal(seen(undefined, undefined), 'OTHER V5_0_0')
})

test('messages for a cancelled call go to other consumers', async (t) => {
  const { client, call, requestAt } = setUp(t)
  const stream = call('ReceiveMessage', named(new MessageWriter().begin(), 1, 'G').finish())
  const receive = await requestAt(0)
  stream.close()
  const cancel = await requestAt(1)
  assert.equal(cancel.ext.method, 'Cancel')
  assert.equal(cancel.ext.callName, receive.ext.callName)
  assert.equal(cancel.code, RequestCode.GRPC_CALL_FOR_LEADER, 'the leader has the call')

  const writer = new MessageWriter().begin().text(12, 'the handle').wrap(3, 0)
  const body = prefixed(named(writer, 1, 'T').wrap(2, 0).finish())
  client.outbox.write(encodeCommand({ code: 0, opaque: receive.opaque, flag: 1, body }))
  const change = await requestAt(2)
  assert.equal(change.ext.method, 'ChangeInvisibleDuration')
  const fields = new Fields(change.body, 0, change.body.length)
  while (fields.next()) if (fields.number === 3) assert.equal(fields.text(), 'the handle')
})

for (const isClosed of [false, true]) {
  const what = isClosed ? 'a connection that its client closes' : 'a stop'
  test(`${what} waits to release the messages of a receive that it has ended`, async (t) => {
    const { client, call, requestAt } = setUp(t)
    call('ReceiveMessage', named(new MessageWriter().begin(), 1, 'G').finish())
    const receive = await requestAt(0)
    client.prepareClose()
    assert.equal((await requestAt(1)).ext.method, 'Cancel')
    if (isClosed) client.closed()
    assert.deepEqual([client.mayClose, client.lingers], [false, isClosed])

    const writer = new MessageWriter().begin().text(12, 'the handle').wrap(3, 0)
    const body = prefixed(named(writer, 1, 'T').wrap(2, 0).finish())
    client.outbox.write(encodeCommand({ code: 0, opaque: receive.opaque, flag: 1, body }))
    const { ext, opaque } = await requestAt(2)
    assert.deepEqual([ext.method, client.mayClose], ['ChangeInvisibleDuration', false])
    client.outbox.write(encodeCommand({ code: 1, opaque, flag: 1 }))
    assert.deepEqual([client.mayClose, client.lingers], [true, false])
  })
}

test('a client that has ended gets the responses for which it waits', async (t) => {
  const { admit, call, requestAt, flush } = setUp(t)
  const stream = call('ReceiveMessage', named(new MessageWriter().begin(), 1, 'G').finish())
  const receive = await requestAt(0)
  call('NotifyClientTermination', new MessageWriter().begin().finish())
  admit(await requestAt(1))
  const cancel = await requestAt(2)
  assert.deepEqual([cancel.ext.method, cancel.ext.callName], ['Cancel', receive.ext.callName])
  flush()
  const [response] = await once(stream, 'data')
  assert.equal(resultIn(response).code, 40_401)
})

test('a client hears from the leader, through a follower, that it has lost a lite topic', async (t) => {
  const { admit, client, call, requestAt, flush } = setUp(t)
  const stream = call('Telemetry', new MessageWriter().begin().finish())
  admit(await requestAt(0))
  const code = RequestCode.NOTIFY_UNSUBSCRIBE_LITE
  for (const clientId of ['another', 'me']) {
    client.onLeaderRequest({ code, ext: { clientId, liteTopic: `of ${clientId}` } })
  }
  flush()
  const [response] = await once(stream, 'data')
  assert.equal(response.toString('latin1', 9), 'of me')
})

function sendRequest(id) {
  const writer = new MessageWriter().begin().text(4, 'hello')
  const system = writer.sizeBytes
  return Buffer.from(named(writer.text(3, id).wrap(3, system), 1, 'T').wrap(1, 0).finish())
}

/** Status and id in a `SendMessageResponse`. */
function resultIn(response) {
  const fields = new Fields(response, 5, response.length)
  const result = {}
  while (fields.next()) {
    const inner = fields.inside()
    while (inner.next()) {
      if (fields.number === 1 && inner.number === 1) result.code = inner.value
      if (fields.number === 2 && inner.number === 2) result.id = inner.text()
      if (fields.number === 2 && inner.number === 4) result.offset = inner.value
    }
  }
  return result
}

test('a send gets its response, in whatever form the broker encodes it', async (t) => {
  const { client, call, requestAt, flush, limits } = setUp(t)
  limits.sends.topics.set('T', 1)
  const ext = { queueId: 3, msgId: '7F', queueOffset: 300, transactionId: 'one' }
  const responses = [
    // As the fast path writes it, and as the broker thread does.
    `{"code":0,"flag":1,"language":"JAVA","opaque":OPAQUE,"extFields":${JSON.stringify({ ...ext, queueId: '3', queueOffset: '300' })}}`,
    undefined,
  ]
  for (const [place, words] of responses.entries()) {
    const stream = call('SendMessage', sendRequest('one'))
    const { code, opaque } = await requestAt(place)
    assert.equal(code, RequestCode.SEND_MESSAGE_V2)
    const frame = encodeCommand({ code: 0, opaque, flag: 1, ext })
    const header = Buffer.from(words?.replace('OPAQUE', String(opaque)) ?? '')
    const head = Buffer.alloc(8)
    head.writeInt32BE(4 + header.length, 0)
    head.writeInt32BE(header.length, 4)
    client.outbox.write(words === undefined ? frame : Buffer.concat([head, header]))
    flush()
    const [response] = await once(stream, 'data')
    assert.deepEqual(resultIn(response), { code: 20_000, id: 'one', offset: 300 })
  }
})

test('after a rejected send, the broker thread looks at the next one to that topic', async (t) => {
  const { client, call, requestAt, flush, limits } = setUp(t)
  limits.sends.topics.set('T', 1)
  const stream = call('SendMessage', sendRequest('one'))
  const { opaque } = await requestAt(0)
  client.outbox.write(encodeCommand({ code: 17, opaque, flag: 1, remark: 'no such topic' }))
  flush()
  const [response] = await once(stream, 'data')
  assert.equal(resultIn(response).code, 40_402)
  call('SendMessage', sendRequest('two'))
  assert.equal((await requestAt(1)).ext.method, 'SendMessage')
})

test('a request may be compressed with gzip, up to the same size as others', async (t) => {
  const { call, requestAt } = setUp(t)
  const gzip = { 'grpc-encoding': 'gzip' }
  call('SendMessage', gzipSync(sendRequest('one')), gzip)
  assert.deepEqual((await requestAt(0)).body, sendRequest('one'))
  const [tooLarge] = await once(call('SendMessage', gzipSync(Buffer.alloc(1e6)), gzip), 'data')
  assert.equal(resultIn(tooLarge).code, 41_301)
  const statusOf = async (stream) => (await once(stream, 'response'))[0]['grpc-status']
  assert.equal(await statusOf(call('SendMessage', Buffer.from('no gzip'), gzip)), '13')
  assert.equal(await statusOf(call('SendMessage', Buffer.of(1), { 'grpc-encoding': 'br' })), '12')
})

test('a body above the limit does not take the fast path, which has no status for it', async (t) => {
  const { call, requestAt, limits } = setUp(t)
  limits.sends.topics.set('T', 1)
  const message = { topic: { name: 'T' }, systemProperties: { messageId: 'id' } }
  const messages = [{ ...message, body: Buffer.alloc(1_001) }]
  call('SendMessage', proto.encode('SendMessageRequest', { messages }))
  assert.equal((await requestAt(0)).ext.method, 'SendMessage')
})

test('a signed send that the fast path leaves is handled as the original call', async (t) => {
  const { client, call, requestAt, flush, limits } = setUp(t, { authenticationEnabled: true })
  limits.sends.topics.set('T', 1)
  const authorization = `MQv2-HMAC-SHA1 Credential=shop, SignedHeaders=x, Signature=${'A'.repeat(40)}`
  const stream = call('SendMessage', sendRequest('one'), { authorization, 'x-mq-date-time': 'now' })
  const translated = await requestAt(0)
  assert.deepEqual([translated.code, translated.ext.AccessKey], [310, 'shop'])
  const frame = encodeBinaryCommand(translated)
  assert.ok(client.takeBack(frame, 0, frame.length))
  client.onReadEnd()
  const { code, opaque, ext, body } = await requestAt(1)
  assert.deepEqual(
    [code, ext.authorization, ext.dateTime, body],
    [RequestCode.GRPC_CALL_FOR_LEADER, authorization, 'now', sendRequest('one')],
  )
  client.outbox.write(encodeCommand({ code: 16, opaque, flag: 1 }))
  flush()
  assert.equal(resultIn((await once(stream, 'data'))[0]).code, 40_300)
  call('SendMessage', sendRequest('unsigned'))
  assert.equal((await requestAt(2)).ext.method, 'SendMessage')
})

test('an exception within a read leaves no send for the next client of the thread', async (t) => {
  const { client, call, limits } = setUp(t)
  const { sends } = limits
  sends.topics.set('T', 1)
  const [add, take] = [sends.add.bind(sends), client.take.bind(client)]
  sends.add = (...send) => {
    add(...send)
    throw new InjectedDefect(`with ${Math.sign(sends.usedBytes)} send`)
  }
  const thrown = Promise.withResolvers()
  client.take = (bytes, start, end) => {
    try {
      return take(bytes, start, end)
    } catch (error) {
      thrown.resolve(error.message)
      return end
    }
  }
  call('SendMessage', sendRequest('id')).end()
  assert.deepEqual([await thrown.promise, sends.usedBytes], ['with 1 send', 0])
})

test('an exception while a response is translated fails that connection', async (t) => {
  const { admit, call, client, limits, requestAt } = setUp(t)
  call('Heartbeat', new MessageWriter().begin().finish()).end()
  const request = await requestAt(0)
  const fail = t.mock.method(client, 'fail')
  limits.sessions.find = () => {
    throw new InjectedDefect('planned')
  }
  admit(request)
  assert.equal(fail.mock.callCount(), 1)
})
