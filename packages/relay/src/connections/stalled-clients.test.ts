/** Clients that stall while they hold a relay's memory, on fake sockets and in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommand, RESPONSE_FLAG, RequestCode } from '@ringledger/protocol'
import { STUCK_MEMORY_MS } from '../../../network/src/group/timetable.ts'
import { DialQueue } from './dial-queue.ts'
import { MAX_CONNECTION_BYTES, MemoryPool } from './relay-memory.ts'
import { RelayedConnection } from './relayed-connection.ts'
import { FakeSocket } from './socket-fake.ts'

const TICK_MS = 50
const turn = () => new Promise((resolve) => setImmediate(resolve))
const frameOf = (code, flag, sizeBytes) =>
  encodeCommand({ code, flag, opaque: 1, body: Buffer.alloc(sizeBytes) })
const [SMALL, LARGE] = [200_000, 3_900_000].map((size) => frameOf(0, RESPONSE_FLAG, size))
const LARGE_SEND = frameOf(RequestCode.SEND_MESSAGE_V2, 0, 3_900_000)

function relay() {
  const world = { nowMs: 0, clients: [] }
  const nowMs = () => world.nowMs
  const target = { host: 'leader', port: 1, relayId: 'relay' }
  const accepts = []
  const owner = {
    ...{ clientTimeoutMs: 3_000, counts: { requests: 0, repeated: 0, failed: 0 }, nowMs },
    requests: new MemoryPool(MAX_CONNECTION_BYTES, nowMs),
    responses: new MemoryPool(MAX_CONNECTION_BYTES, nowMs),
    dials: new DialQueue(nowMs),
    guard: { contain: (error) => assert.fail(error) },
    ...{ target: () => target, isHolding: () => false, introduction: () => [] },
    dial: (_target, _client, onAccepted) => accepts.push(onAccepted) && (() => {}),
    onRequest: (one, frame) => one.forward(frame),
    onProblem: ({ client }, problem) => Object.assign(world.clients[client.port], { problem }),
    ...{ onResponse: () => undefined, onProgress: () => {}, onClose: () => {} },
  }
  const connect = () => {
    const [socket, broker] = [new FakeSocket(), new FakeSocket()]
    const from = { address: '::1', port: world.clients.length }
    const client = { socket, broker, connection: new RelayedConnection(socket.socket, from, owner) }
    world.clients.push(client)
    socket.arrive(frameOf(RequestCode.PULL_MESSAGE, 0, 0))
    accepts.pop()(broker.socket)
    broker.take()
    return client
  }
  const pass = async (durationMs) => {
    for (const endMs = world.nowMs + durationMs; world.nowMs < endMs; await turn()) {
      world.nowMs += TICK_MS
      for (const { connection } of world.clients) connection.tick(world.nowMs)
    }
  }
  return { connect, pass, many: (count) => Array.from({ length: count }, connect) }
}

test('stalled readers delay no small response, and a large one until they are reset', async () => {
  const { connect, many, pass } = relay()
  const stalled = many(6)
  for (const { broker } of stalled) broker.arrive(Buffer.concat([LARGE, LARGE]))
  const [small, large] = [connect(), connect()]
  large.broker.arrive(LARGE)
  small.broker.arrive(SMALL)
  assert.equal(small.socket.take().length, 1)
  await pass(STUCK_MEMORY_MS - TICK_MS)
  assert.equal(stalled.filter(({ problem }) => problem).length, 0)
  await pass(STUCK_MEMORY_MS + 10 * TICK_MS)
  assert.equal(large.socket.take().length, 1)
  assert.match(stalled[0].problem, /does not read its responses/)
  assert.deepEqual([small.problem, large.problem], [undefined, undefined])
})

test('a reader may pause while the others still get their memory', async () => {
  const { connect, many, pass } = relay()
  const paused = connect()
  paused.broker.arrive(LARGE)
  const busy = many(5)
  for (const { broker } of busy) broker.arrive(LARGE)
  for (let round = 0; round < 8; round++) {
    await pass(STUCK_MEMORY_MS / 2)
    const { socket, broker } = busy[round % busy.length]
    assert.equal(socket.take().length, 1)
    broker.arrive(LARGE)
  }
  assert.deepEqual([paused.problem, paused.socket.take().length], [undefined, 1])
})

test('a sender that stalls within a frame is reset, and a slow one is not', async () => {
  const { connect, many, pass } = relay()
  const [slow, ...stalled] = many(5)
  for (const { socket } of [slow, ...stalled]) socket.arrive(LARGE_SEND.subarray(0, 1_000))
  const healthy = connect()
  healthy.socket.arrive(LARGE_SEND)
  for (let count = 0; count < 4; count++) {
    await pass(STUCK_MEMORY_MS / 2)
    slow.socket.arrive(Buffer.alloc(1))
  }
  assert.equal(healthy.broker.take().length, 1)
  for (const { problem } of stalled) assert.match(problem, /arrives too slowly/)
  assert.equal(slow.problem, undefined)
})
