import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { popLeader, popRequest, send } from '../pop-client-fake.ts'

test('a message that is deleted before its checkpoint commits does not expire twice', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const text of ['a', 'b', 'c']) send(broker, text)
  const endPosition = broker.store.dispatchedPosition
  broker.port.autoCommit = false
  broker.post(popRequest())
  broker.run()
  broker.store.logFirstPosition = endPosition
  broker.port.autoCommit = true
  broker.port.commit()
  broker.advance(1_000)
  const ext = { consumerGroup: 'G' }
  const response = broker.request({ code: RequestCode.GET_MESSAGE_ACCOUNTING, ext })
  assert.equal(JSON.parse(`${response?.body}`).topics.find(({ topic }) => topic === 'T').expired, 3)
})
