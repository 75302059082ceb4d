import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { isLoopbackHost } from '@ringledger/base'
import * as fc from 'fast-check'
import { loadBrokerConfig } from '../broker-config.ts'
import { loadNameServerConfig } from '../name-server-config.ts'

const HOST = {
  ...{ variables: {}, homeDirectory: '/home/op', hostName: 'host-1', cores: 2, memoryBytes: 1_000 },
  ...{ address: '10.1.2.3', addresses: ['127.0.0.1', '10.1.2.3'] },
}
const USERS = {
  authenticationEnabled: 'true',
  innerClientAuthenticationCredentials: '{"accessKey":"node","secretKey":"secret"}',
}
const ANONYMOUS = { allowAnonymous: 'true' }
const IN_CONTAINER = { variables: { RINGLEDGER_CONTAINER: 'true' } }
const REMEDIES = /requires no user.*authenticationEnabled=true.*allowAnonymous=true/
const FOR_A_NETWORK = {
  bindAddress: '0.0.0.0',
  brokerIP1: 'mq.example',
  dLegerPeers: 'n0-10.1.2.3:40911',
  namesrvAddr: '127.0.0.1:9876;10.0.0.9:9876',
  groupAddress: '10.0.0.10:10901',
  metricsPromExporterHost: '0.0.0.0',
}

const broker = (keys, host = {}) => loadBrokerConfig(undefined, keys, { ...HOST, ...host })
const nameServer = (keys, host = {}) => loadNameServerConfig(undefined, keys, { ...HOST, ...host })

function addressesOf(keys) {
  const { bindAddress, brokerIP1, metrics } = broker(keys).settings
  return [bindAddress, brokerIP1, metrics.host]
}

test('without users, a broker listens on loopback and advertises it', () => {
  assert.deepEqual(new Set(addressesOf({ metricsExporterType: 'PROM' })), new Set(['127.0.0.1']))
  assert.deepEqual(addressesOf({ brokerIP1: '::1' }), ['::1', '::1', '127.0.0.1'])
  assert.deepEqual(addressesOf({ bindAddress: '::1' }), ['::1', '::1', '127.0.0.1'])
  assert.deepEqual(addressesOf({ brokerIP1: 'localhost' }), ['127.0.0.1', 'localhost', '127.0.0.1'])
  const group = { dLegerPeers: 'n0-127.0.0.2:1;n1-127.0.0.3:1', dLegerSelfId: 'n1' }
  assert.deepEqual(addressesOf(group), ['127.0.0.3', '127.0.0.3', '127.0.0.1'])
  assert.throws(() => broker({ ...group, brokerIP1: '127.0.0.1' }), /need two addresses/)
  for (const keys of [USERS, ANONYMOUS]) {
    assert.deepEqual(addressesOf(keys), ['0.0.0.0', '10.1.2.3', '127.0.0.1'])
  }
})

test('a broker that is meant for a network needs users or allowAnonymous', () => {
  for (const [key, value] of Object.entries(FOR_A_NETWORK)) {
    assert.throws(() => broker({ [key]: value }), REMEDIES, key)
    // Users alone reject nobody.
    const optional = { ...USERS, authenticationEnabled: 'false', [key]: value }
    assert.throws(() => broker(optional), REMEDIES, key)
    for (const keys of [USERS, ANONYMOUS]) broker({ ...keys, [key]: value })
    broker({ [key]: value }, { startsNoServer: true })
  }
  assert.throws(() => broker({}, { variables: { NAMESRV_ADDR: 'mq:9876' } }), /namesrvAddr=mq:9876/)
  assert.throws(() => broker({}, IN_CONTAINER), REMEDIES)
  broker({ bindAddress: '127.0.0.1', namesrvAddr: 'mq:9876' }, IN_CONTAINER)
})

test('no combination of addresses opens a port of a broker without users', () => {
  const host = fc.constantFrom('127.0.0.1', '127.0.0.2', '::1', '10.1.2.3', 'localhost', 'host-1')
  const bound = fc.constantFrom('127.0.0.1', '::1', '0.0.0.0', '::', '10.1.2.3')
  const withPort = (port) => host.map((one) => `${one === '::1' ? '[::1]' : one}:${port}`)
  const keys = {
    ...{ bindAddress: bound, metricsPromExporterHost: bound, brokerIP1: host },
    ...{ namesrvAddr: withPort(9876), groupAddress: withPort(10901) },
    dLegerPeers: withPort(40911).map((address) => `n0-${address}`),
    metricsExporterType: fc.constant('PROM'),
  }
  const isSafe = (given) => {
    try {
      const [bindAddress, , metricsHost] = addressesOf(given)
      return isLoopbackHost(bindAddress) && isLoopbackHost(metricsHost)
    } catch (error) {
      return error.code === 'BAD_CONFIG'
    }
  }
  fc.assert(fc.property(fc.record(keys, { requiredKeys: [] }), isSafe), { numRuns: 300 })
})

test('a name server without users listens on loopback, unless it has served a network', (t) => {
  assert.equal(nameServer({}).options.host, '127.0.0.1')
  assert.throws(() => nameServer({ bindAddress: '0.0.0.0' }), REMEDIES)
  assert.throws(() => nameServer({}, IN_CONTAINER), REMEDIES)
  const directory = mkdtempSync(join(tmpdir(), 'anonymous-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const kvConfigPath = join(directory, 'kv.json')
  const register = (address) => {
    const known = JSON.stringify({ cluster: 'c', members: { [address]: 'n0' } })
    writeFileSync(
      kvConfigPath,
      JSON.stringify({ configTable: { RINGLEDGER_KNOWN_BROKERS: { a: known } } }),
    )
  }
  register('127.0.0.1:10911')
  assert.equal(nameServer({ kvConfigPath }).options.host, '127.0.0.1')
  register('10.0.0.11:10911')
  assert.throws(() => nameServer({ kvConfigPath }), /lists the broker 10.0.0.11:10911.*allowAnon/)
  assert.equal(nameServer({ kvConfigPath, bindAddress: '127.0.0.1' }).options.host, '127.0.0.1')
  for (const keys of [USERS, ANONYMOUS]) {
    assert.equal(nameServer({ kvConfigPath, ...keys }).options.host, '0.0.0.0')
  }
})
