import assert from 'node:assert/strict'
import { test } from 'node:test'
import { growthBytesPerMs, holdersOf, timeUntilFullMs } from './hold-report.ts'

const HOUR_MS = 3_600_000
const SEGMENTS = [0, 10, 20, 30].map((hours, at) => {
  return { endPosition: (at + 1) * 100, modifiedMs: hours * HOUR_MS }
})

test('a holder is reported from the first expired segment that it keeps', () => {
  const keptBy = (kind, position, expiredMs, lacksSpace = false) =>
    holdersOf([{ kind, position }], SEGMENTS, expiredMs, lacksSpace)[0]?.keptBytes
  assert.equal(keptBy('consumerGroup', 100, 10 * HOUR_MS - 1), undefined)
  assert.equal(keptBy('consumerGroup', 100, 10 * HOUR_MS), 100)
  assert.equal(keptBy('consumerGroup', 0, 99 * HOUR_MS), 400)
  assert.equal(keptBy('deadLetters', 100, 10 * HOUR_MS), undefined, 'the leader is moving them')
  assert.equal(keptBy('deadLetters', 100, 10 * HOUR_MS, true), 100)
  assert.equal(keptBy('deadLetters', 100, 11 * HOUR_MS), 100)
})

test('the growth is that of the last day, or of the whole log if that is younger', () => {
  assert.equal(growthBytesPerMs(SEGMENTS, 450, 35 * HOUR_MS), 250 / (25 * HOUR_MS))
  assert.equal(growthBytesPerMs(SEGMENTS.slice(2), 450, 35 * HOUR_MS), 150 / (15 * HOUR_MS))
  assert.equal(growthBytesPerMs([], 450, 35 * HOUR_MS), 0)
})

test('a disk is full at the first of its two limits', () => {
  const leftMs = (usedBytes, minimumFreeDiskBytes, bytesPerMs = 2) => {
    const usage = { usedBytes, freeBytes: 1_000 - usedBytes, usedRatio: usedBytes / 1_000 }
    const settings = { diskSpaceWarningLevelRatio: 90, minimumFreeDiskBytes }
    return timeUntilFullMs(usage, bytesPerMs, settings)
  }
  assert.deepEqual(
    [leftMs(500, 10), leftMs(500, 300), leftMs(950, 10), leftMs(500, 10, 0)],
    [200, 100, 0, undefined],
  )
})
