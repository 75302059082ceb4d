import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InjectedDefect } from '@ringledger/base'
import { encodeCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { BrokerPort } from '../shared/broker-port.ts'
import { PORT_RING_BYTES, requestLimitBytes } from '../shared/core-port-frames.ts'
import type { ClientConnection } from './client-connection.ts'
import { ClientGate } from './client-gate.ts'
import { FakeConnection } from './connection-fake.ts'
import { testMemory } from './memory-fake.ts'
import { RequestForwarder } from './request-forwarder.ts'

const LIMIT_BYTES = requestLimitBytes({ maxMessageSize: 4 * 1024 * 1024 })

function setUp() {
  const toBroker = SpscRing.allocate(PORT_RING_BYTES)
  const brokerPort = new BrokerPort({
    fromBroker: new SpscRing(SpscRing.allocate(4096)),
    toBroker: new SpscRing(toBroker),
    brokerBell: new Doorbell(Doorbell.allocate()),
  })
  const sends = {
    serving: false,
    holding: false,
    isFull: false,
    take: (_connection: ClientConnection, _buffer: Buffer, start: number) => start,
    canRetry: () => !sends.isFull,
  }
  const connections = new Map<number, ClientConnection>()
  const gate = new ClientGate({
    brokerPort,
    sends,
    forwarder: new RequestForwarder({
      connections,
      memory: testMemory().requests,
      touch: () => {},
    }),
    connections,
    packer: undefined,
    requestLimitBytes: LIMIT_BYTES,
    touch: () => {},
    log: () => {},
  })
  const client = new FakeConnection(5)
  gate.onOpen(client)
  const atBroker = new SpscRing(toBroker)
  const brokerReads = (): number => {
    brokerPort.flush(false)
    return atBroker.drain(() => {})
  }
  return { gate, sends, client, connections, brokerReads }
}

const request = encodeCommand({ code: 34, opaque: 9, body: Buffer.alloc(100_000) })

test('a frame that meets a full ring stays with its connection until there is capacity', () => {
  const { gate, client, brokerReads } = setUp()
  const offer = (): boolean => gate.onFrame(client, request, 0, request.length)
  let taken = 0
  while (offer()) taken += 1
  assert.ok(taken > 10)
  for (let turns = 0; turns < 3; turns++) gate.flush()
  assert.equal(client.resumed, 0)
  brokerReads()
  gate.flush()
  assert.equal(client.resumed, 1)
  gate.flush()
  assert.equal(client.resumed, 1)
  assert.ok(offer())
})

test('a send that meets a full ring waits for the core thread, other requests do not', () => {
  const { gate, sends, client, brokerReads } = setUp()
  brokerReads()
  const send = encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: 1 })
  sends.isFull = true
  assert.equal(gate.onFrame(client, send, 0, send.length), false)
  assert.ok(gate.onFrame(client, request, 0, request.length))
  assert.equal(brokerReads(), 1)
  gate.flush()
  assert.equal(client.resumed, 0)
  sends.isFull = false
  gate.flush()
  assert.equal(client.resumed, 1)
})

test('leader-only requests wait during an election, other requests do not', () => {
  const { gate, sends, client, brokerReads } = setUp()
  brokerReads()
  sends.holding = true
  const offer = (code: number): boolean => {
    const frame = encodeCommand({ code, opaque: 1 })
    return gate.onFrame(client, frame, 0, frame.length)
  }
  const forLeader = [
    RequestCode.CONSUMER_SEND_MSG_BACK,
    // Delayed messages and batches, which are not on the fast path.
    RequestCode.SEND_MESSAGE_V2,
    RequestCode.SEND_BATCH_MESSAGE,
    RequestCode.UPDATE_AND_CREATE_TOPIC,
  ]
  for (const code of forLeader) assert.equal(offer(code), false, `request ${code}`)
  gate.flush()
  assert.equal(client.resumed, 0)
  assert.ok(offer(RequestCode.HEART_BEAT))
  assert.equal(brokerReads(), 1)
  sends.holding = false
  gate.flush()
  assert.equal(client.resumed, 1)
  assert.ok(offer(RequestCode.CONSUMER_SEND_MSG_BACK))
  assert.equal(brokerReads(), 1)
})

test('a returned send waits for the next leader, and later sends wait behind it', () => {
  const { gate, sends, client, brokerReads } = setUp()
  const send = encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: 1 })
  brokerReads()
  sends.holding = true
  gate.onReturnedSend(client.id, send)
  gate.onReturnedSend(client.id + 1, send)
  gate.flush()
  assert.equal(brokerReads(), 0)
  sends.holding = false
  assert.equal(gate.onFrame(client, send, 0, send.length), false)
  gate.flush()
  assert.equal(brokerReads(), 1, 'the send of the closed connection is dropped')
  assert.equal(client.resumed, 1)
  assert.ok(gate.onFrame(client, send, 0, send.length))
})

