import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstAddress, systemEnvironment } from './environment.ts'
import { loadNameServerConfig } from './name-server-config.ts'

function firstOf(...addresses) {
  const loopback = { address: '127.0.0.1', family: 'IPv4', internal: true }
  const others = addresses.map((address) => {
    return { address, family: address.includes(':') ? 'IPv6' : 'IPv4', internal: false }
  })
  return firstAddress([loopback, ...others])
}

test('the default address is IPv4, else IPv6, and link-local only as a last resort', () => {
  assert.equal(firstOf('fd00::2', '10.0.0.2'), '10.0.0.2')
  assert.equal(firstOf('169.254.172.2', 'fe80::1', 'fd00::2'), 'fd00::2')
  assert.equal(firstOf('fe80::1', '169.254.172.2'), '169.254.172.2')
  assert.equal(firstOf('fe80::1'), '127.0.0.1')
})

test('a name server listens on IPv6 by default only on a host without IPv4', () => {
  const hostOn = (address) =>
    loadNameServerConfig(undefined, { allowAnonymous: 'true' }, { ...systemEnvironment(), address })
      .options.host
  assert.deepEqual([hostOn('10.0.0.2'), hostOn('fd00::2')], ['0.0.0.0', '::'])
})
