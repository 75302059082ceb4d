import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { Admin, nameServersFrom } from '../client/admin.ts'
import { type BrokerHandler, FakeCluster } from '../cluster-fake.ts'
import { requireEmpty } from '../commands/cluster/drain.ts'
import { clusterBrokers } from '../queries/queries.ts'
import { isDone, isReportedDone, type Remaining, remainingAt } from './remaining.ts'

interface Work {
  /** How many messages wait for each group in each topic. */
  readonly waiting?: Record<string, Record<string, number>>
  /** Retry and dead-letter topics with their number of messages. */
  readonly special?: Record<string, number>
  /** Pending dead letters by consumer group. Undefined: the broker does not track them. */
  readonly pending?: Record<string, number>
  /** Undefined: the broker does not report it. */
  readonly runtime?: Record<string, string | undefined>
}

const IDLE = { waitingTimers: '0', openTransactions: '0', unacknowledgedPops: '0' }

const success = (body: object) => ({ code: ResponseCode.SUCCESS, body: jsonBody(body) })

function queue(topic: string): string {
  return JSON.stringify({ brokerName: 'a', queueId: 0, topic })
}

function handlers({
  waiting = {},
  special = {},
  pending,
  runtime = {},
}: Work): [number, BrokerHandler][] {
  const groups = Object.keys(waiting).map((groupName) => [groupName, { groupName }])
  return [
    [
      RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
      () => success({ subscriptionGroupTable: Object.fromEntries(groups) }),
    ],
    [
      RequestCode.GET_ALL_TOPIC_CONFIG,
      () =>
        success({ topicConfigTable: Object.fromEntries(Object.keys(special).map((t) => [t, {}])) }),
    ],
    [
      RequestCode.GET_CONSUME_STATS,
      ({ ext }) => {
        const all = { ...special, ...waiting[ext.consumerGroup!] }
        const topics = ext.topic ? [ext.topic] : Object.keys(waiting[ext.consumerGroup!] ?? {})
        const table = topics.map((topic) => {
          return [queue(topic), { brokerOffset: all[topic], consumerOffset: 0 }]
        })
        return success({ offsetTable: Object.fromEntries(table) })
      },
    ],
    [
      RequestCode.GET_TOPIC_STATS_INFO,
      ({ ext }) => {
        const stats = { minOffset: 0, maxOffset: special[ext.topic!] }
        return success({ offsetTable: { [queue(ext.topic!)]: stats } })
      },
    ],
    [
      RequestCode.GET_CONSUMER_CONNECTION_LIST,
      ({ ext }) => {
        if (!ext.consumerGroup!.startsWith('listeners')) {
          return { code: ResponseCode.CONSUMER_NOT_ONLINE }
        }
        return success({ connectionSet: [], messageModel: 'BROADCASTING' })
      },
    ],
    [
      RequestCode.GET_DEAD_LETTERS,
      ({ ext }) =>
        pending === undefined
          ? { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED }
          : success({ queues: [{ count: pending[ext.group!] }] }),
    ],
    [RequestCode.GET_BROKER_RUNTIME_INFO, () => success({ table: { ...IDLE, ...runtime } })],
  ]
}

async function remaining(
  context: TestContext,
  work: Work,
  skipped: readonly string[] = [],
): Promise<Remaining> {
  const cluster = await FakeCluster.start()
  context.after(() => cluster.close())
  await cluster.addBroker('a', 0, [], handlers(work))
  const admin = new Admin(nameServersFrom(cluster.nameServerAddress, {}))
  context.after(() => admin.close())
  const [broker] = await clusterBrokers(admin)
  return remainingAt(admin, broker!, new Set(skipped))
}

test('an idle group is done', async (context) => {
  const left = await remaining(context, { waiting: { readers: { Orders: 0 } } })
  assert.ok(isDone(left), JSON.stringify(left))
})

