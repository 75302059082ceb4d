import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import { share } from './members/assignment.ts'

function leader(t: { after(callback: () => void): void }, settings: object = {}): TestBroker {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.connect(2)
  broker.connect(3)
  return broker
}

interface Beat {
  clientId: string
  connectionId: number
  topics?: string[]
  model?: string
  fingerprint?: number
  withoutSub?: boolean
}

function beat(broker: TestBroker, given: Beat): string | undefined {
  const subscriptionDataSet = (given.topics ?? ['T']).map((topic) => ({
    topic,
    subString: '*',
    subVersion: 1,
  }))
  const body = JSON.stringify({
    clientID: given.clientId,
    heartbeatFingerprint: given.fingerprint ?? 0,
    withoutSub: given.withoutSub ?? false,
    producerDataSet: [{ groupName: 'P' }],
    consumerDataSet: [
      {
        groupName: 'G',
        messageModel: given.model ?? 'CLUSTERING',
        subscriptionDataSet: given.withoutSub ? [] : subscriptionDataSet,
      },
    ],
  })
  const response = broker.request({ code: 34, body, connectionId: given.connectionId })
  assert.equal(response?.code, 0)
  return response?.ext.IS_SUB_CHANGE
}

/** Connections that got a notification about members since the last call. */
function notified(broker: TestBroker): number[] {
  return broker
    .frames()
    .filter(({ command }) => command.code === 40)
    .map(({ connectionId, command }) => {
      assert.equal(command.flag, 2)
      assert.deepEqual(command.ext, { consumerGroup: 'G' })
      return connectionId
    })
}

function members(broker: TestBroker): string[] {
  const response = broker.request({ code: 38, ext: { consumerGroup: 'G' } })
  return response?.code === 0 ? JSON.parse(response.body.toString()).consumerIdList : []
}

test('members are notified when another joins, changes its topics or leaves', (t) => {
  const broker = leader(t)
  beat(broker, { clientId: 'b', connectionId: 2 })
  assert.deepEqual(notified(broker), [2])
  beat(broker, { clientId: 'a', connectionId: 3 })
  assert.deepEqual(notified(broker), [2, 3])
  assert.deepEqual(members(broker), ['a', 'b'])
  beat(broker, { clientId: 'a', connectionId: 3 })
  assert.deepEqual(notified(broker), [])
  beat(broker, { clientId: 'a', connectionId: 3, topics: ['T', 'U'] })
  assert.deepEqual(notified(broker), [2, 3])
  broker.request({ code: 35, ext: { clientID: 'b', consumerGroup: 'G' }, connectionId: 2 })
  assert.deepEqual(notified(broker), [3])
  broker.disconnect(3)
  assert.deepEqual(members(broker), [])
})

test('a group that cannot be joined does not keep the client from its others', (t) => {
  const broker = leader(t)
  const known = 'k'.repeat(200)
  broker.store.state.change({ kind: 'group', config: defaultConsumerGroupConfig(known) })
  const tags = Array.from({ length: 1_001 }, (_, at) => `t${at}`).join('||')
  const heartbeat = (...groups: [name: string | undefined, subString: string][]) => {
    const consumerDataSet = groups.map(([groupName, subString]) => ({
      groupName,
      subscriptionDataSet: [{ topic: 'T', subString, subVersion: 1 }],
    }))
    const producerDataSet = [{ groupName: 'P' }]
    const body = JSON.stringify({ clientID: 'c', producerDataSet, consumerDataSet })
    return broker.request({ code: 34, body })
  }
  const isMember = (group: string): boolean =>
    broker.request({ code: 38, ext: { consumerGroup: group } })?.code === 0

  const long = 'n'.repeat(121)
  assert.equal(heartbeat([long, '*'], ['a.b', '*'], [known, '*'], ['G', '*'])?.code, 0)
  assert.deepEqual([long, 'a.b', known, 'G'].map(isMember), [false, false, true, true])
  assert.ok(broker.port.published.has(`%RETRY%${known}`))
  const ext = {
    ...{ consumerGroup: long, topic: 'TBW102', queueId: '0', queueOffset: '0', maxMsgNums: '1' },
    ...{ sysFlag: '0', commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' },
  }
  const rejected = broker.request({ code: 11, ext })
  assert.equal(rejected?.code, 26)
  assert.equal(rejected?.remark, `subscription group [${long}] does not exist`)

  const failed = heartbeat(['Tags', tags], [undefined, '*'], ['H', '*'])
  assert.equal(failed?.code, 23, 'the first failure is answered')
  assert.deepEqual(['Tags', 'H'].map(isMember), [false, true])
  assert.ok(broker.port.published.has('%RETRY%H'))
})

test('the heartbeat of the C++ client counts: its versions are texts, its choices are numbers', (t) => {
  const broker = leader(t)
  const subscription = { codeSet: [], subString: '*', subVersion: '1766556000000', tagsSet: ['*'] }
  const consumer = (groupName: string, messageModel: number) => ({
    ...{ groupName, messageModel, consumeType: 1, consumeFromWhere: 4, unitMode: false },
    subscriptionDataSet: [{ ...subscription, topic: 'T' }],
  })
  const consumerDataSet = [consumer('G', 1), consumer('Everybody', 0)]
  const body = JSON.stringify({ clientID: 'c', producerDataSet: [], consumerDataSet })
  assert.equal(broker.request({ code: 34, body, language: 'CPP' })?.code, 0)
  const [group, everybody] = ['G', 'Everybody'].map((name) =>
    broker.agent.context.consumers.registered(name),
  )
  assert.equal(group?.subscriptions.get('T')?.subVersion, 1766556000000)
  assert.equal(group?.messageModel, 'CLUSTERING')
  assert.equal(group?.consumeFromWhere, 'CONSUME_FROM_FIRST_OFFSET')
  assert.equal(everybody?.messageModel, 'BROADCASTING')
})

test('a Go client keeps its queues when this node does not know its group yet', (t) => {
  const broker = leader(t)
  const list = { code: 38, ext: { consumerGroup: 'G' }, language: 'GO' as const }
  assert.equal(broker.request(list), undefined, 'it would take an empty list for the truth')
  beat(broker, { clientId: 'b', connectionId: 2 })
  assert.equal(broker.request(list)?.code, 0)
})

test('broadcast groups, and groups that do not want it, are not notified', (t) => {
  const broker = leader(t)
  beat(broker, { clientId: 'b', connectionId: 2, model: 'BROADCASTING' })
  assert.deepEqual(notified(broker), [])
  const config = { ...defaultConsumerGroupConfig('G'), notifyConsumerIdsChangedEnable: false }
  broker.agent.context.changes.propose({ kind: 'group', config }, () => {})
  broker.run()
  beat(broker, { clientId: 'c', connectionId: 3 })
  assert.deepEqual(notified(broker), [])
})

test('a client without heartbeats loses its connection', (t) => {
  const broker = leader(t)
  beat(broker, { clientId: 'b', connectionId: 2 })
  for (let passedMs = 0; passedMs < 119_000; passedMs += 10_000) broker.advance(10_000)
  beat(broker, { clientId: 'a', connectionId: 3 })
  notified(broker)
  broker.advance(10_000)
  assert.deepEqual(broker.port.closed, [2])
  assert.deepEqual(members(broker), ['a'])
  assert.equal(broker.agent.context.producers.size, 1)
  assert.deepEqual(notified(broker), [3])
})

test('the response to a V2 heartbeat asks for subscriptions that this node does not know', (t) => {
  const broker = leader(t)
  const v2 = { clientId: 'b', connectionId: 2, fingerprint: 77 }
  assert.equal(beat(broker, { ...v2, withoutSub: true }), 'true')
  assert.equal(beat(broker, v2), 'false')
  assert.equal(beat(broker, { ...v2, withoutSub: true }), 'false')
  assert.ok(broker.agent.context.consumers.registered('G')?.subscriptions.has('T'))
  assert.equal(beat(broker, { ...v2, fingerprint: 78, withoutSub: true }), 'true')
})

test('the retry topic exists before the first heartbeat gets a response', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const body = JSON.stringify({
    clientID: 'c',
    consumerDataSet: [{ groupName: 'G', subscriptionDataSet: [] }],
  })
  const opaque = broker.post({ code: 34, body })
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  broker.port.commit()
  broker.run()
  assert.equal(broker.responseFor(opaque)?.code, 0)
  assert.ok(broker.port.published.has('%RETRY%G'))
  assert.ok(broker.store.state.groups.has('G'))
})

