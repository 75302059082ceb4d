import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import { commonStatus, GrpcCode, GrpcError, namedStatus, OK, statusOf } from './status.ts'

test('the text of every status starts with the name of its code, once', () => {
  for (const [name, code] of Object.entries(GrpcCode)) {
    const { status } = new GrpcError(code, 'the cause')
    assert.equal(status.text, `${name}: the cause`)
    assert.deepEqual(namedStatus(code, status.text), status)
    assert.equal(namedStatus(code).text, name)
  }
  const late = statusOf({ code: ResponseCode.NO_MESSAGE, remark: 'too late' })
  assert.equal(commonStatus([late, late]).text, 'INVALID_RECEIPT_HANDLE: too late')
  assert.equal(commonStatus([late, OK]).text, 'MULTIPLE_RESULTS')
})
