import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { SUPPORTED_REQUESTS } from '@ringledger/protocol'
import { Command } from 'commander'
import { GROUP_METRICS } from '../../../relay/src/probes.ts'
import { brokerGroupsOf, localEndpointOf, relayCommand } from './options.ts'

const page = readFileSync(new URL('../../../../docs/reference/relay.md', import.meta.url), 'utf8')

function groupsOf(line: string, read = brokerGroupsOf) {
  const command = relayCommand(new Command().exitOverride().configureOutput({ writeErr() {} }))
  return read(command.parse(line.split(' '), { from: 'user' }).opts())
}

test('broker groups and their ports pair up in order', () => {
  assert.deepEqual(groupsOf('-b a --listen 0.0.0.0:1901 -b b --listen [::1]:2901'), [
    ['a', { host: '0.0.0.0', port: 1901 }],
    ['b', { host: '::1', port: 2901 }],
  ])
  assert.throws(() => groupsOf('-b a -b b --listen h:1901'), /one -b and one --listen/)
  assert.throws(() => groupsOf('-b a -b a --listen h:1901 --listen h:2901'), /names a twice/)
  assert.throws(() => groupsOf('-b a --listen 1901'), /a host and a port/)
  assert.throws(() => groupsOf('-b a --listen h:1901 --max-memory 8'), /from 40 to/)
})

test('without -b it is a local relay, whose address must be usable in routes', () => {
  const local = (line) => groupsOf(line, localEndpointOf)
  assert.deepEqual(local('-n ns:9876'), { host: '127.0.0.1', port: 9876 })
  assert.deepEqual(local('-n 127.0.0.1:9876 --listen [::1]:9877'), { host: '::1', port: 9877 })
  assert.equal(local('-n ns:9876 -b a --listen 0.0.0.0:10901'), undefined)
  for (const host of ['0.0.0.0', '[::]']) {
    assert.throws(() => local(`-n ns:1 --listen ${host}:10901`), /into routes.*add -b/)
  }
  assert.throws(() => local('-n ns:1 --listen h:1901 --listen h:2901'), /one --listen/)
  assert.throws(() => local('-n ns:1 --listen h:65000'), /up to 64535/)
  assert.throws(() => local('-n ns:1;localhost:9876'), /its own name server localhost:9876/)
})

test('the reference has every option, metric and rule', () => {
  for (const { long } of relayCommand(new Command()).options)
    assert.ok(page.includes(`\`${long}\``))
  for (const name of Object.keys(GROUP_METRICS)) assert.ok(page.includes(`_relay_${name}\``), name)
  for (const [action, requests] of Map.groupBy(SUPPORTED_REQUESTS, ({ relay }) => relay)) {
    if (action === 'fail') continue
    const cell = `| ${requests.map(({ name }) => `\`${name}\``).join(', ')} |`
    assert.ok(page.includes(cell), cell)
  }
})
