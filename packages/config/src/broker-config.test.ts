import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatProperties, LedgerError, parseProperties } from '@ringledger/base'
import * as fc from 'fast-check'
import { type BrokerConfig, loadBrokerConfig, readBrokerConfig } from './broker-config.ts'
import type { ConfigEnvironment } from './environment.ts'
import { BROKER_KEYS } from './known-keys.ts'

const environment: ConfigEnvironment = {
  variables: { ROCKETMQ_HOME: '/opt/rocketmq' },
  homeDirectory: '/home/op',
  hostName: 'host-1',
  address: '10.1.2.3',
  addresses: ['127.0.0.1', '10.1.2.3', '10.9.9.2'],
  cores: 2,
  memoryBytes: 1_000,
}
const GROUP = `
brokerClusterName=RaftCluster
brokerName=RaftNode00
listenPort=30911
namesrvAddr=127.0.0.1:9876
storePathRootDir=/tmp/rmqstore/node00
storePathCommitLog=/tmp/rmqstore/node00/commitlog
enableDLegerCommitLog=true
dLegerGroup=RaftNode00
dLegerPeers=n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913
dLegerSelfId=n1
sendMessageThreadPoolNums=16
`

function read(text: string, given: Partial<ConfigEnvironment> = {}): BrokerConfig {
  const source = {
    path: 'broker.conf',
    ...parseProperties(Buffer.from(`${text}\nallowAnonymous=true`)),
  }
  return readBrokerConfig(source, { ...environment, ...given })
}

function problems(text: string): string[] {
  try {
    read(text)
  } catch (error) {
    assert.ok(error instanceof LedgerError && error.code === 'BAD_CONFIG', String(error))
    return error.message.split('\n')
  }
  return assert.fail('the configuration was taken')
}

test("RocketMQ's own sample file of a DLedger node is taken as it is", () => {
  const { settings, warnings } = read(GROUP)
  assert.deepEqual(warnings, [])
  assert.equal(settings.listenPort, 30911)
  assert.equal(settings.dLegerSelfId, 'n1')
  assert.deepEqual(settings.peers[2], { id: 'n2', host: '127.0.0.1', port: 40913 })
  assert.equal(settings.storePathDLedgerCommitLog, '/tmp/rmqstore/node00/dledger-n1/data')
  assert.equal(settings.flushDiskType, 'SYNC_FLUSH')
  assert.equal(settings.networkThreads, 1)
  assert.equal(settings.threads, 'folded')
})

test('clients have threads of their own from four cores up, at most half as many as cores', () => {
  const threads = (text: string, cores: number): [string, number] => {
    const { settings } = read(text, { cores })
    return [settings.threads, settings.networkThreads]
  }
  assert.deepEqual(threads('', 3), ['folded', 1])
  assert.deepEqual(threads('', 4), ['separate', 2])
  assert.deepEqual(threads('', 12), ['separate', 6])
  assert.deepEqual(threads('', 64), ['separate', 8])
  assert.deepEqual(threads(GROUP, 8), ['separate', 4])
  assert.deepEqual(threads(GROUP, 64), ['separate', 8])
  assert.deepEqual(threads('threads=folded', 64), ['folded', 8])
  assert.deepEqual(threads('threads=separate\nsendMessageThreadPoolNums=1', 2), ['separate', 1])
})

test('the log is written directly with threads=folded, unless directLogWrites says otherwise', () => {
  const isDirect = (text: string, cores: number): boolean => {
    const { settings, effective } = read(text, { cores })
    assert.equal(effective.get('directLogWrites'), String(settings.directLogWrites))
    return settings.directLogWrites
  }
  assert.deepEqual([isDirect('', 2), isDirect('', 4)], [true, false])
  assert.equal(isDirect('threads=folded\ndirectLogWrites=auto', 64), true)
  assert.equal(isDirect('threads=separate', 2), false)
  assert.equal(isDirect('directLogWrites=TRUE', 64), true)
  assert.equal(isDirect('directLogWrites=false', 2), false)
  assert.throws(() => read('directLogWrites=yes'), /must be true, false or auto/)
})

