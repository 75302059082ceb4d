import assert from 'node:assert/strict'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { formatProperties, parseProperties } from '@ringledger/base'
import { loadBrokerConfig } from '../../../../config/src/broker-config.ts'
import { loadBrokerGroupConfigs } from '../../../../config/src/broker-group-configs.ts'
import { systemEnvironment } from '../../../../config/src/environment.ts'
import { loadNameServerConfig } from '../../../../config/src/name-server-config.ts'
import { runConfigure, serverFiles } from './configure.ts'

const SERVERS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const RELAYS = ['10.0.0.20', '10.0.0.21']
const PODS = ['ringledger-0', 'ringledger-1', 'ringledger-2']
const MANIFEST = new URL('../../../../../deploy/kubernetes/ringledger.yaml', import.meta.url)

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
    assert.equal(settings.cleanFileForciblyEnable, false, 'a full disk deletes unexpired messages')
    return settings.dLegerSelfId
  })
  assert.deepEqual(ids, ['n0', 'n1', 'n2'])
  const { options, warnings } = loadNameServerConfig(join(dir, 'namesrv.conf'))
  assert.deepEqual(warnings, [])
  assert.ok(options.users)
})

test('so do the pods of the manifest', (context) => {
  const { dir } = configure(
    context,
    PODS.map((pod) => `${pod}.ringledger`),
  )
  const [, command = ''] = /- mqbroker\n((?: +- .*\n)+)/.exec(readFileSync(MANIFEST, 'utf8')) ?? []
  const settings = Object.fromEntries(
    [...command.matchAll(/- (\w+)=(.*)/g)].map(([, key, value]) => [
      key,
      value.replace('$(POD_NAMESPACE)', 'shop'),
    ]),
  )
  const ids = PODS.map((hostName) => {
    const here = { ...systemEnvironment(), hostName, address: '10.1.1.1', addresses: ['10.1.1.1'] }
    const config = loadBrokerConfig(join(dir, 'broker.conf'), settings, here)
    assert.deepEqual(config.warnings, [])
    assert.equal(config.settings.storePathRootDir, '/data')
    assert.equal(config.settings.groupAddress, 'ringledger-group.shop.svc:10901')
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

test('a group without authentication has no users', (context) => {
  const { dir } = configure(context, SERVERS, { open: true })
  for (const name of readdirSync(dir)) {
    assert.doesNotMatch(readFileSync(join(dir, name), 'utf8'), /auth|SECRET/i)
  }
})

/** The broker groups that the first server runs with these files. */
function groupsIn(dir: string, cores = 2) {
  const path = join(dir, 'broker.conf')
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll('/etc/ringledger', dir))
  const here = { ...systemEnvironment(), address: SERVERS[0], addresses: [SERVERS[0]], cores }
  return loadBrokerGroupConfigs([path], {}, here).map(({ settings, warnings }) => {
    assert.deepEqual(warnings, [])
    return settings
  })
}

test('a witness is no preferred leader, and gets no connections from the load balancer', (context) => {
  const options = { groups: 3, witness: [SERVERS[2]], loadBalancer: '10.0.0.10' }
  const { dir } = configure(context, SERVERS, options)
  for (const { dLegerWitnesses, preferredLeaderIds } of groupsIn(dir)) {
    assert.equal(dLegerWitnesses, 'n2')
    assert.match(preferredLeaderIds.join(), /^n[01]$/)
  }
  assert.doesNotMatch(readFileSync(join(dir, 'haproxy.cfg'), 'utf8'), /server n2/)
})

test('witnesses that leave one copy, or are no servers, are rejected', () => {
  const filesWith = (witness) => serverFiles(SERVERS, [], { cluster: 'C', witness })
  assert.throws(() => filesWith(['n1', 'n2']), /no second copy/)
  assert.throws(() => filesWith(['n3']), /neither one of the hosts/)
})

test('three broker groups fit into one process, and prefer different leaders', (context) => {
  const names = {
    'broker-a': ['broker-a', 'broker-b', 'broker-c'],
    RaftNode08: ['RaftNode08', 'RaftNode09', 'RaftNode10'],
    shop: ['shop-a', 'shop-b', 'shop-c'],
  }
  for (const [group, expected] of Object.entries(names)) {
    const groups = groupsIn(configure(context, SERVERS, { group, groups: 3 }).dir)
    assert.deepEqual(
      groups.map(({ brokerName }) => brokerName),
      expected,
    )
    assert.equal(new Set(groups.flatMap(({ preferredLeaderIds }) => preferredLeaderIds)).size, 3)
  }
})

test('each broker group gets its own floating IP, probe and VRRP router', (context) => {
  const floatingIp = ['10.0.0.9', '10.0.1.9']
  const { dir } = configure(context, SERVERS, { groups: 2, floatingIp, interface: 'ens3' })
  const addresses = groupsIn(dir).map(({ groupAddress }) => groupAddress)
  assert.deepEqual(addresses, ['10.0.0.9:10901', '10.0.1.9:11001'])
  const text = readFileSync(join(dir, 'keepalived.conf'), 'utf8')
  assert.deepEqual(text.match(/(?<=virtual_router_id )\d+/g), ['9', '10'])
  assert.deepEqual(text.match(/\d+(?=\/-\/leader)/g), ['5557', '5558'])
})

test('a load balancer sends the PROXY header only if brokers accept it', (context) => {
  for (const [loadBalancer, isProxied] of [
    ['10.0.0.10', true],
    ['mq.example', false],
  ]) {
    const { dir } = configure(context, SERVERS, { groups: 9, loadBalancer })
    assert.equal(groupsIn(dir)[1].groupAddress, `${loadBalancer}:11001`)
    const has = (name, word) => readFileSync(join(dir, name), 'utf8').includes(word)
    assert.ok(has('haproxy.cfg', 'server n2 10.0.0.13:11001 port 5558'))
    assert.ok(!has('haproxy.cfg', 'resolvers'), 'addresses need no DNS')
    assert.equal(has('haproxy.cfg', 'send-proxy'), isProxied)
    assert.equal(has('broker-b.conf', 'proxyProtocolFrom'), isProxied)
  }
})

function relayOptionsIn(dir: string): string {
  const text = readFileSync(join(dir, 'relay.env'), 'utf8')
  assert.match(text, /^NAMESRV_ADDR='10.0.0.11:9876;10.0.0.12:9876;10.0.0.13:9876'$/m)
  assert.doesNotMatch(text, /secret|password/i)
  return /^RELAY_OPTIONS='(.*)'$/m.exec(text)[1]
}

test('a relay listens at each group address, and brokers trust its client addresses', (context) => {
  const { dir } = configure(context, SERVERS, { groups: 2, relay: [RELAYS[0]] })
  assert.deepEqual(
    groupsIn(dir).map(({ groupAddress, tls }) => [groupAddress, tls.server.loadBalancers]),
    ['10.0.0.20:10901', '10.0.0.20:11001'].map((address) => [address, [RELAYS[0]]]),
  )
  assert.equal(
    relayOptionsIn(dir),
    '-b broker-a --listen 0.0.0.0:10901 -b broker-b --listen 0.0.0.0:11001 --metrics 127.0.0.1:5556',
  )
  assert.equal(existsSync(join(dir, 'haproxy.cfg')), false)
})

test('behind a load balancer, each hop trusts only the one before it', (context) => {
  const { dir } = configure(context, SERVERS, { relay: RELAYS, loadBalancer: '10.0.0.10' })
  const [{ groupAddress, tls }] = groupsIn(dir)
  assert.deepEqual([groupAddress, tls.server.loadBalancers], ['10.0.0.10:10901', RELAYS])
  assert.match(
    relayOptionsIn(dir),
    /--metrics 0.0.0.0:5556 --stop-delay \d+ proxyProtocolFrom=10.0.0.10$/,
  )
  assert.deepEqual(readFileSync(join(dir, 'haproxy.cfg'), 'utf8').match(/(?<=^ +server ).*/gm), [
    'relay0 10.0.0.20:10901 port 5556 send-proxy-v2',
    'relay1 10.0.0.21:10901 port 5556 send-proxy-v2',
  ])
})

function outputOf(context, servers, options = {}) {
  const write = context.mock.method(process.stdout, 'write', () => true)
  configure(context, servers, options)
  write.mock.restore()
  return write.mock.calls.map((call) => call.arguments[0]).join('')
}

test('without a group address the remedies are named, and the risk for gRPC', (context) => {
  const said = outputOf(context, SERVERS)
  assert.match(said, /up to 30 s.*--load-balancer.*local relay.*--relay and --groups 3/s)
  assert.match(said, /ringledger relay -n '10.0.0.11:9876;10.0.0.12:9876;10.0.0.13:9876'\n/)
  assert.match(said, /gRPC clients need a group address.*list of replicas is not safe/)
})

test('each group address is described with the clients that it leaves waiting', (context) => {
  const balanced = outputOf(context, SERVERS, { loadBalancer: '10.0.0.10' })
  assert.match(balanced, /Java 5 and gRPC .* 1 to 2 s.*Go and C\+\+ .* 30 s.*local relay/s)
  const relayed = outputOf(context, SERVERS, { relay: [RELAYS[0]] })
  assert.match(relayed, /Go and C\+\+ remoting clients pause for under 1 s/)
  assert.doesNotMatch(relayed, /30 s/)
})

test('gRPC clients are given the group address, or the only replica', (context) => {
  for (const [servers, options, endpoint] of [
    [SERVERS, { loadBalancer: 'mq.example', groups: 3 }, 'mq.example:10901'],
    [SERVERS, { floatingIp: ['fd00::10'], interface: 'eth0' }, '[fd00::10]:10901'],
    [SERVERS, { relay: ['10.0.0.20'] }, '10.0.0.20:10901'],
    [[SERVERS[0]], {}, '10.0.0.11:10911'],
  ]) {
    assert.equal(/gRPC clients is (.*)\.\n$/.exec(outputOf(context, servers, options))[1], endpoint)
  }
})

test('options that cannot work are rejected before anything is written', (context) => {
  const { dir: parent, ...options } = configure(context, SERVERS)
  const dir = join(parent, 'more')
  const write = context.mock.method(process.stderr, 'write', () => true)
  for (const [more, reason] of [
    [{ groups: Number.NaN }, /from 1 to 9/],
    [{ group: '../a', groups: 2 }, /use letters/],
    [{ floatingIp: ['10.0.0.10'], loadBalancer: '10.0.0.9' }, /not both/],
    [{ floatingIp: ['10.0.0.10/24'] }, /not an IP address/],
    [{ floatingIp: [SERVERS[1]] }, /belongs to a broker host/],
    [{ floatingIp: ['10.0.0.10'], groups: 3 }, /specify 3 different ones/],
    [{ floatingIp: ['10.0.0.10'], interface: 'a b' }, /not a valid network interface name/],
    [{ floatingIp: ['240.0.0.10'] }, /with --interface/],
    [{ interface: 'eth0' }, /needs --floating-ip/],
    [{ loadBalancer: '10.0.0.10:80' }, /omit the port/],
    [{ loadBalancer: SERVERS[0] }, /would fail with it/],
    [{ relay: [SERVERS[0]] }, /--relay .* would fail with it/],
    [{ relay: ['10.0.0.20:10901'] }, /omit the port/],
    [{ relay: ['fd00::20'] }, /one IP version/],
    [{ relay: ['localhost'] }, /loopback address .* local relay/],
    [{ relay: ['127.0.0.1'] }, /loopback address .* local relay/],
    [{ relay: ['::1'], tls: true }, /loopback address .* local relay/],
    [{ relay: RELAYS }, /need --load-balancer/],
    [{ relay: RELAYS, loadBalancer: RELAYS[0] }, /same ports/],
    [{ relay: [RELAYS[0], RELAYS[0]], loadBalancer: '10.0.0.10' }, /twice/],
    [{ relay: [RELAYS[0], '127.0.0.1'], loadBalancer: '10.0.0.10' }, /local relay/],
    [{ relay: [RELAYS[0]], floatingIp: ['10.0.0.10'] }, /not both/],
    [{ relay: [RELAYS[0]], standby: ['10.1.0.11'] }, /standby site/],
  ]) {
    assert.equal(runConfigure(SERVERS, { ...options, dir, ...more }), 1)
    assert.match(write.mock.calls.at(-1).arguments[0], reason)
    assert.equal(existsSync(dir), false)
  }
})

test('IPv6 addresses, in any spelling, give a cluster on IPv6', (context) => {
  const servers = ['fd00::11', '[fd00::12]', 'FD00:0::13']
  const balanced = configure(context, servers, { loadBalancer: 'fd00::10' }).dir
  const here = { ...systemEnvironment(), address: '172.17.0.1', addresses: ['fd00::13'] }
  const { settings, warnings } = loadBrokerConfig(join(balanced, 'broker.conf'), {}, here)
  assert.deepEqual(warnings, [])
  assert.deepEqual(
    [settings.dLegerSelfId, settings.brokerIP1, settings.groupAddress, settings.nameServers[1]],
    ['n2', 'fd00::13', '[fd00::10]:10901', '[fd00::12]:9876'],
  )
  assert.deepEqual(settings.tls.server.loadBalancers, ['fd00::10'])
  assert.equal(loadNameServerConfig(join(balanced, 'namesrv.conf'), {}, here).options.host, '::')
  const haproxy = readFileSync(join(balanced, 'haproxy.cfg'), 'utf8')
  assert.match(haproxy, /^ {2}bind \[::\]:10901 v4v6$/m)
  assert.match(haproxy, /^ {2}server n2 \[fd00::13\]:10901 /m)
  const floating = configure(context, servers, { floatingIp: ['fd00::110'], interface: 'eth0' }).dir
  const keepalived = readFileSync(join(floating, 'keepalived.conf'), 'utf8')
  assert.match(keepalived, /virtual_router_id 16\n[^}]*fd00::110\n/)
})

test('--cores chooses broker groups, and the threads that a broker would choose there', (context) => {
  const chosen = (cores, options) => {
    const { dir } = configure(context, SERVERS, options)
    const configs = groupsIn(dir, cores)
    const { threads, networkThreads } = configs[0]
    return [configs.length, threads === 'folded' ? 0 : networkThreads]
  }
  for (const [cores, groups, threads] of [
    [2, 1, 0],
    [4, 1, 2],
    [16, 3, 4],
    [32, 6, 5],
    [64, 9, 6],
  ]) {
    assert.deepEqual(chosen(128, { cores }), [groups, threads])
    assert.deepEqual(chosen(cores, { groups }), [groups, threads])
  }
  assert.deepEqual(chosen(32, { cores: 32, groups: 3, witness: ['n2'] }), [3, 5])
})

test('the file hosts lists each host once, the name servers first', (context) => {
  const { dir } = configure(context, ['a.test', 'b.test', 'c.test'], {
    nameServers: ['ns.test', 'a.test'],
  })
  assert.equal(readFileSync(join(dir, 'hosts'), 'utf8'), 'ns.test\na.test\nb.test\nc.test\n')
})

test('broker groups use the directories of --data-dir in turn', (context) => {
  const options = configure(context, SERVERS, { groups: 3, dataDir: ['/mnt/a', '/mnt/b/'] })
  assert.deepEqual(
    groupsIn(options.dir).map(({ storePathRootDir }) => storePathRootDir),
    ['/mnt/a/store-broker-a', '/mnt/b/store-broker-b', '/mnt/a/store-broker-c'],
  )
  const dir = join(options.dir, 'rejected')
  for (const invalid of [
    { dataDir: ['data'] },
    { groups: 1 },
    { cores: 0 },
    { cores: Number.NaN },
  ]) {
    assert.notEqual(runConfigure(SERVERS, { ...options, dir, ...invalid }), 0)
    assert.equal(existsSync(dir), false)
  }
})

test('text with the syntax of a generated file is rejected in every option, or reads back whole', (context) => {
  const primary = configure(context, SERVERS, { loadBalancer: '10.0.0.10' })
  const dir = join(primary.dir, 'odd')
  const write = context.mock.method(process.stderr, 'write', () => true)
  const west = { site: 'east', standbySite: 'west', standby: ['10.1.0.11'] }
  const fromPrimary = (from, to) => {
    const edited = configure(context, SERVERS).dir
    const path = join(edited, 'broker.conf')
    writeFileSync(
      path,
      readFileSync(path, 'utf8').replace(from, () => formatProperties([to])),
    )
    return { site: 'west', standbyOf: edited, loadBalancer: '10.1.0.10', servers: west.standby }
  }
  for (const odd of ["a';>ran;'", 'a$(b)', 'a\nb=c', 'a b', 'a:1;n7-b', 'a"b', 'a\\', '$&']) {
    for (const { servers = SERVERS, ...more } of [
      { servers: [odd] },
      { nameServers: [odd] },
      { group: odd },
      { site: odd },
      { relay: [odd] },
      { loadBalancer: odd },
      { floatingIp: [odd] },
      { floatingIp: ['10.0.0.9'], interface: odd },
      { witness: [odd] },
      { ...west, standby: [odd] },
      { ...west, standbySite: odd },
      { ...west, standbyLoadBalancer: odd },
      fromPrimary(/^namesrvAddr=.*\n/m, ['namesrvAddr', `${odd}':9876`]),
      fromPrimary(/^brokerName=.*\n/m, ['brokerName', odd]),
    ]) {
      const options = { dir, cluster: 'C', group: 'broker-a', ...more }
      assert.equal(runConfigure(servers, options), 1, JSON.stringify([servers, more]))
      assert.equal(existsSync(dir), false)
      assert.doesNotMatch(write.mock.calls.at(-1).arguments[0], /\n +at /)
    }
    const free = configure(context, SERVERS, { cluster: odd, dataDir: [`/${odd}`] })
    const { entries } = parseProperties(readFileSync(join(free.dir, 'broker.conf')))
    const values = new Map(entries.map(({ key, value }) => [key, value]))
    assert.equal(values.get('brokerClusterName'), odd)
    assert.equal(values.get('storePathRootDir'), `/${odd}/store`)
  }
})

test('a command line of 0.6.0 writes the same settings, and those for Prometheus', (context) => {
  const { dir } = configure(context, SERVERS, { cluster: 'X' })
  const texts = ['admin.env', 'broker.conf', 'namesrv.conf'].map(
    (name) => `${name}\n${readFileSync(join(dir, name), 'utf8')}`,
  )
  assert.equal(
    texts.join('').replace(/(password":"|secretKey":"|SECRET_KEY=|metricsToken=)[\w-]+/g, '$1'),
    [
      'admin.env',
      '# For the shell of an administrator.',
      'export PATH="$PATH:/opt/ringledger/bin" NAMESRV_ADDR=\'10.0.0.11:9876;10.0.0.12:9876;10.0.0.13:9876\' ROCKETMQ_ACCESS_KEY=admin ROCKETMQ_SECRET_KEY=',
      'broker.conf',
      '# Identical on all hosts: each finds itself in dLegerPeers.',
      'brokerClusterName=X',
      'brokerName=broker-a',
      'namesrvAddr=10.0.0.11:9876;10.0.0.12:9876;10.0.0.13:9876',
      'dLegerPeers=n0-10.0.0.11:40911;n1-10.0.0.12:40911;n2-10.0.0.13:40911',
      'foundingWaitMs=-1',
      'cleanFileForciblyEnable=false',
      'storePathRootDir=/var/lib/ringledger/store',
      'authenticationEnabled=true',
      'initAuthenticationUser={"username":"admin","password":""}',
      'innerClientAuthenticationCredentials={"accessKey":"node","secretKey":""}',
      'authorizationEnabled=true',
      'metricsToken=',
      'metricsPromExporterHost=0.0.0.0',
      'namesrv.conf',
      '# Identical on all hosts.',
      'listenPort=9876',
      'kvConfigPath=/var/lib/ringledger/namesrv/kvConfig.json',
      'authenticationEnabled=true',
      'initAuthenticationUser={"username":"admin","password":""}',
      'innerClientAuthenticationCredentials={"accessKey":"node","secretKey":""}',
      '',
    ].join('\n'),
  )
})
