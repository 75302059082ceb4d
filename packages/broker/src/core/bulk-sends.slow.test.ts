import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import {
  checkEntry,
  decodeCommand,
  decodeMessage,
  ENTRY_HEADER_BYTES,
  encodeBatch,
  encodeCommand,
  type RemotingCommand,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import { topicPrefixHash } from '@ringledger/store/shared'
import { BrokerThreadPath, type BrokerThreadPathOptions } from './broker-thread-path-fake.ts'
import { SEGMENT_BYTES, SendWorld, TOPICS, topicOf, UNIQUE_ID } from './bulk-world-fake.ts'
import { NOW_MS, randomBatch, randomSend, send } from './sends-fake.ts'

const CONNECTION = 3
/** Several segments of the log, and laps of its memory. */
const WRITTEN_BYTES = 4 * SEGMENT_BYTES

/** The two ways of a send: the module's, and the broker thread's. */
function ways(
  t: TestContext,
  options: BrokerThreadPathOptions = {},
): { module: SendWorld; broker: BrokerThreadPath } {
  const broker = new BrokerThreadPath(options)
  t.after(() => broker.close())
  return { module: broker.world(options.isPlain === true), broker }
}

/** Responses that the module has written since the last call. */
function takeResponses(world: SendWorld): RemotingCommand[] {
  const outbox = world.outboxes.get(CONNECTION)!
  const responses: RemotingCommand[] = []
  for (let at = 0; at < outbox.used;) {
    const end = at + 4 + outbox.bytes.readUInt32BE(at)
    responses.push(decodeCommand(Buffer.from(outbox.bytes.subarray(at, end))))
    at = end
  }
  outbox.used = 0
  return responses
}

/** Gives frames to the module, and those that it takes to the broker thread, too. */
function receive(module: SendWorld, broker: BrokerThreadPath, frames: readonly Buffer[]): void {
  module.receive(CONNECTION, Buffer.concat(frames))
  module.commit()
  const left = module.left.splice(0)
  const taken = frames.filter((one) => !left.some((other) => other.equals(one)))
  const expected = taken.flatMap((one) => broker.receive(CONNECTION, one))
  assert.deepEqual(takeResponses(module), expected)
}

function assertSameLog(one: SendWorld, other: SendWorld): void {
  assert.deepEqual(one.log.end, other.log.end)
  const from = Math.max(one.arena.oldest, other.arena.oldest)
  one.arena.forEachPiece(from, one.log.endPosition, (position, offset, sizeBytes) => {
    const bytes = one.arena.bytes.subarray(offset, offset + sizeBytes)
    const others = other.arena.bytes.subarray(offset, offset + sizeBytes)
    assert.ok(bytes.equals(others), `entries from ${position} on`)
  })
}

const LAYOUTS: Readonly<Record<string, BrokerThreadPathOptions>> = {
  'in a group': {},
  'with IPv6 addresses': { address: '2001:db8::17' },
  'in plain mode': { isPlain: true },
}

for (const [name, options] of Object.entries(LAYOUTS)) {
  test(`${name}: the module gives the log and the responses that the broker thread gives`, (t) => {
    const { module, broker } = ways(t, options)
    const random = seededRandom(1)
    for (let read = 0; module.log.endPosition < WRITTEN_BYTES; read++) {
      const sends = Array.from({ length: randomBetween(random, 1, 40) }, () =>
        random() < 0.05 ? randomBatch(random) : randomSend(random),
      )
      const before = module.taken
      receive(
        module,
        broker,
        sends.map((one) => one.frame),
      )
      const usual = sends.filter(({ isUsual }) => isUsual).length
      assert.ok(module.taken - before >= usual, 'usual sends are not left')
      if (read % 20 === 0) assertSameLog(module, broker.log)
    }
    assertSameLog(module, broker.log)
  })
}

test('a message without a key of its own gets one', (t) => {
  const { module } = ways(t)
  const random = seededRandom(3)
  const keys = new Set<string | undefined>()
  for (let count = 0; count < 60; count++) {
    const start = module.log.endPosition
    module.receive(CONNECTION, randomSend(random, 0, false).frame)
    module.commit()
    const [stored] = messagesFrom(module, start)
    const key = stored?.properties.get('UNIQ_KEY')
    for (const { ext } of takeResponses(module)) assert.equal(ext.transactionId, key)
    keys.add(key)
  }
  assert.ok(keys.size === 60 && !keys.has(undefined))
})

/** The messages of a group's log from `start` on. */
function messagesFrom({ arena, log }: SendWorld, start: number): StoredMessage[] {
  const messages: StoredMessage[] = []
  for (let position = start; position < log.endPosition;) {
    const offset = arena.offsetOf(position)
    const sizeBytes = arena.view.getInt32(offset + 4)
    if (arena.view.getInt32(offset) === 1) {
      assert.equal(checkEntry(arena.bytes, arena.view, offset, sizeBytes, { position }), 'ok')
      messages.push(decodeMessage(arena.bytes, offset + ENTRY_HEADER_BYTES))
    }
    position += sizeBytes
  }
  return messages
}

/** Compares what became of one frame where the logs may differ in length. */
function assertSameMeaning(module: SendWorld, broker: BrokerThreadPath, bytes: Buffer): boolean {
  const start = module.log.endPosition
  const otherStart = broker.log.log.endPosition
  module.receive(CONNECTION, bytes)
  module.commit()
  if (module.left.splice(0).length > 0) return false
  const meaningOf = (response: RemotingCommand) => {
    const { msgId, transactionId, ...ext } = response.ext
    return { ...response, ext: { ...ext, transactionId: keyOf(transactionId) } }
  }
  const responses = broker.receive(CONNECTION, bytes).map(meaningOf)
  assert.deepEqual(takeResponses(module).map(meaningOf), responses)
  const stored = messagesFrom(module, start).map(withoutPlace)
  assert.ok(stored.length > 0)
  assert.deepEqual(stored, messagesFrom(broker.log, otherStart).map(withoutPlace))
  return true
}

function withoutPlace({ totalSize, physicalOffset, propertiesText, ...rest }: StoredMessage) {
  const properties = new Map(rest.properties)
  properties.set('UNIQ_KEY', keyOf(properties.get('UNIQ_KEY')))
  return { ...rest, properties: [...properties].sort() }
}

/** Each path counts the keys that it generates. */
function keyOf(key: string | undefined): string {
  return key === undefined || UNIQUE_ID.test(key) ? 'given' : key
}

test('while the log or its disk is full, no send is taken and nothing is written', () => {
  const world = new SendWorld({ nowMs: NOW_MS })
  const one = randomSend(seededRandom(5), 0).frame
  while (world.left.length === 0) world.receive(CONNECTION, one)
  const { end } = world.log
  world.receive(CONNECTION, one)
  assert.deepEqual([world.log.end, world.left.length], [end, 2])
  world.commit()
  world.appender.diskFull = true
  world.receive(CONNECTION, one)
  assert.deepEqual([world.log.end, world.left.length], [end, 3])
  world.appender.diskFull = false
  world.receive(CONNECTION, one)
  assert.equal(world.log.end.lastIndex, end.lastIndex + 1)
})

test('a client whose send has not committed when leadership is lost gets an error', () => {
  const world = new SendWorld({ nowMs: NOW_MS })
  world.receive(CONNECTION, randomSend(seededRandom(6), 0).frame)
  world.lose()
  const [response] = takeResponses(world)
  assert.equal(response?.code, ResponseCode.SYSTEM_ERROR)
  assert.match(response.remark ?? '', /may or may not be stored/)
  assert.equal(response.ext.MSG_REGION, 'DefaultRegion')
})

test('the recorded sends of real clients mean the same both ways', (t) => {
  const path = new URL('../../testdata/remoting/frames.json', import.meta.url)
  const recorded: { name: string; request: string }[] = JSON.parse(readFileSync(path, 'utf8'))
  const { module, broker } = ways(t)
  let taken = 0
  for (const { request } of recorded) {
    const bytes = Buffer.from(request, 'hex')
    const { code, ext } = decodeCommand(bytes)
    if (![10, 310, 320].includes(code)) continue
    broker.createTopic(ext.b ?? ext.topic ?? '', 8)
    broker.tellTopics(module)
    if (assertSameMeaning(module, broker, bytes)) taken++
  }
  assert.ok(taken > 0, `${taken}`)
})

test('corrupt sends that the module accepts mean the same to the broker thread', (t) => {
  const random = seededRandom(4)
  const { module, broker } = ways(t)
  let taken = 0
  for (let round = 0; round < 4000; round++) {
    if (assertSameMeaning(module, broker, changed(random, send(random)))) taken++
  }
  assert.ok(taken > 1000, `${taken}`)
})

/** Lengths stay, since the frame reader has checked them. */
function changed(random: () => number, sound: Buffer): Buffer {
  const headerBytes = sound.readUInt32BE(4)
  for (let count = randomBetween(random, 0, 3); count > 0; count--) {
    sound[8 + Math.floor(random() * headerBytes)] = random() * 256
  }
  return sound
}

test('a deduplicating topic leaves duplicates to the broker thread', () => {
  const world = new SendWorld({ nowMs: NOW_MS })
  const [topic = ''] = TOPICS
  world.publish({ ...topicOf(topic, 0), onceHash: topicPrefixHash(topic) })
  const send = (key: string | undefined, queueId = 0, batch: string[] = []) => {
    const i = key === undefined ? '' : `UNIQ_KEY\u0001${key}\u0002`
    const body = encodeBatch(
      batch.map((text) => ({ flag: 0, body: Buffer.from('x'), properties: Buffer.from(text) })),
    )
    const ext = {
      a: 'P',
      b: topic,
      c: 'TBW102',
      d: '4',
      e: String(queueId),
      f: '0',
      g: '1',
      h: '0',
    }
    const before = world.taken
    const code = batch.length > 0 ? 320 : 310
    world.receive(CONNECTION, encodeCommand({ code, opaque: 1, ext: { ...ext, i, j: '0' }, body }))
    return world.taken - before
  }
  assert.deepEqual([send('k1'), send('k2'), send('k1'), send('k1', 1), send('k3')], [1, 1, 0, 0, 1])
  assert.equal(world.left.length, 2)
  // Without a key nothing can be compared.
  assert.deepEqual([send(undefined), send(undefined)], [1, 1])
  const isTaken = (...texts: string[]) => {
    const batch = texts.map((text) => text.replaceAll('=', '\u0001').replaceAll(';', '\u0002'))
    return send('k1', 0, batch) > 0
  }
  assert.ok(isTaken('UNIQ_KEY=b1;', 'TAGS=k1;UNIQ_KEY=b2', '', 'A=UNIQ_KEY=k1;UNIQ_KEYS=k1;'))
  assert.ok(!isTaken('UNIQ_KEY=b3;', 'TAGS=a;UNIQ_KEY=k2'))
  assert.ok(!isTaken('UNIQ_KEY=b4;UNIQ_KEY=b2;'))
  assert.ok(!isTaken('UNIQ_KEY=b5;', 'UNIQ_KEY=b5;'))
  assert.ok(!isTaken('UNIQ_KEY=é;'))
  assert.equal(send('b1'), 0)
})

test('in plain mode a batch cannot bring its own offsets in light queues', (t) => {
  const { module, broker } = ways(t, { isPlain: true })
  const properties = Buffer.from(
    'INNER_MULTI_DISPATCH\u0001%LMQ%a\u0002INNER_MULTI_QUEUE_OFFSET\u00017\u0002',
  )
  const body = encodeBatch([{ flag: 0, body: Buffer.from('x'), properties }])
  const ext = { a: 'P', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const batch = encodeCommand({ code: 320, opaque: 1, ext, body })
  module.receive(CONNECTION, batch)
  assert.deepEqual(module.left, [batch])
  assert.equal(broker.receive(CONNECTION, batch)[0]?.code, ResponseCode.SUCCESS)
})

test('a batch with a popped message is left to the broker thread', (t) => {
  const { module } = ways(t)
  const batchWith = (name: string): Buffer => {
    const text = `UNIQ_KEY\u0001${'A'.repeat(32)}\u00021ST_POP_TIME\u00011795407239331\u0002${name}\u00010 1795407239331 60000 0 0 b 0 0\u0002`
    const body = encodeBatch([{ flag: 0, body: Buffer.from('x'), properties: Buffer.from(text) }])
    const ext = { a: 'P', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
    return encodeCommand({ code: 320, opaque: 1, ext, body })
  }
  for (const name of ['POP_CK_OFFSET', 'POP_CK']) module.receive(CONNECTION, batchWith(name))
  assert.deepEqual(module.left, [batchWith('POP_CK')])
})

test('a change of the settings reaches the sends that wait in a system topic', (t) => {
  const { module, broker } = ways(t)
  const takes = (i: string): boolean => {
    const ext = { a: 'P', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
    const properties = `UNIQ_KEY\u0001k\u0002${i}`
    module.receive(
      CONNECTION,
      encodeCommand({ code: 310, opaque: 1, ext: { ...ext, i: properties } }),
    )
    return module.left.splice(0).length === 0
  }
  const taken = (body: string): boolean[] => {
    assert.equal(broker.broker.request({ code: 25, body })?.code, ResponseCode.SUCCESS)
    broker.tellTopics(module)
    return [
      'TIMER_DELAY_SEC\u000110',
      'TIMER_DELAY_SEC\u000111',
      'TRAN_MSG\u0001true\u0002PGROUP\u0001P',
    ].map(takes)
  }
  assert.deepEqual(taken('timerMaxDelaySec=10'), [true, false, true])
  assert.deepEqual(taken('rejectTransactionMessage=true'), [true, false, false])
  assert.deepEqual(taken('timerWheelEnable=false'), [false, false, false])
})

test('a batch that names a light queue is rejected, because it would not reach it', (t) => {
  const { module, broker } = ways(t, { enableLmq: true })
  const properties = Buffer.from('INNER_MULTI_DISPATCH\u0001%LMQ%a\u0002')
  const body = encodeBatch([{ flag: 0, body: Buffer.from('x'), properties }])
  const ext = { a: 'P', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const batch = encodeCommand({ code: 320, opaque: 1, ext, body })
  module.receive(CONNECTION, batch)
  assert.deepEqual(module.left, [batch])
  assert.equal(broker.receive(CONNECTION, batch)[0]?.code, ResponseCode.MESSAGE_ILLEGAL)
})