test('an empty file is a group of one with names and addresses from the machine', () => {
  const { settings, warnings } = read('')
  assert.equal(settings.brokerName, 'host-1')
  assert.equal(settings.brokerIP1, '10.1.2.3')
  assert.equal(settings.listenPort, 10911)
  assert.equal(settings.dLegerGroup, 'host-1')
  assert.deepEqual(settings.peers, [{ id: 'n0', host: '127.0.0.1', port: 40911 }])
  assert.equal(settings.storePathRootDir, '/home/op/store')
  assert.equal(warnings.length, 1)
  assert.match(warnings[0]!, /no name server/)
})

test('unknown keys, malformed values and conflicts carry file, line and a remedy', () => {
  assert.deepEqual(problems('listenPort=10911\nenableDLedgerCommitLog=true\n'), [
    'broker.conf:2: unknown setting "enableDLedgerCommitLog"; did you mean "enableDLegerCommitLog"?',
  ])
  assert.deepEqual(problems('mapedFileSizCommitLog=1\nhaLissenPort=1\nlistenPort=1091x'), [
    'broker.conf:1: unknown setting "mapedFileSizCommitLog"; did you mean "mappedFileSizeCommitLog"?',
    'broker.conf:2: unknown setting "haLissenPort"; did you mean "haListenPort"?',
    'broker.conf:3: listenPort="1091x": must be a whole number from 1 to 65535',
  ])
})

test('RocketMQ settings without effect are accepted, each with one line', () => {
  const { warnings } = read(
    'namesrvAddr=a:1\nhaListenPort=10912\nbrokerRole=ASYNC_MASTER\nbrokerId=0',
  )
  assert.deepEqual(warnings, [
    'broker.conf:2: "haListenPort" is a RocketMQ setting that RingLedger does not use; it has no effect',
    'broker.conf:3: brokerRole=ASYNC_MASTER is ignored: the broker group elects its leader',
    'broker.conf:4: brokerId=0 is ignored: the leader is 0, a follower nK is K + 1',
  ])
})

test('the group must fit together', () => {
  const cases: [string, RegExp][] = [
    [`${GROUP}dLegerSelfId=n3`, /:13: dLegerSelfId=n3 is not in dLegerPeers \(n0, n1, n2\)/],
    [`${GROUP}listenPort=40912`, /:13: listenPort=40912 is also the DLedger port of n1/],
    [`${GROUP}preferredLeaderId=n7`, /preferredLeaderId n7 is not in dLegerPeers/],
    [`${GROUP}dLegerPeers=n0-a:1;n0-b:1`, /id n0 is listed twice/],
    [`${GROUP}dLegerPeers=n0-a:1;n1-a:1`, /n0 and n1 have the same address a:1/],
    [`${GROUP}dLegerPeers=broker-0-a:1`, /"broker" is not a letter and a number/],
    [`${GROUP}dLegerPeers=n0-fd00::1:40911`, /needs brackets/],
    [`${GROUP}dLegerPeers=n0-10.0.0.1`, /is not host:port/],
    [`${GROUP}dLegerPeers=10.0.0.1:40911`, /has no id/],
    [`${GROUP}dLegerPeers=n0-10.0.0.256:40911`, /is not a host name or address/],
    [`${GROUP}enableDLegerCommitLog=false`, /dLegerPeers lists 3 replicas; remove it/],
    ['enableDLegerCommitLog=false\nbrokerRole=SLAVE', /brokerRole=SLAVE with .*always a Master/],
    ['enableDLegerCommitLog=false\nbrokerId=1', /brokerId=1 with .*always a Master/],
    [`${GROUP}enableControllerMode=true`, /not supported/],
    [`${GROUP}electionTimeoutMs=100`, /at most a third/],
    ['dLegerSelfId=n0', /dLegerSelfId without dLegerPeers/],
    ['dLegerPeers=n0-a:1', /set dLegerSelfId to the id of this replica/],
  ]
  for (const [text, expected] of cases) assert.match(problems(text).join('\n'), expected)
})

