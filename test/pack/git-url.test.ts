/** The package with all commands, which npm builds from a git URL. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { EmptyProject, newRepository, nodesFor, OLDEST_NODE } from './empty-project.ts'
import { useCluster } from './use-cluster.ts'

const root = mkdtempSync(join(tmpdir(), 'ringledger-git-'))
let url = ''

before(async () => {
  url = `git+file://${await newRepository(root)}`
})
after(() => rmSync(root, { recursive: true, force: true }))

test('an install from the git URL runs a broker', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const folder = new EmptyProject(join(root, 'from-git'), nodes, OLDEST_NODE)
  await folder.install(url)
  assert.ok(!existsSync(join(folder.directory, 'node_modules', 'ringledger', 'packages')))
  await useCluster(folder, (name) => [folder.command(name)], { nodes: 1 })
})

test('without install scripts, three brokers outlive their leader', async (context) => {
  const nodes = nodesFor(context)
  if (nodes === undefined) return
  const folder = new EmptyProject(join(root, 'no-scripts'), nodes)
  await folder.install('--ignore-scripts', url)
  const script = join(folder.directory, 'node_modules/ringledger/bin/mqadmin')
  for (const command of [folder.command('mqadmin'), script]) {
    await folder.assertRejectsOldNodes(command, '--version')
  }
  await useCluster(folder, (name) => [folder.command(name)], { tiered: true })
})
