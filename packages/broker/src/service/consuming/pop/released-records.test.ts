/**
 * The release 29fb865a wrote these records. In queue 0 it popped a and b in order twice, got the
 * acknowledgement of a, and gave b 30 s. In queue 1 it popped all three without order, got the
 * acknowledgement of a, and gave b 20 s. It popped queue 2 in order, and then reset it.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { encodeReviveRecord, ReviveQueue } from '../groups/revive-queue.ts'
import { bodiesOf, failOver, popKeys } from './order/key-client-fake.ts'
import { ack, pop, popLeader, poppedIn, popRequest, send } from './pop-client-fake.ts'

const FILE = new URL('../../../../testdata/released-pop-records.json', import.meta.url)

test('a leader replays the POP records of an earlier release', (t) => {
  const { wallMs, records } = JSON.parse(readFileSync(FILE, 'utf8'))
  const broker = popLeader(t, {}, 3)
  for (const id of [0, 1, 2]) for (const name of 'abc') send(broker, name + id, 'A', id)
  broker.clock.jump(wallMs - broker.clock.wallMs())
  const { context } = broker.agent
  const queue = new ReviveQueue(context, 0)
  for (const [tag, body] of records)
    queue.append(encodeReviveRecord(context, 0, tag, body), () => {})
  broker.run()
  failOver(broker)
  assert.equal(bodiesOf(popKeys(broker)), 'a2 b2 c2')
  for (const expected of ['c1', 'b1']) {
    broker.advance(10_000)
    const retries = pop(broker, { queueId: '1' })
    assert.equal(bodiesOf(retries), expected)
    ack(broker, retries[0])
    assert.deepEqual(popKeys(broker, { queueId: '0' }), [])
  }
  broker.advance(10_000)
  const response = broker.request(popRequest({ order: 'true', queueId: '0' }))
  assert.equal(bodiesOf(poppedIn(response)), 'b0 c0')
  assert.equal(response.ext.orderCountInfo, '0 qo0%1 2;0 0 0')
})