test('a Master of RocketMQ may be served as it is, and the missing features are reported', () => {
  const { settings, warnings } = read(
    'namesrvAddr=a:1\nenableDLegerCommitLog=false\nbrokerRole=SYNC_MASTER\nbrokerId=0\nflushDiskType=ASYNC_FLUSH',
  )
  assert.equal(settings.enableDLegerCommitLog, false)
  assert.equal(warnings.length, 2)
  assert.match(warnings[0] ?? '', /:2: .*nothing is replicated/)
  assert.match(warnings[1] ?? '', /:5: .*when this host loses power/)
})

test('sizes that cannot work are rejected', () => {
  assert.match(problems('mappedFileSizeCommitLog=65536')[0]!, /cannot hold a message/)
  assert.match(problems('logArenaSizeBytes=33554433')[0]!, /power of two; 33554432/)
  assert.match(problems('logArenaSizeBytes=8388608')[0]!, /must hold two messages/)
  assert.match(problems('maxIndexNum=100000000\nmaxHashSlotNum=100000000')[0]!, /key index file/)
  assert.match(problems('storePathDLedgerCommitLog=/a,/b')[0]!, /more than one path/)
})

test('a group address that cannot work is rejected', () => {
  const group =
    'brokerIP1=10.0.0.1\ndLegerSelfId=n0\ndLegerPeers=n0-10.0.0.1:40911;n1-10.0.0.2:40911'
  for (const [lines, reason] of [
    ['groupAddress=10.0.0.9', /is not host:port/],
    ['groupAddress=0.0.0.0:10901', /an address that clients can reach/],
    ['groupAddress=10.0.0.9:10911', /needs the ports 10911 and 10909, which must differ/],
    ['groupAddress=10.0.0.9:10913', /needs the ports 10913 and 10911, which must differ/],
    ['groupListenPort=10901', /groupListenPort without groupAddress/],
    [`${group}\ngroupAddress=10.0.0.1:10901`, /cannot fail over to replicas on other hosts/],
  ]) {
    assert.match(problems(lines).join(), reason, lines)
  }
  const mapped = `${group}\ngroupAddress=10.0.0.1:10911\ngroupListenPort=10901`
  assert.equal(read(mapped).settings.groupListenPort, 10901)
})

test('host names, IPv6 and hosts with dashes may stand in the member list', () => {
  const text =
    'dLegerPeers=n0-[fd00::1]:40911;n1-broker-0.broker.svc:40911;n2-10.0.0.3:40911\ndLegerSelfId=n1'
  assert.deepEqual(read(text).settings.peers, [
    { id: 'n0', host: 'fd00::1', port: 40911 },
    { id: 'n1', host: 'broker-0.broker.svc', port: 40911 },
    { id: 'n2', host: '10.0.0.3', port: 40911 },
  ])
})

test('a member finds itself by its address, which clients then get, or by its host name', () => {
  const file = 'dLegerPeers=n0-10.9.9.1:40911;n1-10.9.9.2:40911;n2-host-1.brokers:40911'
  assert.match(problems(file)[0], /set dLegerSelfId to the id of this replica/)
  const byAddress = read(file, { hostName: 'other' }).settings
  assert.deepEqual([byAddress.dLegerSelfId, byAddress.brokerIP1], ['n1', '10.9.9.2'])
  const byName = read(file, { addresses: ['10.1.2.3'] }).settings
  assert.deepEqual([byName.dLegerSelfId, byName.brokerIP1], ['n2', '10.1.2.3'])
  const named = read(`${file}\ndLegerSelfId=n1`).settings
  assert.equal(named.brokerIP1, '10.1.2.3')
})

test('a member finds itself by a DNS name, but resolves none if its own name is listed', () => {
  const file = 'dLegerPeers=n0-mq1.example:40911;n1-mq2.example:40911;n2-mq3.example:40911'
  const lookUp = (name) =>
    ({ 'mq1.example': ['10.9.9.1'], 'mq2.example': ['10.9.9.2'] })[name] ?? []
  const { settings } = read(file, { lookUp })
  assert.deepEqual([settings.dLegerSelfId, settings.brokerIP1], ['n1', 'mq2.example'])
  assert.throws(() => read(file, { lookUp: () => ['10.9.9.2'] }), /set dLegerSelfId/)
  assert.equal(read(file, { hostName: 'mq3', lookUp: assert.fail }).settings.dLegerSelfId, 'n2')
})

