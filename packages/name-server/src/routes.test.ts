import assert from 'node:assert/strict'
import { beforeEach, describe, it } from 'node:test'
import { defaultValues, FakeClock, LedgerError } from '@ringledger/base'
import * as fc from 'fast-check'
import { liveSchema, type NameServerSettings } from './config.ts'
import type { Registration, TopicQueues } from './registration.ts'
import { brokerMemberGroup, clusterInfo, routeOf, topicsByFlag } from './route-view.ts'
import { DEFAULT_ROUTE_LIMITS, Routes } from './routes.ts'

const QUEUES: TopicQueues = { readQueueNums: 4, writeQueueNums: 4, perm: 6, topicSysFlag: 0 }
const NO_ACTING = { supportActingMaster: false }
const ACTING = { supportActingMaster: true }

type Given = Partial<Omit<Registration, 'topics' | 'dataVersion'>> & {
  topics?: readonly string[] | Record<string, Partial<TopicQueues>>
  term?: number
  counter?: number
}

function registration(given: Given): Registration {
  const { topics = ['A', 'B'], term = 0, counter = 1, ...fields } = given
  const configs = isList(topics)
    ? topics.map((name) => [name, QUEUES] as const)
    : Object.entries(topics).map(([name, part]) => [name, { ...QUEUES, ...part }] as const)
  return {
    clusterName: 'C',
    brokerName: 'b',
    brokerAddr: '10.0.0.1:1',
    brokerId: 0,
    haServerAddr: '10.0.0.1:2',
    timeoutMs: 120_000,
    enableActingMaster: false,
    zoneName: undefined,
    refusedTopics: 0,
    ...fields,
    dataVersion: { counter, stateVersion: term, timestamp: 5 },
    topics: new Map(configs),
  }
}

function isList<T>(value: readonly string[] | T): value is readonly string[] {
  return Array.isArray(value)
}

