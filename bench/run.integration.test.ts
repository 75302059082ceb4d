import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runCommand } from '../test/support/run-command.ts'
import { FOLDERS, KINDS } from './catalogue.ts'
import type { Measurement } from './microbenchmarks/measure.ts'

const RUN = fileURLToPath(new URL('./run.ts', import.meta.url))
const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-test-'))
after(() => rmSync(directory, { recursive: true }))

const run = (...args: string[]) => runCommand(process.execPath, [RUN, ...args])

test('--list shows every benchmark with what it measures', async () => {
  const { code, stdout } = await run('--list')
  const names = KINDS.flatMap((kind) => {
    const files = readdirSync(new URL(`./${FOLDERS[kind]}/`, import.meta.url)).sort()
    const ending = /\.(bench|scenario)\.ts$/
    return files
      .filter((file) => ending.test(file))
      .map((file) => `${kind}/${file.replace(ending, '')}`)
  })
  assert.equal(code, 0)
  assert.deepEqual(
    stdout
      .trimEnd()
      .split('\n')
      .map((line) => line.split(/\s+/)[0]),
    names,
  )
  for (const line of stdout.trimEnd().split('\n')) assert.match(line, /^\w+\/\S+ +\S+ \S+/)
})

test('all micro benchmarks pass their checks, and --json has every printed figure', async () => {
  const json = join(directory, 'figures.json')
  const { code, stdout, stderr } = await run('micro', '--quick', '--json', json)
  assert.equal(code, 0, stdout + stderr)
  const { machine, measurements, quick } = JSON.parse(readFileSync(json, 'utf8')) as {
    machine: { node: string; cores: number }
    measurements: Measurement[]
    quick: boolean
  }
  assert.equal(quick, true)
  assert.equal(machine.node, process.version)
  assert.ok(machine.cores > 0)
  assert.ok(measurements.length > 0)
  for (const figures of measurements) {
    const { operation, medianNs, p99Ns, processorNs, operationsPerSecond } = figures
    assert.ok(stdout.includes(operation), operation)
    assert.ok(medianNs > 0 && p99Ns >= medianNs && processorNs >= 0, operation)
    assert.ok(operationsPerSecond > 0, operation)
  }
})

test('a single benchmark can be run by its name', async () => {
  const { code, stdout } = await run('micro/checksums', '--quick')
  assert.equal(code, 0, stdout)
  assert.deepEqual(stdout.match(/^micro\/.*$/gm), ['micro/checksums'])
})

test('for an unknown name or option the error lists the valid ones', async () => {
  const unknown = await run('micro/nothing')
  assert.equal(unknown.code, 2)
  assert.match(unknown.stderr, /no benchmark micro\/nothing; there are .*checksums/)
  const option = await run('--fast')
  assert.equal(option.code, 2)
  assert.match(option.stderr, /--fast[\s\S]*--help/)
})

test('a scenario rejects unknown and invalid parameters before it measures', async () => {
  for (const pair of ['size=1', 'check=yes', 'gigabytes=0']) {
    const { code, stdout } = await run('operations', 'follower-catch-up', '--with', pair)
    assert.equal(code, 1)
    assert.match(stdout, new RegExp(`FAILED: Error: --with ${pair}: `))
  }
})

test('--help shows the usage', async () => {
  const { code, stdout } = await run('--help')
  assert.equal(code, 0)
  assert.match(stdout, /^usage: npm run bench -- /m)
})
