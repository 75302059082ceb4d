import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { missingTools } from '../../../test/support/external-tools.ts'
import { ROOT, runCommand } from '../../../test/support/run-command.ts'
import type { Run } from '../../reports/page.ts'
import type { Point } from '../../scenarios/scenario.ts'
import { DISK_CASES } from './cases.ts'
import { EmulatedDisk } from './emulated-disk.ts'

const RUN = fileURLToPath(new URL('../../run.ts', import.meta.url))
const skip = process.platform === 'linux' ? missingTools('gcc') : 'needs Linux'
const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-test-'))
after(() => rmSync(directory, { recursive: true }))

async function quickPoints(...args: string[]): Promise<readonly Point[]> {
  const json = join(directory, 'figures.json')
  const all = [RUN, 'operations', 'live-traffic', '--quick', '--json', json, ...args]
  const { code, stdout, stderr } = await runCommand(process.execPath, all)
  assert.equal(code, 0, stdout + stderr)
  return (JSON.parse(readFileSync(json, 'utf8')) as Run).outcomes[0]?.points ?? []
}

test('the emulated disk counts the calls of serving threads in its store', { skip }, async () => {
  const store = join(directory, 'store')
  mkdirSync(store)
  const disk = new EmulatedDisk(store)
  const callsOf = async (name: string, path: string): Promise<number> => {
    const calls = `const fs = require('fs'), fd = fs.openSync(${JSON.stringify(path)}, 'w')
      fs.writeSync(fd, 'a', 0), fs.fdatasyncSync(fd), fs.fstatSync(fd), fs.closeSync(fd)`
    const program = `new worker_threads.Worker(process.argv[1], { eval: true, name: '${name}' })`
    const before = disk.servingCalls().count
    const env = { ...process.env, ...disk.environment(0) }
    const { code, stderr } = await runCommand(process.execPath, ['-e', program, calls], { env })
    assert.equal(code, 0, stderr)
    return disk.servingCalls().count - before
  }
  assert.equal(await callsOf('broker', join(store, 'file')), 5)
  assert.equal(await callsOf('network-0', join(store, 'file')), 5)
  assert.equal(await callsOf('io', join(store, 'file')), 0)
  assert.equal(await callsOf('broker', `${store}-file`), 0)
})

test('each case of live traffic has results', { skip }, async () => {
  const points = await quickPoints()
  assert.deepEqual(
    points.map(({ group }) => group),
    Object.keys(DISK_CASES),
  )
  for (const { group, figures } of points) {
    assert.ok(Object.values(figures).every(Number.isFinite), `${group}: ${JSON.stringify(figures)}`)
  }
})

test('a case is compared with another checkout', { skip }, async () => {
  const options = ['--with', 'cases=async-disk', '--threads', 'separate', '--checkout', ROOT]
  const [own, other, p50] = await quickPoints(...options)
  assert.equal(p50?.figures.medianRatio, own!.figures.p50Ms! / other!.figures.p50Ms!)
})
