import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { decodeCommand } from '@ringledger/protocol'
import {
  CallRecordReader,
  MAX_HEADERS_LENGTH,
  MAX_MESSAGE_BYTES,
  METHODS,
} from '../../shared/grpc/call-records.ts'
import { FakeConnection } from '../connection-fake.ts'
import { ClientHeaders } from './client-headers.ts'
import { commandOf, RequestQueue } from './request-queue.ts'

const HEADERS = {
  'x-mq-client-id': 'shop@1',
  'x-mq-language': 'GOLANG',
  'x-mq-client-version': '5.1.2',
  'x-mq-date-time': 'now',
  authorization: 'MQv2-HMAC-SHA1 Credential=shop, Signature=0A',
}

const callWith = (headers) => ({ header: (name) => headers[name] })

function setUp(hasCapacity: () => boolean) {
  const reader = new CallRecordReader()
  const [arrived, recordSizes] = [[], []]
  const note = ({ code, ext, language, version }, opaque, body) => {
    arrived.push({ code, ext, language, version, opaque, body: Buffer.from(body) })
  }
  const gate = {
    takesCalls: true,
    onFrames: (_client, _frames, start) => start,
    onFrame: (_client, frames, start, end) => {
      if (!hasCapacity()) return false
      const command = decodeCommand(frames.subarray(start, end))
      note(command, command.opaque, command.body)
      return true
    },
    onCalls: (_client, record, sizeBytes) => {
      assert.ok(gate.takesCalls)
      if (!hasCapacity()) return false
      reader.read(record, 0, sizeBytes, note)
      recordSizes.push(sizeBytes)
      return true
    },
  }
  return { queue: new RequestQueue(new FakeConnection(1), gate), gate, arrived, recordSizes }
}

test('calls arrive in order and with their own headers, through full rings and failovers', () => {
  const random = seededRandom(1)
  const oneOf = (choices) => choices[Math.floor(random() * choices.length)]
  const { queue, gate, arrived, recordSizes } = setUp(() => random() < 0.7)
  const clients = [
    HEADERS,
    { ...HEADERS, authorization: 'of another user: "é"' },
    {},
    { authorization: '\x01'.repeat(MAX_HEADERS_LENGTH) },
    { authorization: 'x'.repeat(30_000) },
  ].map((headers) => new ClientHeaders(callWith(headers)))
  const expected = []
  let [client] = clients
  for (let opaque = 0; opaque < 2_000; opaque += 2) {
    if (random() < 0.3) client = oneOf(clients)
    const sizeBytes = oneOf([0, 1, 100, 100, 16_000, MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES + 1])
    const method = oneOf([...METHODS, 'Heartbeat'])
    const fields = oneOf([undefined, { callName: String(opaque) }])
    const call = { opaque, method, client, fields, message: Buffer.alloc(sizeBytes, opaque) }
    queue.add(call)
    expected.push({ ...commandOf(call), opaque })
    gate.takesCalls = random() < 0.8
    if (random() < 0.4) assert.equal(queue.offerAll(), arrived.length === expected.length)
  }
  while (!queue.offerAll()) assert.ok(queue.sizeBytes > 0)
  assert.deepEqual(arrived, expected)
  assert.equal(queue.sizeBytes, 0)
  assert.ok(recordSizes.length > 100)
})

test('the calls of a read share a record, and only the first record has the headers', () => {
  const { queue, recordSizes } = setUp(() => true)
  const client = new ClientHeaders(callWith(HEADERS))
  for (let opaque = 1; opaque <= 64; opaque++) {
    queue.add({ opaque, method: 'AckMessage', client, message: Buffer.alloc(100) })
    if (opaque % 32 === 0) queue.offerAll()
  }
  assert.deepEqual(recordSizes, [32 * 113 + JSON.stringify(client.fields).length, 32 * 113])
})

test('a call does not share the headers of another one if any of them differs', () => {
  const client = new ClientHeaders(callWith(HEADERS))
  assert.ok(client.areOf(callWith({ ...HEADERS, 'x-mq-request-id': '7' })))
  for (const name of Object.keys(HEADERS)) {
    for (const value of ['other', '', undefined]) {
      assert.ok(!client.areOf(callWith({ ...HEADERS, [name]: value })), name)
    }
  }
})
