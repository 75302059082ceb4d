/**
 * Random clients and brokers on fake sockets, in virtual time. Brokers die at any byte, crowds of
 * idle clients join, readers stall, and the relay is replaced.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import {
  RequestCode as Code,
  decodeCommand,
  encodeCommand,
  isOneway,
  isResponse,
  ONEWAY_FLAG,
  REPEATED_FLAG,
  RESPONSE_FLAG,
  ResponseCode,
} from '@ringledger/protocol'
import { BACKGROUND_DIALS, DialQueue } from './dial-queue.ts'
import { MAX_CONNECTION_BYTES, MemoryPool, OWN_BYTES } from './relay-memory.ts'
import { RelayedConnection } from './relayed-connection.ts'
import { FakeSocket } from './socket-fake.ts'

const SEEDS = 120
/** A stalled reader keeps the memory of its sends. */
const RARE_SEEDS = [1033]
const STEPS = 700
const FREE_BYTES = 300_000
const CROWD = BACKGROUND_DIALS + 8
const turn = () => new Promise((resolve) => setImmediate(resolve))
/** Written down again, so that a wrong row of the relay's table fails. */
const KINDS = [
  { code: Code.SEND_MESSAGE_V2, timeoutMs: 3_000 },
  { code: Code.SEND_BATCH_MESSAGE, timeoutMs: 3_000, isLarge: true },
  { code: Code.SEND_MESSAGE_V2, timeoutMs: 3_000, flag: ONEWAY_FLAG },
  { code: Code.CONSUMER_SEND_MSG_BACK, timeoutMs: 3_000, language: 'GO', isSilent: true },
  { code: Code.GET_CONSUMER_LIST_BY_GROUP, timeoutMs: 3_000, language: 'GO', isSilent: true },
  { code: Code.QUERY_CONSUMER_OFFSET, timeoutMs: 3_000, isSilent: true },
  { code: Code.UPDATE_CONSUMER_OFFSET, timeoutMs: 3_000, isCommit: true },
  { code: Code.LOCK_BATCH_MQ, timeoutMs: 1_000, isLock: true },
  { code: Code.UNLOCK_BATCH_MQ, timeoutMs: 3_000, isLock: true },
  { code: Code.PULL_MESSAGE, timeoutMs: 20_000, own: ResponseCode.PULL_RETRY_IMMEDIATELY },
  { code: Code.POP_MESSAGE, timeoutMs: 0, own: ResponseCode.POLLING_TIMEOUT },
  { code: Code.DELETE_TOPIC_IN_BROKER, timeoutMs: 0 },
]
const PULL = KINDS.find(({ code }) => code === Code.PULL_MESSAGE)

function framesIn(bytes) {
  const frames = []
  for (let at = 0; at < bytes.length;) {
    const end = at + 4 + bytes.readInt32BE(at)
    frames.push(decodeCommand(bytes.subarray(at, end)))
    at = end
  }
  return frames
}

function nearlyFullPool(nowMs) {
  return Object.assign(new MemoryPool(MAX_CONNECTION_BYTES, nowMs), {
    usedBytes: MAX_CONNECTION_BYTES - FREE_BYTES,
  })
}

class World {
  nowMs = 0
  clients = []
  links = []
  dials = new Set()
  target = this.newLeader()
  isHolding = false
  requests = nearlyFullPool(() => this.nowMs)
  responses = nearlyFullPool(() => this.nowMs)
  queue = new DialQueue(() => this.nowMs)

  constructor(seed, seen) {
    this.random = seededRandom(seed)
    this.seen = seen
    this.owner = {
      ...{ requests: this.requests, responses: this.responses, counts: seen },
      ...{ clientTimeoutMs: 3_000, holdsIndefinitely: false, dials: this.queue },
      guard: { contain: (error) => assert.fail(error) },
      nowMs: () => this.nowMs,
      target: () => this.target,
      isHolding: () => this.isHolding,
      dial: (target, { port }, onAccepted) => {
        const dial = { target, client: this.clients[port], onAccepted, startMs: this.nowMs }
        assert.ok(!dial.client.isDrained, 'a drained client is connected again')
        this.dials.add(dial)
        return () => this.dials.delete(dial)
      },
      introduction: () => [{ code: Code.HEART_BEAT }],
      onRequest: (connection, frame) => connection.forward(frame),
      onResponse: () => undefined,
      onProgress: () => {},
      onProblem: ({ client }, problem) => {
        const { isStalled } = this.clients[client.port]
        assert.match(problem, /keeps closing|other clients wait/)
        assert.ok(isStalled || !this.isHealthy, `a healthy client is reset: ${problem}`)
        if (isStalled) seen.stalls++
      },
      onClose: ({ client }) => {
        this.clients[client.port].isClosed = true
      },
    }
    for (let count = 0; count < 3; count++) this.connect()
    if (seed % 4 === 0) this.gather()
  }

