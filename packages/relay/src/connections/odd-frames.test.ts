/** Generated frames with odd values, against all code of the relay and the group port that reads one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import {
  RequestCode as Code,
  decodeCommand,
  encodeBinaryCommand,
  encodeCommand,
  ONEWAY_FLAG,
  parseJsonBody,
  RESPONSE_FLAG,
  relayActionOf,
} from '@ringledger/protocol'
import { ConnectionDrain, DRAIN_TIMES } from '../../../network/src/group/connection-drain.ts'
import { ClientMemory } from './client-memory.ts'
import { DialQueue } from './dial-queue.ts'
import { MAX_CONNECTION_BYTES, MemoryPool } from './relay-memory.ts'
import { RelayedConnection } from './relayed-connection.ts'
import { FakeSocket } from './socket-fake.ts'

const SEEDS = 40
const FRAMES = 60
/** As JSON text, because `JSON.stringify` writes only a part of what clients can send. */
const ODD = [
  ...['null', 'true', '0', '-1', '1.5', '1e400', '2147483648', '9223372036854775808'],
  ...['""', '"G"', '"2"', '"\\ud800"', '"\\u0001a\\u0002"', `"${'9'.repeat(400)}"`, '[]', '{}'],
  ...['{"toString":null}', '{"toString":1,"valueOf":1}', '[{"toString":null}]', '{"length":1e9}'],
  ...['{"__proto__":null}', '{"toJSON":1}', '{{"a":1}:2}', `${'['.repeat(50)}${']'.repeat(50)}`],
]
const QUEUE = { topic: '"T"', brokerName: '"b"', queueId: '0' }
/** Every member that this folder reads, with an ordinary value. */
const BODY = {
  ...{ clientID: '"c"', withoutSub: 'false', consumerDataSet: [{ groupName: '"G"' }] },
  ...{ consumerGroup: '"G"', clientId: '"c"', mqSet: [QUEUE], lockOKMQSet: [QUEUE] },
}
const EXT = {
  ...{ sysFlag: '"2"', queueOffset: '"7"', suspendTimeoutMillis: '"20000"' },
  ...{ commitOrRollback: '"0"', i: '"REPLY_TO_CLIENT\\u0001c\\u0002"', properties: '""' },
}
const ALL_CODES = Object.values(Code)
const RULED = ALL_CODES.filter((code) => relayActionOf(code) !== 'fail')
const WITH_BODY = [
  Code.HEART_BEAT,
  Code.UNREGISTER_CLIENT,
  Code.LOCK_BATCH_MQ,
  Code.UNLOCK_BATCH_MQ,
]

function frameOf(header, body = '') {
  const frame = Buffer.from(`12345678${header}${body}`)
  frame.writeInt32BE(frame.length - 4)
  frame.writeInt32BE(Buffer.byteLength(header), 4)
  return frame
}

function generator(seed) {
  const random = seededRandom(seed)
  const pick = (items) => items[randomBetween(random, 0, items.length)]
  const text = (shape, oddShare) => {
    if (random() < oddShare) return pick(ODD)
    if (typeof shape === 'string') return shape
    if (Array.isArray(shape)) return `[${shape.map((one) => text(one, oddShare))}]`
    return `{${Object.entries(shape).map(([name, one]) => `"${name}":${text(one, oddShare)}`)}}`
  }
  const frame = (code, opaque, flag) => {
    const fixed = `"code":${code},"opaque":${opaque},"flag":${flag},"version":${pick([0, 493])}`
    const odd = `"language":${text('"JAVA"', 0.2)},"remark":${text('"r"', 0.2)}`
    const ext = Object.entries(EXT).map(([name, one]) => `"${name}":${text(one, 0.3)}`)
    return frameOf(`{${fixed},${odd},"extFields":{${ext}}}`, text(BODY, 0.15))
  }
  const request = () => {
    const opaque = pick([0, 1, -1, 2 ** 31 - 1, -(2 ** 31), randomBetween(random, 0, 1_000)])
    return frame(
      pick(pick([ALL_CODES, RULED, WITH_BODY])),
      opaque,
      pick([0, 0, 0, ONEWAY_FLAG, 1, -2]),
    )
  }
  return { pick, request, response: (opaque) => frame(0, opaque, RESPONSE_FLAG) }
}

