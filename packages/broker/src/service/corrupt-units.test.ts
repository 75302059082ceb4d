/** Services that find their messages through a consume queue repair a corrupt unit at once. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { SystemTopic } from '@ringledger/protocol'
import type { TestBroker } from './broker-agent-fake.ts'
import { reviveTopicOf } from './consuming/groups/revive-queue.ts'
import { pop, popLeader, send, texts } from './consuming/pop/pop-client-fake.ts'
import {
  connectProducer,
  questions,
  sendHalf,
  transactionLeader,
} from './producing/transactions/transactions-fake.ts'

const INVISIBLE = { invisibleTime: '5000' }
const FLIPS = {
  'a position beyond the log': { position: 2 ** 30, size: 0 },
  'a wrong size': { position: 0, size: 4 },
  'a negative size': { position: 0, size: 2 ** 31 },
}

function corrupt(
  broker: TestBroker,
  topic: string,
  flip: { position: number; size: number },
): void {
  const queue = broker.store.queues.find(topic, 0)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  assert.ok(queue?.unitAt(0, unit))
  queue?.rewriteUnit(
    0,
    unit.physicalOffset ^ flip.position,
    unit.sizeBytes ^ flip.size,
    unit.tagsCode,
  )
}

/** The scrub has ended its pass then, and is idle for an hour. */
function popped(broker: TestBroker): TestBroker {
  broker.advance(1_000)
  send(broker, 'a')
  assert.deepEqual(texts(pop(broker, INVISIBLE)), ['a'])
  return broker
}

function passSeconds(broker: TestBroker, seconds: number): void {
  for (let left = seconds; left > 0; left--) broker.advance(1_000)
}

for (const [name, flip] of Object.entries(FLIPS)) {
  describe(`a unit with ${name}`, () => {
    test('does not keep a popped message from returning', (t) => {
      const broker = popped(popLeader(t))
      corrupt(broker, 'T', flip)
      passSeconds(broker, 10)
      assert.deepEqual(texts(pop(broker)), ['a'])
    })

    test('does not hide a checkpoint from the next leader', (t) => {
      const broker = popped(popLeader(t))
      broker.follow(2)
      corrupt(broker, reviveTopicOf(broker.agent.context), flip)
      broker.lead(3)
      passSeconds(broker, 10)
      assert.deepEqual(texts(pop(broker)), ['a'])
    })

    test('does not make the next leader pop a message that is invisible', (t) => {
      const broker = popped(popLeader(t))
      broker.follow(2)
      corrupt(broker, 'T', flip)
      broker.lead(3)
      assert.deepEqual(texts([...pop(broker), ...pop(broker)]), [])
    })

    test('does not keep a transaction from being checked back', (t) => {
      const broker = transactionLeader(t, {
        transactionTimeOut: 1_000,
        transactionCheckInterval: 1_000,
      })
      connectProducer(broker, 1)
      broker.advance(1_000)
      sendHalf(broker, 'open')
      corrupt(broker, SystemTopic.TRANS_HALF, flip)
      passSeconds(broker, 3)
      assert.ok(questions(broker).length > 0)
    })
  })
}
