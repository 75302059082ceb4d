import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { popLeader } from '../../consuming/pop/pop-client-fake.ts'

function afterOneWayCommit(t) {
  const broker = popLeader(t)
  broker.request({
    code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
    body: '{"groupName":"G"}',
  })
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0', commitOffset: '3' }
  broker.post({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext, oneWay: true })
  return broker
}

test('the flush of a clean stop ends when a one-way commit is in the log', (t) => {
  const broker = afterOneWayCommit(t)
  const stored = []
  broker.agent.flushOffsets(() => stored.push(broker.store.state.offset('T', 'G', 0)))
  broker.run()
  assert.deepEqual(stored, [3])
})

test('a requested leadership transfer writes it too', (t) => {
  const broker = afterOneWayCommit(t)
  broker.request({ code: RequestCode.CONTROLLER_ELECT_MASTER })
  broker.follow(2)
  assert.equal(broker.store.state.offset('T', 'G', 0), 3)
})