describe('routes', () => {
  let clock: FakeClock
  let settings: NameServerSettings
  let routes: Routes

  beforeEach(() => {
    clock = new FakeClock()
    settings = defaultValues(liveSchema)
    routes = new Routes(clock, settings)
  })

  const addresses = (brokerName = 'b') =>
    Object.fromEntries(routes.brokers.get(brokerName)?.addresses ?? [])
  const permOf = (topic: string) => routes.topics.get(topic)?.get('b')?.perm

  describe('of replicas', () => {
    const replica = (number, brokerId, more = {}, brokerName = 'b') => {
      const routing = {
        followerId: number + 1,
        groupAddress: 'vip:9',
        isLeaderless: false,
        ...more,
      }
      const brokerAddr = `${brokerName}${number}:1`
      routes.register(registration({ brokerName, brokerAddr, brokerId, replica: routing }), number)
    }
    const named = (options = {}) =>
      routeOf(routes, 'A', { ...NO_ACTING, ...options })?.brokerDatas[0]?.brokerAddrs
    const AS_REGISTERED = { 0: 'b0:1', 2: 'b1:1', 3: 'b2:1' }

    beforeEach(() => {
      replica(0, 0)
      replica(1, 2)
      replica(2, 3)
    })

    it('name the group address as the master, before, during and after a failover', () => {
      assert.deepEqual(named(), { 0: 'vip:9', 1: 'b0:1', 2: 'b1:1', 3: 'b2:1' })
      assert.deepEqual(named({ asRegistered: true }), AS_REGISTERED)
      assert.deepEqual(clusterInfo(routes).brokerAddrTable.b?.brokerAddrs, AS_REGISTERED)
      assert.equal(clusterInfo(routes).brokerAddrTable.b?.groupAddress, 'vip:9')
      const forApache = () => clusterInfo(routes, { asRouted: true }).brokerAddrTable.b?.brokerAddrs
      assert.deepEqual(forApache(), { ...AS_REGISTERED, 0: 'vip:9' })
      routes.connectionClosed(0)
      assert.deepEqual(named(), { 0: 'vip:9', 2: 'b1:1', 3: 'b2:1' })
      replica(2, 0)
      assert.deepEqual(named(), { 0: 'vip:9', 2: 'b1:1', 3: 'b2:1' })
    })

    it('name the leader itself while a replica has no group address, or another one', () => {
      for (const groupAddress of ['', 'other:9']) {
        replica(2, 3, { groupAddress })
        assert.deepEqual(named(), AS_REGISTERED)
      }
      routes.register(registration({ brokerAddr: 'b2:1', brokerId: 3 }), 2)
      assert.deepEqual(named(), AS_REGISTERED)
    })

    it('do not name a group address that another broker group has registered too', () => {
      replica(7, 0, {}, 'c')
      assert.deepEqual(named(), AS_REGISTERED)
      routes.connectionClosed(7)
      assert.equal(named()?.[0], 'vip:9')
    })

    it('drop the master long after its loss, unless that moves ordered keys or helps no send', () => {
      const other = (topics, counter) =>
        routes.register(registration({ brokerName: 'c', brokerAddr: 'c:1', topics, counter }), 9)
      other({ A: {}, B: {} }, 1)
      routes.connectionClosed(0)
      replica(1, 2, { isLeaderless: true })
      clock.advance(9_999)
      assert.equal(named()?.[0], 'vip:9')
      clock.advance(1)
      assert.deepEqual(named(), { 2: 'b1:1', 3: 'b2:1' })
      assert.equal(named({ isOrdered: true })?.[0], 'vip:9')
      for (const [at, A] of [{ isOrdered: true }, { perm: 4 }].entries()) {
        other({ A, B: {} }, 2 + at)
        assert.equal(named()?.[0], 'vip:9')
      }
      other({ A: {}, B: {} }, 4)
      assert.equal(named()?.[0], undefined)
      // The replicas have a leader, which only this name server does not know.
      replica(1, 2)
      assert.equal(named()?.[0], 'vip:9')
    })

    it('leave out a leaderless replica, unless the broker group has no leader', () => {
      replica(1, 2, { isLeaderless: true })
      assert.deepEqual(named(), { 0: 'vip:9', 1: 'b0:1', 3: 'b2:1' })
      assert.deepEqual(named({ asRegistered: true }), AS_REGISTERED)
      routes.connectionClosed(0)
      assert.deepEqual(named(), { 0: 'vip:9', 2: 'b1:1', 3: 'b2:1' })
    })
  })

  it('returns the route to a registered broker with its queues', () => {
    assert.deepEqual(routes.register(registration({}), 1), { kind: 'registered' })
    assert.equal(
      JSON.stringify(routeOf(routes, 'A', NO_ACTING)),
      '{"brokerDatas":[{"brokerAddrs":{"0":"10.0.0.1:1"},"brokerName":"b","cluster":"C",' +
        '"enableActingMaster":false}],"filterServerTable":{},"queueDatas":[{"brokerName":"b",' +
        '"perm":6,"readQueueNums":4,"topicSysFlag":0,"writeQueueNums":4}]}',
    )
    assert.equal(routeOf(routes, 'nowhere', NO_ACTING), undefined)
  })

  it('moves an address to its new id when a slave is promoted', () => {
    routes.register(registration({ brokerId: 1 }), 1)
    routes.register(registration({ brokerId: 0 }), 1)
    assert.deepEqual(addresses(), { 0: '10.0.0.1:1' })
  })

  it('gives id 0 to a new leader at once, and ignores the old leader when it registers again', () => {
    routes.register(registration({ term: 5 }), 1)
    routes.register(registration({ brokerId: 2, brokerAddr: '10.0.0.2:1', term: 5 }), 2)
    routes.register(registration({ brokerAddr: '10.0.0.2:1', term: 6 }), 2)
    assert.deepEqual(addresses(), { 0: '10.0.0.2:1' })

    const old = routes.register(registration({ term: 5, topics: { A: { perm: 4 }, B: {} } }), 1)
    assert.deepEqual(old, { kind: 'outdated' })
    assert.deepEqual(addresses(), { 0: '10.0.0.2:1' })
    assert.equal(permOf('A'), 6)

    const follower = registration({ brokerId: 1, term: 6 })
    const outcome = { kind: 'registered', masterAddr: '10.0.0.2:1', haServerAddr: '10.0.0.1:2' }
    assert.deepEqual(routes.register(follower, 1), outcome)
    assert.deepEqual(addresses(), { 0: '10.0.0.2:1', 1: '10.0.0.1:1' })
  })

  it('keeps the new leader when the connection of the replaced one closes', () => {
    routes.register(registration({ term: 5 }), 1)
    routes.register(registration({ brokerAddr: '10.0.0.2:1', term: 6 }), 2)
    assert.deepEqual(routes.connectionClosed(1), [])
    assert.deepEqual(addresses(), { 0: '10.0.0.2:1' })
  })

  it('rejects the registration of a single topic before a full one', () => {
    const single = registration({ topics: ['A'] })
    assert.deepEqual(routes.register(single, 1), { kind: 'incremental-first' })
    assert.equal(routes.brokers.size, 0)
    assert.equal(routes.clusters.size, 0)
    routes.register(registration({ counter: 1 }), 1)
    const added = registration({ topics: ['N'], counter: 2 })
    assert.deepEqual(routes.register(added, 1), { kind: 'registered' })
    assert.deepEqual([...routes.topics.keys()], ['A', 'B', 'N'])
  })

  it('changes known topics only when the data version is new, but always adds missing ones', () => {
    routes.register(registration({ counter: 1 }), 1)
    routes.register(registration({ counter: 1, topics: { A: { perm: 4 }, D: {} } }), 1)
    assert.equal(permOf('A'), 6)
    assert.equal(permOf('D'), 6)
    routes.register(registration({ counter: 2, topics: { A: { perm: 4 }, D: {} } }), 1)
    assert.equal(permOf('A'), 4)
    assert.equal(permOf('B'), 6, 'topics that are not in the body stay')
  })

  it('removes topics that a full registration lacks only if it is configured to', () => {
    settings.deleteTopicWithBrokerRegistration = true
    routes.register(registration({}), 1)
    routes.register(registration({ counter: 2, topics: ['N'] }), 1)
    assert.deepEqual([...routes.topics.keys()], ['A', 'B', 'N'])
    routes.register(registration({ counter: 3, topics: ['A', 'N'] }), 1)
    assert.deepEqual([...routes.topics.keys()], ['A', 'N'])
  })

  it('removes the retry topics that a leader has deleted, but not for a split registration', () => {
    routes.register(registration({ topics: ['A', 'B', 'C', '%RETRY%g'] }), 1)
    routes.register(registration({ counter: 2 }), 1)
    assert.equal(routes.limitUsages()[0].used, 4)
    routes.register(registration({ counter: 3, hasAllTopics: true }), 1)
    assert.deepEqual([...routes.topics.keys()], ['A', 'B', 'C'])
  })

  it('ignores the topics of slaves', () => {
    routes.register(registration({}), 1)
    const slave = registration({ brokerId: 1, brokerAddr: '10.0.0.2:1', topics: ['X', 'Y'] })
    routes.register(slave, 2)
    assert.deepEqual([...routes.topics.keys()], ['A', 'B'])
  })

  it('knows the topics of a group without a master from its first slave', () => {
    const slave = (brokerId: number, given: Given) =>
      registration({ brokerId, brokerAddr: `10.0.0.${brokerId}:1`, ...given })
    routes.register(slave(3, { topics: ['A', 'B', 'Old'] }), 3)
    routes.register(slave(2, {}), 2)
    routes.register(slave(4, { topics: ['X', 'Y'] }), 4)
    assert.deepEqual([...routes.topics.keys()], ['A', 'B', 'Old'])
    assert.equal(permOf('A'), 6)
    const addressesOfA = routeOf(routes, 'A', NO_ACTING)?.brokerDatas[0]?.brokerAddrs
    assert.deepEqual(addressesOfA, { 2: '10.0.0.2:1', 3: '10.0.0.3:1', 4: '10.0.0.4:1' })

    const old = {
      enableActingMaster: undefined,
      brokerName: 'old',
      brokerId: 1,
      topics: ['O', 'P'],
    }
    routes.register(registration(old), 5)
    assert.equal(routeOf(routes, 'O', NO_ACTING), undefined, 'a slave from before RocketMQ 5')
  })

  it('removes a broker name with its topics and cluster when its last address is gone', () => {
    routes.register(registration({}), 1)
    routes.register(registration({ brokerId: 1, brokerAddr: '10.0.0.2:1' }), 2)
    routes.unregister({ brokerName: 'b', brokerAddr: '10.0.0.1:1' })
    assert.deepEqual(addresses(), { 1: '10.0.0.2:1' })
    assert.notEqual(routeOf(routes, 'A', NO_ACTING), undefined)
    assert.equal(routes.connectionClosed(2).length, 1)
    assert.equal(routes.brokers.size + routes.topics.size + routes.clusters.size, 0)
  })

  it('unregisters the brokers of a closed connection, and only those', () => {
    routes.register(registration({}), 1)
    routes.register(registration({ brokerName: 'c', brokerAddr: '10.0.0.3:1' }), 3)
    const gone = routes.connectionClosed(1)
    assert.deepEqual(
      gone.map((broker) => broker.brokerName),
      ['b'],
    )
    assert.deepEqual([...routes.brokers.keys()], ['c'])
    assert.deepEqual([...routes.clusters.keys()], ['C'])
  })

  it('keeps a broker that has registered again on a newer connection', () => {
    routes.register(registration({}), 1)
    routes.register(registration({}), 2)
    assert.deepEqual(routes.connectionClosed(1), [])
    assert.deepEqual(addresses(), { 0: '10.0.0.1:1' })
  })

  it('removes brokers that are silent for longer than their own timeout', () => {
    routes.register(registration({}), 1)
    const hasty = registration({ brokerId: 1, brokerAddr: '10.0.0.2:1', timeoutMs: 3_000 })
    routes.register(hasty, 2)
    clock.advance(3_000)
    assert.deepEqual(routes.expire(), [])
    routes.refresh('b', '10.0.0.1:1')
    clock.advance(1)
    assert.deepEqual(
      routes.expire().map((broker) => broker.connectionId),
      [2],
    )
    clock.advance(119_999)
    assert.deepEqual(routes.expire(), [])
    clock.advance(1)
    assert.equal(routes.expire().length, 1)
    assert.equal(routes.brokers.size + routes.topics.size + routes.clusters.size, 0)
  })

  it('shows the smallest id as master while an acting-master group has none', () => {
    const group = { enableActingMaster: true }
    routes.register(registration(group), 1)
    routes.register(registration({ ...group, brokerId: 2, brokerAddr: '10.0.0.2:1' }), 2)
    routes.register(registration({ ...group, brokerId: 3, brokerAddr: '10.0.0.3:1' }), 3)
    routes.connectionClosed(1)
    assert.equal(permOf('A'), 4, 'the write bit is cleared')
    const seen = (options: { supportActingMaster: boolean }) =>
      routeOf(routes, 'A', options)?.brokerDatas[0]?.brokerAddrs
    assert.deepEqual(seen(NO_ACTING), { 2: '10.0.0.2:1', 3: '10.0.0.3:1' })
    assert.deepEqual(seen(ACTING), { 0: '10.0.0.2:1', 3: '10.0.0.3:1' })
  })

  it('clears the write permission of topics that an acting master registers', () => {
    const acting = { enableActingMaster: true, brokerId: 1, brokerAddr: '10.0.0.2:1' }
    routes.register(registration(acting), 2)
    assert.equal(permOf('A'), 4)
  })

  it('returns brokers of the zone, and those without a master', () => {
    routes.register(registration({ zoneName: 'East' }), 1)
    const west = { brokerName: 'w', brokerAddr: '10.0.0.7:1', zoneName: 'west' }
    routes.register(registration(west), 2)
    const slaves = { brokerName: 's', brokerAddr: '10.0.0.8:1', enableActingMaster: true }
    routes.register(registration({ ...slaves, brokerId: 1 }), 3)
    const route = routeOf(routes, 'A', { ...NO_ACTING, zoneName: 'EAST' })
    assert.deepEqual(
      route?.queueDatas.map((queue) => queue.brokerName),
      ['b', 's'],
    )
  })

  it('sets and clears the write bit of every topic on a broker', () => {
    routes.register(registration({ topics: { A: { perm: 7 }, B: { perm: 4 } } }), 1)
    assert.equal(routes.changeWritePermission('b', false), 2)
    assert.deepEqual([permOf('A'), permOf('B')], [5, 4])
    assert.equal(routes.changeWritePermission('b', true), 2)
    assert.deepEqual([permOf('A'), permOf('B')], [7, 6])
    assert.equal(routes.changeWritePermission('unknown', true), 0)
  })

  it('keeps a wiped write bit until the topic is registered alone, or the leader changes', () => {
    const topics = { A: {}, B: {}, C: { perm: 4 } }
    routes.register(registration({ topics }), 1)
    for (let count = 0; count < 2; count++) routes.changeWritePermission('b', false)
    for (const counter of [2, 3]) {
      routes.register(registration({ topics: { ...topics, C: {}, D: {} }, counter }), 1)
      assert.deepEqual(['A', 'B', 'C', 'D'].map(permOf), [4, 4, 6, 6])
    }
    routes.register(registration({ topics: ['A'], counter: 4 }), 1)
    assert.deepEqual([permOf('A'), permOf('B')], [6, 4])
    routes.register(registration({ topics, brokerAddr: '10.0.0.2:1', term: 1 }), 2)
    assert.equal(permOf('B'), 6)
  })

  it('deletes a topic everywhere or in one cluster', () => {
    routes.register(registration({}), 1)
    const other = { brokerName: 'd', brokerAddr: '10.0.0.9:1', clusterName: 'D' }
    routes.register(registration(other), 2)
    routes.deleteTopic('A', 'D')
    assert.deepEqual([...(routes.topics.get('A')?.keys() ?? [])], ['b'])
    routes.deleteTopic('B')
    assert.deepEqual([...routes.topics.keys()], ['A'])
  })

  it('ignores a single topic when one of its brokers is unknown', () => {
    routes.register(registration({}), 1)
    routes.registerTopic(
      'T',
      new Map([
        ['b', QUEUES],
        ['unknown', QUEUES],
      ]),
    )
    assert.equal(routes.topics.has('T'), false)
    routes.registerTopic('T', new Map([['b', QUEUES]]))
    assert.equal(routes.topics.has('T'), true)
  })

  it('moves a broker name to another cluster with its master', () => {
    routes.register(registration({}), 1)
    routes.register(registration({ brokerId: 1, brokerAddr: '10.0.0.2:1' }), 2)
    routes.register(registration({ clusterName: 'D' }), 1)
    assert.deepEqual(clusterInfo(routes), {
      brokerAddrTable: {
        b: {
          brokerAddrs: { 0: '10.0.0.1:1', 1: '10.0.0.2:1' },
          brokerName: 'b',
          cluster: 'D',
          enableActingMaster: false,
        },
      },
      clusterAddrTable: { D: ['b'] },
    })
  })

  it('rejects registrations beyond its limits and leaves the tables unchanged', () => {
    const limits = { maxBrokerNames: 1, maxReplicas: 2, maxTopics: 3 }
    routes = new Routes(clock, settings, limits)
    routes.register(registration({}), 1)
    const rejected = (given: Given) =>
      assert.throws(() => routes.register(registration(given), 9), isBusy)
    rejected({ brokerName: 'z' })
    rejected({ topics: ['C', 'D'] })
    routes.register(registration({ brokerId: 1, brokerAddr: '10.0.0.2:1' }), 2)
    rejected({ brokerId: 2, brokerAddr: '10.0.0.3:1' })
    assert.deepEqual(addresses(), { 0: '10.0.0.1:1', 1: '10.0.0.2:1' })
    assert.deepEqual([...routes.topics.keys()], ['A', 'B'])
  })

  it('lists topics by the unit flags', () => {
    const flags = { A: { topicSysFlag: 1 }, B: { topicSysFlag: 2 }, D: { topicSysFlag: 3 } }
    routes.register(registration({ topics: flags }), 1)
    assert.deepEqual(
      topicsByFlag(routes, (flag) => flag === 2),
      { topicList: ['B'] },
    )
  })

  it('keeps its invariants in any order of registrations and disconnects', async () => {
    const step = fc.record({
      kind: fc.constantFrom('register', 'unregister', 'close', 'expire'),
      brokerName: fc.constantFrom('b', 'c'),
      brokerAddr: fc.constantFrom('10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1'),
      brokerId: fc.integer({ min: 0, max: 2 }),
      clusterName: fc.constantFrom('C', 'D'),
      term: fc.integer({ min: 0, max: 3 }),
      topics: fc.constantFrom(['A'], ['A', 'B'], ['B', 'D'], []),
      connectionId: fc.integer({ min: 1, max: 4 }),
      enableActingMaster: fc.boolean(),
      advanceMs: fc.constantFrom(0, 1_000, 60_000),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const time = new FakeClock()
        const table = new Routes(time, defaultValues(liveSchema))
        for (const { kind, connectionId, advanceMs, ...given } of steps) {
          time.advance(advanceMs)
          if (kind === 'register') table.register(registration(given), connectionId)
          else if (kind === 'unregister') table.unregister(given)
          else if (kind === 'close') table.connectionClosed(connectionId)
          else table.expire()
          checkInvariants(table)
        }
        for (let connectionId = 1; connectionId <= 4; connectionId++) {
          table.connectionClosed(connectionId)
        }
        assert.equal(table.brokers.size, 0, 'no broker stays without a live connection')
        assert.equal(table.topics.size + table.clusters.size, 0)
      }),
    )
  })
})

