import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { decodeCommand, encodeCommand, ResponseCode } from '@ringledger/protocol'
import { Connection } from '../connection.ts'
import { Turn } from '../turn.ts'
import { GUARANTEED_BYTES, MemoryBudget, Share } from './memory-budget.ts'
import { ThreadMemory } from './reservations.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** A connection whose socket takes bytes only when the test lets it. */
class Client extends EventEmitter {
  destroyed = false
  isPaused = false
  reads = true
  writableLength = 0
  _handle = { bytesWritten: 0 }
  written = []
  frames = []
  unsent = Buffer.alloc(0)

  get writableNeedDrain() {
    return this.writableLength > 0
  }
  setNoDelay() {}
  pause() {
    this.isPaused = true
  }
  resume() {
    this.isPaused = false
  }
  destroy() {
    this.destroyed = true
    this.emit('close')
  }
  write(bytes) {
    this.written.push(Buffer.from(bytes))
    if (!this.reads) this.writableLength += bytes.length
  }
  /** Sends up to so many of the unsent bytes, as long as the server reads. */
  send(sizeBytes = this.unsent.length) {
    for (let left = sizeBytes; left > 0 && !this.isPaused; left -= 64 * KIB) {
      const chunk = this.unsent.subarray(0, Math.min(left, 64 * KIB))
      this.unsent = this.unsent.subarray(chunk.length)
      this.connection.feed(chunk)
    }
  }
}

function setUp(t, shareBytes) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setImmediate'] })
  const budget = new MemoryBudget(MemoryBudget.allocate(shareBytes, shareBytes))
  const memory = new ThreadMemory(budget)
  const limits = { outboxHighWaterBytes: MIB, readBufferBytes: 64 * KIB }
  const shared = { turn: new Turn(), memory, limits, lines: { log() {} }, sweep: { count: 0 } }
  let lastId = 0
  const connect = (...frames) => {
    const client = new Client()
    const onFrame = (_, bytes, start, end) => {
      client.frames.push(Buffer.from(bytes.subarray(start, end)))
    }
    const handlers = { onFrame, isUrgent: ({ code }) => code === URGENT }
    client.connection = new Connection(++lastId, { ...shared, handlers })
    client.connection.attach(client)
    client.unsent = Buffer.concat(frames)
    return client
  }
  const pass = (seconds, eachSecond = () => {}) => {
    for (let tick = 0; tick < seconds * 100; tick++) {
      if (tick % 100 === 0) eachSecond()
      t.mock.timers.tick(10)
    }
  }
  return { budget, memory, connect, pass }
}

const URGENT = 99
const request = (sizeBytes, code = 10) =>
  encodeCommand({ code, opaque: 7, body: Buffer.alloc(sizeBytes, 'abcdefg') })

test('interleaved large frames that exceed the budget all arrive, within the budget', (t) => {
  const { budget, connect, pass } = setUp(t, 4 * MIB)
  const frames = [request(MIB), request(10), request(100 * KIB)]
  const clients = Array.from({ length: 16 }, () => connect(...frames))
  for (let round = 0; round < 600; round++) {
    for (const client of clients) client.send(200 * KIB)
    assert.ok(budget.usedBytes(Share.REQUESTS) <= 4 * MIB)
    pass(0.01)
  }
  for (const client of clients) assert.deepEqual([client.destroyed, client.frames], [false, frames])
  assert.equal(budget.usedBytes(Share.REQUESTS), 0)
})

test('an announcement reserves nothing, and a closed connection keeps nothing', (t) => {
  const { budget, connect, pass } = setUp(t, 2 * MIB)
  const clients = [connect(request(MIB)), connect(request(MIB))]
  for (const client of clients) client.send(KIB)
  assert.equal(budget.usedBytes(Share.REQUESTS), 0)
  for (const client of clients) client.send(100 * KIB)
  assert.equal(budget.usedBytes(Share.REQUESTS), request(MIB).length)
  for (const client of clients) client.destroy()
  pass(1)
  assert.equal(budget.usedBytes(Share.REQUESTS), 0)
})

test('a trickling request is rejected only when another waits, and its connection stays', (t) => {
  const { connect, pass } = setUp(t, 2 * MIB)
  const slow = connect(request(MIB), request(10))
  slow.send(100 * KIB)
  pass(30, () => slow.send(KIB))
  assert.deepEqual(slow.written, [])
  const other = connect(request(MIB))
  pass(12, () => [slow.send(KIB), other.send()])
  assert.equal(other.frames.length, 1)
  const { code, opaque } = decodeCommand(slow.written[0])
  assert.deepEqual([code, opaque], [ResponseCode.SYSTEM_BUSY, 7])
  slow.send()
  assert.deepEqual(slow.frames, [request(10)])
})

test('a steady request keeps its memory, and an urgent one passes those that wait', (t) => {
  const { connect, pass } = setUp(t, 2 * MIB)
  const [steady, waiting, urgent] = [10, 10, URGENT].map((code) => connect(request(MIB, code)))
  pass(12, () => [steady.send(64 * KIB), waiting.send(), urgent.send()])
  assert.deepEqual([waiting.frames.length, urgent.frames.length], [0, 1])
  pass(8, () => [steady.send(64 * KIB), waiting.send()])
  assert.deepEqual([steady.frames.length, waiting.frames.length], [1, 1])
})

test('small reservations pass a large one that waits, but cannot starve it', (t) => {
  const { memory, pass } = setUp(t, 36 * MIB)
  const granted = []
  let lastId = 0
  const reserve = (sizeBytes) => {
    const claim = { connectionId: ++lastId, sizeBytes, onGranted: () => granted.push(claim) }
    if (memory.requests.reserve(claim)) granted.push(claim)
    return claim
  }
  for (let count = 0; count < 100; count++) reserve(256 * KIB)
  const large = reserve(16 * MIB)
  assert.deepEqual([granted.includes(large), granted.includes(reserve(256 * KIB))], [false, true])
  for (let count = 0; count < 100 && !granted.includes(large); count++) {
    memory.requests.release(granted.shift())
    reserve(256 * KIB)
    pass(0.01)
  }
  assert.ok(granted.includes(large))
})

test('the clients that hold most are held back first, and an empty-handed one never', (t) => {
  const { budget } = setUp(t, 96 * MIB)
  budget.add(Share.RESPONSES, 1, 24 * MIB)
  assert.equal(budget.responseAllowanceBytes(1), 0)
  assert.ok(budget.responseAllowanceBytes(2) > 16 * MIB)
  budget.add(Share.RESPONSES, 3, 72 * MIB)
  assert.equal(budget.responseAllowanceBytes(2), GUARANTEED_BYTES)
})

test('only a client that reads nothing is disconnected, and only when memory is short', (t) => {
  const { budget, connect, pass } = setUp(t, 4 * MIB)
  const [stalled, slow] = [connect(), connect()]
  for (const client of [stalled, slow]) {
    client.reads = false
    client.connection.outbox.write(Buffer.alloc(2 * MIB))
  }
  pass(60, () => slow._handle.bytesWritten++)
  assert.equal(budget.usedBytes(Share.RESPONSES), 4 * MIB)
  assert.ok(budget.isBehind(slow.connection.id))
  pass(60, () => [slow._handle.bytesWritten++, budget.noteShortage(Share.RESPONSES)])
  assert.deepEqual([stalled.destroyed, slow.destroyed], [true, false])
  slow.writableLength = 0
  slow.emit('drain')
  assert.deepEqual([budget.usedBytes(Share.RESPONSES), slow.isPaused], [0, false])
  assert.equal(budget.isBehind(slow.connection.id), false)
})
