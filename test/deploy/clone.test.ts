/** Commands in a clone: what they fetch, and what they say when they would have to. */
import assert from 'node:assert/strict'
import { appendFileSync, cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ROOT, runCommand } from '../support/run-command.ts'

const FILES = ['bin', 'scripts/bootstrap.mjs', 'package.json', 'pnpm-lock.yaml']
const STAMP = 'node_modules/.ringledger-stamp'

/** A clone whose registry takes connections, closes them, and keeps what was asked. */
async function cloneWithoutRegistry(context) {
  const directory = mkdtempSync(join(tmpdir(), 'clone-'))
  const clone = join(directory, 'ringledger')
  for (const name of [...FILES, 'pnpm-workspace.yaml']) {
    cpSync(join(ROOT, name), join(clone, name), { recursive: true })
  }
  symlinkSync(join(ROOT, 'packages'), join(clone, 'packages'))
  const registry = { requests: [] }
  const server = createServer((request) => {
    registry.requests.push(request.url)
    request.socket.destroy()
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  context.after(() => {
    server.close()
    rmSync(directory, { recursive: true, force: true })
  })
  const env = {
    ...process.env,
    HOME: directory,
    XDG_DATA_HOME: directory,
    npm_config_cache: join(directory, 'npm'),
    npm_config_registry: `http://127.0.0.1:${server.address().port}`,
  }
  const run = (name, ...args) => runCommand(name, args, { cwd: clone, env })
  return { clone, registry, run }
}

/** As after an install: the rest of node_modules is found through the packages. */
function install(clone) {
  cpSync(join(ROOT, STAMP), join(clone, STAMP))
}

test('without a registry the first start asks it once, and says what to do', async (context) => {
  const { registry, run } = await cloneWithoutRegistry(context)
  const { code, stderr } = await run('bin/mqbroker', '-p')
  assert.equal(code, 1)
  assert.match(stderr, /cannot reach the npm registry: .*\n.*docs\/operate\/three-servers\.md/)
  assert.deepEqual(registry.requests, ['/pnpm'])
})

test('an installed clone that was moved starts without the registry', async (context) => {
  const { clone, registry, run } = await cloneWithoutRegistry(context)
  install(clone)
  const { code, stdout, stderr } = await run('bin/mqbroker', '-p')
  assert.equal(code, 0, stderr)
  assert.match(stdout, /^flushDiskType=SYNC_FLUSH$/m)
  assert.deepEqual(registry.requests, [])
})

test('development tools are fetched only on request, and the servers start without them', async (context) => {
  const { clone, registry, run } = await cloneWithoutRegistry(context)
  const bootstrap = (...args) => run(process.execPath, FILES[1], ...args)
  install(clone)
  assert.equal((await bootstrap('--runtime')).stderr, '', 'a complete install is kept')
  appendFileSync(join(clone, STAMP), ' runtime')
  assert.equal((await bootstrap('--runtime')).stderr, '')
  assert.deepEqual(registry.requests, [])
  assert.match((await bootstrap()).stderr, /installing development tools.*\n.*cannot reach/)
  assert.equal((await run('bin/mqbroker', '-p')).code, 0)
})

test('a clone that was updated fetches nothing at a start, and names the command that does', async (context) => {
  const { clone, registry, run } = await cloneWithoutRegistry(context)
  install(clone)
  appendFileSync(join(clone, 'pnpm-lock.yaml'), '# a new dependency\n')
  const { code, stderr } = await run('bin/mqbroker', '-p')
  assert.equal(code, 1)
  assert.match(stderr, /needs other packages.*\n *node scripts\/bootstrap\.mjs$/m)
  assert.deepEqual(registry.requests, [])
})
