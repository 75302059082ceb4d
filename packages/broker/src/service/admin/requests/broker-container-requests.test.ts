import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { TestBroker } from '../../broker-agent-fake.ts'

const ADD = 902
const REMOVE = 903
const REMOVED = { brokerClusterName: 'RaftCluster', brokerName: 'b', brokerId: '0' }

function startBroker(context: TestContext): TestBroker {
  const broker = new TestBroker()
  context.after(() => broker.close())
  broker.connect(1)
  return broker
}

test('the process is asked for a change, and its response is forwarded', (context) => {
  const broker = startBroker(context)
  const opaque = broker.post({ code: REMOVE, ext: REMOVED })
  broker.run()
  const [asked] = broker.groupChanges
  assert.deepEqual(asked?.change, {
    kind: 'remove',
    clusterName: 'RaftCluster',
    brokerName: 'b',
    brokerId: 0,
  })
  assert.equal(broker.responseFor(opaque), undefined)
  asked.done({ code: 211, remark: 'Broker not exist' })
  assert.equal(broker.responseFor(opaque)?.remark, 'Broker not exist')
})

test('a change that takes long gets a response in time', (context) => {
  const broker = startBroker(context)
  const opaque = broker.post({ code: ADD, ext: { configPath: '/etc/b.conf' } })
  broker.run()
  broker.advance(5_000)
  assert.match(broker.responseFor(opaque)?.remark ?? '', /still in progress/)
})

test('a path that is missing is an error, as in RocketMQ', (context) => {
  const response = startBroker(context).request({ code: ADD, ext: {} })
  assert.deepEqual([response?.code, response?.remark], [1, 'addBroker config path is empty'])
})
