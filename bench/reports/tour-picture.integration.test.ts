import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Outcome } from '../scenarios/scenario.ts'
import { machine } from './report.ts'
import { comparisonChart, ratesOf, tourPicture } from './tour-picture.ts'

test('the picture has this machine, and every system of the performance page', () => {
  const page = readFileSync(new URL('../../docs/performance.md', import.meta.url), 'utf8')
  const rates = ratesOf(page)
  assert.ok(rates.length >= 4 && rates[0]?.name === 'RingLedger')
  const group = 'three nodes'
  const points = [
    { group, at: 0, label: '', figures: { messagesPerSecond: 123_456 } },
    { group, at: 1, label: '', figures: { p50Ms: 0.5 } },
    { group, at: 3, label: '', figures: { endToEndP50Ms: 2.5, endToEndP99Ms: 8.7 } },
    { group, at: 2, label: '', figures: { withoutAnswerMs: 60 } },
  ]
  const outcome: Outcome = { name: 'scenario/tour', title: '', plots: [], points, ratios: {} }
  const picture = tourPicture(outcome, machine(), page)
  assert.match(picture, /123,456 msg\/s; end-to-end p99 of 8\.7 ms.*p50: 2\.5 ms.*0\.50 ms.*60 ms/s)
  for (const { name } of rates) assert.ok(picture.includes(`>${name}<`), name)
})

test("the README's chart and headline show the results of the page (npm run docs)", () => {
  const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
  assert.equal(read('docs/images/throughput.svg'), comparisonChart())
  const [{ perSecond }] = ratesOf(read('docs/performance.md'))
  assert.ok(read('README.md').includes(` ${perSecond.toLocaleString('en-US')}`), `${perSecond}`)
})
