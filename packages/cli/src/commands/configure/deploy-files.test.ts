import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { parseProperties } from '@ringledger/base'
import { readBrokerConfig } from '../../../../config/src/broker-config.ts'
import { systemEnvironment } from '../../../../config/src/environment.ts'
import { planBrokerGroups } from './broker-group-plan.ts'
import { haproxyConfig } from './haproxy.ts'

function readDeployed(path: string): string {
  return readFileSync(new URL(`../../../../../deploy/${path}`, import.meta.url), 'utf8')
}

/** Members of the group, which must all accept the settings without a warning. */
function checkGroup(configs: readonly string[], witnesses: readonly string[]): void {
  const members = configs.map((text) => {
    const { settings, warnings } = readBrokerConfig(
      { path: 'broker.conf', ...parseProperties(Buffer.from(text)) },
      systemEnvironment(),
    )
    assert.deepEqual(warnings, [])
    return settings
  })
  assert.deepEqual(
    members.map(({ dLegerSelfId }) => dLegerSelfId),
    ['n0', 'n1', 'n2'],
  )
  for (const { peers, nameServers, groupAddress, access } of members) {
    assert.ok(access.authenticationEnabled && access.authorizationEnabled)
    assert.equal(groupAddress, '192.168.1.10:10901')
    assert.equal(peers.length, 3)
    assert.deepEqual(
      peers.filter(({ witness }) => witness).map(({ id }) => id),
      witnesses,
    )
    assert.ok(nameServers.length > 0)
  }
}

test('the brokers of the compose file start with its settings', () => {
  const [head, ...commands] = readDeployed('docker/compose.yaml').split(' mqbroker\n')
  const users = /content: \|\n((?: {6}.*\n)+)/.exec(head)[1].replace(/\$\{.*?\}/g, 'secret')
  for (const witnesses of [[], ['n2']]) {
    const configs = commands.map((text) => {
      const expanded = text
        .replace(/\$\{HOST_IP.*\}/g, '192.168.1.10')
        .replace(/\$\{WITNESS:\+(.*)\$WITNESS\}/, witnesses.length > 0 ? `$1${witnesses}` : '')
      assert.match(text, /^ +-c \/users\n/)
      const lines = [...expanded.matchAll(/^ {6}"?(\w+=[^"\n]*)/gm)].map(([, line]) => `${line}\n`)
      return users + lines.join('')
    })
    checkGroup(configs, witnesses)
  }
})

test('the HAProxy of the compose file has the timeouts and probes that configure writes', () => {
  const groups = planBrokerGroups([], { group: 'broker-a', loadBalancer: 'group' })
  const generated = haproxyConfig(groups, ['broker-0', 'broker-1', 'broker-2'], undefined)
  const compose = readDeployed('docker/haproxy.cfg')
  const lines = generated.slice(generated.indexOf('defaults')).split('\n')
  const missing = lines.filter((line) => !line.includes('#') && !compose.includes(line))
  // The compose file publishes no ports for Java clients up to 4.4.0.
  assert.deepEqual(missing, ['  bind :10899'])
})
