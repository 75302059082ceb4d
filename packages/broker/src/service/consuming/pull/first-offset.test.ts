import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PullSysFlag } from '@ringledger/protocol'
import { popLeader, send } from '../pop/pop-client-fake.ts'

const QUEUE = { consumerGroup: 'G', topic: 'T', queueId: '0' }

/** The queue has two messages that are not recent. Returns the offset that the next consumer gets. */
function offsetAfterPulls(t, consumer, offsets: number[], flags = 0) {
  const broker = popLeader(t, { accessMessageInMemoryMaxRatio: 0, nameServers: [] })
  for (const text of ['one', 'two']) send(broker, text)
  const subscriptionDataSet = [{ topic: 'T', subString: '*' }]
  const consumerDataSet = [{ groupName: 'G', subscriptionDataSet, ...consumer }]
  const body = JSON.stringify({ clientID: 'c', consumerDataSet })
  assert.equal(broker.request({ code: 34, body })?.code, 0)
  for (const offset of offsets) {
    const ext = {
      ...{ ...QUEUE, queueOffset: `${offset}`, maxMsgNums: '1', commitOffset: '0' },
      ...{ sysFlag: `${PullSysFlag.SUBSCRIPTION | flags}`, subscription: '*', subVersion: '0' },
      suspendTimeoutMillis: '0',
    }
    assert.ok(broker.request({ code: 11, ext })?.ext.nextBeginOffset)
  }
  return broker.agent.context.offsets.query('T', 'G', 0)
}

const PUSH = { consumeType: 'CONSUME_PASSIVELY', messageModel: 'CLUSTERING' }
const PULL = { consumeType: 'CONSUME_ACTIVELY', messageModel: 'CLUSTERING' }

test('the first pull of a push or lite pull consumer stores where it has started', (t) => {
  assert.equal(offsetAfterPulls(t, PUSH, [2]), 2)
  assert.equal(offsetAfterPulls(t, PULL, [2], PullSysFlag.LITE_PULL), 2)
})

test('later pulls do not move the offset', (t) => {
  assert.equal(offsetAfterPulls(t, PUSH, [1, 2]), 1)
})

test('an offset outside the queue is not stored', (t) => {
  assert.equal(offsetAfterPulls(t, PUSH, [3]), -1)
})

test('consumers that may keep their offsets elsewhere get none', (t) => {
  assert.equal(offsetAfterPulls(t, PULL, [2]), -1)
  assert.equal(offsetAfterPulls(t, { ...PUSH, messageModel: 'BROADCASTING' }, [2]), -1)
  const assigning = { ...PULL, subscriptionDataSet: [] }
  assert.equal(offsetAfterPulls(t, assigning, [2], PullSysFlag.LITE_PULL), -1)
})
