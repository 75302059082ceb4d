import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { PrefetchEstimate } from './prefetch-estimate.ts'

const SHAPES = {
  constant: () => 1,
  uniform: (random) => 0.5 + random(),
  exponential: (random) => -Math.log(1 - random()),
  'mostly trivial': (random) => (random() < 0.9 ? 0.01 : 9.9),
}

/** A consumer with an endless backlog. `run` returns averages over its time. */
function consumer(threads) {
  const estimate = new PrefetchEstimate(0)
  /** When the running jobs end, the earliest last. */
  const running = []
  let [nowMs, held] = [0, 0]
  return (durationMs, jobMs) => {
    const endMs = nowMs + durationMs
    const sums = { busy: 0, held: 0 }
    while (nowMs < endMs) {
      estimate.noteLimited(nowMs)
      estimate.update(nowMs)
      if (estimate.limit - held >= Math.min(32, estimate.step)) held = estimate.limit
      while (running.length < Math.min(threads, held)) {
        const doneMs = nowMs + jobMs()
        running.splice(running.findLastIndex((other) => other > doneMs) + 1, 0, doneMs)
      }
      const stepMs = running.at(-1) - nowMs
      sums.busy += stepMs * running.length
      sums.held += stepMs * held
      nowMs = running.pop()
      held -= 1
      estimate.addFinished(1)
    }
    const elapsedMs = durationMs + nowMs - endMs
    return { busy: sums.busy / elapsedMs / threads, held: sums.held / elapsedMs }
  }
}

for (const [name, shape] of Object.entries(SHAPES)) {
  test(`${name} jobs keep any number of threads busy, with few messages in reserve`, () => {
    for (const threads of [1, 20, 50, 150]) {
      for (const meanMs of [200, 2_500, 600_000]) {
        const random = seededRandom(threads + meanMs)
        const run = consumer(threads)
        const jobMs = () => meanMs * shape(random)
        const isSkewed = name === 'mostly trivial'
        run((isSkewed ? 60 : 12) * meanMs, jobMs)
        const { busy, held } = run(60 * meanMs, jobMs)
        const what = `${threads} threads, ${meanMs} ms: ${busy} busy, ${held} held`
        assert.ok(busy >= 0.98, what)
        // Rare long jobs among trivial ones make the throughput of a round a matter of luck.
        const slots = Math.max(96, 4 * threads) * (isSkewed ? 4 : 1)
        assert.ok(held <= Math.max(slots, (5_000 * threads) / meanMs), what)
      }
    }
  })
}

test('the default threads with long jobs settle at 64 messages, and trials do not add up', () => {
  const run = consumer(20)
  assert.ok(run(60_000, () => 4_000).held <= 64)
  assert.ok(run(3_600_000, () => 4_000).held <= 96)
})

test('a consumer whose jobs become long gives up its reserve, but keeps its threads busy', () => {
  const run = consumer(200)
  assert.ok(run(10_000, () => 100).held > 2_000)
  run(2_400_000, () => 30_000)
  const { busy, held } = run(1_200_000, () => 30_000)
  assert.ok(busy >= 0.99 && held <= 1_024, `${busy} busy, ${held} held`)
})
