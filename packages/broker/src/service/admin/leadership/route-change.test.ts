import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const HELPER = '10.0.0.1:10911'

/** A leader with two consumers in a group. */
function leading(t: TestContext): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  for (const id of [1, 2]) join(broker, id)
  told(broker)
  return broker
}

function join(broker: TestBroker, id: number, groupName = 'G'): void {
  if (id > 1) broker.connect(id)
  const consumer = { groupName, messageModel: 'CLUSTERING', subscriptionDataSet: [] }
  const body = JSON.stringify({ clientID: `c${id}`, consumerDataSet: [consumer] })
  assert.equal(broker.request({ code: RequestCode.HEART_BEAT, connectionId: id, body })?.code, 0)
}

function settle(broker: TestBroker, ext: Record<string, string>): number | undefined {
  return broker.request({ code: RequestCode.SETTLE_ROUTES, ext })?.code
}

/** Who is notified of the group's members; undefined: they keep their queues. */
function members(broker: TestBroker, consumerGroup = 'G'): string[] | undefined {
  const code = RequestCode.GET_CONSUMER_LIST_BY_GROUP
  const response = broker.request({ code, ext: { consumerGroup } })
  return response?.code === 0 ? JSON.parse(String(response.body)).consumerIdList : undefined
}

/** Connections that were told to rebalance since the last call. */
function told(broker: TestBroker): number[] {
  const frames = broker.frames().filter(({ command }) => command.code === 40)
  return frames.map(({ connectionId }) => connectionId)
}

test('consumers keep their queues until all clients have new routes, and then rebalance', (t) => {
  const broker = leading(t)
  assert.deepEqual(members(broker), ['c1', 'c2'])
  assert.equal(settle(broker, { forMs: '31000' }), 0)
  broker.advance(30_999)
  assert.equal(members(broker), undefined)
  assert.deepEqual(told(broker), [])
  broker.advance(1)
  assert.deepEqual(told(broker), [1, 2])
  assert.deepEqual(members(broker), ['c1', 'c2'])
})

test('a group whose members change meanwhile does not wait', (t) => {
  const broker = leading(t)
  settle(broker, { forMs: '31000' })
  join(broker, 3, 'H')
  assert.deepEqual(members(broker, 'H'), ['c3'])
  assert.equal(members(broker), undefined)
  broker.disconnect(2)
  assert.deepEqual(members(broker), ['c1'])
})

test('a new group forwards sends for that time, and member queries twice as long', (t) => {
  const broker = leading(t)
  assert.equal(settle(broker, { forMs: '31000', helper: HELPER }), 0)
  broker.advance(31_000)
  broker.advance(31_000)
  assert.deepEqual(broker.port.forwardingTargets, [
    [HELPER, 'sends and members'],
    [HELPER, 'members'],
    ['', 'members'],
  ])
})

test('times and addresses that make no sense are rejected', (t) => {
  const broker = leading(t)
  for (const ext of [{ forMs: '-1' }, { forMs: '600001' }, { forMs: '1', helper: 'x' }]) {
    assert.notEqual(settle(broker, ext), 0, JSON.stringify(ext))
  }
  assert.deepEqual(members(broker), ['c1', 'c2'])
})