test('what an operator should think about is a warning', () => {
  const loopback = `${GROUP.replaceAll('n2-127.0.0.1', 'n2-10.0.0.9')}brokerIP1=127.0.0.1`
  assert.match(read(loopback).warnings[0]!, /:13: brokerIP1=127.0.0.1: clients on other hosts/)
  assert.match(read(`${GROUP}flushDiskType=ASYNC_FLUSH`).warnings[0]!, /may be lost/)
  const four = `${GROUP}dLegerPeers=n0-a:1;n1-b:1;n2-c:1;n3-d:1`
  assert.ok(read(four).warnings.some((line) => /group of 4 replicas tolerates no more/.test(line)))
})

test('paths: home directories are filled in, anything else in ${} is rejected', () => {
  assert.equal(read('storePathRootDir=${user.home}/a b').settings.storePathRootDir, '/home/op/a b')
  assert.equal(
    read('storePathRootDir=${ROCKETMQ_HOME}/store').settings.storePathCommitLog,
    '/opt/rocketmq/store/commitlog',
  )
  assert.match(problems('storePathRootDir=${user.hme}/store')[0]!, /only \$\{user.home\}/)
  assert.match(problems('storePathRootDir=D:\\rocketmq')[0]!, /control character/)
})

test('a path in quotes is the path, and each of several old logs is read separately', () => {
  const { settings, warnings } = read('namesrvAddr=a:1\nstorePathRootDir="/data/store"')
  assert.equal(settings.storePathRootDir, '/data/store')
  assert.equal(settings.storePathCommitLog, '/data/store/commitlog')
  assert.match(warnings.join(), /broker.conf:2: storePathRootDir: the quotes are ignored/)
  const several = read('storePathCommitLog=~/log, ${ROCKETMQ_HOME}/log').settings
  assert.equal(several.storePathCommitLog, '/home/op/log,/opt/rocketmq/log')
})

test('ratios and periods that RocketMQ brings into its range are brought there', () => {
  const { settings, warnings } = read(
    'namesrvAddr=a:1\ndiskMaxUsedSpaceRatio=98\ndiskSpaceCleanForciblyRatio=10\nregisterNameServerPeriod=5000',
  )
  assert.equal(settings.diskMaxUsedSpaceRatio, 95)
  assert.equal(settings.diskSpaceCleanForciblyRatio, 30)
  assert.equal(settings.registerNameServerPeriod, 10_000)
  assert.deepEqual(
    warnings.map((line) => /^broker.conf:(\d): \w+="\d+": .* is used$/.exec(line)?.[1]),
    ['2', '3', '4'],
  )
})

test('an empty name is the default; an empty root of the store is rejected', () => {
  const { settings, warnings } = read('namesrvAddr=a:1\nbrokerClusterName=')
  assert.equal(settings.brokerClusterName, 'DefaultCluster')
  assert.match(warnings.join(), /:2: brokerClusterName="": empty, so DefaultCluster is used/)
  assert.match(problems('storePathRootDir=').join(), /:1: storePathRootDir is empty; specify/)
})

test('no key takes an empty value silently', () => {
  const keys = [...read('').effective.keys()]
  assert.ok(keys.includes('brokerName') && keys.length > 50, keys.join())
  for (const key of keys) {
    let remarks: readonly string[]
    try {
      remarks = read(`${key}=`).warnings
    } catch (error) {
      remarks = [(error as Error).message]
    }
    assert.ok(remarks.join().includes(key), key)
  }
})

