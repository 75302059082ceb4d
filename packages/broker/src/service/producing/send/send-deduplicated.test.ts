import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { decodeMessage, encodeBatch } from '@ringledger/protocol'
import { BrokerStore } from '@ringledger/store'
import { countReplicas } from '../../../../../settings/src/node-settings.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { StoredKeys } from '../../common/messages/stored-keys.ts'

const TOPIC = 'Once'

function leader(t, settings = {}): TestBroker {
  const broker = new TestBroker({ messageDelayLevel: '1s 5s', ...settings }).lead()
  t.after(() => broker.close())
  setAttributes(broker, '+store.once=true')
  return broker
}

function setAttributes(broker: TestBroker, attributes: string): void {
  const queues = { readQueueNums: '4', writeQueueNums: '4', perm: '6' }
  const ext = { topic: TOPIC, ...queues, topicFilterType: 'SINGLE_TAG', attributes }
  assert.equal(broker.request({ code: 17, ext })?.code, 0)
}

function sendOf(key: string, queueId = 0, more = '', sysFlag = 0) {
  const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: String(queueId), f: String(sysFlag) }
  const i = `UNIQ_KEY\u0001${key}\u0002${more}`
  return { code: 310, ext: { ...ext, g: '1', h: '0', i }, body: `body of ${key}` }
}

function batchOf(keys: readonly string[], bodies = keys) {
  const elements = keys.map((key, at) => ({
    flag: 0,
    body: Buffer.from(bodies[at]),
    properties: Buffer.from(`UNIQ_KEY\u0001${key}\u0002`),
  }))
  const { ext } = sendOf('of the batch')
  return { code: 320, ext: { ...ext, m: 'true' }, body: encodeBatch(elements) }
}

function eachOf(keys: readonly string[], bodies = keys.map((key) => `body of ${key}`)) {
  const batch = batchOf(keys, bodies)
  return { ...batch, ext: { ...batch.ext, deduplicateEach: 'true' } }
}

/** How many messages each queue has. */
function stored(broker: TestBroker, topic = TOPIC): number[] {
  const { queues } = broker.agent.context.store
  return [0, 1, 2, 3].map((queueId) => queues.maxOffset(topic, queueId))
}

test('a duplicate send is stored once, and gets the original offset', (t) => {
  const broker = leader(t)
  broker.request(sendOf('other', 1))
  const first = broker.request(sendOf('k', 1))
  // Producers choose another queue then.
  const again = broker.request(sendOf('k', 2))
  assert.equal(first?.code, 0)
  assert.deepEqual(again?.ext, first.ext)
  assert.deepEqual([again.ext.queueId, again.ext.queueOffset], ['1', '1'])
  assert.deepEqual(stored(broker), [0, 2, 0, 0])
})

test('a topic without the attribute stores what is sent', (t) => {
  const broker = leader(t)
  setAttributes(broker, '-store.once')
  for (const queueId of [0, 0]) assert.equal(broker.request(sendOf('k', queueId))?.code, 0)
  assert.deepEqual(stored(broker), [2, 0, 0, 0])
})

test('a duplicate that comes before the first has committed waits for it', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaques = [0, 1, 2].map((queueId) => broker.post(sendOf('k', queueId)))
  broker.run()
  const responses = () => opaques.map((opaque) => broker.responseFor(opaque))
  assert.deepEqual(responses(), [undefined, undefined, undefined])
  broker.port.commit()
  broker.run()
  assert.deepEqual(
    responses().map((response) => [
      response?.code,
      response?.ext.queueId,
      response?.ext.queueOffset,
    ]),
    [0, 1, 2].map(() => [0, '0', '0']),
  )
  assert.deepEqual(stored(broker), [1, 0, 0, 0])
})

test('if the first fails, the duplicate is stored', (t) => {
  const broker = leader(t)
  broker.port.failWith = () => 'BUSY'
  const first = broker.post(sendOf('k'))
  broker.run()
  broker.port.failWith = () => undefined
  const again = broker.request(sendOf('k', 3))
  assert.deepEqual([broker.responseFor(first)?.code, again?.code], [2, 0])
  assert.deepEqual(stored(broker), [0, 0, 0, 1])
})

