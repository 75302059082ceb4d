import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { pop, popLeader, poppedIn, popRequest, send, texts } from './pop-client-fake.ts'

/** A new leader with a corrupt pop record on its disk. Returns what repairs it. */
function leadWithCorruption(broker: TestBroker): () => void {
  send(broker, 'a')
  assert.deepEqual(texts(pop(broker)), ['a'])
  broker.restart(false)
  const { reader, queues } = broker.store
  const records = new Set<number>()
  queues.forEachQueue(({ topic, queueId }) => {
    if (!topic.startsWith('rmq_sys_REVIVE_LOG_')) return
    queues.find(topic, queueId)?.read(0, 100, (_, physicalOffset) => {
      records.add(physicalOffset)
      return true
    })
  })
  const read = reader.read.bind(reader)
  reader.read = (physicalOffset, ...rest) => {
    if (records.has(physicalOffset)) throw new Error('damaged')
    return read(physicalOffset, ...rest)
  }
  broker.lead(2)
  broker.connect(1)
  return () => {
    reader.read = read
  }
}

test('a new leader waits until a corrupt record is repaired, and loses no message', (t) => {
  const broker = popLeader(t)
  const repair = leadWithCorruption(broker)
  broker.advance(10_000)
  const waiting = broker.post(popRequest())
  broker.advance(1_000)
  assert.equal(broker.responseFor(waiting), undefined)
  repair()
  broker.advance(1_000)
  const first = poppedIn(broker.responseFor(waiting)!)
  assert.deepEqual(texts([...first, ...pop(broker)]), ['a'])
})

test('a record that nobody can repair does not stop consumers for ever', (t) => {
  const broker = popLeader(t)
  leadWithCorruption(broker)
  for (let seconds = 0; seconds < 60; seconds++) broker.advance(1_000)
  send(broker, 'b')
  assert.ok(texts(pop(broker)).includes('b'))
  assert.ok(broker.logLines.some((line) => line.includes('skipped the corrupt record')))
})
