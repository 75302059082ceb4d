import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { parseJsonBody, type RemotingCommand } from '@ringledger/protocol'
import { TestBroker } from '../broker-agent-fake.ts'

const BROKER = 'broker-a'

function leader(t: TestContext): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  return broker
}

/** What `mqadmin updateStaticTopic` sends; `places` says where the queues are that are not here. */
function create(
  broker: TestBroker,
  queues: number,
  epoch: number,
  places: Readonly<Record<number, object>> = {},
): RemotingCommand | undefined {
  const own = Array.from({ length: queues }, (_, queueId) => {
    const place = { gen: 0, queueId, bname: BROKER, logicOffset: 0, startOffset: 0, endOffset: -1 }
    return `${queueId}:${JSON.stringify([{ ...place, ...places[queueId] }])}`
  })
  const ext = {
    topic: 'Static',
    defaultTopic: 'TBW102',
    readQueueNums: String(queues),
    writeQueueNums: String(queues),
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
  }
  const head = `"topic":"Static","totalQueues":${queues},"bname":"${BROKER}","epoch":${epoch}`
  return broker.request({ code: 513, ext, body: `{${head},"hostedQueues":{${own.join(',')}}}` })
}

function shown(broker: TestBroker): Record<string, unknown> {
  const response = broker.request({ code: 351, ext: { topic: 'Static' } })
  return parseJsonBody(response?.body as Buffer) as Record<string, unknown>
}

test('a static topic is created, shown with its mapping, and grows', (t) => {
  const broker = leader(t)
  assert.equal(create(broker, 2, 1000)?.code, 0)
  assert.equal(create(broker, 3, 2000)?.code, 0)
  const { writeQueueNums, mappingDetail, attributes } = shown(broker)
  assert.deepEqual(attributes, {}, 'nothing that RocketMQ does not know')
  const all = broker.request({ code: 21 })!.body.toString()
  assert.ok(all.includes('Static') && !all.includes('epoch'))
  const { epoch, totalQueues, bname, hostedQueues } = mappingDetail as Record<string, unknown>
  assert.deepEqual([writeQueueNums, totalQueues, epoch, bname], [3, 3, 2000, BROKER])
  const places = Object.entries(hostedQueues as Record<string, { queueId: number }[]>)
  assert.deepEqual(
    places.map(([number, [place]]) => [number, place?.queueId]),
    [
      ['0', 0],
      ['1', 1],
      ['2', 2],
    ],
  )
})

test('a queue that is or was elsewhere is refused, with the reason', (t) => {
  const broker = leader(t)
  const rejections: [RemotingCommand | undefined, RegExp][] = [
    [create(broker, 2, 1000, { 1: { bname: 'broker-b' } }), /cannot move between broker groups/],
    [create(broker, 2, 1000, { 1: { queueId: 0 } }), /cannot move between broker groups/],
    [create(broker, 2, 1000, { 1: { logicOffset: 50 } }), /cannot move between broker groups/],
  ]
  assert.equal(broker.agent.context.topics.get('Static'), undefined)
  assert.equal(create(broker, 2, 1000)?.code, 0)
  rejections.push([create(broker, 3, 999), /epoch 999 is older than 1000/])
  rejections.push([create(broker, 1, 2000), /cannot be reduced/])
  for (const [response, reason] of rejections) {
    assert.equal(response?.code, 1)
    assert.match(response?.remark ?? '', reason)
  }
})
