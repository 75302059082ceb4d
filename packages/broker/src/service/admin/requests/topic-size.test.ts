import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import { unitOf } from '../../common/context/store-view.ts'

test("a topic's size is exact for few messages, and close for many with periodic sizes", (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 4), () => {})
  broker.run()
  let sizeBytes = 0
  const send = (queueId, count) => {
    for (let at = 0; at < count; at++) {
      const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: `${queueId}`, f: '0', g: '1', h: '0' }
      broker.request({
        code: RequestCode.SEND_MESSAGE_V2,
        ext,
        body: Buffer.alloc(at % 2 ? 900 : 1),
      })
      sizeBytes += unitOf(broker.store.queues.find('T', queueId), at).sizeBytes
    }
  }
  const request = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic: 'T', withSize: 'true' } }
  const estimate = () => parseJsonBody(broker.request(request).body).estimatedSizeBytes
  assert.equal(estimate(), 0)
  send(0, 3)
  send(2, 13)
  assert.equal(estimate(), sizeBytes)
  send(3, 240)
  assert.ok(Math.abs(estimate() / sizeBytes - 1) < 0.1)
})
