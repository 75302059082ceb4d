import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Figures } from '../../bench/reports/publish/figures.ts'
import { publishedResults } from '../../bench/reports/publish/results.ts'
import {
  costsOf,
  SIZING_PAGE,
  sizingPage,
  threadCostTable,
} from '../../bench/reports/publish/sizing-page.ts'
import { ROOT } from './sources.ts'

const published = costsOf(new Figures(publishedResults(ROOT)))

test('the sizing guide and its costs follow from their measurement (npm run docs)', () => {
  assert.equal(readFileSync(`${ROOT}/${SIZING_PAGE}`, 'utf8'), sizingPage(published))
  const page = readFileSync(`${ROOT}/docs/performance.md`, 'utf8')
  assert.ok(page.includes(threadCostTable(published)))
})

test('three servers are planned for half of their scarcest resource', () => {
  const idle = { coreUs: 0, brokerUs: 0, networkUs: 0, allUs: 0, followersUs: 0 }
  const costs = {
    ...published,
    'generator-grpc-send': { coreUs: 20, brokerUs: 10, networkUs: 0, allUs: 40, followersUs: 20 },
    'generator-grpc-full': { ...idle, coreUs: 5, brokerUs: 9, networkUs: 1, allUs: 20 },
    'generator-grpc-single': {
      coreUs: 5,
      brokerUs: 10,
      networkUs: 1,
      allUs: 400,
      followersUs: 100,
    },
    'generator-remoting-send': { ...idle, coreUs: 1, allUs: 1 },
    'generator-remoting-full': { ...idle, networkUs: 100 },
    'generator-remoting-single': { ...idle, networkUs: 10 },
  }
  const page = sizingPage(costs)
  for (const row of [
    'gRPC: batches, 1 | 20,000 | 60,000 | 60,000 | 120,000 | 180,000\\*',
    'gRPC: batches, 10 | 5,000 | 15,000 | 15,000 | 30,000 | 45,000',
    'gRPC: single, 1 | 8,000 | 16,000 | 32,000 | 64,000 | 130,000',
    // Network threads bound these. The stars are for the disk, and then for the link.
    'remoting: batches, 1 | 10,000 | 30,000 | 60,000 | 150,000 | 270,000\\*',
    'remoting: single, 10 | 10,000 | 30,000 | 60,000\\* | 150,000\\* | 270,000\\*',
  ]) {
    assert.ok(page.includes(`| ${row} |`), row)
  }
})