test('a list with commas is rejected by naming what separates its entries', () => {
  const wrong = /:1: \w+=".*": ";" separates the entries, not "(,|，| )"/
  for (const line of [
    'namesrvAddr=127.0.0.1:9876,127.0.0.1:9877',
    'namesrvAddr=a:9876，b:9876',
    'namesrvAddr=a:9876 b:9876',
    'dLegerPeers=n0-a:1,n1-b:1',
    'preferredLeaderId=n0,n1',
    'oldCommitLogWithout=n0,n1',
  ]) {
    assert.match(problems(line)[0]!, wrong, line)
  }
  assert.match(problems('namesrvAddr=http://a:9876')[0]!, /is not host:port/)
  assert.match(problems('namesrvAddr=fd00::1:9876')[0]!, /an IPv6 address needs brackets/)
})

test('name servers of the environment are checked like those of the file', () => {
  const withServers = (text: string) => ({ variables: { NAMESRV_ADDR: text } })
  assert.deepEqual(read('', withServers('"a:1;b:2"')).settings.nameServers, ['a:1', 'b:2'])
  assert.throws(() => read('', withServers('a:1,b:2')), /NAMESRV_ADDR=a:1,b:2 .*";" separates/)
})

test('clients may be told a host name, which stays in the configuration', () => {
  for (const name of ['localhost', 'rocketmq-broker', 'broker-0.mq.svc.cluster.local']) {
    const { settings, effective } = read(`brokerIP1=${name}`)
    assert.deepEqual([settings.brokerIP1, effective.get('brokerIP1')], [name, name])
  }
  for (const wrong of ['0.0.0.0', '10.0.0.256', 'YOUR HOST IP', 'fd00::g', 'a:1']) {
    assert.match(problems(`brokerIP1=${wrong}`)[0]!, /:1: brokerIP1=".*": must be an /, wrong)
  }
})

test('messages may be as long as a frame can carry', () => {
  assert.equal(read('maxMessageSize=8388608').settings.maxMessageSize, 8_388_608)
  const { settings, warnings } = read('namesrvAddr=a:1\nmaxMessageSize=16777216')
  assert.equal(settings.maxMessageSize, 16_515_072)
  assert.match(warnings[0]!, /:2: .* 16515072 is used/)
})

test('the command line wins over the file, the file over the environment', () => {
  const variables = { NAMESRV_ADDR: 'env:1' }
  assert.deepEqual(read('', { variables }).settings.nameServers, ['env:1'])
  assert.deepEqual(read('namesrvAddr=a:1;b:2', { variables }).settings.nameServers, ['a:1', 'b:2'])
  const { settings } = loadBrokerConfig(undefined, { namesrvAddr: 'localhost:3' }, environment)
  assert.deepEqual(settings.nameServers, ['localhost:3'])
})

test('the zone is in the environment, as for RocketMQ', () => {
  const zoneOf = (variables: Record<string, string>) => read('', { variables }).settings.zoneName
  assert.equal(zoneOf({ ROCKETMQ_ZONE: 'east ' }), 'east')
  assert.equal(zoneOf({ ROCKETMQ_ZONE: 'east', JAVA_OPT: '-Xmx1g -Drocketmq.zone=west' }), 'west')
  assert.equal(zoneOf({ ROCKETMQ_ZONE: '' }), undefined)
})

