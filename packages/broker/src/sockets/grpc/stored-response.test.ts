import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE_PREFIX_BYTES } from '@ringledger/grpc'
import * as fc from 'fast-check'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { StoredResponse, sendResponse } from './stored-response.ts'

test('a response of the fast path is converted in place, with its recall handle or transaction id', async () => {
  const stored = new StoredResponse()
  const text = fc.integer({ min: 1, max: 400 }).map((length) => 'x'.repeat(length))
  const decoded = (bytes: Buffer) => [
    bytes.readUInt32BE(1) - bytes.length,
    proto.decode('SendMessageResponse', bytes.subarray(MESSAGE_PREFIX_BYTES)),
  ]
  const offset = fc.oneof(fc.nat(200), fc.maxSafeNat())
  const handle = fc.option(text, { nil: undefined, freq: 2 })
  await fc.assert(
    fc.property(text, offset, handle, fc.boolean(), (id, queueOffset, recallHandle, isHalf) => {
      const msgId = '7F00000100002A9F000000A0000001FF'
      const position = { queueId: '1', msgId, queueOffset: String(queueOffset) }
      const ext = { ...position, transactionId: id, recallHandle, TRACE_ON: 'true' }
      const header = `{"code":0,"flag":1,"language":"JAVA","opaque":3,"extFields":${JSON.stringify(ext)}}`
      const frame = Buffer.from(`12345678${header}`)
      const send = { topic: 'T', ...(isHalf && !recallHandle && { brokerName: 'bröker' }) }
      assert.ok(stored.read(frame, 0) && stored.write(frame, send))
      const expected = sendResponse({ code: 0, ext }, send)
      assert.deepEqual(decoded(stored.bytes.subarray(0, stored.end)), decoded(expected))
    }),
    { seed: 3 },
  )
})