function isBusy(error: unknown): boolean {
  return error instanceof LedgerError && error.code === 'BUSY'
}

function checkInvariants(routes: Routes): void {
  for (const [name, broker] of routes.brokers) {
    assert.ok(broker.addresses.size > 0, `${name} has an address`)
    assert.equal(new Set(broker.addresses.values()).size, broker.addresses.size)
    assert.ok(routes.clusters.get(broker.cluster)?.has(name), `${name} is in a cluster`)
    for (const address of broker.addresses.values()) {
      assert.notEqual(routes.dataVersionOf(name, address), undefined, `${address} is live`)
    }
    assert.deepEqual(brokerMemberGroup(routes, 'x', name), {
      brokerMemberGroup: {
        brokerAddrs: Object.fromEntries(broker.addresses),
        brokerName: name,
        cluster: 'x',
      },
    })
  }
  const listed = [...routes.clusters.values()].flatMap((names) => [...names])
  assert.deepEqual(listed.sort(), [...routes.brokers.keys()].sort())
  for (const queues of routes.topics.values()) {
    assert.ok(queues.size > 0)
    for (const name of queues.keys()) assert.ok(routes.brokers.has(name))
  }
  assert.ok(routes.topics.size <= DEFAULT_ROUTE_LIMITS.maxTopics)
}
