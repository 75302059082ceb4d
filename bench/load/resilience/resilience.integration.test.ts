import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Acknowledgements } from '../../../test/load/acknowledgements.ts'
import { delaysOf, pausesOf, type Trip } from '../../scenarios/operations/steady.ts'
import { missedGoals, quantiles } from './gaps.ts'

test('one of a hundred values can be above the 99th percentile', () => {
  const values = Array.from({ length: 100 }, (_, at) => at + 1)
  assert.deepEqual(quantiles(values), { times: 100, p50Ms: 50, p90Ms: 90, p99Ms: 99, maxMs: 100 })
  assert.deepEqual(quantiles([7]), { times: 1, p50Ms: 7, p90Ms: 7, p99Ms: 7, maxMs: 7 })
})

test('the gap of an event is the longest one that ended after it, even if it began before', async () => {
  const acknowledgements = new Acknowledgements()
  const three = acknowledgements.more(3)
  for (const nowMs of [10, 12, 40]) acknowledgements.acknowledge(nowMs)
  await three
  assert.equal(acknowledgements.takeLongestGapMs(), 28)
  for (const nowMs of [90, 91, 101]) acknowledgements.acknowledge(nowMs)
  assert.equal(acknowledgements.takeLongestGapMs(), 50)
  assert.equal(acknowledgements.takeLongestGapMs(), 0)
})

test('the report names missed goals and errors after which a send must not be repeated', () => {
  const failures = new Map([
    ['code 14 service not available now', 3],
    ['code 2 busy', 1],
  ])
  const gaps = { atEvents: [10, 20, 300], between: [1, 2, 3], failures }
  const missed = missedGoals(gaps, { p50Ms: 50, p99Ms: 100 })
  assert.deepEqual(missed, ['p99Ms is 300.0, the goal is 100', '1 × code 2 busy'])
})

test('a lane of a client that never resumes pauses until the last send of another', () => {
  const response = { sync: '90 400 110 500', keyed: '95', syncFailures: '' }
  const pauses = { syncMs: 290, keyedMs: 400, syncFailed: 0 }
  assert.deepEqual(pausesOf(response, 100), pauses)
  assert.deepEqual(pausesOf(response, 100, 300), { ...pauses, keyedMs: 200 })
})

test('a pause counts in full if it begins in the watched time, and not if it begins later', () => {
  assert.deepEqual(pausesOf({ keyed: '110 120 3120 9000' }, 100, 1_100), { keyedMs: 3_000 })
})

test('a thread that waits for its send counts, although the others continue', () => {
  const response = { sync: '110 120 130 3110', sync0: '110 3110', sync1: '120 130' }
  assert.deepEqual(pausesOf(response, 100, 125), { syncMs: 3_000 })
})

test('a stalled queue counts, although messages of the others keep arriving', () => {
  const flowing = [100, 200, 300].map((sentMs) => ({ sentMs, deliveredMs: sentMs + 5 }))
  const delaysWith = (trip: Trip) => delaysOf([...flowing, trip], 100, 300, 60_000)
  const delays = (deliveryMs: number, undelivered = 0) => ({ deliveryMs, undelivered })
  assert.deepEqual(delaysWith({ sentMs: 150, deliveredMs: 30_150 }), delays(30_000))
  assert.deepEqual(delaysWith({ sentMs: 90, deliveredMs: 3_090 }), delays(3_000))
  assert.deepEqual(delaysWith({ sentMs: 150, deliveredMs: undefined }), delays(59_850, 1))
  assert.deepEqual(delaysWith({ sentMs: 10, deliveredMs: 90 }), delays(5))
  assert.deepEqual(delaysWith({ sentMs: 301, deliveredMs: undefined }), delays(5))
})
