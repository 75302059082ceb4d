import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MessageWriter } from '@ringledger/grpc'
import { decodeCommand, parseProperties } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { readMessage } from '../../shared/grpc/sent-messages.ts'
import { originalRequest } from './carried-calls.ts'
import { PlainSends } from './plain-sends.ts'

interface Wanted {
  readonly group?: string
  readonly body?: string
  readonly deliverMs?: number | undefined
  readonly priority?: number | undefined
  readonly tag?: string
  readonly keys?: readonly string[]
  readonly properties?: Readonly<Record<string, string>>
}

function request(wanted: Wanted = {}): Buffer {
  const { group = '', body = 'hello', tag = 'A', keys = [] } = wanted
  const writer = new MessageWriter().begin().text(4, body)
  const system = writer.sizeBytes
  if (group !== '') writer.text(17, group)
  if (wanted.priority !== undefined) writer.int(22, wanted.priority)
  if (wanted.deliverMs !== undefined) writer.time(11, wanted.deliverMs)
  writer.time(7, 1_234).int(5, 2).text(3, 'id-1')
  for (const key of [...keys].reverse()) writer.text(2, key)
  writer.text(1, tag).wrap(3, system)
  for (const [name, value] of Object.entries(wanted.properties ?? {}).reverse()) {
    const property = writer.sizeBytes
    writer.text(2, value).text(1, name).wrap(2, property)
  }
  const topic = writer.sizeBytes
  return Buffer.from(writer.text(2, 'T').wrap(1, topic).wrap(1, 0).finish())
}

function sendsTo(queues: number): PlainSends {
  const sends = new PlainSends()
  sends.topics.set('T', queues)
  return sends
}

function add(sends: PlainSends, message: Buffer, opaque = 1): boolean {
  return sends.add(message, 0, message.length, opaque) !== undefined
}

function framesIn({ bytes, usedBytes }: PlainSends): ReturnType<typeof decodeCommand>[] {
  const commands = []
  for (let at = 0; at < usedBytes;) {
    const next = at + 4 + bytes.readInt32BE(at)
    commands.push(decodeCommand(Buffer.from(bytes.subarray(at, next))))
    at = next
  }
  return commands
}

test('messages become sends as other clients write them, to each queue in turn', () => {
  assert.equal(add(new PlainSends(), request()), false, 'nobody has told the queues')
  const sends = sendsTo(2)
  for (const opaque of [1, 3, 5]) assert.ok(add(sends, request(), opaque))
  const commands = framesIn(sends)
  assert.deepEqual(
    commands.map(({ opaque, ext }) => [opaque, ext.e]),
    [
      [1, '1'],
      [3, '0'],
      [5, '1'],
    ],
  )
  const [{ code, ext, body }] = commands as [(typeof commands)[0]]
  const { a, b, f, g } = ext
  assert.deepEqual([code, a, b, f, g, String(body)], [310, 'T', 'T', '1', '1234', 'hello'])
})

test('a message that takes the fast path is stored as the broker thread would store it', async () => {
  const usual = fc.string({ unit: fc.constantFrom('a', 'Z', ' ', 'ü', '"', '😀'), minLength: 1 })
  const text = fc.oneof({ weight: 12, arbitrary: usual }, fc.constantFrom('', 'a|b', '\u0001'))
  const rarely = (...values: number[]) =>
    fc.oneof({ weight: 2, arbitrary: fc.constant(undefined) }, fc.constantFrom(...values))
  const wanted = fc.record({
    deliverMs: rarely(0, 1, 1_795_407_239_123),
    priority: rarely(-1, 0, 3, 2 ** 31),
    body: text,
    tag: text,
    keys: fc.array(text, { maxLength: 3 }),
    properties: fc.dictionary(fc.oneof(text, fc.constant('KEYS')), text, { maxKeys: 3 }),
  })
  let taken = 0
  await fc.assert(
    fc.property(wanted, (message) => {
      const sends = sendsTo(1)
      const bytes = request(message)
      if (!add(sends, bytes)) return
      taken += 1
      const expected = readMessage(proto.decode('SendMessageRequest', bytes).messages[0])
      const [{ ext, body }] = framesIn(sends) as [ReturnType<typeof decodeCommand>]
      const kept = [...expected.properties].filter(([, value]) => value !== '')
      assert.deepEqual(new Map(parseProperties(ext.i!)), new Map(kept))
      assert.deepEqual([Number(ext.f), body], [expected.sysFlag, expected.body])
      const isRouted = (message.deliverMs ?? message.priority) !== undefined
      const carried = originalRequest(sends.bytes, 0, sends.usedBytes)
      assert.deepEqual(carried, isRouted ? bytes : undefined)
    }),
    { seed: 5, numRuns: 2_000 },
  )
  assert.ok(taken > 200, `only ${taken} took the fast path`)
})

test('delayed and priority messages are translated', () => {
  const sends = sendsTo(1)
  for (const wanted of [{ deliverMs: 1_500 }, { priority: 0 }])
    assert.ok(add(sends, request(wanted)))
  const [delayed, urgent] = framesIn(sends).map(({ ext }) => parseProperties(ext.i))
  assert.deepEqual(
    [delayed.get('TIMER_DELIVER_MS'), urgent.get('_SYS_MSG_PRIORITY_')],
    ['1500', '0'],
  )
})

test('what is unusual or wrong is left to the broker thread, and leaves nothing behind', () => {
  const sends = sendsTo(2)
  const wrong = {
    'a key and a delay': request({ group: 'one', deliverMs: 1 }),
    'a control character': request({ properties: { colour: 'a\u0002b' } }),
    'a property of the system': request({ properties: { TAGS: 'b' } }),
    'two keys': Buffer.concat([request({ group: 'one' }), request({ group: 'two' })]),
    'a batch with a delay': Buffer.concat([request(), request({ deliverMs: 1 })]),
    'too many messages': Buffer.concat(new Array(1_025).fill(request())),
    'a truncated batch': Buffer.concat([request(), request().subarray(0, -1)]),
    'no protobuf': Buffer.of(0x0a, 0x50),
  }
  for (const [what, message] of Object.entries(wrong)) {
    assert.equal(add(sends, message), false, what)
    assert.equal(sends.usedBytes, 0, what)
  }
})

test('the first send after a pause does not rely on what was known before it', (t) => {
  const sends = sendsTo(2)
  const laterMs = performance.now() + 16_000
  t.mock.method(performance, 'now', () => laterMs)
  assert.equal(add(sends, request()), false)
  assert.ok(add(sends, request({ group: 'one' })))
  assert.equal(framesIn(sends)[0].ext.l, '-1', 'the module declines it')
})