  below = (limit) => randomBetween(this.random, 0, limit)
  pick = (items) => items[this.below(items.length)]
  open = () => this.clients.filter(({ socket, isClosed }) => !socket.destroyed && !isClosed)
  live = () => this.links.filter(({ socket }) => !socket.destroyed)

  newLeader() {
    return { host: 'leader', port: 1, key: undefined, relayId: 'relay' }
  }

  connect() {
    const socket = new FakeSocket()
    const from = { address: '10.0.0.1', port: this.clients.length }
    const connection = new RelayedConnection(socket.socket, from, this.owner)
    const client = { socket, connection, sent: [], wire: [], lastLock: -1, linkCount: 0 }
    client.lastCommit = -1
    socket.onWrite = (bytes) => {
      for (const frame of framesIn(bytes)) this.onClientFrame(client, frame)
    }
    this.clients.push(client)
    return client
  }

  /** Each sends one request, and is idle from then on. */
  gather() {
    for (let count = 0; count < CROWD; count++) {
      const client = Object.assign(this.connect(), { isIdle: true })
      this.request(client, KINDS[0])
      this.transmit(client, true)
    }
    for (const dial of [...this.dials]) this.accept(dial)
    this.serveCrowd()
  }

  serveCrowd() {
    for (const link of this.live().filter(({ client }) => client.isIdle)) {
      while (link.owed.length > 0) this.respond(link)
      this.transmit(link, true)
      link.client.socket.take()
    }
  }

  stall(client) {
    client.isStalled = true
    for (let count = 0; count < 4; count++) this.request(client, PULL)
  }

  /** Its successor takes the new clients, and the leader resets the others in time. */
  restart() {
    for (const { connection, isIdle } of this.open()) connection.isDraining ||= !isIdle
    this.connect()
  }

  closeLink(link) {
    link.client.isDrained = link.client.connection.isDraining
    if (link.client.isDrained) this.seen.drains++
    link.socket.destroy()
  }

  request(client, kind = this.pick(KINDS)) {
    const id = client.sent.length
    const body = Buffer.alloc(kind.isLarge ? this.below(200_000) : this.below(200), id)
    const ext = { id, sysFlag: 3, queueOffset: id, suspendTimeoutMillis: 20_000 }
    // One-way requests may share an opaque with any other.
    const opaque = kind.flag ? this.below(id + 2) : id
    const request = { kind, body, copies: 0 }
    client.sent.push(request)
    client.wire.push({ request, bytes: encodeCommand({ ...kind, opaque, ext, body }) })
  }

  /** Moves some bytes of a wire, which may end within a frame. */
  transmit({ socket, wire }, isAll) {
    for (let count = isAll ? wire.length : this.below(4); count >= 0 && wire.length > 0; count--) {
      const [piece] = wire
      const sizeBytes = count > 0 || isAll ? piece.bytes.length : this.below(piece.bytes.length)
      const bytes = piece.bytes.subarray(0, sizeBytes)
      piece.bytes = piece.bytes.subarray(sizeBytes)
      if (piece.bytes.length === 0) wire.shift()
      if (piece.request && piece.bytes.length === 0) piece.request.arrivedMs = this.nowMs
      socket.arrive(bytes)
    }
  }

  accept(dial) {
    if (dial === undefined || dial.target.isDead) return
    const { client, target } = dial
    assert.ok(!this.live().some((link) => link.client === client), 'one broker at a time')
    const link = { client, target, socket: new FakeSocket(), wire: [], owed: [], lastId: -1 }
    Object.assign(link, { calls: [], needsHeartbeat: client.linkCount++ > 0 })
    link.socket.onWrite = (bytes) => this.onBrokerFrame(link, decodeCommand(bytes))
    this.dials.delete(dial)
    this.links.push(link)
    dial.onAccepted(link.socket.socket)
  }

