import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MESSAGE_PREFIX_BYTES } from '@ringledger/grpc'
import fc from 'fast-check'
import { proto } from '../../shared/grpc/schema.ts'
import { OK } from '../../shared/grpc/status.ts'
import { StoredResponse, sendResponse } from './stored-response.ts'

test('a response of the fast path is converted in place, with its recall handle', () => {
  const stored = new StoredResponse()
  const text = fc.integer({ min: 1, max: 400 }).map((length) => 'x'.repeat(length))
  const decoded = (bytes: Buffer) => [
    bytes.readUInt32BE(1) - bytes.length,
    proto.decode('SendMessageResponse', bytes.subarray(MESSAGE_PREFIX_BYTES)),
  ]
  const offset = fc.oneof(fc.nat(200), fc.maxSafeNat())
  const handle = fc.option(text, { nil: undefined, freq: 2 })
  fc.assert(
    fc.property(text, offset, handle, (id, queueOffset, recallHandle) => {
      const position = { queueId: '1', msgId: '7F', queueOffset: String(queueOffset) }
      const ext = JSON.stringify({ ...position, transactionId: id, recallHandle, TRACE_ON: 'true' })
      const header = `{"code":0,"flag":1,"language":"JAVA","opaque":3,"extFields":${ext}}`
      assert.ok(stored.read(Buffer.from(`12345678${header}`), 0))
      const expected = sendResponse(id, OK, queueOffset, recallHandle)
      assert.deepEqual(decoded(stored.bytes.subarray(0, stored.end)), decoded(expected))
    }),
    { seed: 3 },
  )
})
