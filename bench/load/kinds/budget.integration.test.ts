/**
 * Fails when a kind of message allocates more than budget.json allows (bench/README.md).
 * A cold or disturbed broker only allocates more, so one round within the limit is enough.
 *
 * To make the counts repeat, the broker shares one core with its load and runs without V8's
 * optimizing compilers, so they are higher than in production. System calls and wake-ups have no
 * budget, because they depend on how many messages arrive during a disk sync. Delayed messages,
 * timer messages and retries have none either: a slower machine delivers them in smaller batches.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { median } from '../../reports/median.ts'
import { type KindBroker, startBroker } from './broker.ts'
import { CELLS, type Cell, measureCell, settingsFor } from './cells.ts'

const BUDGET_FILE = new URL('./budget.json', import.meta.url)
const GROWTH = 1.1
/** What the threads allocate per turn varies by up to this much per message. */
const NOISE_BYTES = 1_000
const MESSAGES = 4_096
const LIMIT_SECONDS = 120
const MAX_ROUNDS = 8
const RECORDED_ROUNDS = 3
const records = process.argv.includes('--record')
const budget = JSON.parse(readFileSync(BUDGET_FILE, 'utf8'))

/** On one core, and if no wake-up preempts, batches have similar sizes on every machine. */
function shareOneCore(): void {
  const [, core] = /^Cpus_allowed_list:.*?(\d+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))
  execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', core, String(process.pid)])
  execFileSync('chrt', ['--all-tasks', '--batch', '--pid', '0', String(process.pid)])
}

function record(name: string, heapBytes: number): void {
  budget[name] = heapBytes
  writeFileSync(BUDGET_FILE, `${JSON.stringify(budget, null, 2)}\n`)
}

describe('heap bytes per message', { skip: process.platform !== 'linux' && 'needs Linux' }, () => {
  let broker: KindBroker
  before(async () => {
    shareOneCore()
    const settings = { threads: 'folded', ...settingsFor({ kind: 'lite', protocol: 'grpc' }) }
    broker = await startBroker({ counts: 'unoptimized', settings })
  })
  after(() => broker?.stop())
  const measure = async (cell: Cell): Promise<number> =>
    Math.round((await measureCell(broker, cell, LIMIT_SECONDS, MESSAGES)).heapBytesEach)

  for (const name of Object.keys(budget)) {
    const cell = CELLS.find(({ protocol, kind }) => name === `${protocol} ${kind}`)
    test(name, async (t) => {
      const rounds: number[] = []
      while (records && rounds.length < RECORDED_ROUNDS) rounds.push(await measure(cell))
      if (records) record(name, median(rounds))
      const limitBytes = Math.max(budget[name] * GROWTH, budget[name] + NOISE_BYTES)
      while (Math.min(...rounds) > limitBytes && rounds.length < MAX_ROUNDS) {
        rounds.push(await measure(cell))
      }
      const result = `${name}: the budget is ${budget[name]}, and the rounds had ${rounds.join(', ')}`
      t.diagnostic(result)
      assert.ok(Math.min(...rounds) <= limitBytes, result)
    })
  }
})
