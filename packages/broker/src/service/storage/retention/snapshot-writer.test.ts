import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { popLeader, send } from '../../consuming/pop/pop-client-fake.ts'

const SEGMENT_BYTES = 64 * 1024

test('a snapshot that begins while a topic is being deleted does not bring its queue back', (t) => {
  const broker = popLeader(t, { mappedFileSizeCommitLog: SEGMENT_BYTES })
  const { port, store } = broker
  while (port.endPosition < SEGMENT_BYTES - 4_000) send(broker, 'x'.repeat(1_000))
  port.autoCommit = false
  broker.post({
    code: RequestCode.SEND_MESSAGE_V2,
    ext: { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '', j: '0' },
    body: 'x'.repeat(5_000),
  })
  broker.run()
  port.commit()
  // One duty applies the message, which makes a snapshot due, and takes this request.
  broker.post({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  broker.run()
  port.autoCommit = true
  port.commit()
  broker.run()
  assert.equal(store.state.topics.has('T'), false)
  assert.ok(store.state.snapshotPosition > SEGMENT_BYTES)
  assert.equal(store.queues.maxOffset('T', 0), 0)
})
