/** Invisible times and redelivery while the wall clock steps. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { reviveTopicOf } from '../groups/revive-queue.ts'
import { changeTime, pop, popLeader, send, texts } from './pop-client-fake.ts'
import { encodeDone } from './records/revive-records.ts'

const HOUR_MS = 3_600_000
const INVISIBLE_MS = 10_000

function failOver(broker: TestBroker): void {
  broker.restart(false)
  broker.lead(2)
}

function assertReturnsAfter(broker: TestBroker, afterMs: number, order: string): void {
  broker.advance(afterMs - 1)
  assert.deepEqual(pop(broker, { order }), [])
  broker.advance(1)
  assert.deepEqual(texts(pop(broker, { order })), ['a'])
}

for (const order of ['false', 'true']) {
  test(`a message that was stored while the clock was ahead is redelivered (in order: ${order})`, (t) => {
    const broker = popLeader(t)
    broker.clock.jump(HOUR_MS)
    send(broker, 'a')
    broker.clock.jump(-HOUR_MS)
    assert.deepEqual(texts(pop(broker, { order })), ['a'])
    assertReturnsAfter(broker, INVISIBLE_MS, order)
  })

  for (const stepMs of [HOUR_MS, -HOUR_MS]) {
    test(`a step of ${stepMs} ms does not change the invisible time (in order: ${order})`, (t) => {
      const broker = popLeader(t)
      send(broker, 'a')
      pop(broker, { order })
      broker.clock.jump(stepMs)
      assertReturnsAfter(broker, INVISIBLE_MS, order)
    })
  }

  test(`a new leader whose clock is behind waits one invisible time (in order: ${order})`, (t) => {
    const broker = popLeader(t)
    send(broker, 'a')
    pop(broker, { order })
    broker.clock.jump(-HOUR_MS)
    failOver(broker)
    assertReturnsAfter(broker, INVISIBLE_MS, order)
  })

  for (const failsOver of [false, true]) {
    test(`a renewal after the clock was set back holds (in order: ${order}, failover: ${failsOver})`, (t) => {
      const broker = popLeader(t)
      send(broker, 'a')
      const [message] = pop(broker, { order })
      assert.ok(message)
      broker.clock.jump(-HOUR_MS)
      const renewed = changeTime(broker, message, 30_000)
      assert.equal(renewed.receipt.split(' ')[2], '30000')
      if (failsOver) failOver(broker)
      assertReturnsAfter(broker, 30_000, order)
    })
  }
}

for (const history of ['same leader', 'failover', 'written again and failover']) {
  test(`a checkpoint does not redeliver messages of a recreated topic: ${history}`, (t) => {
    const broker = popLeader(t, {}, 1)
    const { context } = broker.agent
    send(broker, 'old')
    assert.deepEqual(texts(pop(broker)), ['old'])
    context.changes.propose({ kind: 'deleteTopic', topic: 'T' }, () => {})
    broker.run()
    context.topics.create(defaultTopicConfig('T', 1), () => {})
    broker.run()
    send(broker, 'new')
    if (history === 'written again and failover') {
      const slot = context.topics.slotOf(reviveTopicOf(context), 0)
      const record = encodeDone(context, [{ id: 9_999_999, mask: 1 }])
      for (let count = 0; count < 20_010; count++) broker.port.write(slot, record)
    }
    assert.deepEqual(texts(pop(broker, { invisibleTime: String(HOUR_MS) })), ['new'])
    for (let second = 0; second < 4; second++) broker.advance(1_000)
    if (history !== 'same leader') failOver(broker)
    broker.advance(INVISIBLE_MS)
    assert.deepEqual(pop(broker), [])
  })
}
