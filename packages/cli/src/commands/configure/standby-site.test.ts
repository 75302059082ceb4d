import assert from 'node:assert/strict'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadBrokerConfig } from '../../config/broker-config.ts'
import { systemEnvironment } from '../../config/environment.ts'
import { runConfigure } from './configure.ts'
import { filesIn, standbySiteOf } from './standby-site.ts'

const EAST = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const WEST = ['10.1.0.11', '10.1.0.12', '10.1.0.13']
const NAME_SERVERS = [...EAST, ...WEST].map((host) => `${host}:9876`).join(';')
const BOTH = { site: 'east', standby: WEST, standbySite: 'west', loadBalancer: '10.0.0.10' }

function configure(context, servers, options, exitCode = 0) {
  const parent = mkdtempSync(join(tmpdir(), 'configure-'))
  context.after(() => rmSync(parent, { recursive: true }))
  const dir = join(parent, 'etc')
  assert.equal(
    runConfigure(servers, { dir, cluster: 'C', group: 'broker-a', ...options }),
    exitCode,
  )
  return dir
}

function settingsAt(address, ...path) {
  const here = { ...systemEnvironment(), address, addresses: [address] }
  const { settings, warnings } = loadBrokerConfig(join(...path), {}, here)
  assert.deepEqual(warnings, [])
  return settings
}

test('two sites share secrets and name servers, but no replica or group address', (context) => {
  const more = { groups: 2, standbyLoadBalancer: '10.1.0.10', witness: ['n2', 'n5'] }
  const dir = configure(context, EAST, { ...BOTH, ...more })
  const east = settingsAt(EAST[0], dir, 'east/broker-b.conf')
  const west = settingsAt(WEST[0], dir, 'west/broker-b.conf')
  const own = (one) => [
    one.siteName,
    one.dLegerSelfId,
    one.dLegerWitnesses,
    one.joinsGroup,
    one.groupAddress,
  ]
  assert.deepEqual(own(east), ['east', 'n0', 'n2', false, '10.0.0.10:11001'])
  assert.deepEqual(own(west), ['west', 'n3', 'n5', true, '10.1.0.10:11001'])
  assert.deepEqual(west.access, east.access)
  for (const { namesrvAddr, tls, listenPort } of [east, west]) {
    assert.deepEqual(
      [namesrvAddr, tls.server.loadBalancers.join(';'), listenPort],
      [NAME_SERVERS, '10.0.0.10;10.1.0.10', 10921],
    )
  }
  const servers = readFileSync(join(dir, 'west/haproxy.cfg'), 'utf8').match(/(?<=server )n\d/g)
  assert.deepEqual(new Set(servers), new Set(['n3', 'n4']))
})

test("a running cluster's standby site inherits all settings that name no host", (context) => {
  const standbyOf = configure(context, EAST, { loadBalancer: '10.0.0.10' })
  const edits = 'fileReservedTime=9\npreferredLeaderId=n1\ndLegerSelfId=n0\nbindAddress=10.0.0.11\n'
  appendFileSync(join(standbyOf, 'broker.conf'), edits)
  const options = { standbyOf, site: 'west', loadBalancer: '10.1.0.10' }
  const dir = configure(context, WEST, options)
  const west = settingsAt(WEST[1], dir, 'broker.conf')
  assert.deepEqual(
    [west.fileReservedTime, west.dLegerSelfId, west.preferredLeaderIds],
    [9, 'n4', []],
  )
  assert.notEqual(west.bindAddress, '10.0.0.11')
  assert.ok(readFileSync(join(dir, 'admin.env'), 'utf8').includes(`='${NAME_SERVERS}' `))
  assert.deepEqual(standbySiteOf(filesIn(standbyOf), WEST, options).primaryChanges, [
    ['siteName', 'main'],
    ['namesrvAddr', NAME_SERVERS],
    ['proxyProtocolFrom', '10.0.0.10;10.1.0.10'],
  ])
})

test('contradictory sites are rejected before any file is written', (context) => {
  const wrong = [
    { standbySite: 'east' },
    { standbySite: '../west' },
    { standbySite: undefined },
    { standby: undefined },
    { standby: EAST },
    { standbyLoadBalancer: '10.0.0.10' },
    { witness: ['n4', 'n5'] },
    { standbyOf: 'files' },
  ]
  for (const more of wrong)
    assert.ok(!existsSync(configure(context, EAST, { ...BOTH, ...more }, 1)))
})
