import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerRequest } from '../common/context/request.ts'
import { needsOf } from './needs.ts'

const WORLD = { clusterName: 'C', topicAt: () => undefined }

function needed(code: number, ext: Record<string, string>, body = ''): string[] | undefined {
  const ticket = { connectionId: 1, opaque: 1, oneWay: false, code, ignoresFailure: false }
  const request: BrokerRequest = {
    ticket,
    code,
    ext,
    version: 493,
    language: 'JAVA',
    body: Buffer.from(body),
  }
  return needsOf(request, WORLD)?.map(({ type, name, actions }) => `${type}:${name} ${actions}`)
}

test('a request needs the same permissions however its JSON is written', () => {
  const heartbeat = {
    ClientID: 'c',
    consumerdataset: { group_name: 'G', subscriptionDataSet: [{ Topic: 5 }] },
  }
  assert.deepEqual(needed(34, {}, JSON.stringify(heartbeat)), ['Group:G Sub', 'Topic:5 Sub'])
  const lock = { ConsumerGroup: 'G', clientId: 'c', MQSET: [{ TOPIC: 'T' }] }
  assert.deepEqual(needed(41, {}, JSON.stringify(lock)), ['Group:G Sub', 'Topic:T Sub'])
})

test('acknowledging popped messages needs the group and the topic, also after redelivery', () => {
  const both = ['Group:G Sub', 'Topic:T_1 Sub']
  for (const topic of ['T_1', '%RETRY%G_T_1', '%RETRY%G+T_1']) {
    assert.deepEqual(needed(200051, { consumerGroup: 'G', topic }), both)
    assert.deepEqual(needed(200053, { consumerGroup: 'G', topic }), both)
  }
  assert.deepEqual(needed(200051, { consumerGroup: 'G', topic: '%RETRY%Other_T' }), [
    'Group:G Sub',
    'Group:Other_T Sub',
  ])
  const acks = [
    { c: 'G', t: 'T_1' },
    { c: 'H', t: 'U' },
  ]
  assert.deepEqual(needed(200151, {}, JSON.stringify({ acks })), [
    ...both,
    'Group:H Sub',
    'Topic:U Sub',
  ])
})
