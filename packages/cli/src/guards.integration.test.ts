/** An injected exception in the HTTP servers of the commands. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Guard, InjectedDefect } from '@ringledger/base'
import { serveProbes } from '../../relay/src/probes.ts'
import { serveConsole } from './commands/console.ts'
import { controlHandler } from './dev/control.ts'

const LOCAL = { host: '127.0.0.1', port: 0 }

function inject() {
  throw new InjectedDefect('planned')
}

test("the console and the development broker's control port fail only that request", async (t) => {
  const stderr = t.mock.method(process.stderr, 'write', () => true)
  const nameServers = Object.defineProperty({}, 'addresses', { get: inject })
  const control = controlHandler({ path: '/control', brokerAddr: '', connect: inject })
  const intercept = (...exchange) => (exchange[0].url === '/bad' ? inject() : control(...exchange))
  const server = await serveConsole({ nameServers, isReadOnly: true }, LOCAL, intercept)
  t.after(() => server.close())
  const post = { method: 'POST', headers: { 'content-type': 'application/json' } }
  const statuses = []
  for (const [path, init] of [['/api/about'], ['/control/reset', post], ['/bad'], ['/']]) {
    statuses.push((await fetch(server.url + path, init)).status)
  }
  assert.deepEqual(statuses, [500, 500, 500, 200])
  const lines = stderr.mock.calls.filter(({ arguments: [line] }) => /InjectedDefect/.test(line))
  assert.equal(lines.length, 3)
})

test("a relay's probe fails alone, and the metrics count it", async (t) => {
  const relay = { groups: [], memoryBytes: 0, guard: new Guard(() => {}) }
  const server = await serveProbes(
    Object.defineProperty(relay, 'isStopping', { get: inject }),
    LOCAL,
    { name: 'metrics', nameServers: [], log: () => {} },
  )
  t.after(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${server.address().port}`
  assert.equal((await fetch(`${url}/-/ready`)).status, 500)
  const text = await (await fetch(`${url}/metrics`)).text()
  assert.match(text, /^ringledger_relay_contained_exceptions_total 1$/m)
})
