import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeCommand, encodeCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { PendingRequests } from './pending-requests.ts'

function pendingWith(request) {
  const seen = { responses: [], written: 0, released: 0 }
  const counts = { requests: 0, repeated: 0, failed: 0 }
  const pending = new PendingRequests(
    { clientTimeoutMs: 3_000, counts },
    {
      respond: (_, response) => seen.responses.push(response),
      release: (bytes) => (seen.released += bytes),
    },
  )
  const bytes = encodeCommand({ ...request, opaque: 7 })
  pending.add({ command: decodeCommand(bytes), bytes, chargedBytes: 1, arrivedMs: 0 })
  const send = (nowMs) =>
    pending.send(
      nowMs,
      () => seen.written++,
      () => false,
    )
  return { pending, seen, send }
}

test('a repeated long poll ends at its original deadline, at the same offset', () => {
  const ext = { sysFlag: 2, queueOffset: '9007199254740993', suspendTimeoutMillis: 20_000 }
  const { pending, seen, send } = pendingWith({ code: RequestCode.PULL_MESSAGE, ext })
  send(0)
  pending.onBrokerLost()
  send(19_000)
  pending.expire(19_500, true)
  assert.deepEqual([seen.written, seen.responses], [2, []])
  pending.expire(20_000, true)
  const [{ code, ext: fields }] = seen.responses
  assert.deepEqual(
    [code, fields.nextBeginOffset],
    [ResponseCode.PULL_RETRY_IMMEDIATELY, ext.queueOffset],
  )
  assert.equal(pending.complete(7), undefined, "the broker's response is dropped")
  assert.equal(seen.released, 1)
})

test('a slow leader fails no request, and one without a response is released', () => {
  const { pending, seen, send } = pendingWith({ code: RequestCode.SEND_MESSAGE_V2 })
  pending.expire(10_000, true)
  send(10_000)
  pending.expire(70_000, true)
  assert.deepEqual(seen, { responses: [], written: 1, released: 1 })
  assert.equal(pending.complete(7), 'forgotten')
})

test('a lock is not repeated after its client has given up, but its release is', () => {
  for (const [code, repeatMs, written] of [
    [RequestCode.LOCK_BATCH_MQ, 800, 2],
    [RequestCode.LOCK_BATCH_MQ, 1_000, 1],
    [RequestCode.UNLOCK_BATCH_MQ, 2_000, 2],
  ]) {
    const { pending, seen, send } = pendingWith({ code })
    send(0)
    pending.onBrokerLost()
    send(repeatMs)
    assert.equal(seen.written, written)
  }
})

test('a commit is not repeated after a later pull has committed its queue', () => {
  for (const [queueId, written] of [
    [0, 2],
    [1, 3],
  ]) {
    const queue = { consumerGroup: 'G', topic: 'T', queueId: 0 }
    const commit = { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: queue }
    const { pending, seen, send } = pendingWith(commit)
    const ext = { ...queue, queueId, sysFlag: 1 }
    const bytes = encodeCommand({ code: RequestCode.PULL_MESSAGE, ext, opaque: 8 })
    pending.add({ command: decodeCommand(bytes), bytes, chargedBytes: 1, arrivedMs: 0 })
    send(0)
    pending.complete(8)
    pending.onBrokerLost()
    send(100)
    assert.equal(seen.written, written)
  }
})
