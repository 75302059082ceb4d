import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addressesFor, addressOf, canonicalAddress, endpointsOf, forNodeJs } from './endpoints.ts'

/** How rocketmq-client-nodejs names the server of a channel. */
function targetOf(addresses) {
  return addresses.map(({ host, port }) => `${host}:${port}`).join(',')
}

test('the client for Node.js gets all members as one address', () => {
  const targetFor = (...texts) => targetOf(forNodeJs(texts.map(addressOf)))
  assert.equal(targetFor('10.0.0.1:10911'), '10.0.0.1:10911')
  const members = ['10.0.0.1:10911', '10.0.0.2:10911', '10.0.0.3:10912']
  assert.equal(targetFor(...members), `ipv4:${members}`)
  assert.equal(targetFor('[fd00::1]:1', '[fd00::2]:2'), 'ipv6:[fd00::1]:1,[fd00::2]:2')
  assert.equal(targetFor('a.example:1', 'b.example:2'), 'a.example:1')
})

test('IPv6 hosts have brackets, because clients append the port', () => {
  const six = { scheme: 2, addresses: [{ host: '[fd00::1]', port: 1 }] }
  assert.deepEqual(endpointsOf(['[fd00::1]:1'].map(addressOf)), six)
  assert.deepEqual(endpointsOf(['[fd00::1]:1', '10.0.0.2:1'].map(addressOf)), six)
})

test('a client that names a replica in any spelling gets all replicas', () => {
  const members = ['[fd00::1]:1', '[fd00::2]:1'].map(addressOf)
  for (const host of ['fd00::2', '[fd00::2]', 'FD00:0:0:0:0:0:0:2']) {
    assert.equal(addressesFor(members, [members], [canonicalAddress({ host, port: 1 })]), members)
  }
})
