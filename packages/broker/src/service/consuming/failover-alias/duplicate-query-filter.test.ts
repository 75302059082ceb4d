import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'

test('a client that asks the leader and a follower for a key gets each message once', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('orders', 1), () => {})
  broker.run()
  const queue = { a: 'P', b: 'orders', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const stored = broker.request({
    code: RequestCode.SEND_MESSAGE_V2,
    ext: { ...queue, i: 'UNIQ_KEY\u0001u\u0002KEYS\u0001invoice\u0002' },
    body: 'x',
  })
  assert.equal(stored?.code, ResponseCode.SUCCESS)
  const find = (forwardedFrom?: string, language = 'JAVA'): number | undefined => {
    const range = { maxNum: '32', beginTimestamp: '0', endTimestamp: String(2 ** 52) }
    const ext = { topic: 'orders', key: 'invoice', ...range }
    return broker.request({ code: RequestCode.QUERY_MESSAGE, ext, forwardedFrom, language })?.code
  }
  const here = '127.0.0.1'
  const { SUCCESS, QUERY_NOT_FOUND } = ResponseCode
  assert.deepEqual([find(), find(here)], [SUCCESS, SUCCESS], 'without the alias')
  broker.agent.services.failoverAlias.isEnabled = true
  assert.deepEqual([find(), find(here)], [SUCCESS, QUERY_NOT_FOUND])
  assert.deepEqual([find(here), find()], [SUCCESS, QUERY_NOT_FOUND], 'in any order')
  assert.deepEqual([find(here), find(here)], [SUCCESS, SUCCESS], 'it asks a follower alone')
  assert.deepEqual([find(undefined, 'OTHER'), find(here, 'OTHER')], [SUCCESS, SUCCESS], 'a tool')
  broker.advance(3_001)
  assert.deepEqual([find(), find('10.0.0.9')], [SUCCESS, SUCCESS], 'they are two clients')
  broker.advance(3_001)
  assert.equal(find(here), SUCCESS, 'it is another question')
})