test('a send waits in its socket until the leader is reached, or another one is named', () => {
  const { gate, client, brokerReads } = setUp()
  brokerReads()
  const frame = encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: 1 })
  const offer = (): boolean => gate.onFrame(client, frame, 0, frame.length)
  // Nobody is there.
  gate.onForwardingTarget('127.0.0.1:1', 'all')
  assert.equal(offer(), false)
  gate.flush()
  assert.equal(client.resumed, 0)
  gate.onForwardingTarget('', 'all')
  gate.flush()
  assert.equal(client.resumed, 1)
  assert.ok(offer())
  assert.equal(brokerReads(), 1)
})

test('a frame over the limit is rejected, and its connection stays open', () => {
  const { gate, client, brokerReads } = setUp()
  brokerReads()
  const body = Buffer.alloc(LIMIT_BYTES)
  const large = encodeCommand({ code: 34, opaque: 9, body })
  assert.ok(gate.onFrame(client, large, 0, large.length))
  assert.equal(client.outbox.frames[0]?.code, ResponseCode.MESSAGE_ILLEGAL)
  assert.equal(client.closeReason, '')
  assert.equal(brokerReads(), 0)
})

test('a connection for which the ring has no capacity is closed and never reported', () => {
  const { gate, connections, brokerReads } = setUp()
  let id = 6
  for (;;) {
    const next = new FakeConnection(id)
    gate.onOpen(next)
    if (next.closeReason !== '') {
      gate.onClose(next)
      break
    }
    id += 1
  }
  assert.ok(!connections.has(id))
  const announced = connections.size
  assert.equal(brokerReads(), announced)
  const other = new FakeConnection(id + 1)
  gate.onOpen(other)
  assert.equal(other.closeReason, '')
})

test('a leader forwards what its clients send while they learn of its group, and nothing else', () => {
  const { gate, sends, client, brokerReads } = setUp()
  brokerReads()
  sends.serving = true
  sends.take = (_connection, _buffer, _start, end) => end
  const offer = (code: number, method = ''): boolean => {
    const frame = encodeCommand({ code, opaque: 1, ext: { method } })
    return gate.onFrame(client, frame, 0, frame.length)
  }
  const send = encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, opaque: 1 })
  const isTaken = (): boolean => gate.onFrames(client, send, 0, send.length) === send.length
  assert.ok(isTaken())
  // Nobody is there, so what is to be forwarded waits.
  gate.onForwardingTarget('127.0.0.1:1', 'sends and members')
  assert.ok(!isTaken())
  assert.ok(!offer(RequestCode.SEND_MESSAGE_V2))
  assert.ok(!offer(RequestCode.END_TRANSACTION))
  assert.ok(!offer(RequestCode.GRPC_CALL_FOR_LEADER, 'SendMessage'))
  assert.ok(!offer(RequestCode.GET_CONSUMER_LIST_BY_GROUP))
  assert.ok(offer(RequestCode.GRPC_CALL_FOR_LEADER, 'ReceiveMessage'))
  assert.ok(offer(RequestCode.CONSUMER_SEND_MSG_BACK))
  gate.onForwardingTarget('127.0.0.1:1', 'members')
  assert.ok(isTaken())
  assert.ok(!offer(RequestCode.GET_CONSUMER_LIST_BY_GROUP))
  gate.onForwardingTarget('', 'members')
  assert.ok(offer(RequestCode.GET_CONSUMER_LIST_BY_GROUP))
})

test('the broker hears late of a closed connection in whose name requests are still made', () => {
  const { gate, client, connections, brokerReads } = setUp()
  brokerReads()
  Object.assign(client, { lingers: true })
  gate.onClose(client)
  assert.deepEqual([connections.size, brokerReads()], [1, 0])
  Object.assign(client, { lingers: false })
  gate.onClose(client)
  assert.deepEqual([connections.size, brokerReads()], [0, 1])
})

test('a frame that its connection takes back goes nowhere, and the connection is resumed', () => {
  const { gate, client, brokerReads } = setUp()
  brokerReads()
  client.takeBack = () => true
  gate.leave(client, request, 0, request.length)
  assert.equal(brokerReads(), 0)
  gate.flush()
  assert.equal(client.resumed, 1)
})

test('gRPC calls go in records unless they may be held or forwarded, and wait for a full ring', () => {
  const { gate, sends, client, brokerReads } = setUp()
  assert.ok(gate.takesCalls)
  gate.onForwardingTarget('127.0.0.1:1', 'all')
  assert.ok(!gate.takesCalls)
  gate.onForwardingTarget('', 'all')
  sends.holding = true
  assert.ok(!gate.takesCalls)
  sends.holding = false
  while (gate.onCalls(client, request, request.length)) gate.flush()
  gate.flush()
  assert.equal(client.resumed, 0)
  brokerReads()
  gate.flush()
  assert.equal(client.resumed, 1)
})

test('an exception on the way to the broker thread costs only that connection', (t) => {
  const { gate, client, brokerReads } = setUp()
  const other = new FakeConnection(6)
  gate.onOpen(other)
  brokerReads()
  const inject = () => {
    throw new InjectedDefect('planned')
  }
  t.mock.method(BrokerPort.prototype, 'request', inject, { times: 1 })
  for (const one of [client, other]) gate.leave(one, request, 0, request.length)
  assert.deepEqual([client.closeReason, other.closeReason, brokerReads()], ['planned', '', 1])
})
