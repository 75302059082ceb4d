import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_PROPERTIES_BYTES } from '@ringledger/protocol'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { ack, type Popped, pop, popLeader, texts } from '../pop-client-fake.ts'

const INVISIBLE_MS = 10_000

/** False: it was rejected. */
function send(broker: TestBroker, body: string, property: string): boolean {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const i = `TAGS\u0001A\u0002long\u0001${property}\u0002`
  return broker.request({ code: 310, ext: { ...ext, i }, body })?.code === 0
}

function popAll(broker: TestBroker): Popped[] {
  const all = []
  for (let popped = pop(broker); popped.length > 0; popped = pop(broker)) all.push(...popped)
  return all
}

test('messages of every length return, each once, in the order of their queue', (t) => {
  const broker = popLeader(t, {}, 1)
  const sizesBytes = [10, 200_000, 60_000, 60_000, 60_000, 0, 300_000, 5]
  const bodies = sizesBytes.map((sizeBytes, number) => `${number}${'x'.repeat(sizeBytes)}`)
  for (const body of bodies) assert.ok(send(broker, body, 'short'))
  assert.equal(popAll(broker).length, bodies.length)
  broker.advance(INVISIBLE_MS)
  const returned = popAll(broker)
  assert.ok(returned.every(({ text }, number) => text === bodies[number]))
  assert.equal(returned.length, bodies.length)
})

test('a message whose properties leave no space is redelivered without further ones', (t) => {
  const broker = popLeader(t)
  let property = 'v'.repeat(MAX_PROPERTIES_BYTES)
  while (!send(broker, 'full', property)) property = property.slice(1)
  assert.deepEqual(texts(pop(broker)), ['full'])
  for (const attempt of [1, 2]) {
    broker.advance(INVISIBLE_MS)
    const [again] = pop(broker)
    assert.ok(again)
    assert.deepEqual([again.text, again.message.reconsumeTimes], ['full', attempt])
    assert.equal(again.message.properties.get('long'), property)
    if (attempt === 2) assert.equal(ack(broker, again), 0)
  }
  broker.advance(INVISIBLE_MS)
  assert.deepEqual(pop(broker), [])
})

test('long messages are redelivered a few at a time, so that the log has capacity for others', (t) => {
  const broker = popLeader(t)
  const bodyBytes = 1_000_000
  const count = 8
  for (let number = 0; number < count; number++) {
    assert.ok(send(broker, String(number).padEnd(bodyBytes), 'short'))
  }
  assert.equal(popAll(broker).length, count)
  broker.advance(INVISIBLE_MS)
  assert.equal(popAll(broker).length, count)
  broker.port.autoCommit = false
  const before = broker.port.endPosition
  broker.advance(INVISIBLE_MS)
  const written = (broker.port.endPosition - before) / bodyBytes
  assert.ok(written > 3 && written < 6, `${written} messages`)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.equal(popAll(broker).length, count)
})

test('a pop that is acknowledged while its retry topic is created does not stay open', (t) => {
  const broker = popLeader(t)
  send(broker, 'm', 'short')
  const [popped] = pop(broker)
  const { topics } = broker.agent.context
  const create = t.mock.method(topics, 'create', () => undefined)
  broker.advance(INVISIBLE_MS)
  assert.equal(ack(broker, popped), 0)
  const [config, onCreated] = create.mock.calls[0].arguments
  create.mock.restore()
  topics.create(config, onCreated)
  broker.run()
  assert.equal(broker.agent.services.pop.openPops, 0)
  broker.agent.checkInvariants()
})