  onBrokerFrame(link, frame) {
    if (isResponse(frame)) {
      assert.equal(frame.ext.token, link.calls[frame.opaque], 'a response for another broker')
      this.seen.calls++
      return
    }
    assert.equal(frame.code === Code.HEART_BEAT, link.needsHeartbeat, 'the heartbeat comes first')
    assert.ok(!isOneway(frame) && !link.owed.some(({ opaque }) => opaque === frame.opaque))
    link.needsHeartbeat = false
    link.owed.push(frame)
    if (frame.code === Code.HEART_BEAT) return
    const { client } = link
    const id = Number(frame.ext.id)
    const request = client.sent[id]
    assert.ok(id > link.lastId, 'requests keep their order')
    assert.ok(frame.body.equals(request.body))
    assert.equal(request.response, undefined, 'a request that has its response is sent')
    link.lastId = id
    const mayBeOld = frame.code === Code.PULL_MESSAGE && request.copies > 0
    assert.equal(frame.flag, mayBeOld ? REPEATED_FLAG : 0, 'only a repeated pull commits nothing')
    if (request.copies++ === 0) return
    assert.ok(!request.kind.isCommit || id > client.lastCommit, 'repeated after a later commit')
    assert.ok(!client.socket.destroyed, 'repeated after its client has left')
    assert.ok(this.nowMs - request.arrivedMs < request.kind.timeoutMs, 'repeated too late')
    assert.ok(!request.kind.isLock || id > client.lastLock, 'repeated after a later lock')
  }

  respond(link) {
    const [frame] = link.owed.splice(this.below(link.owed.length), 1)
    if (frame === undefined) return
    const { opaque, ext } = frame
    const body = Buffer.alloc(frame.code === Code.PULL_MESSAGE ? this.below(200_000) : 0, opaque)
    const response = {
      code: 0,
      flag: RESPONSE_FLAG,
      opaque,
      body,
      ext: { id: ext.id, by: 'broker' },
    }
    link.wire.push({ bytes: encodeCommand(response) })
  }

  call(link) {
    const token = `${this.links.indexOf(link)} ${link.calls.length}`
    const opaque = link.calls.push(token) - 1
    link.wire.push({ bytes: encodeCommand({ code: 39, opaque, ext: { token } }) })
  }

  onClientFrame(client, frame) {
    const { opaque, code, ext } = frame
    if (!isResponse(frame)) {
      client.wire.push({ bytes: encodeCommand({ code: 0, flag: RESPONSE_FLAG, opaque, ext }) })
      return
    }
    const request = client.sent[opaque]
    const { kind, copies } = request
    assert.ok(request.response === undefined && !kind.flag, 'a response too many')
    request.response = frame
    if (ext.by === 'broker') {
      assert.equal(Number(ext.id), opaque, 'the response to another request')
      if (kind.isLock) client.lastLock = Math.max(client.lastLock, opaque)
      if (kind.isCommit || kind.code === Code.PULL_MESSAGE) {
        client.lastCommit = Math.max(client.lastCommit, opaque)
      }
      return
    }
    const error = copies > 0 ? ResponseCode.SYSTEM_ERROR : ResponseCode.SERVICE_NOT_AVAILABLE
    assert.ok(!kind.isSilent, 'the client would misread this error')
    assert.equal(code, kind.own ?? error)
    if (kind.code === Code.PULL_MESSAGE) assert.equal(Number(ext.nextBeginOffset), opaque)
  }

  loseLeader(dies) {
    const { target } = this
    if (target === undefined) return
    target.isDead = dies
    if (dies) for (const link of this.live()) if (link.target === target) link.socket.destroy()
    this.target = undefined
    this.isHolding = !dies
  }

  /** Also while the former leader has silently vanished. */
  elect() {
    this.target = this.newLeader()
    this.isHolding = false
    for (const { connection } of this.open()) void connection.move(this.pick([0, 200, 1_000]))
  }

  pass(durationMs) {
    this.nowMs += durationMs
    this.queue.tick(this.nowMs)
    for (const { connection } of this.clients) connection.tick(this.nowMs)
  }

