import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadBrokerConfig } from '@ringledger/config'
import { runConfigure } from './configure.ts'

const SERVERS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const BALANCED = { loadBalancer: '10.0.0.10' }
const STANDBY = {
  site: 'east',
  standbySite: 'west',
  standby: ['10.1.0.11', '10.1.0.12', '10.1.0.13'],
}

test('Prometheus gets the address and the token of every replica', (t) => {
  const parent = mkdtempSync(join(tmpdir(), 'prometheus-'))
  t.after(() => rmSync(parent, { recursive: true }))
  for (const [at, more] of [
    {},
    BALANCED,
    { ...BALANCED, relay: ['10.0.0.21'] },
    STANDBY,
  ].entries()) {
    const dir = join(parent, String(at))
    assert.equal(runConfigure(SERVERS, { dir, cluster: 'c', group: 'broker-a', ...more }), 0)
    const path = (name) => join(dir, more.standbySite ?? '', name)
    const own = { dLegerSelfId: more.standby ? 'n3' : 'n0' }
    const { settings, warnings } = loadBrokerConfig(path('broker.conf'), own)
    const { host, port, token } = settings.metrics
    assert.deepEqual([host, warnings], ['0.0.0.0', []])
    const config = readFileSync(path('prometheus.yml'), 'utf8')
    assert.ok(config.includes(`credentials: "${token}"`))
    const targets = (more.standby ?? SERVERS).map((server) => `${server}:${port}`)
    assert.deepEqual(config.match(/[\d.]+:\d+/g), targets)
    assert.equal(readFileSync(path('metrics-token'), 'utf8'), token)
    if (more.relay) assert.ok(readFileSync(path('relay.env'), 'utf8').includes(`TOKEN=${token}\n`))
  }
})
