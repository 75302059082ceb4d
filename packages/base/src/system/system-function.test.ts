import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IS_LINUX } from '../platform.ts'
import { nodeWithoutSystemFunctions, systemFunction } from './system-function.ts'

const SIGNATURE = { arguments: ['i32'], return: 'i32' }

test('a function of the system can be called', { skip: !IS_LINUX && 'needs Linux' }, () => {
  assert.equal(systemFunction('abs', SIGNATURE)?.(-3), 3)
})

test('a function that the system lacks is undefined', () => {
  assert.equal(systemFunction('ringledger_has_no_such_function', SIGNATURE), undefined)
})

test('a Node.js before 26.1 is named, where a newer one would help', () => {
  const old = ['22.12.0', '24.11.1', '26.0.0']
  const named = [...old, '26.1.0', '26.10.0', '27.0.0'].flatMap(
    (version) => nodeWithoutSystemFunctions(version) ?? [],
  )
  assert.deepEqual(named, IS_LINUX ? old : [])
})
