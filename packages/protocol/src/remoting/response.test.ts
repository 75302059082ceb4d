import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeCommand } from './command.ts'
import {
  errorResponseMaxBytes,
  sendExtConstants,
  successResponseBytes,
  writeErrorResponse,
  writeSuccessResponse,
} from './response.ts'

// Any code point; fast-check's own unit for this costs a second to set up.
const character: fc.Arbitrary<string> = fc
  .oneof(fc.nat({ max: 0x7f }), fc.nat({ max: 0xd7ff }), fc.integer({ min: 0xe000, max: 0x10ffff }))
  .map((codePoint) => String.fromCodePoint(codePoint))

const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const REGION = { MSG_REGION: 'DefaultRegion', TRACE_ON: 'true' }

test('a response that says nothing but success has exactly the size that is announced', () => {
  for (const opaque of [0, 7, 1234567890, 2147483647]) {
    const target = Buffer.alloc(successResponseBytes(opaque) + 3)
    const sizeBytes = writeSuccessResponse(target, 3, opaque)
    assert.equal(sizeBytes, successResponseBytes(opaque))
    const { code, flag, ext, remark, ...rest } = decodeCommand(target.subarray(3))
    assert.deepEqual([code, flag, ext, remark, rest.opaque], [0, 1, {}, undefined, opaque])
  }
})

test('an error response contains code and remark, and the ext fields of a send if requested', async () => {
  const ext = sendExtConstants('DefaultRegion', true)
  await fc.assert(
    fc.property(
      int32,
      int32,
      fc.string({ unit: character, maxLength: 60 }),
      fc.boolean(),
      (opaque, code, remark, send) => {
        const bytes = Buffer.from(remark)
        const constants = send ? ext : undefined
        const target = Buffer.alloc(4 + errorResponseMaxBytes(bytes.length, constants))
        const size = writeErrorResponse(target, 4, opaque, code, bytes, constants)
        assert.equal(4 + target.readUInt32BE(4), size)
        const command = decodeCommand(target.subarray(4, 4 + size))
        assert.deepEqual([command.opaque, command.code, command.flag], [opaque, code, 1])
        assert.equal(command.remark, remark === '' ? undefined : remark)
        assert.deepEqual(command.ext, send ? REGION : {})
      },
    ),
  )
})
