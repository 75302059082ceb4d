import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../test/support/run-command.ts'
import type { Outcome } from '../scenarios/scenario.ts'
import { summariesOf } from './publish/summaries.ts'
import { machine } from './report.ts'
import { ratesOf, tourPicture } from './tour-picture.ts'

test('the picture has this machine, and every system of the performance page', () => {
  const page = readFileSync(new URL('../../docs/performance.md', import.meta.url), 'utf8')
  const rates = ratesOf(page)
  assert.ok(rates.length >= 2 && rates[0]?.name === 'RingLedger')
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

test("the README's chart and table show the results of the page (npm run docs)", () => {
  for (const [path, text] of summariesOf(ROOT)) {
    assert.equal(readFileSync(`${ROOT}/${path}`, 'utf8'), text)
  }
})
