/** What RocketMQ's tools see of groups whose consumers speak gRPC: a proxy pops for them. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { TestBroker } from '../../broker-agent-fake.ts'
import { popLeader, popRequest } from '../pop/pop-client-fake.ts'

function leading(t: TestContext): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  return broker
}

test('a group has its retry topic from its creation on, however it was created', (t) => {
  const broker = leading(t)
  const topics = () => [...broker.agent.context.topics.all()].map(({ topicName }) => topicName)
  const config = { groupName: 'made', retryQueueNums: 1 }
  assert.equal(broker.request({ code: 200, body: JSON.stringify(config) })?.code, 0)
  broker.agent.context.subscriptionGroups.findOrCreate('used')
  broker.run()
  assert.deepEqual(
    topics().filter((topic) => topic.startsWith('%RETRY%')),
    ['%RETRY%made', '%RETRY%used'],
  )
})

test('a client that pops without heartbeats is shown as a proxy, until it is gone', (t) => {
  const broker = popLeader(t)
  broker.connect(7)
  const members = () => {
    const response = broker.request({ code: 203, ext: { consumerGroup: 'G' } })
    return response?.code === 0 ? JSON.parse(String(response.body)) : response?.code
  }
  assert.equal(members(), 206)
  broker.request({ ...popRequest(), connectionId: 7 })
  const { connectionSet, consumeType, subscriptionTable } = members()
  const [{ clientAddr, clientId }] = connectionSet
  assert.deepEqual(
    [connectionSet.length, clientId, consumeType],
    [1, `proxy@${clientAddr}`, 'CONSUME_POP'],
  )
  assert.deepEqual(Object.keys(subscriptionTable), ['T'])
  broker.disconnect(7)
  assert.equal(members(), 206)
  broker.request(popRequest())
  broker.advance(200_000)
  assert.equal(members(), 206)
})
