import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { MESSAGE_PREFIX_BYTES } from '@ringledger/grpc'
import {
  decodeCommand,
  decodeMessage,
  ENTRY_HEADER_BYTES,
  parseProperties,
  RequestCode,
} from '@ringledger/protocol'
import * as fc from 'fast-check'
import { proto } from '../../../grpc/src/rocketmq/schema.ts'
import { queueOfKey } from '../service/grpc/broker-groups.ts'
import { grpcLeader } from '../service/grpc/grpc-client-fake.ts'
import { Hop } from '../shared/grpc/call-header.ts'
import { MessageType } from '../shared/grpc/message-types.ts'
import { readMessage } from '../shared/grpc/sent-messages.ts'
import { originalRequest, SendSignature } from '../sockets/grpc/carried-calls.ts'
import { PlainSends } from '../sockets/grpc/plain-sends.ts'
import { SendOrder } from '../sockets/grpc/send-order.ts'
import { sendResponse } from '../sockets/grpc/stored-response.ts'
import { SendWorld, topicOf } from './bulk-world-fake.ts'
import { NOW_MS } from './sends-fake.ts'

const TOPIC = { ...topicOf('T', 4), keyRoute: { queueCount: 8, firstQueue: 0 } }
const STAMPS = { MSG_REGION: 'DefaultRegion', TRACE_ON: 'true', CLUSTER: 'DefaultCluster' }
const DIGEST = createHmac('sha1', 'secret').update('now').digest('hex')
const AUTHORIZATION = `MQv2-HMAC-SHA1 Credential=shop, SignedHeaders=x, Signature=${DIGEST}`

function requestOf(...all: object[]): Buffer {
  const messages = all.map((more, at) => ({
    topic: { name: 'T' },
    systemProperties: { messageId: `id-${at}`, bornTimestamp: NOW_MS - at, ...more },
    body: Buffer.from(`body-${at}`),
  }))
  return Buffer.from(proto.encode('SendMessageRequest', { messages }))
}

function worldOf(topic = {}, options = {}): SendWorld {
  const world = new SendWorld({ nowMs: NOW_MS, isGrpc: true, ...options })
  world.publish({ ...TOPIC, ...topic })
  world.grant(1, 'shop', 'secret', ['T'])
  return world
}

/** What the module has stored and responded; undefined if it has left the call unchanged. */
function send(world: SendWorld, request: Buffer, callId = 1, order?: SendOrder) {
  const sends = new PlainSends(1_000, 'broker-a')
  sends.topics.set('T', 8)
  const header = (name: string) => (name === 'authorization' ? AUTHORIZATION : 'now')
  const signature = world.grants && new SendSignature().fieldsOf({ header })
  const translated = sends.add(request, 0, request.length, callId, signature, order)
  assert.ok(translated)
  let position = world.log.endPosition
  world.receive(1, sends.bytes.subarray(0, sends.usedBytes))
  for (const left of world.left.splice(0)) {
    assert.deepEqual(originalRequest(left, 0, left.length), request)
    assert.equal(world.log.endPosition, position)
    return undefined
  }
  const messages = []
  while (position < world.log.endPosition) {
    const at = world.arena.offsetOf(position) + ENTRY_HEADER_BYTES
    messages.push(decodeMessage(world.arena.bytes, at))
    position += ENTRY_HEADER_BYTES + world.arena.bytes.readInt32BE(at)
  }
  const outbox = world.outboxes.get(1)
  outbox.used = 0
  world.commit()
  const response = sendResponse(decodeCommand(outbox.bytes.subarray(0, outbox.used)), translated)
  return {
    messages,
    ...proto.decode('SendMessageResponse', response.subarray(MESSAGE_PREFIX_BYTES)),
  }
}

const text = fc.string({ unit: fc.constantFrom(...'az09-ü订😀'), minLength: 1 })

test('the module gives a key the queue that the broker thread gives it, or leaves it', async () => {
  const world = worldOf()
  let taken = 0
  await fc.assert(
    fc.property(text, fc.nat(12), fc.nat(12), (messageGroup, before, after) => {
      world.publish({ ...TOPIC, keyRoute: { queueCount: before + 8 + after, firstQueue: before } })
      const groups = [before, 8, after].map((writeQueueNums) => ({ writeQueueNums }))
      const { group, queueId } = queueOfKey(messageGroup, groups)
      const stored = send(world, requestOf({ messageGroup }))?.messages[0]
      assert.equal(stored?.queueId, group === groups[1] ? queueId : undefined)
      if (stored !== undefined) taken += 1
    }),
    { seed: 1, numRuns: 1_000 },
  )
  assert.ok(taken > 300)
})

test('each message of a call is stored as if it were sent alone, and all in one queue', async () => {
  const message = fc.record({ tag: text, keys: fc.array(text), bodyEncoding: fc.nat(2) })
  const calls = fc.array(message, { minLength: 1, maxLength: 5 })
  for (const world of [worldOf(), worldOf({}, { isProtected: true })]) {
    const check = (all: object[], messageGroup: string | undefined): void => {
      const request = requestOf(...all.map((one) => ({ ...one, messageGroup })))
      const sent = proto.decode('SendMessageRequest', request).messages.map(readMessage)
      const { messages, entries } = send(world, request)
      assert.deepEqual([messages.length, entries.length], [sent.length, sent.length])
      for (const [at, { id, properties, bornMs, sysFlag, body }] of sent.entries()) {
        const stored = messages[at]
        assert.deepEqual(
          parseProperties(stored.propertiesText),
          new Map([...properties, ...Object.entries(STAMPS)]),
        )
        assert.deepEqual(
          [stored.bornTimestampMs, stored.sysFlag, stored.flag, stored.body, stored.queueId],
          [bornMs, sysFlag, 0, body, messages[0].queueId],
        )
        assert.deepEqual([entries[at].messageId, entries[at].offset], [id, stored.queueOffset])
      }
    }
    await fc.assert(fc.property(calls, fc.option(text, { nil: undefined, freq: 2 }), check), {
      seed: 2,
    })
  }
})