for (const [how, restart] of [
  ['the next leader', (broker) => broker.follow(2)],
  ['a leader that was killed and started again', (broker) => broker.restart(false)],
] as const) {
  test(`${how} recognises duplicates`, (t) => {
    const broker = leader(t)
    const first = broker.request(sendOf('k'))
    restart(broker)
    broker.lead(3)
    broker.connect(1)
    const again = broker.request(sendOf('k', 1))
    assert.deepEqual(again?.ext, first?.ext)
    broker.request(sendOf('new', 1))
    assert.deepEqual(stored(broker), [1, 1, 0, 0])
  })
}

test('a batch that is sent again is stored once', (t) => {
  const broker = leader(t)
  broker.request(sendOf('before'))
  const first = broker.request(batchOf(['a', 'b', 'c']))
  const again = broker.request(batchOf(['a', 'b', 'c']))
  assert.equal(first?.ext.msgId?.split(',').length, 3)
  assert.deepEqual(again?.ext, first.ext)
  assert.deepEqual(stored(broker), [4, 0, 0, 0])
})

test('a delayed message that is sent again is delivered once', (t) => {
  const broker = leader(t)
  const delay = 'DELAY\u00011\u0002'
  const first = broker.request(sendOf('k', 1, delay))
  const again = broker.request(sendOf('k', 2, delay))
  assert.deepEqual(again?.ext, first?.ext)
  broker.advance(2_000)
  assert.deepEqual(stored(broker), [0, 1, 0, 0])
  // Also after it was delivered.
  assert.equal(broker.request(sendOf('k', 2, delay))?.code, 0)
  broker.advance(2_000)
  assert.deepEqual(stored(broker), [0, 1, 0, 0])
})

test('of two half messages with the same key only one gets into the topic', (t) => {
  const broker = leader(t)
  const half = 'TRAN_MSG\u0001true\u0002PGROUP\u0001P\u0002'
  for (const queueId of [0, 1]) {
    const { ext } = broker.request(sendOf('k', queueId, half, 4)) ?? {}
    assert.equal(ext?.transactionId, 'k')
    const commitLogOffset = BigInt(`0x${ext.msgId?.slice(16)}`).toString()
    const end = { producerGroup: 'P', tranStateTableOffset: ext.queueOffset, commitLogOffset }
    const ended = broker.request({ code: 37, ext: { ...end, commitOrRollback: '8' } })
    assert.equal(ended?.code, 0, ended?.remark)
  }
  assert.deepEqual(stored(broker), [1, 0, 0, 0])
})

test('two messages whose keys have the same hash are both stored', (t) => {
  const broker = leader(t)
  // Java gives these two the same hash.
  for (const key of ['Aa', 'BB']) assert.equal(broker.request(sendOf(key))?.code, 0)
  assert.deepEqual(stored(broker), [2, 0, 0, 0])
})

function propertiesOf(properties: Record<string, string>): string {
  return Object.entries(properties)
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
}

