import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadBrokerConfig } from '../config/broker-config.ts'
import { systemEnvironment } from '../config/environment.ts'
import { loadNameServerConfig } from '../config/name-server-config.ts'
import { runConfigure } from './configure.ts'

const SERVERS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const PODS = ['ringledger-0', 'ringledger-1', 'ringledger-2']
const MANIFEST = new URL('../../../../docs/operate/kubernetes/ringledger.yaml', import.meta.url)

function configure(context, servers, more = {}) {
  const parent = mkdtempSync(join(tmpdir(), 'configure-'))
  context.after(() => rmSync(parent, { recursive: true }))
  const options = {
    dir: join(parent, 'etc'),
    cluster: 'DefaultCluster',
    group: 'broker-a',
    ...more,
  }
  assert.equal(runConfigure(servers, options), 0)
  return options
}

test('every server finds itself in the same files, which need no remark', (context) => {
  const { dir } = configure(context, SERVERS)
  const ids = SERVERS.map((address) => {
    const here = {
      ...systemEnvironment(),
      address: '172.17.0.1',
      addresses: ['172.17.0.1', address],
    }
    const { settings, warnings } = loadBrokerConfig(join(dir, 'broker.conf'), {}, here)
    assert.deepEqual(warnings, [])
    assert.equal(settings.brokerIP1, address)
    return settings.dLegerSelfId
  })
  assert.deepEqual(ids, ['n0', 'n1', 'n2'])
  const { options, warnings } = loadNameServerConfig(join(dir, 'namesrv.conf'))
  assert.deepEqual(warnings, [])
  assert.ok(options.users)
  assert.equal(options.settings.standInEnable, false)
})

test('so do the pods of the manifest', (context) => {
  const { dir } = configure(
    context,
    PODS.map((pod) => `${pod}.ringledger`),
  )
  const [, command = ''] = /- mqbroker\n((?: +- .*\n)+)/.exec(readFileSync(MANIFEST, 'utf8')) ?? []
  const settings = Object.fromEntries(
    [...command.matchAll(/- (\w+)=(.*)/g)].map(([, ...pair]) => pair),
  )
  const ids = PODS.map((hostName) => {
    const here = { ...systemEnvironment(), hostName, address: '10.1.1.1', addresses: ['10.1.1.1'] }
    const config = loadBrokerConfig(join(dir, 'broker.conf'), settings, here)
    assert.deepEqual(config.warnings, [])
    assert.equal(config.settings.storePathRootDir, '/data')
    return config.settings.dLegerSelfId
  })
  assert.deepEqual(ids, ['n0', 'n1', 'n2'])
})

test('secrets are new each time, for their owner alone, and stay when it is called again', (context) => {
  const first = configure(context, SERVERS)
  const second = configure(context, SERVERS)
  const textOf = ({ dir }) => readFileSync(join(dir, 'broker.conf'), 'utf8')
  const before = textOf(first)
  assert.notEqual(before, textOf(second))
  for (const name of readdirSync(first.dir)) {
    assert.equal(statSync(join(first.dir, name)).mode & 0o077, 0, name)
  }
  assert.equal(runConfigure(SERVERS, first), 1)
  assert.equal(textOf(first), before)
})

test('an open group has no users', (context) => {
  const { dir } = configure(context, SERVERS, { open: true })
  for (const name of readdirSync(dir)) {
    assert.doesNotMatch(readFileSync(join(dir, name), 'utf8'), /auth|SECRET/i)
  }
})