test('a half message gets the transaction id that finds it', () => {
  const world = worldOf()
  for (const queueOffset of [0, 1]) {
    const { messages, entries } = send(world, requestOf({ messageType: MessageType.TRANSACTION }))
    const [{ topic, physicalOffset }] = messages
    assert.equal(topic, 'RMQ_SYS_TRANS_HALF_TOPIC')
    assert.equal(entries[0].transactionId, `id-0|broker-a:${queueOffset}:${physicalOffset}`)
  }
})

test('what the module cannot decide reaches the broker thread as the original call', () => {
  const keyed = requestOf({ messageGroup: 'key' })
  for (const keyRoute of [undefined, { queueCount: 2 ** 15, firstQueue: 0 }]) {
    assert.equal(send(worldOf({ keyRoute }), keyed), undefined)
  }
  for (const request of [keyed, Buffer.concat([keyed, keyed])]) {
    assert.equal(send(worldOf({}, { isGrpc: false }), request), undefined)
  }
  const deduplicated = worldOf({ onceHash: 7 })
  assert.ok(send(deduplicated, keyed))
  for (const request of [
    keyed,
    requestOf({}, {}),
    requestOf({ messageType: MessageType.TRANSACTION }),
  ]) {
    assert.equal(send(deduplicated, request), undefined)
  }
})

test('a send does not overtake an open one of its key that the broker thread has', () => {
  for (const isProtected of [false, true]) {
    const world = worldOf({ keyRoute: undefined }, { isProtected })
    const open = new Set<number>()
    const order = new SendOrder((callId) => open.has(callId))
    const isTaken = (callId: number, messageGroup: string): boolean => {
      open.add(callId)
      return send(world, requestOf({ messageGroup }), callId, order) !== undefined
    }
    assert.equal(isTaken(1, 'a'), false)
    world.publish(TOPIC)
    assert.deepEqual([isTaken(3, 'a'), isTaken(5, 'b'), isTaken(7, 'b')], [false, true, true])
    open.delete(1)
    assert.equal(isTaken(9, 'a'), false)
    open.clear()
    assert.equal(isTaken(11, 'a'), true)
    open.add(13)
    order.addUntranslated(13)
    assert.equal(isTaken(15, 'c'), false, 'the untranslated call may have this key')
    open.delete(13)
    assert.deepEqual([isTaken(17, 'c'), isTaken(19, 'a')], [false, true])
  }
})

test('the core thread has a key route only while the broker thread would use the same', (t) => {
  const broker = grpcLeader(t, { brokerName: 'b', nameServers: ['names:9876'] })
  const published = () => broker.port.published.get('T').keyRoute
  const sendKey = () => {
    const ext = { method: 'SendMessage', hop: Hop.FIRST }
    broker.post({
      code: RequestCode.GRPC_CALL_FOR_LEADER,
      ext,
      body: requestOf({ messageGroup: 'key' }),
    })
    broker.run()
    return published()
  }
  const onRoute = (queues: object, down = {}) => {
    const route = Object.entries(queues).map(([name, writeQueueNums]) => [
      name,
      { writeQueueNums, perm: 6, members: [`${name}:1`] },
    ])
    const absent = new Map([['T', new Map(Object.entries(down))]])
    broker.agent.context.clusterRoutes.onClusterResponses({
      routes: new Map([['T', new Map(route)]]),
      absent,
    })
    broker.run()
    return published()
  }
  assert.equal(sendKey(), undefined)
  assert.deepEqual(onRoute({ a: 3, b: 2 }), { queueCount: 5, firstQueue: 3 })
  assert.ok(onRoute({ a: 3, b: 2 }), 'a refresh without a change keeps it')
  assert.equal(onRoute({ b: 2, c: 4 }, { a: 3 }), undefined)
  assert.deepEqual(sendKey(), { queueCount: 9, firstQueue: 3 })
  const ext = {
    topic: 'T',
    readQueueNums: '3',
    writeQueueNums: '2',
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
  }
  broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
  assert.equal(sendKey(), undefined, 'the route is older than the change of the topic')
  assert.equal(onRoute({ b: 2 }, { a: undefined }), undefined, 'some queues are unknown')
  onRoute({ b: 2 })
  assert.deepEqual(sendKey(), { queueCount: 2, firstQueue: 0 })
  broker.clock.advance(60_000)
  broker.run()
  const { clusterRoutes } = broker.agent.context
  const onKeyRoute = t.mock.fn()
  clusterRoutes.findForKey('T', onKeyRoute)
  const [cached] = onKeyRoute.mock.calls[0].arguments
  assert.ok(cached && published(), 'both paths keep the route while no name server responds')
  broker.clock.advance(120_000)
  broker.run()
  assert.equal(published(), undefined, 'nobody refreshes the route')
})
