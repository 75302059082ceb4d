/** The SQLite example on the installed package, in three processes under faults. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { noNamespaces } from '../deploy/namespaces.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { hasEveryFault, runTrial } from '../linear/trial.ts'
import { missingTools } from '../support/external-tools.ts'
import { freeBasePort } from '../support/ports.ts'
import { EmptyProject, nodesFor } from './empty-project.ts'
import { packTarball } from './tarball.ts'

const SEED = Number(process.env.RINGLEDGER_LINEAR_SEED ?? randomInt(2 ** 31))
const skip = missingTools('go') || noNamespaces()

test('the SQLite example works with the installed package', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const root = mkdtempSync(join(tmpdir(), 'ringledger-sqlite-'))
  context.after(() => rmSync(root, { recursive: true, force: true }))
  const project = new EmptyProject(join(root, 'project'), nodes)
  project.write('package.json', '{"private":true,"type":"module"}\n')
  await project.install(await packTarball(root))
  for (const name of ['sqlite-store.ts', 'sqlite-service.ts']) {
    const packed = join(project.directory, 'node_modules/ringledger/examples', name)
    project.write(name, readFileSync(packed, 'utf8'))
  }

  await context.test('every replica serves reads and writes over HTTP', async (context) => {
    const port = await freeBasePort([0, 1, 2, 3, 4, 5])
    const start = (replica: number) =>
      new Promise((listening) => {
        const args = ['sqlite-service.ts', `--replica=${replica}`, `--port=${port}`]
        const command = process.execPath
        const logPath = join(root, `n${replica}.log`)
        const own = new OwnProcess({ command, args, cwd: project.directory, logPath }, listening)
        context.after(() => own.end('SIGKILL'))
      })
    await Promise.all([0, 1, 2].map(start))
    const call = async (at: number, init?: RequestInit) =>
      await (await fetch(`http://127.0.0.1:${port + (at % 3)}/colour`, init)).json()
    for (const [at, body] of ['red', 'green', 'blue'].entries()) {
      assert.equal((await call(at, { method: 'PUT', body })).version, at)
      assert.deepEqual(await call(at + 1), { value: body, version: at + 1 })
    }
  })

  await context.test('it is linearizable, and applies each proposal once', { skip }, async () => {
    const result = await runTrial({
      durationMs: 60_000,
      seed: SEED,
      targets: ['sqlite'],
      examples: project.directory,
      isEnough: hasEveryFault,
    })
    context.diagnostic(JSON.stringify(result))
    assert.ok(result.ok, JSON.stringify(result))
    assert.ok(result.targets[0].checked > 0)
  })
})
