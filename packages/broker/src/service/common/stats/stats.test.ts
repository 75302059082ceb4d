import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddedMessages } from '@ringledger/store'
import { MESSAGE_SIZE_BOUNDS } from '@ringledger/store/shared'
import { DayTotals } from './day-totals.ts'
import { PutCounts } from './put-counts.ts'
import { BrokerStats, SAMPLE_MS, StatName, WHOLE_BROKER } from './stats.ts'
import { TopicHistograms } from './topic-histograms.ts'

const { TOPIC_PUT_NUMS, BROKER_PUT_NUMS } = StatName

/** Takes a sample every ten seconds from `fromMs` on, and adds `perSample` before each. */
function run(stats: BrokerStats, fromMs: number, samples: number, perSample: number): number {
  let nowMs = fromMs
  for (let sample = 0; sample < samples; sample++) {
    if (perSample > 0) stats.add(TOPIC_PUT_NUMS, 'T', perSample, perSample)
    stats.sample(nowMs)
    nowMs += SAMPLE_MS
  }
  return nowMs
}

test('statistics cover the last minute, hour and day', () => {
  const stats = new BrokerStats()
  const hours = 30
  const nowMs = run(stats, SAMPLE_MS, hours * 360, 10)
  const view = stats.view(TOPIC_PUT_NUMS, 'T', nowMs - SAMPLE_MS)
  assert.deepEqual(view?.minute, { sum: 60, tps: 1, avgpt: 1 })
  assert.equal(view?.hour.tps, 1)
  assert.equal(view?.day.tps, 1)
  assert.ok(view.hour.sum >= 3_600 && view.hour.sum <= 4_200, String(view.hour.sum))
  assert.ok(view.day.sum >= 86_400 && view.day.sum <= 90_000, String(view.day.sum))
  for (const spanMs of [10_000, 60_000, 600_000]) {
    assert.equal(stats.rate(TOPIC_PUT_NUMS, 'T', spanMs, nowMs - SAMPLE_MS), 1)
  }
})

test('new counts show before the next sample', () => {
  const stats = new BrokerStats()
  stats.sample(1_000)
  stats.add(TOPIC_PUT_NUMS, 'T', 30, 30)
  assert.equal(stats.view(TOPIC_PUT_NUMS, 'T', 4_000)?.minute.sum, 30)
  assert.equal(stats.rate(TOPIC_PUT_NUMS, 'T', 10_000, 4_000), 10)
  assert.equal(stats.rate(TOPIC_PUT_NUMS, 'U', 10_000, 4_000), 0)
})

test('a counter that does not change for a day is forgotten', () => {
  const stats = new BrokerStats()
  const idleFromMs = run(stats, 0, 1, 5)
  const nowMs = run(stats, idleFromMs, 26 * 360, 0)
  assert.equal(stats.view(TOPIC_PUT_NUMS, 'T', nowMs), undefined)
})

test('messages are counted where they are stored, on the leader only', () => {
  const list: AddedMessages[] = []
  const queues = [new AddedMessages('T', list), new AddedMessages('U', list)]
  const stats = new BrokerStats()
  const sizes = new TopicHistograms(MESSAGE_SIZE_BOUNDS)
  const role = { role: 'leader' as const, term: 1, leaderId: 'n0', serving: true }
  const takeAdded = (limit: number, visit: (added: AddedMessages) => void): boolean => {
    for (const added of list.splice(0, limit)) {
      visit(added)
      added.clear()
    }
    return list.length > 0
  }
  const counts = new PutCounts({ queues: { takeAdded }, stats, sizes, role })
  const add = (queue: number, sizeBytes: number, messages = 1): void =>
    queues[queue]?.add(sizeBytes, messages)
  const stored = (): number => {
    Array.from(counts.refresh())
    return stats.total(BROKER_PUT_NUMS, WHOLE_BROKER)
  }
  add(0, 100)
  assert.equal(stored(), 0, 'what was there before does not count')
  add(0, 700)
  add(0, 5_000)
  add(1, 3 * 1_025, 3)
  assert.equal(counts.refreshSome(1), true)
  assert.equal(stored(), 5)
  role.serving = false
  add(0, 5_000)
  assert.equal(stored(), 5, 'a follower counts nothing')
  role.serving = true
  assert.equal(stored(), 5, 'nor later')
  assert.equal(stats.total(TOPIC_PUT_NUMS, 'U'), 3)
  assert.equal(stats.total(StatName.TOPIC_PUT_SIZE, 'U'), 3_075)
  assert.equal(stats.total(StatName.BROKER_PUT_SIZE, WHOLE_BROKER), 700 + 5_000 + 3_075)
  assert.deepEqual(Object.fromEntries(sizes.all()), {
    T: { counts: [1, 0, 1, 0, 0, 0, 0], sum: 5_700 },
    U: { counts: [0, 3, 0, 0, 0, 0, 0], sum: 3_075 },
  })
})

test('the totals at the end of a day are those at the start of the next', () => {
  const totals = new DayTotals()
  const day = (number: number): number => new Date(2026, 10, number, 12).getTime()
  totals.observe(day(1), { put: 0, get: 0 })
  totals.observe(day(1) + 1, { put: 5, get: 3 })
  assert.equal(totals.todayMorning.put, 0)
  totals.observe(day(2), { put: 9, get: 4 })
  totals.observe(day(3), { put: 20, get: 8 })
  assert.deepEqual(totals.todayMorning, { put: 20, get: 8 })
  assert.deepEqual(totals.yesterdayMorning, { put: 9, get: 4 })
})
