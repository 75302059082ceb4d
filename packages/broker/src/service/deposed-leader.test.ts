import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { RequestCode as Code, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from './broker-agent-fake.ts'

const TOPIC = { topic: 'T', readQueueNums: '1', writeQueueNums: '1', perm: '6' }
const LISTED = { topicName: 'T', readQueueNums: 1, writeQueueNums: 1, perm: 6 }
const WITHOUT_EFFECT = {
  DELETE_TOPIC_IN_BROKER: { ext: { topic: 'Unknown' } },
  DELETE_TOPIC_IN_BROKER_LIST: { body: JSON.stringify({ topicList: ['Unknown'] }) },
  DELETE_SUBSCRIPTIONGROUP: { ext: { groupName: 'Unknown' } },
  DELETE_SUBSCRIPTION_GROUP_LIST: { body: JSON.stringify({ groupNameList: ['Unknown'] }) },
  UPDATE_AND_CREATE_TOPIC: { ext: TOPIC },
  UPDATE_AND_CREATE_TOPIC_LIST: { body: JSON.stringify({ topicConfigList: [LISTED] }) },
  REMOVE_COLD_DATA_FLOW_CTR_CONFIG: { body: 'G' },
  PURGE_TOPIC: { ext: { topic: 'T' } },
  CLONE_GROUP_OFFSET: { ext: { srcGroup: 'G', destGroup: 'H', topic: 'T' } },
  DISCARD_DEAD_LETTERS: { ext: { group: 'G', queueId: '0' }, body: '{"ranges":[[0,1]]}' },
  ABANDON_TRANSACTIONS: { ext: { producerGroup: 'P' } },
  DISCARD_ABANDONED_TRANSACTIONS: { ext: { endOffset: '1' } },
  SKIP_HISTORY: { ext: { confirm: 'true' } },
  ADOPT_HISTORY: { ext: { confirm: 'true' } },
}

function leader(t) {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.agent.context.role.standing = { groupId: 'aa' }
  broker.request({ code: Code.UPDATE_AND_CREATE_TOPIC, ext: TOPIC })
  return broker
}

for (const [name, fields] of Object.entries(WITHOUT_EFFECT)) {
  test(`${name} that finds nothing to change succeeds only after a commit`, (t) => {
    const broker = leader(t)
    const respond = (opaque) => {
      broker.run()
      broker.advance(1_000)
      return broker.responseFor(opaque)
    }
    const request = { code: Code[name], ...fields }
    const response = respond(broker.post(request))
    assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
    broker.port.autoCommit = false
    const opaque = broker.post(request)
    assert.equal(respond(opaque), undefined)
    broker.port.abort('LEADERSHIP_LOST')
    assert.equal(respond(opaque)?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  })
}

test('a request that changes nothing succeeds although the reserve of the disk is used up', (t) => {
  const broker = leader(t)
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  for (const [name, fields] of Object.entries(WITHOUT_EFFECT)) {
    const opaque = broker.post({ code: Code[name], ...fields })
    broker.run()
    broker.advance(1_000)
    assert.equal(broker.responseFor(opaque)?.code, ResponseCode.SUCCESS, name)
  }
})
