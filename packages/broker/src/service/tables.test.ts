import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, randomBetween, seededRandom } from '@ringledger/base'
import { decodeCommand, javaHashCode, type RemotingCommand } from '@ringledger/protocol'
import { ClientCalls } from './common/port/client-calls.ts'
import type { Member } from './common/port/connections.ts'
import { ID_RESERVATION_MS, Producers } from './common/port/producers.ts'
import { BrokerStats, SAMPLE_MS, StatName } from './common/stats/stats.ts'
import { QueueSlots } from './common/topics/queue-slots.ts'
import { LOCK_EXPIRY_MS, QueueLocks } from './consuming/groups/locks.ts'
import { ConsumerGroups } from './consuming/groups/members/consumer-groups.ts'
import { tagSubscription } from './consuming/groups/members/subscription.ts'

function member(connectionId: number, lastUpdateMs = 0): Member {
  return {
    connectionId,
    clientId: `c${connectionId}`,
    language: 'JAVA',
    version: 493,
    lastUpdateMs,
  }
}

const BEAT = {
  consumeType: 'CONSUME_PASSIVELY',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
}

test('a subscription passes its tags by their hashes, or every message', () => {
  for (const text of ['*', '', undefined]) {
    assert.equal(tagSubscription('T', text, 0)!.selector.mayMatch(12345), true)
  }
  const some = tagSubscription('T', ' TagA ||TagB|| ', 0)!
  assert.deepEqual(some.tags, ['TagA', 'TagB'])
  assert.ok(some.selector.mayMatch(javaHashCode('TagA')))
  assert.equal(some.selector.mayMatch(javaHashCode('TagC')), false)
  assert.equal(tagSubscription('T', 'a||'.repeat(1_001), 0), undefined)
})

test('groups are bounded and forget closed connections', () => {
  const groups = new ConsumerGroups(new FakeClock(), {
    maxGroups: 2,
    maxMembers: 3,
    maxSubscriptionsPerGroup: 1,
  })
  const beat = (name: string, topics: string[] = []) => ({
    ...BEAT,
    name,
    subscriptions: topics.map((topic) => tagSubscription(topic, '*', 1)!),
  })
  assert.equal(groups.register(member(1), beat('A', ['T'])), 'changed')
  assert.equal(groups.register(member(1), beat('A', ['T', 'U'])), 'full')
  assert.equal(groups.register(member(1), beat('B')), 'changed')
  assert.equal(groups.register(member(2), beat('C')), 'full')
  assert.equal(groups.register(member(2), beat('A', ['T'])), 'changed')
  assert.equal(groups.register(member(3), beat('A', ['T'])), 'full')
  assert.equal(groups.register(member(2, 50), beat('A', ['T'])), 'unchanged')
  assert.deepEqual(groups.expire(10), [1])
  assert.deepEqual(groups.dropConnection(1), ['A', 'B'])
  assert.deepEqual(groups.dropConnection(1), [])
  assert.equal(groups.size, 1)
  assert.equal(groups.register(member(3), beat('A', ['T'])), 'changed')
})

test('only a newer subscription replaces a stored one', () => {
  const groups = new ConsumerGroups(new FakeClock())
  const beat = (text: string, version: number) => ({
    ...BEAT,
    name: 'A',
    subscriptions: [tagSubscription('T', text, version)!],
  })
  groups.register(member(1), beat('x', 5))
  groups.register(member(2), beat('old', 4))
  assert.equal(groups.get('A')?.subscriptions.get('T')?.subString, 'x')
  assert.equal(groups.register(member(1), beat('new', 6)), 'unchanged')
  assert.equal(groups.get('A')?.subscriptions.get('T')?.subString, 'new')
})

test('a request does not take a client id that is reserved for another user', () => {
  const producers = new Producers()
  producers.register('P', { ...member(1), caller: { username: 'owner' } })
  producers.dropConnection(1)
  producers.noteRequester(2, 'c1', { username: 'other' }, 1)
  assert.equal(producers.connectionOf('c1'), undefined)
  producers.noteRequester(3, 'c1', { username: 'owner' }, 1)
  assert.equal(producers.connectionOf('c1'), 3)
})

test('a producer is found by its client id until its connection closes', () => {
  const producers = new Producers()
  producers.register('P', member(1))
  producers.register('Q', member(1))
  producers.register('P', member(2, 100))
  assert.equal(producers.connectionOf('c2'), 2)
  assert.deepEqual(producers.silentSince(50), [1])
  producers.unregister(1, 'Q')
  producers.dropConnection(1)
  assert.equal(producers.size, 1)
  assert.equal(producers.of('Q'), undefined)
})

test('a client is found at its newest connection and under its newest id', () => {
  const producers = new Producers()
  const client = (connectionId: number, clientId: string) => ({ ...member(connectionId), clientId })
  producers.register('P', client(1, 'a'))
  producers.register('P', client(2, 'a'))
  assert.equal(producers.connectionOf('a'), 2)
  producers.dropConnection(1)
  assert.equal(producers.connectionOf('a'), 2)
  producers.register('Q', client(2, 'b'))
  assert.deepEqual([producers.connectionOf('a'), producers.connectionOf('b')], [undefined, 2])
  producers.dropConnection(2)
  assert.equal(producers.connectionOf('b'), undefined)
})

