import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contentionProbe } from './cpu-contention.ts'

test('only the waiting since the previous call counts, relative to the run time', () => {
  const samples = [
    [100, 900],
    [200, 910],
    [300, 960],
    [300, 960],
  ]
  const isContended = contentionProbe(() => {
    const [runNs, waitNs] = samples.shift()
    return { runNs, waitNs }
  })
  assert.deepEqual([isContended(), isContended(), isContended()], [false, true, false])
})