test('a lock belongs to one client, expires, and is kept only by the leader', (t) => {
  const broker = leader(t)
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  const mqSet = [0, 1].map((queueId) => ({ topic: 'T', brokerName: 'broker-a', queueId }))
  const lock = (clientId: string, queues = mqSet): number => {
    const body = JSON.stringify({ consumerGroup: 'G', clientId, mqSet: queues })
    const response = broker.request({ code: 41, body })
    return JSON.parse(response?.body.toString() ?? '').lockOKMQSet.length
  }
  assert.equal(lock('a', mqSet.slice(0, 1)), 1)
  assert.equal(lock('b'), 1)
  assert.equal(lock('a'), 1)
  broker.advance(60_001)
  assert.equal(lock('b'), 2)
  broker.follow(2)
  assert.equal(broker.agent.context.locks.size, 0)
})

test('each queue is assigned to exactly one client', () => {
  for (const strategy of ['AVG', 'AVG_BY_CIRCLE']) {
    for (let clients = 1; clients < 6; clients++) {
      for (let queues = 0; queues < 12; queues++) {
        const ids = Array.from({ length: queues }, (_, id) => id)
        const names = Array.from({ length: clients }, (_, index) => `c${index}`)
        const parts = names.map((name) => share(ids, names, name, strategy))
        assert.deepEqual(
          parts.flat().sort((a, b) => a - b),
          ids,
        )
        const sizes = parts.map((part) => part.length)
        assert.ok(Math.max(...sizes) - Math.min(...sizes) <= 1)
      }
    }
  }
  assert.deepEqual(share([0, 1], ['a'], 'stranger', 'AVG'), [])
})

test('an unknown topic has no assignment', (t) => {
  const broker = leader(t)
  const body = JSON.stringify({ topic: 'None', consumerGroup: 'G', clientId: 'c' })
  assert.equal(broker.request({ code: 400, body })?.body.toString(), '{}')
})

test('a client learns whether its filter can be used', (t) => {
  const check = (broker: TestBroker, expressionType: string, subString: string): unknown[] => {
    const subscriptionData = { topic: 'T', subString, expressionType }
    const body = JSON.stringify({ clientId: 'c', group: 'G', subscriptionData })
    const response = broker.request({ code: 46, body })
    return [response?.code, response?.remark]
  }
  const usual = leader(t)
  assert.deepEqual(check(usual, 'TAG', 'a'), [0, undefined])
  assert.deepEqual(check(usual, 'SQL92', 'a > 1'), [
    1,
    'The broker does not support consumer to filter message by SQL92',
  ])
  const filtering = leader(t, { enablePropertyFilter: true })
  assert.deepEqual(check(filtering, 'SQL92', 'a > 1'), [0, undefined])
  assert.deepEqual(check(filtering, 'SQL92', 'a > > 1'), [
    23,
    'Expected a property, a number or a string, but found > at line 1, column 5.',
  ])
})