test('a client id stays with its user while that one is disconnected, for a limited time', () => {
  const producers = new Producers()
  const claim = (connectionId: number, username: string, nowMs: number) => {
    const caller = { username, isSuper: false, host: undefined }
    producers.register('P', { ...member(connectionId, nowMs), clientId: 'a', caller })
    return producers.connectionOf('a')
  }
  assert.deepEqual([claim(1, 'bank', 0), claim(2, 'shop', 1)], [1, 1])
  producers.dropConnection(1)
  assert.deepEqual([claim(2, 'shop', 2), claim(3, 'bank', 3)], [undefined, 3])
  producers.dropConnection(3)
  assert.equal(claim(2, 'shop', ID_RESERVATION_MS + 2), undefined)
  assert.equal(claim(2, 'shop', ID_RESERVATION_MS + 3), 2)
})

test('a queue never has two unexpired owners', () => {
  for (let seed = 1; seed < 30; seed++) {
    const random = seededRandom(seed)
    const locks = new QueueLocks()
    const owner = new Map<number, { client: string; atMs: number }>()
    let nowMs = 0
    for (let step = 0; step < 400; step++) {
      nowMs += randomBetween(random, 0, 20_000)
      const client = `c${randomBetween(random, 0, 3)}`
      const queueId = randomBetween(random, 0, 4)
      const queue = { topic: 'T', brokerName: 'b', queueId }
      const held = owner.get(queueId)
      if (random() < 0.2) {
        locks.unlock('G', client, [queue])
        if (held?.client === client) owner.delete(queueId)
      } else {
        const granted = locks.lock('G', client, [queue], nowMs).length === 1
        const free =
          held === undefined || held.client === client || nowMs - held.atMs > LOCK_EXPIRY_MS
        assert.equal(granted, free)
        if (granted) owner.set(queueId, { client, atMs: nowMs })
      }
      if (random() < 0.05) locks.duty(nowMs)
    }
    locks.duty(nowMs + LOCK_EXPIRY_MS + 1)
    assert.equal(locks.size, 0)
  }
})

test('queues of different topics never share a slot', () => {
  for (let seed = 1; seed < 30; seed++) {
    const random = seededRandom(seed)
    const slots = new QueueSlots()
    for (let step = 0; step < 300; step++) {
      const topic = `t${randomBetween(random, 0, 10)}`
      if (random() < 0.3) slots.release(topic)
      else slots.assign(topic, randomBetween(random, 1, 20))
      const used = [...slots.all()].map(([, , slot]) => slot)
      assert.equal(new Set(used).size, used.length)
    }
    const last = Math.max(...[...slots.all()].map(([, , slot]) => slot), 0)
    assert.ok(last < 10 * 20 * 21, 'freed slots are used again')
  }
})

test('statistics of the last minute', () => {
  const stats = new BrokerStats()
  for (let second = 0; second <= 120; second += SAMPLE_MS / 1_000) {
    if (second > 0) stats.add(StatName.TOPIC_PUT_NUMS, 'T', SAMPLE_MS / 200)
    stats.sample(second * 1_000 + 1)
  }
  const minute = stats.view('TOPIC_PUT_NUMS', 'T', 120_001)?.minute
  assert.deepEqual([minute?.sum, minute?.tps], [300, 5])
  assert.equal(stats.view('TOPIC_PUT_NUMS', 'U', 120_001), undefined)
})

test('a call to a client ends once: by its response, its deadline or its connection', () => {
  const opaques: number[] = []
  const port = {
    send: (_id: number, frame: Buffer) => void opaques.push(decodeCommand(frame).opaque),
  }
  const calls = new ClientCalls({ port, clock: new FakeClock(), connections: { has: () => true } })
  const startMs = new FakeClock().monotonicMs()
  const ended: string[] = []
  const call = (connectionId: number, name: string, timeoutMs: number): number => {
    const onResponse = (response?: RemotingCommand) =>
      ended.push(`${name}:${response?.code ?? 'none'}`)
    assert.ok(calls.call(connectionId, { code: 307, ext: {}, timeoutMs }, onResponse))
    return opaques.at(-1) as number
  }
  const response = (opaque: number) => ({
    code: 0,
    language: 'JAVA' as const,
    version: 493,
    opaque,
    flag: 1,
    ext: {},
    body: Buffer.alloc(0),
    serializeType: 0 as const,
  })
  const first = call(1, 'first', 100)
  call(1, 'second', 50)
  call(2, 'third', 100)
  assert.equal(new Set(opaques).size, 3)
  calls.onResponse(2, response(first))
  calls.onResponse(1, response(first))
  calls.onResponse(1, response(first))
  assert.equal(calls.nextMs, startMs + 50)
  calls.duty(startMs + 60)
  calls.onClosed(2)
  calls.duty(startMs + 1_000)
  assert.deepEqual(ended, ['first:0', 'second:none', 'third:none'])
})