test('of messages with one key, exactly the duplicates are dropped', (t) => {
  const variants = [
    {},
    { body: 'another body' },
    { body: 'body of K' },
    { ext: { h: '7' } },
    { ext: { j: '1' } },
    { properties: { TAGS: 'A' } },
    { properties: { TAGS: 'B' } },
    { properties: { KEYS: 'order-1' } },
    { properties: { colour: 'red' } },
    // A dead letter that is resent.
    { properties: { RETRY_TOPIC: TOPIC, ORIGIN_MESSAGE_ID: 'AB', MAX_OFFSET: '1' } },
    { properties: { DELAY: '1' } },
    // The broker rewrites the level, and removes the priority.
    { properties: { DELAY: '9', _SYS_MSG_PRIORITY_: '2' } },
    { properties: { TIMER_DELAY_SEC: '2' } },
    { properties: { TIMER_DELAY_SEC: '3' } },
    { properties: { TIMER_DELIVER_MS: '1' } },
  ]
  for (let seed = 1; seed <= 4; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t)
    const ids = new Map<object, string>()
    for (let step = 0; step < 120; step++) {
      const variant = variants[randomBetween(random, 0, variants.length)]
      const properties = propertiesOf({ ...variant.properties, traceparent: `span-${step}` })
      const send = sendOf('k', step % 4, properties)
      const ext = { ...send.ext, g: String(step), ...variant.ext }
      const response = broker.request({ ...send, ext, body: variant.body ?? send.body })
      assert.equal(response?.code, 0, response?.remark)
      const { msgId } = response.ext
      const text = `seed ${seed}, step ${step}: ${JSON.stringify(variant)}`
      if (ids.has(variant)) assert.equal(msgId, ids.get(variant), text)
      else assert.ok(![...ids.values()].includes(msgId), text)
      ids.set(variant, msgId)
      if (random() < 0.1) broker.advance(2_000)
      if (step % 50 === 49) {
        broker.restart(random() < 0.5)
        broker.lead(step)
      }
    }
    broker.advance(10_000)
    assert.equal(
      stored(broker).reduce((sum, count) => sum + count),
      ids.size,
    )
  }
})

test('different messages with one key that are in flight together are all stored', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaques = ['a', 'b', 'a', 'c', 'b'].map((body) => broker.post({ ...sendOf('k'), body }))
  broker.run()
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  const offsets = opaques.map((opaque) => broker.responseFor(opaque)?.ext.queueOffset)
  assert.deepEqual(offsets, ['0', '1', '0', '2', '1'])
})

test('a batch is a duplicate only if all of its messages are', (t) => {
  const broker = leader(t)
  const batches = [
    batchOf(['a', 'b']),
    batchOf(['a', 'c']),
    batchOf(['a', 'b'], ['a', 'another body']),
    batchOf(['a', 'b', 'd']),
  ]
  for (let round = 0; round < 2; round++) {
    const offsets = batches.map((batch) => broker.request(batch)?.ext.queueOffset)
    assert.deepEqual(offsets, ['0', '2', '4', '6'])
  }
  assert.deepEqual(stored(broker), [9, 0, 0, 0])
})

test('with deduplicateEach, a batch loses its duplicates, and the others keep their order', (t) => {
  const broker = leader(t)
  const single = broker.request(sendOf('b', 2))
  const mixed = broker.request(eachOf(['a', 'b', 'c']))
  assert.equal(mixed.ext.queueOffsets, '0:0,2:0,0:1')
  assert.equal(mixed.ext.msgId.split(',')[1], single.ext.msgId)
  assert.deepEqual(broker.request(eachOf(['a', 'b', 'c'])).ext.msgId, mixed.ext.msgId)
  assert.equal(broker.request(sendOf('c', 3)).ext.queueOffset, '1')
  const changed = broker.request(eachOf(['a', 'd'], ['another body', 'd'])).ext
  assert.deepEqual([changed.queueOffset, changed.queueOffsets], ['2', undefined])
  assert.equal(broker.request(eachOf(['e', 'e'])).code, 13)
  assert.deepEqual(stored(broker), [4, 0, 1, 0])
})

test('overlapping batches in flight store each message once, and name its offset', (t) => {
  const random = seededRandom(1)
  const broker = leader(t)
  const places = new Map()
  for (let round = 0; round < 30; round++) {
    broker.port.autoCommit = false
    const sends = Array.from({ length: 6 }, () => {
      const drawn = Array.from({ length: 5 }, () => `k${4 * round + randomBetween(random, 0, 12)}`)
      const keys = [...new Set(drawn)]
      return { keys, opaque: broker.post(eachOf(keys)) }
    })
    broker.run()
    broker.port.autoCommit = true
    broker.port.commit()
    broker.run()
    for (const { keys, opaque } of sends) {
      const { queueOffset, queueOffsets } = broker.responseFor(opaque).ext
      for (const [at, key] of keys.entries()) {
        const place = queueOffsets?.split(',')[at] ?? `0:${Number(queueOffset) + at}`
        assert.equal(places.getOrInsert(key, place), place)
      }
    }
  }
  assert.equal(new Set(places.values()).size, places.size)
  assert.deepEqual(stored(broker), [places.size, 0, 0, 0])
})

