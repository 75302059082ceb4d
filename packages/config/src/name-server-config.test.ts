import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { defaultValues } from '@ringledger/base'
import { liveSchema } from '@ringledger/name-server'
import { SettingsStore } from '../../name-server/src/settings-store.ts'
import type { ConfigEnvironment } from './environment.ts'
import { loadNameServerConfig } from './name-server-config.ts'

const environment: ConfigEnvironment = {
  variables: {},
  homeDirectory: '/home/op',
  hostName: 'host-1',
  address: '10.1.2.3',
  cores: 2,
  memoryBytes: 1_000,
}

function fileWith(context: TestContext, text: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'namesrv-conf-'))
  context.after(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'namesrv.conf')
  writeFileSync(path, text)
  return path
}

test('without a file the defaults count, and changes by mqadmin have no place', () => {
  const { options } = loadNameServerConfig(undefined, { orderMessageEnable: 'true' }, environment)
  assert.equal(options.listenPort, 9876)
  assert.equal(options.host, '127.0.0.1')
  assert.equal(options.idleTimeoutMs, 120_000)
  assert.deepEqual(options.settings, { ...defaultValues(liveSchema), orderMessageEnable: true })
  assert.equal(options.kvConfigPath, '/home/op/namesrv/kvConfig.json')
  assert.equal(options.configStorePath, undefined)
  assert.deepEqual(options.commandLineKeys, ['orderMessageEnable'])
})

test('changes by mqadmin go to the file that the next start reads', (context) => {
  const path = fileWith(context, 'listenPort=19876\nserverWorkerThreads=8\n')
  const { options, warnings } = loadNameServerConfig(path, {}, environment)
  assert.equal(options.configStorePath, path)
  assert.equal(options.listenPort, 19876)
  assert.equal(warnings.length, 1)
  assert.match(warnings[0]!, /namesrv.conf:2: "serverWorkerThreads" is a RocketMQ setting/)
})

test('the key of the failover alias is ignored with a warning', (context) => {
  for (const value of ['true', 'false']) {
    const path = fileWith(context, `listenPort=9876\nstandInEnable=${value}\n`)
    const { options, warnings } = loadNameServerConfig(path, {}, environment)
    assert.deepEqual(options.settings, defaultValues(liveSchema))
    assert.match(warnings.join(), /namesrv.conf:2: "standInEnable" has no effect/)
  }
})

test('what is unknown or malformed is rejected', (context) => {
  const path = fileWith(context, 'listenport=1\nbindAddress=here\n')
  assert.throws(
    () => loadNameServerConfig(path, {}, environment),
    /namesrv.conf:1: unknown setting "listenport"; did you mean "listenPort"\?\n.*:2: bindAddress/,
  )
})

test('unsupported security settings prevent the start of a name server', (context) => {
  const path = fileWith(context, 'listenPort=9876\nauthorizationEnabled=true\n')
  const rejected = /namesrv.conf:2: authorizationEnabled=true: RingLedger has no access control/
  assert.throws(() => loadNameServerConfig(path, {}, environment), rejected)
})

test('a name server speaks TLS as its file says', (context) => {
  const path = fileWith(context, 'listenPort=9876\ntls.server.mode=enforcing\n')
  const { options, effective } = loadNameServerConfig(path, {}, environment)
  assert.equal(options.tls?.mode, 'enforcing')
  assert.equal(effective.get('tls.server.mode'), 'enforcing', '-p can be saved as the new file')
})

test('settings of a controller are known, and have no effect', (context) => {
  const text = 'enableControllerInNamesrv=true\ncontrollerDLegerPeers=n0-127.0.0.1:9878\n'
  const { warnings } = loadNameServerConfig(fileWith(context, text), {}, environment)
  assert.equal(warnings.length, 2)
})

test('a file without settings, as a failed export leaves it, causes a warning', (context) => {
  const { warnings } = loadNameServerConfig(fileWith(context, '\n'), {}, environment)
  assert.match(warnings.join(), /namesrv.conf: the file has no settings; the defaults are used/)
})

test('a setting that is changed while the server runs means what it means in the file', (context) => {
  const words = [
    '-1',
    '0',
    '9',
    '10',
    '3600',
    '3601',
    '600000',
    '600001',
    'true',
    'FALSE',
    'on',
    '',
  ]
  for (const key of Object.keys(liveSchema)) {
    for (const value of words) {
      const current = defaultValues(liveSchema)
      const store = new SettingsStore(current, new Map(), { commandLineKeys: [] })
      const { result, text } = store.change([{ key, value, line: 1 }])
      const path = fileWith(context, `${key}=${value}`)
      if (result === 'refused') {
        const message = `${path}:1: ${text}`
        assert.throws(() => loadNameServerConfig(path, {}, environment), { message })
      } else {
        const { options, warnings } = loadNameServerConfig(path, {}, environment)
        assert.deepEqual(options.settings, current)
        assert.ok(text.startsWith((warnings[0] ?? '').replace(`${path}:1: `, '')), text)
      }
    }
  }
})
