import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { SIZING_FILE, SIZING_PAGE, sizingPage } from '../../bench/reports/publish/sizing-page.ts'
import { ROOT } from './sources.ts'

test('the sizing guide follows from its measurement (npm run docs)', () => {
  assert.equal(readFileSync(`${ROOT}/${SIZING_PAGE}`, 'utf8'), sizingPage())
})

test('three servers are planned for half of their busiest threads, or of the cores of two', () => {
  const costs = {
    'java-send': { coreUs: 20, brokerUs: 10, allUs: 40, followersUs: 20 },
    'java-full': { coreUs: 5, brokerUs: 9, allUs: 20, followersUs: 0 },
    'java-single': { coreUs: 5, brokerUs: 10, allUs: 400, followersUs: 100 },
  }
  const page = sizingPage({ ...JSON.parse(readFileSync(SIZING_FILE, 'utf8')), costs })
  for (const row of [
    'batches, 1 consumer group | 20,000 | 60,000 | 60,000 | 120,000 | 180,000',
    'batches, 10 consumer groups | 5,000 | 15,000 | 15,000 | 30,000 | 45,000',
    'single messages, 1 consumer group | 8,000 | 16,000 | 32,000 | 64,000 | 130,000',
  ]) {
    assert.ok(page.includes(`| ${row} |`), row)
  }
})
