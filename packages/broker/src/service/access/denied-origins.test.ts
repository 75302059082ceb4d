/** A Deny on a topic follows its messages into system, retry and dead-letter topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, SystemTopic } from '@ringledger/protocol'
import { originsOf } from '../common/messages/origin-topics.ts'
import { receiving } from '../grpc/grpc-client-fake.ts'
import { messagesOf } from '../producing/transactions/transactions-fake.ts'
import { sendHeader, Tenants } from './tenants-fake.ts'

const HOLDERS = [
  ...[SystemTopic.TIMER, SystemTopic.SCHEDULE, SystemTopic.TRANS_HALF],
  ...[SystemTopic.TRANS_CHECK_MAX_TIME, '%RETRY%VaultGroup', '%RETRY%VaultGroup_Vault'],
  '%DLQ%VaultGroup',
]
const READS = [
  ...['PULL_MESSAGE', 'LITE_PULL_MESSAGE', 'PEEK_MESSAGE', 'POP_MESSAGE', 'QUERY_MESSAGE'],
  ...['VIEW_MESSAGE_BY_ID', 'GET_DEAD_LETTERS'],
]

const fileDenying = (topic: string) => `accounts:
  - accessKey: shop
    secretKey: shop-password
    defaultTopicPerm: PUB|SUB
    defaultGroupPerm: SUB
    topicPerms: [${topic}=DENY, Own=PUB|SUB]
`

/** The shop may use everything but `denied`, and the bank has a message in each of `HOLDERS`. */
function worldDenying(t, denied: string | undefined, isInFile = false): Tenants {
  const file = fileDenying(denied ?? 'None').replace('None=DENY, ', '')
  const world = new Tenants(true, isInFile ? file : undefined)
  t.after(() => world.close())
  const entries = [
    ...['Topic:*', 'Group:*', 'Topic:%DLQ%VaultGroup'].map((resource) => [resource, 'Allow']),
    ...(denied ? [[`Topic:${denied}`, 'Deny']] : []),
  ].map(([resource, decision]) => ({ resource, actions: ['All'], decision }))
  const policies = [{ policyType: 'Custom', entries }]
  if (!isInFile) world.must('bank', Code.AUTH_UPDATE_ACL, { subject: 'User:shop' }, { policies })
  sendBack(world, 'bank', 'VaultGroup', world.plain)
  world.letTimePass()
  return world
}

function sendBack(world: Tenants, user, group: string, { physicalOffset }): void {
  world.must(user, Code.CONSUMER_SEND_MSG_BACK, { group, offset: physicalOffset, delayLevel: '1' })
}

const headerOf = (topic: string) => ({
  ...{ topic, consumerGroup: 'OwnGroup', group: 'VaultGroup', queueId: '0', queueOffset: '0' },
  ...{ maxMsgNums: '8', sysFlag: '4', commitOffset: '0', suspendTimeoutMillis: '0' },
  ...{ subscription: '*', subVersion: '0', invisibleTime: '60000', initMode: '0' },
  ...{ key: 'key', maxNum: '8', beginTimestamp: '0', endTimestamp: '9000000000000' },
  ...{ fromOffset: '0', toOffset: '8' },
})

/** Each way of reading that has shown a body of the bank, with its topic. */
function leaksIn(world: Tenants): string[] {
  const leaks: string[] = []
  const note = (way: string): void => {
    world.broker.advance(300)
    if (world.leaks().some((text) => text.includes('SECRET body'))) leaks.push(way)
  }
  for (const topic of HOLDERS) {
    const [first] = messagesOf(world.broker, topic)
    assert.ok(first, topic)
    for (const name of READS) {
      world.ask('shop', Code[name], { ...headerOf(topic), offset: `${first.physicalOffset}` })
      note(`${name} ${topic}`)
    }
    const group = { groupName: 'G', consumeFromMinEnable: true }
    world.must('bank', Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, group)
    world.ask('bank', Code.UPDATE_CONSUMER_OFFSET, { ...headerOf(topic), consumerGroup: 'G' })
    world.call('shop', 'ReceiveMessage', receiving({ topic }))
    note(`ReceiveMessage ${topic}`)
  }
  return leaks
}

for (const isInFile of [false, true]) {
  const system = isInFile ? "RocketMQ 4's files" : 'ACLs'

  test(`no way of reading shows a message of a denied topic, with ${system}`, (t) => {
    assert.deepEqual(leaksIn(worldDenying(t, 'Vault', isInFile)), [])
    const shown = leaksIn(worldDenying(t, undefined, isInFile))
      .join(' ')
      .split(' ')
    const missed = [...READS, 'ReceiveMessage', ...HOLDERS].filter((one) => !shown.includes(one))
    assert.deepEqual(missed, [], 'without the Deny, each of them shows one')
  })

  test(`a user with a Deny reads the retries and dead letters of other topics, with ${system}`, (t) => {
    const world = worldDenying(t, 'Other', isInFile)
    for (const topic of HOLDERS) world.must('shop', Code.PULL_MESSAGE, headerOf(topic))
    world.must('shop', Code.GET_DEAD_LETTERS, headerOf(''))
    const shown = leaksIn(world)
    for (const way of ['POP_MESSAGE', 'ReceiveMessage']) {
      assert.ok(shown.includes(`${way} %DLQ%VaultGroup`), `${way} is not in ${shown}`)
    }
    world.must('shop', Code.QUERY_MESSAGE, headerOf('%DLQ%VaultGroup'))
  })
}

