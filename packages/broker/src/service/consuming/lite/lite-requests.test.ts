import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import {
  ack,
  createParent,
  leader,
  pop,
  popRequest,
  send,
  subscribe,
  texts,
} from './lite-client-fake.ts'

const { INVALID_PARAMETER, NO_PERMISSION, SUCCESS } = ResponseCode

test('a broker group that forbids reads accepts subscriptions, and rejects pops', (t) => {
  const broker = leader(t, { settings: { brokerPermission: 2 } })
  assert.equal(subscribe(broker, 'c1', ['a'])?.code, SUCCESS)
  assert.equal(broker.request(popRequest())?.code, NO_PERMISSION)
})

test('subscriptions that change while the parent is unreadable apply once it is readable', (t) => {
  const broker = leader(t)
  subscribe(broker, 'c1', ['a'])
  createParent(broker, 'P', '', '2')
  assert.equal(subscribe(broker, 'c1', ['a'], { action: 'PARTIAL_REMOVE' })?.code, SUCCESS)
  assert.equal(subscribe(broker, 'c1', ['b'])?.code, SUCCESS)
  for (const name of ['a', 'b']) send(broker, name, name)
  assert.equal(broker.request(popRequest())?.code, NO_PERMISSION)
  createParent(broker, 'P', '')
  assert.deepEqual(texts(pop(broker)), ['b'])
})

test('a consumer group with consumeEnable=false subscribes and acknowledges, but pops nothing', (t) => {
  const broker = leader(t)
  const enable = (consumeEnable) => {
    const body = JSON.stringify({ groupName: 'G', consumeEnable })
    assert.equal(broker.request({ code: 200, body })?.code, SUCCESS)
  }
  subscribe(broker, 'c1', ['a'])
  for (const name of ['a', 'b']) send(broker, name, name)
  const [popped] = pop(broker)
  enable(false)
  assert.equal(subscribe(broker, 'c1', ['b'])?.code, SUCCESS)
  assert.equal(ack(broker, popped), SUCCESS)
  assert.equal(broker.request(popRequest())?.code, NO_PERMISSION)
  enable(true)
  broker.advance(11_000)
  assert.deepEqual(texts(pop(broker)), ['b'])
})

test('the rejection of a lite topic name shows it, even if it is a number of 64 bits', (t) => {
  const broker = leader(t)
  for (const name of ['-9223372036854775808', '[9223372036854775807]']) {
    const change = `"action":"PARTIAL_ADD","clientId":"c1","group":"G","topic":"P"`
    const body = `{"subscriptionSet":[{${change},"liteTopicSet":[${name}]}]}`
    const { code, remark } = broker.request({ code: 200_071, body })
    assert.deepEqual([code, remark], [INVALID_PARAMETER, `invalid lite topic name ${name}`])
  }
})