test('a repeated batch that waits for the first gets the ids of all its messages', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaques = [0, 1].map(() => broker.post(batchOf(['a', 'b', 'c'])))
  broker.run()
  broker.port.commit()
  broker.run()
  const [first, again] = opaques.map((opaque) => broker.responseFor(opaque)?.ext.msgId)
  assert.equal(first?.split(',').length, 3)
  assert.equal(again, first)
})

test('transactions with one key and different bodies are all committed', (t) => {
  const broker = leader(t)
  const half = 'TRAN_MSG\u0001true\u0002PGROUP\u0001P\u0002'
  for (const body of ['a', 'b', 'a']) {
    const { ext } = broker.request({ ...sendOf('k', 0, half, 4), body })
    const commitLogOffset = BigInt(`0x${ext.msgId?.slice(16)}`).toString()
    const end = { producerGroup: 'P', tranStateTableOffset: ext.queueOffset, commitLogOffset }
    assert.equal(broker.request({ code: 37, ext: { ...end, commitOrRollback: '8' } })?.code, 0)
  }
  assert.deepEqual(stored(broker), [2, 0, 0, 0])
})

test('one message is stored once in each lite topic that it is sent to', (t) => {
  const broker = leader(t, { enableLmq: true, enableMultiDispatch: true })
  const attributes = '+store.once=true,+message.type=LITE'
  const ext = { topic: 'Chat', readQueueNums: '1', writeQueueNums: '1', perm: '6', attributes }
  broker.request({ code: 17, ext: { ...ext, topicFilterType: 'SINGLE_TAG' } })
  for (const name of ['x', 'y', 'x', 'y']) {
    const send = sendOf('k', 0, propertiesOf({ __LITE_TOPIC: name }))
    assert.equal(broker.request({ ...send, ext: { ...send.ext, b: 'Chat' } })?.code, 0)
  }
  assert.deepEqual(stored(broker, 'Chat'), [2, 0, 0, 0])
})

/** As in a real process, the commit position is 0 until a leader is known. */
function restartUncommitted(broker: TestBroker): () => void {
  const { arena } = broker.port
  const { committed } = arena
  const open = BrokerStore.open
  BrokerStore.open = (options, listener) => {
    arena.committed = 0
    return open(options, listener)
  }
  try {
    broker.restart(true)
  } finally {
    BrokerStore.open = open
  }
  return () => {
    arena.committed = committed
  }
}

test('a restarted replica reads its keys once it knows the commit position', (t) => {
  const broker = leader(t)
  const sends = Array.from({ length: 300 }, (_, at) => sendOf(`k${at}`, at % 4))
  const ids = sends.map((send) => broker.request(send)?.ext.msgId)
  const learnCommit = restartUncommitted(broker)
  // An election may take longer than the wait for a repair.
  broker.advance(120_000)
  broker.advance(120_000)
  learnCommit()
  broker.lead(2)
  assert.equal(broker.port.published.get(TOPIC)?.fast, true)
  assert.deepEqual(
    sends.map((send) => broker.request(send)?.ext.msgId),
    ids,
  )
  assert.deepEqual(stored(broker), [75, 75, 75, 75])
})

for (const isRepaired of [true, false]) {
  const outcome = isRepaired ? 'is read after its repair' : 'is reported if nobody repairs it'
  test(`the key of a message that is corrupt at the start ${outcome}`, (t) => {
    const broker = leader(t)
    const { msgId } = broker.request(sendOf('k')).ext
    const learnCommit = restartUncommitted(broker)
    const magicAt = Number(`0x${msgId.slice(16)}`) + 4
    const { bytes } = broker.port.arena
    bytes[magicAt] ^= 0xff
    learnCommit()
    broker.lead(2)
    broker.advance(29_000)
    assert.equal(broker.port.published.get(TOPIC)?.fast, false)
    if (isRepaired) bytes[magicAt] ^= 0xff
    broker.advance(1_000)
    assert.equal(broker.port.published.get(TOPIC)?.fast, true)
    const reports = broker.logLines.filter((line) => line.startsWith('store.once: 1 messages'))
    assert.equal(reports.length, isRepaired ? 0 : 1)
    assert.equal(broker.request(sendOf('k'))?.ext.queueOffset, isRepaired ? '0' : '1')
  })
}