test('messages wait for groups, also those that a pop left for retry', async (context) => {
  const work = {
    waiting: { readers: { Orders: 3 }, poppers: { Orders: 0 }, done: { Orders: 0 } },
    special: { '%RETRY%poppers_Orders': 2, '%RETRY%readers': 4 },
  }
  const left = await remaining(context, work)
  assert.deepEqual(Object.fromEntries(left.waiting), { readers: 7, poppers: 2 })
  assert.deepEqual(left.absent, ['readers', 'poppers'])
  assert.ok(!isDone(left))
  assert.ok(isDone(await remaining(context, work, ['readers', 'poppers'])))
})

test('a drain waits for dead letters unless their consumer group is skipped', async (context) => {
  const work = { waiting: { readers: {} }, special: { '%DLQ%readers': 5 } }
  assert.equal((await remaining(context, work)).deadLetters, 5)
  assert.ok(isDone(await remaining(context, work, ['readers'])))
})

test('dead letters that were resent or discarded do not count', async (context) => {
  const work = { waiting: { 'a%b': {} }, special: { '%DLQ%a%b': 5 }, pending: { 'a%b': 2 } }
  assert.equal((await remaining(context, work)).deadLetters, 2)
  assert.ok(isDone(await remaining(context, work, ['a%b'])))
})

const unfinished: Readonly<Record<string, [Record<string, string>, keyof Remaining]>> = {
  'a timer': [{ waitingTimers: '1' }, 'timers'],
  'a message with a delay level': [{ scheduleMessageOffset_3: '4,5' }, 'timers'],
  'an open transaction': [{ openTransactions: '1' }, 'transactions'],
  'a pop without an acknowledgement': [{ unacknowledgedPops: '1' }, 'pops'],
}
for (const [name, [runtime, key]] of Object.entries(unfinished)) {
  test(`${name} keeps a group`, async (context) => {
    const left = await remaining(context, { runtime })
    assert.equal(left[key], 1)
    assert.ok(!isDone(left))
  })
}

const unreported: readonly [Work['runtime'], string][] = [
  [{ waitingTimers: undefined }, 'delayed messages'],
  [{ scheduleMessageOffset_3: '4' }, 'delayed messages'],
  [{ openTransactions: undefined }, 'open transactions'],
  [{ unacknowledgedPops: undefined }, 'unacknowledged pops'],
  [{ unacknowledgedPops: '' }, 'unacknowledged pops'],
]
for (const [runtime, kind] of unreported) {
  test(`a broker group with ${Object.entries(runtime!)} is not empty`, async (context) => {
    const left = await remaining(context, { runtime })
    assert.ok(isReportedDone(left), 'there is nothing to wait for')
    assert.ok(!isDone(left))
    assert.throws(() => requireEmpty('a', left), new RegExp(`does not report ${kind}$`))
  })
}

test('nobody waits for members that broadcast: they keep their own offsets', async (context) => {
  assert.ok(isDone(await remaining(context, { waiting: { listeners: { Orders: 9 } } })))
})

test('a follower does not know what is left', async (context) => {
  await assert.rejects(
    remaining(context, { runtime: { raftRole: 'follower' } }),
    /the leader of a has changed/,
  )
})

test('it is known until when delayed messages wait', async (context) => {
  const runtime = { waitingTimers: '2', lastDueMs: '1766600000000' }
  assert.equal((await remaining(context, { runtime })).lastDueMs, 1_766_600_000_000)
})

test('a consumer group that has offsets only on another broker group is waited for', async (context) => {
  const cluster = await FakeCluster.start()
  context.after(() => cluster.close())
  await cluster.addBroker(
    'a',
    0,
    [],
    handlers({ waiting: { readers: {} }, special: { Orders: 3 } }),
  )
  await cluster.addBroker('b', 0, [], handlers({ waiting: { readers: { Orders: 0 } } }))
  const admin = new Admin(nameServersFrom(cluster.nameServerAddress, {}))
  context.after(() => admin.close())
  const [broker, ...others] = await clusterBrokers(admin)
  const { waiting } = await remainingAt(admin, broker!, new Set(), others)
  assert.deepEqual([...waiting], [['readers', 3]])
})
