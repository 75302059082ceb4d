/** The package with all commands, which npm builds from a git URL. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { EmptyProject, newRepository, nodesFor } from './empty-project.ts'
import { useCluster } from './use-cluster.ts'

const root = mkdtempSync(join(tmpdir(), 'ringledger-git-'))
let url = ''

before(async () => {
  url = `git+file://${await newRepository(root)}`
})
after(() => rmSync(root, { recursive: true, force: true }))

test('an install from the git URL runs a broker, on Node 20', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const folder = new EmptyProject(join(root, 'from-git'), nodes, 'node-20')
  await folder.install(url)
  assert.ok(!existsSync(join(folder.directory, 'node_modules', 'ringledger', 'packages')))
  await useCluster(folder, (name) => [folder.command(name)], { nodes: 1 })
})

test('without install scripts, three brokers outlive their leader, on Node 22.12', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const folder = new EmptyProject(join(root, 'no-scripts'), nodes, 'node-22')
  await folder.install('--ignore-scripts', url)
  await useCluster(folder, (name) => [folder.command(name)], { tiered: true })
})
