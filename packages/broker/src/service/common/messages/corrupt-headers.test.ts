/** No lookup through the key index takes a message with a corrupt header for an absent one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  delivered,
  leader,
  send,
  stored,
  TIMER_TOPIC,
} from '../../producing/timers/timer-world-fake.ts'

/** A second call restores the header. */
function flipMagic(broker, { physicalOffset }) {
  broker.port.arena.bytes[physicalOffset + 4] ^= 0xff
}

for (const [name, properties, topic, queueId] of [
  ['QUERY_MESSAGE', {}, 'T', 1],
  ['QUERY_HELD_MESSAGES', { TIMER_DELAY_SEC: 100 }, TIMER_TOPIC, 0],
]) {
  test(`${name} reports a corrupt header`, (t) => {
    const broker = leader(t)
    send(broker, 'a', properties)
    const [message] = stored(broker, topic, queueId)
    const times = { beginTimestamp: '0', endTimestamp: String(2 ** 50) }
    const ext = { topic: 'T', key: 'U-a', maxNum: '8', ...times }
    const query = () => broker.request({ code: RequestCode[name], ext })
    flipMagic(broker, message)
    const { code, remark } = query()
    assert.equal(code, ResponseCode.SYSTEM_ERROR)
    assert.match(remark, /corrupt/)
    flipMagic(broker, message)
    assert.equal(query().body.length, message.totalSize)
  })
}

test('a recall is not confirmed while the header of its message is corrupt', (t) => {
  const broker = leader(t, { recallMessageEnable: true })
  const { recallHandle } = send(broker, 'a', { TIMER_DELAY_SEC: 100 }).ext
  const ext = { producerGroup: 'P', topic: 'T', recallHandle }
  const recall = () => broker.request({ code: RequestCode.RECALL_MESSAGE, ext }).code
  const [message] = stored(broker, TIMER_TOPIC, 0)
  flipMagic(broker, message)
  assert.notEqual(recall(), ResponseCode.SUCCESS)
  flipMagic(broker, message)
  assert.equal(recall(), ResponseCode.SUCCESS)
  broker.advance(100_000)
  assert.deepEqual(delivered(broker), [])
})
