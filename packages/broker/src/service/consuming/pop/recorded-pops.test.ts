import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeCommand } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { compareResponses, recorded, replay, replayAndCompare } from '../../recorded-frames-fake.ts'
import { popLeader } from './pop-client-fake.ts'

test('requests of the proxy, of push consumers and of mqadmin get the recorded responses', (t) => {
  const broker = popLeader(t)
  for (const topic of ['PxNormal', 'CapExt', 'Cap54Normal', '%RETRY%GID_PX_S_PxNormal']) {
    broker.agent.context.topics.create(defaultTopicConfig(topic, 4), () => {})
  }
  broker.agent.context.subscriptionGroups.findOrCreate('GID_POP')
  broker.run()
  for (const topic of ['Cap54Normal', 'CapExt']) {
    for (const e of ['0', '0', '1', '1', '2', '2']) {
      const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', e, f: '0', g: '1', h: '0', i: '' }
      assert.equal(broker.request({ code: 310, ext, body: 'x' })?.code, 0)
    }
  }
  replayAndCompare(broker, 'br-401-set-message-request-mode')
  replayAndCompare(broker, 'raw-200051-ack-offset-illegal', { remark: true })
  replayAndCompare(broker, 'raw-200054-notification')
  replayAndCompare(broker, 'raw-200055-polling-info')
  replayAndCompare(broker, 'raw-200151-batch-ack')
  replayAndCompare(broker, 'br-200051-ack-retry-topic-from-proxy')
  replayAndCompare(broker, 'br-200053-change-invisible', { anyValue: ['popTime'] })
  const everything = { consumerGroup: 'GID_C_54', topic: 'Cap54Normal', initMode: '0' }
  const ext = { ...everything, maxMsgNums: '32', invisibleTime: '60000', queueId: '-1' }
  assert.equal(broker.request({ code: 200050, ext })?.code, 0)
  replayAndCompare(broker, 'raw-200052-peek', { remark: true })
  assert.equal(replay(broker, 'br-200050-pop-timeout'), undefined, 'it waits')
  broker.advance(5_000)
  const { request, response } = recorded('br-200050-pop-timeout')
  const late = broker.responseFor(decodeCommand(request).opaque)
  assert.ok(late && response)
  compareResponses('the pop', late, response, { anyValue: ['popTime', 'reviveQid'], remark: true })
})
