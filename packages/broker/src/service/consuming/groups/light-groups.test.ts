import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { sendHeader } from '../../access/tenants-fake.ts'
import { popLeader, popRequest } from '../pop/pop-client-fake.ts'
import { commit } from '../timeline/timeline-client-fake.ts'

test('offsets of names with @ survive a restart, in a form that earlier releases accept', (t) => {
  const broker = popLeader(t, { enableLmq: true, enableMultiDispatch: true })
  const ext = { consumerGroup: '%LMQ%app@@@device', topic: '%LMQ%ann@example.org', queueId: '0' }
  const code = RequestCode.UPDATE_CONSUMER_OFFSET
  const header = sendHeader('T', { INNER_MULTI_DISPATCH: ext.topic })
  broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext: header, body: 'mail' })
  const { arena } = broker.port
  const from = arena.appended
  const opaque = broker.post({ code, ext: { ...ext, commitOffset: '1' } })
  commit(broker, '%LMQ%app:device', 0)
  assert.equal(broker.responseFor(opaque)?.code, ResponseCode.SUCCESS)
  assert.doesNotMatch(arena.bytes.toString('latin1', from, arena.appended), /app@|ann@/)
  for (const [term, isClean] of [
    [2, false],
    [3, true],
  ]) {
    broker.restart(isClean)
    const response = broker.lead(term).request({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    assert.equal(response?.ext.offset, '1')
  }
})

test('one whose name no retry topic can have cannot pop', (t) => {
  const broker = popLeader(t, { enableLmq: true })
  const response = broker.request(popRequest({ consumerGroup: '%LMQ%app:device' }))
  assert.match(response?.remark ?? '', /cannot pop: the name of the group may hold only/)
})
