import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { test } from 'node:test'
import { callerOf } from './output.ts'

test('printed commands can be pasted, however the quick start was called', () => {
  const path = `/usr/bin:/opt/own/bin:${resolve('node_modules/.bin')}`
  const remedies = (command: string) => {
    const { quickStart, mqadmin } = callerOf(command, path)
    return [quickStart, mqadmin]
  }
  assert.deepEqual(remedies('/opt/own/bin/ringledger'), ['ringledger', 'mqadmin'])
  assert.deepEqual(remedies(resolve('node_modules/.bin/ringledger')), [
    'npx ringledger',
    'npx mqadmin',
  ])
  assert.deepEqual(remedies('/else where/ringledger'), [
    "'/else where'/ringledger",
    "'/else where'/mqadmin",
  ])
  assert.equal(callerOf(undefined, path).quickStart, './fast-try.sh')
})
