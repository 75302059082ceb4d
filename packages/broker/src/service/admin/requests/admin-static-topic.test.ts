import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { parseJsonBody, type RemotingCommand } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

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

test('a queue that is or was elsewhere is rejected, with the reason', (t) => {
  const broker = leader(t)
  const rejections: [RemotingCommand | undefined, RegExp][] = [
    [create(broker, 2, 1000, { 1: { bname: 'broker-b' } }), /cannot move between broker groups/],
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

/** Gives this broker group the logical queues `own`, with physical ids from 0, as the tool does. */
function share(broker: TestBroker, total: number, own: number[], earlier: object[] = []) {
  const hostedQueues = Object.fromEntries(
    own.map((id, queueId) => [id, [...earlier, { queueId, bname: BROKER, logicOffset: 0 }]]),
  )
  const count = String(own.length)
  const ext = { topic: 'Static', readQueueNums: count, writeQueueNums: count, perm: '6' }
  const body = JSON.stringify({ totalQueues: total, bname: BROKER, epoch: total, hostedQueues })
  return broker.request({ code: 513, ext, body })
}

function send(broker: TestBroker, queueId: number, i = '') {
  const ext = { a: 'P', b: 'Static', c: 'none', d: '4', e: `${queueId}`, f: '0', g: '1', h: '0', i }
  return broker.request({ code: 310, ext, body: 'm' })
}

test('a broker group holds some queues under their logical ids, and rejects sends to others', (t) => {
  const broker = leader(t)
  assert.equal(share(broker, 4, [])?.code, 0)
  assert.match(send(broker, -1)?.remark ?? '', /another broker group holds all queues/)
  assert.equal(share(broker, 12, [5, 9])?.code, 0)
  const { mappingDetail, writeQueueNums, attributes } = shown(broker)
  assert.deepEqual([writeQueueNums, attributes], [10, {}])
  assert.deepEqual({ ...mappingDetail.currIdMap }, { 5: 5, 9: 9 })
  assert.equal(mappingDetail.totalQueues, 12)
  assert.equal(send(broker, 9)?.ext.queueId, '9')
  assert.match(send(broker, -1)?.ext.queueId ?? '', /^[59]$/)
  const byPriority = send(broker, 5, '_SYS_MSG_PRIORITY_\u00011\u0002')
  for (const response of [send(broker, 0), send(broker, 11), byPriority]) {
    assert.equal(response?.code, 501)
  }
  const ext = { topic: 'Static', readQueueNums: '10', writeQueueNums: '10', perm: '6' }
  const update = (more: object) => broker.request({ code: 17, ext: { ...ext, ...more } })
  assert.match(update({ writeQueueNums: '12' })?.remark ?? '', /with updateStaticTopic/)
  assert.equal(update({ attributes: '+store.once=false' })?.code, 0)
  assert.equal(send(broker, 0)?.code, 501, 'the mapping outlives other changes')
})

test('a remapping changes nothing, neither at the new owner nor at the old one', (t) => {
  const broker = leader(t)
  assert.equal(share(broker, 4, [1, 3])?.code, 0)
  const before = shown(broker)
  const rejections = [
    share(broker, 4, [1, 3], [{ queueId: 0, bname: 'broker-b', logicOffset: 0 }]),
    share(broker, 4, [1, 2, 3]),
    share(broker, 4, [1]),
  ]
  for (const response of rejections) assert.match(response?.remark ?? '', /cannot move/)
  assert.match(share(broker, 4, [1, 3, 4])?.remark ?? '', /it has 4 queues, so no queue 4/)
  assert.deepEqual(shown(broker), before)
})
