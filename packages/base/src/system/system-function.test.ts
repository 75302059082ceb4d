import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_LINUX } from '../platform.ts'
import { systemFunction } from './system-function.ts'

const SIGNATURE = { arguments: ['i32'], return: 'i32' }

test('a function of the system can be called', { skip: !IS_LINUX && 'needs Linux' }, () => {
  assert.equal(systemFunction('abs', SIGNATURE)?.(-3), 3)
})

test('a function that the system lacks is undefined', () => {
  assert.equal(systemFunction('ringledger_has_no_such_function', SIGNATURE), undefined)
})