test('metrics: on by default, with labels, or off', () => {
  const { metrics } = read('').settings
  assert.deepEqual(metrics, {
    host: '127.0.0.1',
    port: 5557,
    isPortNamed: false,
    labels: {},
    maxSeries: 10_000,
  })
  const named = read('metricsPromExporterPort=5557\nmetricsLabel=zone:a,team:b\n').settings.metrics
  assert.deepEqual([named?.isPortNamed, named?.labels], [true, { zone: 'a', team: 'b' }])
  assert.throws(() => read('metricsLabel=zone\n'), /"zone" is not name:value/)
  assert.equal(read('metricsExporterType=PROM\n').settings.metrics?.host, '0.0.0.0')
  assert.equal(read('metricsExporterType=DISABLE\n').settings.metrics, undefined)
  const logged = read('metricsExporterType=LOG\nmetricsInDelta=true\n').settings.metrics
  const common = { inDelta: false, maxPoints: 1_000 }
  assert.deepEqual(logged?.push, { ...common, to: 'log', intervalMs: 10_000, inDelta: true })
  assert.equal(logged?.host, '127.0.0.1')
  const otlp = 'metricsExporterType=OTLP_GRPC\n'
  const target = 'metricsGrpcExporterTarget=http://collector:4317\n'
  const whole = read(`${otlp}${target}metricsGrpcExporterHeader=x-key:secret\n`)
  assert.doesNotMatch(JSON.stringify([...whole.effective]), /secret/)
  const pushed = whole.settings.metrics
  const collector = { target: 'http://collector:4317', headers: { 'x-key': 'secret' } }
  assert.deepEqual(pushed?.push, {
    ...common,
    to: 'collector',
    intervalMs: 60_000,
    collector: { ...collector, timeoutMs: 3_000 },
  })
  assert.match(read(otlp).warnings.join(), /metricsGrpcExporterTarget is not set/)
  assert.throws(() => read(`${otlp}metricsGrpcExporterTarget=a b\n`), /"a b" is not host:port/)
})

test('a file that cannot be read is a configuration error', () => {
  assert.throws(() => loadBrokerConfig('/nowhere/broker.conf'), /there is no such file/)
  assert.throws(() => loadBrokerConfig('/'), /it is a directory/)
})

test('the effective configuration reads back as itself', () => {
  const first = read(GROUP)
  const second = read(formatProperties(first.effective))
  assert.deepEqual(second.effective, first.effective)
  // It names every port.
  const metrics = { ...first.settings.metrics, isPortNamed: true }
  assert.deepEqual(second.settings, { ...first.settings, metrics })
  assert.deepEqual([...first.effective.keys()], [...first.effective.keys()].sort())
})

test('every RocketMQ key is taken or warned about, whatever its spelling there', () => {
  assert.ok(BROKER_KEYS.size > 450)
  for (const key of BROKER_KEYS) {
    const text = problemsOrNone(`${key}=1`)
    assert.ok(!text.some((line) => line.includes('unknown setting')), `${key}: ${text}`)
  }
})

test('no member list makes the reader throw anything but BAD_CONFIG', async () => {
  const part = fc.constantFrom(
    'n0-',
    'n1',
    '-',
    ':',
    ';',
    '[',
    ']',
    '::1',
    'host',
    '40911',
    ' ',
    '%',
  )
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 12 }), (parts) => {
      problemsOrNone(`dLegerSelfId=n0\ndLegerPeers=${parts.join('')}`)
    }),
  )
})

function problemsOrNone(text: string): string[] {
  try {
    read(text)
    return []
  } catch (error) {
    assert.ok(error instanceof LedgerError && error.code === 'BAD_CONFIG', String(error))
    return error.message.split('\n')
  }
}

test('brokerIP1 takes an IPv6 address in any spelling, if clients can use it', () => {
  for (const text of ['fd00::1', '[fd00::1]', 'FD00:0:0:0:0:0:0:1']) {
    assert.equal(read(`brokerIP1=${text}`).settings.brokerIP1, 'fd00::1')
  }
  assert.equal(read('groupAddress=[FD00:0::9]:10901').settings.groupAddress, '[fd00::9]:10901')
  assert.equal(read('brokerIP1=::ffff:10.0.0.1').settings.brokerIP1, '10.0.0.1')
  assert.match(problems('brokerIP1=0::0')[0], /that clients can reach, not ::/)
  assert.match(problems('brokerIP1=fe80::1%eth0')[0], /without a zone/)
  assert.match(problems('brokerIP1=[::1]:10911')[0], /must be an IP address or a host name/)
})

test('replicas that use IPv6 only among themselves advertise IPv4', () => {
  const file = 'dLegerPeers=n0-[fd00::1]:40911;n1-[FD00::2]:40911\nnamesrvAddr=ns:9876'
  const on = (address) => read(file, { address, addresses: [address, 'fd00::2'] }).settings
  assert.equal(on('10.1.2.3').brokerIP1, '10.1.2.3')
  assert.equal(on('fd01::9').brokerIP1, 'fd00::2')
})