test('a Deny on all topics covers those that no more specific entry allows', (t) => {
  const world = worldDenying(t, undefined)
  const update = (resources: string[], decision: string): void => {
    const entries = resources.map((resource) => ({ resource, actions: ['All'], decision }))
    const policies = [{ policyType: 'Custom', entries }]
    world.must('bank', Code.AUTH_UPDATE_ACL, { subject: 'User:shop' }, { policies })
  }
  update(['Topic:*'], 'Deny')
  update([`Topic:${SystemTopic.TIMER}`], 'Allow')
  assert.deepEqual(leaksIn(world), [])
  update(['Topic:Vault'], 'Allow')
  const shown = leaksIn(world)
  // The rejected pops have left their messages in place.
  for (const way of ['PULL_MESSAGE %RETRY%VaultGroup', 'POP_MESSAGE %DLQ%VaultGroup']) {
    assert.ok(shown.includes(way), `${way} is not in ${shown}`)
  }
})

test('a retry of a denied topic is neither skipped, nor sent back to another consumer group', (t) => {
  const world = worldDenying(t, 'Vault*')
  const pulled = world.ask('shop', Code.PULL_MESSAGE, headerOf('%RETRY%VaultGroup'))
  assert.equal(pulled?.code, 16)
  assert.match(pulled.remark, /Topic:Vault .* messages of a denied topic/)
  const [{ physicalOffset }] = messagesOf(world.broker, '%RETRY%VaultGroup')
  const back = { group: 'OwnGroup', offset: `${physicalOffset}`, delayLevel: '1' }
  assert.equal(world.ask('shop', Code.CONSUMER_SEND_MSG_BACK, back)?.code, 16)
  assert.equal(world.ask('shop', Code.PULL_MESSAGE, headerOf('%LMQ%$VaultLite$a'))?.code, 16)
  assert.equal(world.ask('shop', Code.GET_ABANDONED_TRANSACTIONS, {})?.code, 16)
  sendBack(world, 'shop', 'OwnGroup', world.own)
  world.must('shop', Code.SEND_MESSAGE_V2, sendHeader('%RETRY%OwnGroup'))
  world.letTimePass()
  world.must('shop', Code.PULL_MESSAGE, headerOf('%RETRY%OwnGroup'))
})

test('a consumer sends back its own POP retries, and nothing else of their topic', (t) => {
  const world = new Tenants(true)
  t.after(() => world.close())
  const topic = '%RETRY%OwnGroup_Own'
  world.must('shop', Code.POP_MESSAGE, headerOf('Own'))
  for (const ms of [61_000, 1_000]) world.broker.advance(ms)
  const others = [{ RETRY_TOPIC: 'Own' }, { RETRY_TOPIC: 'Vault' }, {}]
  const [retry] = messagesOf(world.broker, topic)
  const all = [retry, ...others.map((properties) => world.send('bank', topic, properties))]
  const codes = all.map(({ physicalOffset }) => {
    const offset = `${physicalOffset}`
    const back = { group: 'OwnGroup', offset, delayLevel: '-1' }
    return world.ask('shop', Code.CONSUMER_SEND_MSG_BACK, back)?.code
  })
  assert.deepEqual(codes, [0, 0, 16, 16])
})

test('the origin of a message is found in its properties and in the name of its topic', () => {
  for (const [topic, properties, expected] of [
    [SystemTopic.SCHEDULE, { REAL_TOPIC: '%RETRY%a_b', RETRY_TOPIC: 'T' }, ['T']],
    [SystemTopic.TIMER, {}, ['']],
    ['%RETRY%a+T', {}, ['T']],
    ['%RETRY%a_b_c', { '1ST_POP_TIME': '1' }, ['b_c', 'c']],
    ['%RETRY%a_b_c', { '1ST_POP_TIME': '1', ORIGIN_GROUP: 'a_b' }, ['c']],
    ['%RETRY%a_b', { '1ST_POP_TIME': '1', ORIGIN_GROUP: 'a_b', RETRY_TOPIC: 'T' }, ['T']],
    ['%DLQ%a', { RETRY_TOPIC: '%RETRY%a_T' }, ['T']],
    ['%RETRY%b', { RETRY_TOPIC: '%DLQ%a', DLQ_ORIGIN_TOPIC: 'T' }, ['T']],
    ['%DLQ%b', { RETRY_TOPIC: '%DLQ%a', DLQ_ORIGIN_TOPIC: '%DLQ%a' }, ['']],
  ]) {
    const message = { topic, properties: new Map(Object.entries(properties)) }
    assert.deepEqual(originsOf(message), expected, JSON.stringify([topic, properties]))
  }
})
