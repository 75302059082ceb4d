import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { noLab } from '../../test/gray/lab.ts'
import { missingTools } from '../../test/support/external-tools.ts'
import { ROOT, runCommand } from '../../test/support/run-command.ts'
import type { Run } from '../reports/page.ts'
import { machine } from '../reports/report.ts'

const RUN = fileURLToPath(new URL('../run.ts', import.meta.url))
const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-test-'))
after(() => rmSync(directory, { recursive: true }))

const env = { ...process.env, TMPDIR: directory }
const run = (...args: string[]) => runCommand(process.execPath, [RUN, ...args], { env })

const RATIO = 'rate with 5 that each read all / without consumers'

test('a scenario runs with real brokers, is compared with a baseline, and leaves no files', async () => {
  const [json, html] = [join(directory, 'figures.json'), join(directory, 'report.html')]
  const baseline = join(directory, 'baseline.json')
  const ratios = { 'scenario/tailing': { [RATIO]: 1_000_000 } }
  writeFileSync(baseline, JSON.stringify({ machine: machine(), startedAt: 'then', ratios }))
  const files = ['--json', json, '--html', html, '--baseline', baseline]
  const { code, stdout, stderr } = await run('scenario', 'tailing', '--quick', ...files)
  assert.equal(code, 1, stdout + stderr)
  assert.match(stdout, new RegExp(`FELL by more than 15 %: scenario/tailing, ${RATIO}`))
  const { outcomes, failed } = JSON.parse(readFileSync(json, 'utf8')) as Run
  assert.deepEqual(failed, [], stdout + stderr)
  const [outcome] = outcomes
  assert.deepEqual(
    outcome?.points.map(({ label }) => label),
    [
      'no consumers',
      'a group of 5',
      'a group of 5, 60 % of the peak',
      '5 that each read all',
      '5 that each read all, 60 % of the peak',
    ],
  )
  for (const { figures } of outcome?.points ?? []) {
    assert.ok(figures.acknowledgedPerSecond! > 0)
    assert.ok(figures.p99Ms! >= figures.p50Ms!)
    assert.equal(figures.failed, 0)
  }
  for (const { figures } of outcome?.points.slice(1) ?? []) assert.ok(figures.readPerSecond! > 0)
  assert.match(readFileSync(html, 'utf8'), /<polyline/)
  const kept = ['baseline.json', 'figures.json', 'node-compile-cache', 'report.html']
  assert.deepEqual(
    readdirSync(directory).filter((name) => !kept.includes(name)),
    [],
  )
})

test('a missing baseline is an error before anything is measured', async () => {
  const { code, stdout, stderr } = await run('scenario', '--baseline', join(directory, 'none'))
  assert.equal(code, 2)
  assert.equal(stdout, '')
  assert.match(stderr, /^cannot read the baseline .*none: ENOENT/)
})

for (const consumer of ['pull', 'pop', 'grpc']) {
  test(`scenario catch-up loses no message with ${consumer} consumers`, async () => {
    const json = join(directory, 'figures.json')
    const options = ['--backlog', 'sparse', '--readers', '2', '--consumer', consumer]
    const { code, stdout, stderr } = await run(
      'scenario/catch-up',
      '--quick',
      ...options,
      '--json',
      json,
    )
    assert.equal(code, 0, stdout + stderr)
    const { outcomes } = JSON.parse(readFileSync(json, 'utf8')) as Run
    const { aloneP50Ms, phaseP99Ms, readShare } = outcomes[0]!.points[0]!.figures
    assert.ok(Number.isFinite(aloneP50Ms) && Number.isFinite(phaseP99Ms) && readShare! <= 1, stdout)
  })
}

test('kinds features compares every feature with its plain counterpart', async () => {
  const json = join(directory, 'figures.json')
  const { code, stdout, stderr } = await run('kinds/features', '--quick', '--json', json)
  assert.equal(code, 0, stdout + stderr)
  const [{ points, ratios }] = (JSON.parse(readFileSync(json, 'utf8')) as Run).outcomes
  const features = points.length - new Set(points.map(({ group }) => group)).size
  assert.equal(Object.values(ratios).filter((ratio) => ratio > 0).length, 2 * features, stdout)
})

test('no request of operations distance is faster than the round trip', {
  skip: noLab(),
}, async () => {
  const json = join(directory, 'figures.json')
  const options = [
    '--quick',
    '--with',
    'roundTripsMs=60',
    '--set',
    'electionTimeoutMs=2000',
    '--json',
    json,
  ]
  const { code, stdout, stderr } = await run('operations/distance', ...options)
  assert.equal(code, 0, stdout + stderr)
  const { outcomes } = JSON.parse(readFileSync(json, 'utf8')) as Run
  const { sendMs, popMs, ackMs } = outcomes[0]!.points[0]!.figures
  assert.ok(Math.min(sendMs, popMs, ackMs) >= 60, stdout)
})

test('peers checkout reports both sides of a secured load, and their ratio', async () => {
  const json = join(directory, 'figures.json')
  const options = [
    '--quick',
    '--checkout',
    ROOT,
    '--with',
    'loads=secured-grpc-full',
    '--json',
    json,
  ]
  const { code, stdout, stderr } = await run('peers/checkout', ...options)
  assert.equal(code, 0, stdout + stderr)
  const [{ points }] = (JSON.parse(readFileSync(json, 'utf8')) as Run).outcomes
  const [other, own] = points.map(({ figures }) => figures.logBytesEach)
  const { figures } = points.find(({ group }) => group === 'log bytes per delivery')
  assert.ok(other > 0 && own > 0, stdout)
  assert.deepEqual([figures.lowestRatio, figures.highestRatio], [own / other, own / other])
  assert.equal(points[0].group, 'start 1, secured')
})

test('peers job-queues finishes every job of every load once, on all three systems', {
  skip: missingTools('redis-server', 'pg_lsclusters'),
}, async () => {
  const json = join(directory, 'figures.json')
  // PostgreSQL has its own user.
  chmodSync(directory, 0o711)
  const { code, stdout, stderr } = await run('peers/job-queues', '--quick', '--json', json)
  assert.equal(code, 0, stdout + stderr)
  const [{ points }] = (JSON.parse(readFileSync(json, 'utf8')) as Run).outcomes
  assert.equal(points.filter(({ figures }) => figures.jobsPerSecond >= 0).length, 15, stdout)
  assert.equal(points.filter(({ figures }) => figures.p99Ms >= figures.p50Ms).length, 9, stdout)
})
