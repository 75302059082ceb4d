/** The package with all commands, installed by plain npm. `pack.test.ts` has the rest. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { freeBasePort, QUICK_START_OFFSETS } from '../support/ports.ts'
import { EmptyProject, nodesFor, OLDEST_NODE } from './empty-project.ts'
import { packTarball } from './tarball.ts'
import { useCluster } from './use-cluster.ts'

test('the tarball brings three brokers that outlive their leader', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const root = mkdtempSync(join(tmpdir(), 'ringledger-tarball-'))
  context.after(() => rmSync(root, { recursive: true, force: true }))
  const tarball = await packTarball(root)
  const project = new EmptyProject(join(root, 'project'), nodes, OLDEST_NODE)
  project.write('package.json', '{"private":true,"type":"module"}\n')
  await project.install(tarball)
  const version = await project.type('npx', ['ringledger', '--version'])
  assert.match(version.stdout, /^\d+\.\d+\.\d+(-dev)?\+[0-9a-f]{7,}\n$/)
  await useCluster(project, (name) => [project.command(name)], { tiered: true })
  // The workflows rely on this program, so it must not break unnoticed.
  const port = await freeBasePort(QUICK_START_OFFSETS)
  const done = await project.run(project.copy('test/pack/installed.mjs'), String(port))
  assert.equal(done.code, 0, done.stdout + done.stderr)
})
