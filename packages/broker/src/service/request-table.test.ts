/** Holds the table of requests against what a follower's handlers do. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, SUPPORTED_REQUESTS } from '@ringledger/protocol'
import { shouldForward } from '../shared/leader-requests.ts'
import { TestBroker } from './broker-agent-fake.ts'

const MISDIRECTED = /not on a slave|NOT_LEADER|not the leader|service not available/i
const TOPIC = 'TBW102'
const GROUP = 'TOOLS_CONSUMER'
/** Enough for most handlers to get past their checks of the fields. */
const FIELDS = {
  ...Object.fromEntries(['topic', 'parentTopic', 'defaultTopic'].map((name) => [name, TOPIC])),
  ...Object.fromEntries(['consumerGroup', 'producerGroup', 'group'].map((name) => [name, GROUP])),
  ...{ queueId: '0', offset: '0', queueOffset: '0', commitOffset: '0', timestamp: '0' },
  ...{ maxMsgNums: '1', pollTime: '0', bornTime: '0', invisibleTime: '60000', initMode: '0' },
  ...{ clientId: 'client', recallHandle: 'handle' },
}

function rejectedByFollower(t) {
  const broker = new TestBroker({ recallMessageEnable: true }).lead()
  t.after(() => broker.close())
  broker.follow(2)
  return SUPPORTED_REQUESTS.filter(({ server }) => server !== 'name server').filter(({ code }) => {
    return MISDIRECTED.test(broker.request({ code, ext: FIELDS, body: '{}' })?.remark ?? '')
  })
}

test('a follower rejects no request that the table gives to any replica', (t) => {
  const rejected = rejectedByFollower(t)
  assert.ok(rejected.some(({ code }) => code === RequestCode.RECALL_MESSAGE))
  assert.deepEqual(
    rejected.filter(({ server }) => server === 'any').map(({ name }) => name),
    [],
  )
})

test("a follower forwards every client's request that it cannot serve, unless that is a poll", (t) => {
  const ofClients = rejectedByFollower(t).filter(({ kind }) => kind === 'send' || kind === 'client')
  for (const { code, name } of ofClients) assert.ok(shouldForward({ code, ext: {} }, 'all'), name)
})

test('a relay repeats all that producers and consumers ask, except what changes a receipt handle', () => {
  const failed = SUPPORTED_REQUESTS.filter(({ kind, relay }) => {
    return ['send', 'reply', 'rebalance', 'client'].includes(kind) && relay === 'fail'
  })
  assert.deepEqual(
    failed.map(({ name }) => name),
    ['CHANGE_MESSAGE_INVISIBLETIME'],
  )
})