test('a resend fails while the header of its original is corrupt, and is not stored', (t) => {
  const broker = leader(t)
  const { msgId } = broker.request(sendOf('k')).ext
  const magicAt = Number(`0x${msgId.slice(16)}`) + 4
  const { bytes } = broker.port.arena
  bytes[magicAt] ^= 0xff
  assert.match(broker.request(sendOf('k')).remark, /corrupt/)
  bytes[magicAt] ^= 0xff
  assert.equal(broker.request(sendOf('k')).ext.msgId, msgId)
})

test('a batch is not stored again while a later message of its original is corrupt', (t) => {
  const broker = leader(t, { memberCount: new SharedArrayBuffer(4) })
  countReplicas(broker.agent.context.settings, 3)
  const batch = batchOf(['a', 'b', 'c'])
  const { msgId } = broker.request(batch).ext
  const magicAt = Number(`0x${msgId.split(',')[1].slice(16)}`) + 4
  const { bytes } = broker.port.arena
  bytes[magicAt] ^= 0xff
  assert.match(`${broker.request(batch).remark}`, /the log is corrupt/)
  bytes[magicAt] ^= 0xff
  assert.equal(broker.request(batch).ext.msgId, msgId)
  assert.deepEqual(stored(broker), [3, 0, 0, 0])
})

test('a start reads the newest keys first, up to the size of the window', (t) => {
  const broker = leader(t)
  for (let at = 0; at < 10; at++) broker.request(sendOf(`old${at}`, at % 4))
  const earlier = new StoredKeys({ ...broker.agent.context, log: assert.fail }, 3)
  for (let at = 0; at < 5; at++) broker.request(sendOf(`new${at}`, at % 4))
  const reads = t.mock.method(broker.store.reader, 'read')
  assert.equal(earlier.readSome(0), false)
  const read = reads.mock.calls.map(({ arguments: [, , bytes] }) =>
    decodeMessage(bytes, 0).properties.get('UNIQ_KEY'),
  )
  assert.deepEqual(read, ['old9', 'old8', 'old7'])
})

test('a drain waits for the sends that wait for a lookup, also behind another one', (t) => {
  const broker = leader(t)
  broker.request(sendOf('k'))
  broker.makeCold()
  broker.disk.isPaused = true
  const opaques = [7, 8].map((connectionId) => {
    broker.connect(connectionId)
    return broker.post({ ...sendOf('k'), connectionId })
  })
  broker.connect(9)
  broker.run()
  for (const id of [7, 8, 9]) broker.port.deliver((events) => events.onEndLongPolls(id))
  broker.run()
  assert.deepEqual(broker.port.drained, [9])
  broker.disk.isPaused = false
  broker.run()
  assert.deepEqual(
    opaques.map((opaque) => broker.responseFor(opaque)?.code),
    [0, 0],
  )
  assert.deepEqual(broker.port.drained, [9, 7, 8])
})

test('a send that is rejected for too many repetitions keeps no memory and no drain', (t) => {
  const broker = leader(t)
  broker.request(sendOf('k'))
  broker.makeCold()
  broker.disk.isPaused = true
  const { budget } = broker.agent.context.memory
  const [defer, release] = ['defer', 'releaseDeferred'].map((name) => t.mock.method(budget, name))
  broker.connect(7)
  const opaques = Array.from({ length: 102 }, () =>
    broker.post({ ...sendOf('k'), connectionId: 7 }),
  )
  broker.run()
  assert.equal(broker.responseFor(opaques.at(-1))?.code, 2)
  broker.disk.isPaused = false
  broker.port.deliver((events) => events.onEndLongPolls(7))
  broker.run()
  assert.deepEqual(broker.port.drained, [7])
  assert.equal(release.mock.callCount(), defer.mock.callCount())
})
