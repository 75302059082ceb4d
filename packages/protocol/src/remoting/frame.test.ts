import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommand } from './command.ts'
import { frameHeaderBytes } from './frame.ts'

test('the length of a header has three bytes', () => {
  const body = Buffer.from('hello')
  const frame = encodeCommand({ code: 11, opaque: 1, ext: { a: 'b'.repeat(70_000) }, body })
  const shifted = Buffer.concat([Buffer.alloc(3), frame])
  assert.equal(frameHeaderBytes(shifted, 3), frame.length - body.length - 8)
})
