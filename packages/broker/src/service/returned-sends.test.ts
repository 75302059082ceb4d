import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import { leader, pop, send, subscribe, texts } from './consuming/lite/lite-client-fake.ts'

test('a send that meets a leadership transfer is dispatched again, and stored once', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['chat'])
  broker.port.failWith = () => (broker.port.returnedSends === 0 ? 'NOT_SERVING' : undefined)
  assert.equal(send(broker, 'chat', 'one')?.code, ResponseCode.SUCCESS)
  assert.equal(broker.port.returnedSends, 1)
  assert.deepEqual(texts(pop(broker)), ['one'])
})

for (const [failure, returns] of [
  ['NOT_LEADER', 1],
  ['LEADERSHIP_LOST', 0],
] as const) {
  test(`a send that keeps failing with ${failure} is returned ${returns} times`, (t) => {
    const broker = leader(t)
    broker.port.failWith = () => failure
    const response = send(broker, 'chat', 'one')
    assert.equal(response?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
    assert.match(response?.remark ?? '', new RegExp(failure))
    assert.equal(broker.port.returnedSends, returns)
  })
}
