/** The tarball `@ringledger/messaging`, installed alone. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { FakeCluster } from '../../packages/messaging/src/cluster-fake.ts'
import { packPart } from '../../scripts/pack.mjs'
import { ROOT, runCommand } from '../support/run-command.ts'
import { EmptyProject, nodesFor, OLDEST_NODE } from './empty-project.ts'

/** It ends only if `close` leaves no timer and no socket. */
const PROGRAM = `
async function main() {
  const credentials = { accessKey: 'user', secretKey: 'secret' }
  const client = await connect({ nameServers: process.argv.slice(2), credentials })
  const topic = client.topic('t', { valueEncoding: 'utf8', compress: true })
  await topic.sendAll(['a', 'b', 'c'.repeat(5000)], { orderKey: 'key', properties: { a: 'b' } })
  const error = await topic.send('').catch((one) => one)
  let length = 0
  for await (const { value, ack, signal } of topic.receive({ group: 'g' })) {
    await ack()
    length += value.length
    if (length === 5002 || signal.aborted) break
  }
  topic.consume({ group: 'g' }, () => {})
  await client[Symbol.asyncDispose]()
  const timers = process.getActiveResourcesInfo().filter((one) => one === 'Timeout')
  console.log(length, error instanceof MessagingError, timers)
}
main()
`
const IMPORT = "import { connect, MessagingError } from '@ringledger/messaging'"
const REQUIRE = "const { connect, MessagingError } = require('@ringledger/messaging')"
const TYPED = `${IMPORT}
export async function use(): Promise<[number, string, Buffer] | MessagingError | undefined> {
  await using client = await connect({ nameServers: 'localhost:9876' })
  const orders = client.topic<{ total: number }>('orders', { valueEncoding: 'json' })
  type IsNumberSent = number extends Parameters<typeof orders.send>[0] ? true : false
  const isNumberSent: IsNumberSent = false
  for await (const order of orders.receive({ group: String(isNumberSent) }))
    for await (const text of client.topic('a', { valueEncoding: 'utf8' }).receive({ group: 'g' }))
      for await (const bytes of client.topic('b').receive({ group: 'g' }))
        return [order.value.total, text.value, bytes.value]
}
`

test('the messaging client alone', async (t) => {
  const nodes = nodesFor(t)
  if (nodes === undefined) return
  const root = mkdtempSync(join(tmpdir(), 'ringledger-messaging-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  await packPart('messaging', root)
  const tarball = join(root, readdirSync(root)[0])
  const project = new EmptyProject(join(root, 'project'), nodes, OLDEST_NODE)
  project.write('package.json', '{"private":true}\n')
  await project.install(tarball)
  const modules = join(project.directory, 'node_modules')
  const runs = async (program: string) => {
    const cluster = new FakeCluster()
    t.after(() => cluster.stop())
    const { code, stdout, stderr } = await project.run(program, ...(await cluster.start()))
    assert.deepEqual([code, stdout, stderr], [0, '5002 true []\n', ''])
  }

  await t.test('is small, and needs no library, thread or WebAssembly', () => {
    assert.ok(statSync(tarball).size < 150_000, `${statSync(tarball).size} bytes`)
    const installed = JSON.parse(readFileSync(join(modules, '.package-lock.json'), 'utf8'))
    assert.deepEqual(Object.keys(installed.packages), ['node_modules/@ringledger/messaging'])
    for (const name of ['index.js', 'index.cjs']) {
      const code = readFileSync(
        join(modules, '@ringledger/messaging/dist/messaging/src', name),
        'utf8',
      )
      assert.doesNotMatch(code, /worker_threads|WebAssembly|import[._]meta|"node:fs/)
    }
  })
  project.write('program.mjs', IMPORT + PROGRAM)
  project.write('program.cjs', REQUIRE + PROGRAM)
  await t.test('runs as an ES module', () => runs('program.mjs'))
  await t.test('runs as CommonJS', () => runs('program.cjs'))
  await t.test('has types for both', async () => {
    for (const name of ['typed.mts', 'typed.cts']) project.write(name, TYPED)
    const options = ['--strict', '--noEmit', '--module', 'node16', '--target', 'es2022']
    const types = ['--typeRoots', join(ROOT, 'node_modules/@types'), 'typed.mts', 'typed.cts']
    const tsc = join(ROOT, 'node_modules/.bin/tsc')
    const { code, stdout } = await runCommand(tsc, [...options, ...types], {
      cwd: project.directory,
    })
    assert.deepEqual([code, stdout], [0, ''])
  })
  await t.test('runs in a minified bundle of either format', async () => {
    for (const [format, file] of [
      ['esm', 'bundle.mjs'],
      ['cjs', 'bundle.cjs'],
    ]) {
      const options = ['--bundle', '--minify', '--platform=node', `--format=${format}`]
      const built = await project.manage([
        'esbuild',
        'program.mjs',
        ...options,
        `--outfile=${file}`,
      ])
      assert.equal(built.code, 0, built.stderr)
    }
    rmSync(modules, { recursive: true })
    await Promise.all(['bundle.mjs', 'bundle.cjs'].map(runs))
  })
})
