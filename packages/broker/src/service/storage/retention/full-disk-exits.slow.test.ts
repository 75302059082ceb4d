/** A disk that has used half of its reserve becomes free again without a loss. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { ack, pop, popLeader, send, texts } from '../../consuming/pop/pop-client-fake.ts'
import { sendHalf } from '../../producing/transactions/transactions-fake.ts'
import { AGING, grow, sendFiller, settle } from './aging-log-fake.ts'

const DAY_MS = 24 * 3_600_000

/** G has popped two messages, three segments apart, and has crashed. */
function withTimedOutPops(t, ageMs: number) {
  const broker = popLeader(t, AGING, 1)
  send(broker, 'first')
  grow(broker)
  send(broker, 'second')
  const second = grow(broker)
  broker.port.diskLevel = DiskLevel.LOW
  broker.usedRatios = { log: 0.96, rest: 0.96 }
  broker.clock.jump(ageMs)
  for (const text of ['first', 'second']) {
    assert.deepEqual(texts(pop(broker, { maxMsgNums: '1' })), [text])
  }
  return { broker, second }
}

test('expired messages whose pops have timed out are redelivered, and free the disk', (t) => {
  const { broker, second } = withTimedOutPops(t, 4 * DAY_MS)
  assert.ok(settle(broker) > second)
  const popped = pop(broker)
  assert.deepEqual(texts(popped), ['first', 'second'])
  for (const one of popped) assert.equal(ack(broker, one), 0)
})

test('those that have not expired wait, because their copies would free nothing', (t) => {
  const { broker } = withTimedOutPops(t, DAY_MS)
  assert.equal(settle(broker), 0)
  assert.deepEqual(pop(broker), [])
})

test('a rejected send names the consumer group, and not what only waits for it to move', (t) => {
  const broker = popLeader(t, AGING)
  assert.deepEqual(pop(broker), [])
  assert.ok(sendHalf(broker, 'open'))
  send(broker, 'unconsumed')
  grow(broker)
  broker.port.diskLevel = DiskLevel.LOW
  broker.usedRatios = { log: 0.96, rest: 0.96 }
  broker.clock.jump(4 * DAY_MS)
  settle(broker)
  assert.match(sendFiller(broker).remark, /the consumer group G has not consumed/)
})
