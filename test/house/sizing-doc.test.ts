import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { SIZING_PAGE, sizingPage } from '../../bench/publish/sizing-page.ts'
import { ROOT } from './sources.ts'

test('the sizing guide follows from the performance page (npm run docs)', () => {
  const read = (path) => readFileSync(`${ROOT}/${path}`, 'utf8')
  assert.equal(read(SIZING_PAGE), sizingPage(read('docs/performance.md')))
})

test('a broker group is planned for half of what its busier thread can do', () => {
  const loads = ['remoting: send', 'remoting: pull', 'gRPC: send', 'gRPC: receive and acknowledge']
  const rows = loads.map((load) => `| ${load} | 5 (4–6) | 25 | 125 |\n| secure | 50 | 25 | 200 |\n`)
  const page = sizingPage(`| load | core thread | broker thread | all threads |\n${rows.join('')}`)
  assert.match(page, /about 10,000 msg\/s.*\*\*2 broker groups\*\*.*\*\*5 cores\*\*/s)
  assert.ok(page.includes('| gRPC, with users and TLS | 5,000 | 2,500 | 910 |'))
})
