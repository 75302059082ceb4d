import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { TestBroker } from '../../../broker-agent-fake.ts'

function leader(t) {
  const broker = new TestBroker({ groupAddress: '10.0.0.9:10901' }).lead()
  t.after(() => broker.close())
  return broker
}

function join(broker, connectionId, isForGroup, messageModel = 'CLUSTERING') {
  broker.advance(1_000)
  broker.connect(connectionId, '127.0.0.1', isForGroup)
  const consumerDataSet = [{ groupName: 'G', messageModel, subscriptionDataSet: [{ topic: 'T' }] }]
  const producerDataSet = [{ groupName: 'P' }]
  const body = JSON.stringify({ clientID: 'host@1', consumerDataSet, producerDataSet })
  assert.equal(broker.request({ code: RequestCode.HEART_BEAT, body, connectionId }).code, 0)
}

function rebalance(broker, connectionId) {
  const ext = { consumerGroup: 'G' }
  broker.request({ code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext, connectionId })
}

/** The numbers of listed consumers and producers, and what `doctor` is told. */
function shown(broker) {
  const ext = { consumerGroup: 'G', producerGroup: 'P' }
  const ask = (code) => JSON.parse(broker.request({ code, ext }).body)
  return [
    ask(RequestCode.GET_CONSUMER_CONNECTION_LIST).connectionSet.length,
    ask(RequestCode.GET_PRODUCER_CONNECTION_LIST).connectionSet.length,
    JSON.parse(ask(RequestCode.GET_BROKER_RUNTIME_INFO).table.sameClientIds || '[]'),
  ]
}

test('a client is listed once for both addresses, and two with one id are reported', (t) => {
  const broker = leader(t)
  join(broker, 2, true)
  join(broker, 3, false)
  rebalance(broker, 2)
  assert.deepEqual(shown(broker), [1, 1, []])
  join(broker, 4, true)
  join(broker, 5, false)
  rebalance(broker, 2)
  const addresses = ['127.0.0.1:40002', '127.0.0.1:40004']
  const same = { group: 'G', clientId: 'host@1', consumers: 2, addresses }
  assert.deepEqual(shown(broker), [2, 2, [same]])
  for (const connectionId of [4, 5]) broker.disconnect(connectionId)
  assert.deepEqual(shown(broker), [1, 1, []])
})

test('the dead connection of a client that has reconnected is not reported', (t) => {
  const broker = leader(t)
  join(broker, 2, true)
  rebalance(broker, 2)
  join(broker, 3, true)
  rebalance(broker, 3)
  assert.deepEqual(shown(broker)[2], [])
})

test('broadcasting consumers with one id are listed, and not reported', (t) => {
  const broker = leader(t)
  for (const connectionId of [2, 3]) join(broker, connectionId, true, 'BROADCASTING')
  rebalance(broker, 2)
  assert.deepEqual(shown(broker), [2, 2, []])
})