/** A relay whose guard contains nothing, so that only its own checks count. */
function relay() {
  const world = { nowMs: 0, memory: new ClientMemory(), problems: [], sent: [], broker: undefined }
  const { memory } = world
  const target = { host: 'leader', port: 1, relayId: 'relay' }
  const owner = {
    ...{ clientTimeoutMs: 3_000, counts: { requests: 0, repeated: 0, failed: 0 } },
    dials: new DialQueue(() => world.nowMs),
    requests: new MemoryPool(MAX_CONNECTION_BYTES),
    responses: new MemoryPool(MAX_CONNECTION_BYTES),
    guard: { contain: (error) => assert.fail(error) },
    nowMs: () => world.nowMs,
    target: () => target,
    isHolding: () => false,
    dial: (_target, _client, onAccepted) => {
      world.accept = () => {
        world.accept = undefined
        world.broker = new FakeSocket()
        world.broker.onWrite = (bytes) => world.sent.push(decodeCommand(bytes))
        onAccepted(world.broker.socket)
      }
      return () => {}
    },
    introduction: (one) => memory.heartbeatOf(one)?.requests ?? [],
    onRequest: (one, frame) => {
      memory.onRequest(one, frame.command, frame.chargedBytes)
      one.forward(frame)
    },
    onResponse: (...response) => memory.onResponse(...response),
    onProgress: () => {},
    onProblem: (_one, problem) => world.problems.push(problem),
    onClose: () => {},
  }
  world.client = new FakeSocket()
  world.connection = new RelayedConnection(world.client.socket, { address: '::1', port: 1 }, owner)
  return world
}

test('no value in a frame makes a relay throw, through responses, failovers and timeouts', () => {
  const seen = { heartbeats: 0, locks: 0, requests: 0 }
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { pick, request, response } = generator(seed)
    const world = relay()
    const { connection, client, memory } = world
    for (let count = 0; count < FRAMES; count++) {
      client.arrive(request())
      world.accept?.()
      const step = pick(['respond', 'respond', 'respond', 'move', 'wait'])
      for (const { opaque } of step === 'respond' ? world.sent.splice(0) : []) {
        seen.requests += 1
        world.broker.arrive(response(opaque))
      }
      if (step === 'move') void connection.move(0)
      if (step === 'wait') world.nowMs += pick([600, 4_000, 30_000])
      connection.tick(world.nowMs)
      for (const socket of [client, world.broker]) socket?.take()
      for (const group of memory.heartbeatOf(connection)?.consumerGroups ?? []) {
        seen.heartbeats += 1
        assert.equal(typeof group, 'string')
      }
    }
    for (const [, { body }] of memory.lockRequests()) {
      seen.locks += 1
      assert.equal(typeof parseJsonBody(body).mqSet[0].topic, 'string')
    }
    assert.deepEqual(world.problems, [], `seed ${seed}`)
  }
  assert.ok(Math.min(...Object.values(seen)) > 20, JSON.stringify(seen))
})

test('no value in a frame makes the drain of a connection throw', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setImmediate'] })
  let rejected = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { pick, request, response } = generator(seed)
    const outbox = { write: () => rejected++ }
    const connection = { observe: () => {}, goAway: () => false, outbox }
    const server = { endLongPolls: () => {}, redirectsPoll: () => pick([true, false]) }
    const drain = new ConnectionDrain(connection, 'moved', DRAIN_TIMES, server)
    for (let count = 0; count < FRAMES; count++) {
      drain.onRequest(request())
      drain.onWritten(response(pick([0, 1, -1])))
    }
  }
  assert.ok(rejected > 20)
})

test('a heartbeat whose group name is an object reaches the broker, which rejects it', () => {
  const world = relay()
  const body =
    '{"clientID":"c","consumerDataSet":[{"groupName":{"toString":null}},{"groupName":7}]}'
  world.client.arrive(encodeCommand({ code: Code.HEART_BEAT, opaque: 1, body: Buffer.from(body) }))
  world.accept()
  assert.equal(String(world.sent[0].body), body)
  assert.deepEqual(world.memory.heartbeatOf(world.connection).consumerGroups, ['7'])
})

test('a header that is too long as JSON costs only its connection, and a long one passes', () => {
  for (const [letter, isPassed] of [
    ['\u0001', false],
    ['a', true],
  ]) {
    const world = relay()
    const ext = { i: letter.repeat(512 * 1024) }
    const request = { code: Code.SEND_MESSAGE_V2, opaque: 1, flag: ONEWAY_FLAG, ext }
    world.client.arrive(encodeBinaryCommand(request))
    world.accept?.()
    assert.deepEqual([world.sent.length, world.problems.length], isPassed ? [1, 0] : [0, 1])
  }
})