  step() {
    const client = this.pick(this.open().filter(({ isIdle }) => !isIdle))
    const link = this.pick(this.live().filter(({ client }) => !client.isIdle))
    const dialOf = (isIdle) =>
      this.pick([...this.dials].filter((one) => !one.client.isIdle !== isIdle))
    if (client === undefined) return this.connect()
    const actions = [
      [50, () => this.request(client)],
      [60, () => this.transmit(client)],
      [30, () => client.isStalled || client.socket.take(this.below(4))],
      [25, () => this.accept(dialOf(false))],
      [10, () => this.accept(dialOf(true))],
      [3, () => this.serveCrowd()],
      [2, () => this.stall(client)],
      [1, () => this.restart()],
      [50, () => link && this.respond(link)],
      [60, () => link && this.transmit(link)],
      [30, () => link?.socket.take(this.below(8))],
      [5, () => link && this.call(link)],
      [15, () => this.pass(this.pick([10, 50, 50, 300, 300, 2_000, 9_000]))],
      [4, () => this.loseLeader(this.random() < 0.7)],
      [7, () => this.elect()],
      [1, () => link && this.closeLink(link)],
      [1, () => client.socket.destroy()],
      [1, () => this.connect()],
    ]
    let left = this.below(actions.reduce((sum, [weight]) => sum + weight, 0))
    actions.find(([weight]) => (left -= weight) < 0)[1]()
  }

  checkBounds() {
    for (const pool of [this.requests, this.responses]) assert.ok(pool.usedBytes <= pool.maxBytes)
    if (this.requests.waiting.size + this.responses.waiting.size > 0) this.seen.waits++
    const unread = this.open().map(({ socket }) =>
      Math.max(0, socket.writableLength - 2 * OWN_BYTES),
    )
    assert.ok(unread.reduce((sum, bytes) => sum + bytes, 0) <= FREE_BYTES)
  }

  /** Idle clients wait for each other, and nobody else waits for them. */
  checkDials() {
    const young = [...this.dials].filter(({ startMs }) => this.nowMs - startMs < 1_000)
    const isServed = ({ sent }) => sent.every(({ response }) => response !== undefined)
    const idle = young.filter(({ client }) => client.isIdle && isServed(client))
    if (idle.length === BACKGROUND_DIALS) this.seen.crowds++
    assert.ok(idle.length <= BACKGROUND_DIALS)
  }

  /** A send of a new client needs no turn of the event loop to get its connection. */
  checkNewcomer() {
    if (this.target === undefined) return
    const client = this.connect()
    this.request(client, KINDS[0])
    this.transmit(client, true)
    assert.ok(
      [...this.dials].some((dial) => dial.client === client),
      'a send waits for the crowd',
    )
  }

  /** Stalled readers stay stalled. */
  async heal() {
    this.elect()
    for (let round = 0; round < 80; round++) {
      if (round === 0) this.checkNewcomer()
      for (const dial of [...this.dials]) this.accept(dial)
      for (const link of this.live()) while (link.owed.length > 0) this.respond(link)
      for (const end of [...this.open(), ...this.live()]) {
        this.transmit(end, true)
        if (!end.isStalled) end.socket.take()
      }
      await turn()
      this.pass(round < 10 ? 0 : 100)
      this.isHealthy = round >= 10
    }
  }
}

async function run(seed, seen) {
  const world = new World(seed, seen)
  for (let step = 0; step < STEPS; step++) {
    world.step()
    await turn()
    world.checkBounds()
    world.checkDials()
  }
  await world.heal()
  for (const { socket, isStalled } of world.open()) if (isStalled) socket.destroy()
  await turn()
  assert.equal(world.dials.size, 0)
  for (const { sent } of world.open()) {
    for (const { kind, response } of sent) {
      assert.ok(response !== undefined || kind.flag || kind.isSilent, `no response to ${kind.code}`)
    }
  }
  for (const { usedBytes, maxBytes, waiting } of [world.requests, world.responses]) {
    assert.deepEqual([maxBytes - usedBytes, waiting.size], [FREE_BYTES, 0], 'memory is left over')
  }
}

test('requests keep their order and their own responses, whenever brokers die', async () => {
  const seen = { requests: 0, repeated: 0, failed: 0, calls: 0, waits: 0 }
  Object.assign(seen, { crowds: 0, stalls: 0, drains: 0 })
  for (const seed of [...Array.from({ length: SEEDS }, (_, at) => at + 1), ...RARE_SEEDS]) {
    await run(seed, seen).catch((cause) => assert.fail(new Error(`seed ${seed}`, { cause })))
  }
  for (const [name, count] of Object.entries(seen)) {
    assert.ok(
      count > (['stalls', 'drains'].includes(name) ? SEEDS / 10 : SEEDS),
      `${count} ${name}`,
    )
  }
})
