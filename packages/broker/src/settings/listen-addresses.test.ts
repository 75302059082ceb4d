import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withListenAddresses } from './listen-addresses.ts'

function listened(given) {
  const { bindAddress, metrics } = withListenAddresses({
    ...{ brokerIP1: '10.0.0.1', groupAddress: '', peers: [{ host: 'mq-0' }] },
    ...{ bindAddress: '0.0.0.0', metrics: { host: '0.0.0.0' } },
    ...given,
  })
  return [bindAddress, metrics.host]
}

test('0.0.0.0 includes IPv6 only for a replica that uses it', () => {
  assert.deepEqual(listened({}), ['0.0.0.0', '0.0.0.0'])
  assert.deepEqual(listened({ brokerIP1: 'fd00::1' }), ['::', '::'])
  assert.deepEqual(listened({ groupAddress: '[fd00::9]:10901' }), ['::', '::'])
  assert.deepEqual(listened({ peers: [{ host: 'fd00::1' }] }), ['::', '::'])
})

test('a specific address is never widened', () => {
  const given = { brokerIP1: '::1', bindAddress: '::1', metrics: { host: '127.0.0.1' } }
  assert.deepEqual(listened(given), ['::1', '127.0.0.1'])
})
