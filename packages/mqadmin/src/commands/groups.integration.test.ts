import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type BrokerHandler, captured, type FakeBroker, FakeCluster } from '../cluster-fake.ts'

const OFFLINE: readonly [number, BrokerHandler] = [203, () => captured('connectionsOffline')]
const ONLINE: readonly [number, BrokerHandler] = [203, () => captured('connectionsOnline')]
const STATS: readonly [number, BrokerHandler] = [208, () => captured('consumeStats')]

async function started(
  t: TestContext,
  ...handlers: (readonly [number, BrokerHandler])[]
): Promise<{ cluster: FakeCluster; broker: FakeBroker }> {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const broker = await cluster.addBroker('broker-a', 0, ['Cap54Order', '%RETRY%GID_O_54'], handlers)
  return { cluster, broker }
}

test('consumerProgress -g shows the waiting messages of each queue', async (t) => {
  const { cluster, broker } = await started(t, STATS)
  const { code, out } = await cluster.run('consumerProgress', '-g', 'GID_O_54')
  assert.equal(code, 0)
  assert.match(
    out,
    /^Topic +Broker +Queue +Broker offset +Consumer offset +Lag +In flight +In retry +Last/,
  )
  assert.match(out, /\nCap54Order +broker-a +1 +2 +2 +0 +0 +0 +\d{4}-/)
  assert.match(out, /\nCap54Order +broker-a +3 +0 +0 +0 +0 +0 +-\n/)
  assert.match(out, /\nTotal lag +0\n$/)
  assert.deepEqual(broker.asked(208), [{ consumerGroup: 'GID_O_54', withLag: 'true' }])
  await cluster.run('consumerProgress', '-g', 'GID_O_54', '-t', 'Cap54Order')
  assert.equal(broker.asked(208)[1]?.topic, 'Cap54Order')
})

test('consumerProgress counts waiting messages and those in flight', async (t) => {
  const queue = '{"brokerName":"broker-a","queueId":0,"topic":"T"}'
  const offsets = '{"brokerOffset":9007199254740990,"consumerOffset":40,"pullOffset":72}'
  const body = Buffer.from(`{"consumeTps":1.5,"offsetTable":{${queue}:${offsets}}}`)
  const { cluster } = await started(t, [208, () => ({ code: 0, body })])
  const progress = await cluster.json('consumerProgress', '-g', 'GID_O_54')
  assert.deepEqual(progress, {
    group: 'GID_O_54',
    consumeTps: 1.5,
    diffTotal: 9007199254740950,
    queues: [
      {
        topic: 'T',
        broker: 'broker-a',
        queueId: 0,
        brokerOffset: 9007199254740990,
        consumerOffset: 40,
        pullOffset: 72,
        diff: 9007199254740950,
        inflight: 32,
        retrying: 0,
        lastTimestamp: 0,
      },
    ],
  })
})

test('consumerProgress -s true names the member of each queue', async (t) => {
  const { cluster, broker } = await started(t, STATS, ONLINE, [307, () => captured('runningInfo')])
  const { code, out } = await cluster.run('consumerProgress', '-g', 'GID_O_54', '-s', 'true')
  assert.equal(code, 0)
  assert.match(out, /Consumer offset +Client +Lag/)
  assert.equal(broker.asked(307)[0]?.clientId, '192.0.2.2@livec')
})

test('consumerProgress lists every group, whether online or not', async (t) => {
  const online = await started(t, STATS, ONLINE)
  const { out } = await online.cluster.run('consumerProgress')
  assert.match(out, /\nGID_O_54 +1 +V5_4_0 +CONSUME_PASSIVELY +CLUSTERING +0\.00 +0\n$/)
  const offline = await started(t, STATS, OFFLINE)
  assert.deepEqual(await offline.cluster.json('consumerProgress'), [
    { group: 'GID_O_54', members: 0, consumeTps: 0, diffTotal: 0 },
  ])
})

test('groupList names groups without consumers too, and none of RocketMQ itself', async (t) => {
  const table = { TOOLS_CONSUMER: {}, CID_RMQ_SYS_TRANS: {}, new: {}, GID_O_54: {} }
  const body = Buffer.from(JSON.stringify({ subscriptionGroupTable: table }))
  const { cluster } = await started(t, [201, () => ({ code: 0, body })])
  assert.deepEqual(await cluster.json('groupList'), ['GID_O_54', 'new'])
})

test('groupList names the groups with a retry topic to a user who may not see the others', async (t) => {
  const { cluster } = await started(t, [201, () => ({ code: 16, remark: 'not yours' })])
  assert.deepEqual(await cluster.json('groupList'), ['GID_O_54'])
})

test("getConsumerConfig does not make Apache's broker create the consumer group", async (t) => {
  const body = Buffer.from('{"subscriptionGroupTable":{"old":{}}}')
  const { cluster, broker } = await started(
    t,
    [201, () => ({ code: 0, body })],
    [352, () => captured('groupConfig')],
  )
  assert.match((await cluster.run('getConsumerConfig', '-g', 'new')).err, /no broker has/)
  assert.equal((await cluster.run('getConsumerConfig', '-g', 'old')).code, 0)
  broker.handlers.set(201, () => ({ code: 16, remark: 'not yours' }))
  assert.match((await cluster.run('getConsumerConfig', '-g', 'new')).err, /not yours/)
  assert.deepEqual(broker.asked(352), [{ group: 'old' }])
})

test('getConsumerConfig shows the settings on each broker', async (t) => {
  const { cluster } = await started(t, [352, () => captured('groupConfig')])
  const { out } = await cluster.run('getConsumerConfig', '-g', 'GID_O_54')
  assert.match(out, /^RaftCluster broker-a:\n(.*\n)*retryMaxTimes +16\n/)
  const groupRetryPolicy = { type: 'EXPONENTIAL', exponentialRetryPolicy: { initial: 7, max: -1 } }
  const body = Buffer.from(JSON.stringify({ groupRetryPolicy }))
  const growing = await started(t, [352, () => ({ code: 0, body })])
  const [{ backoff }] = await growing.cluster.json('getConsumerConfig', '-g', 'growing')
  assert.deepEqual(backoff, { kind: 'exponential', initialMs: 7, maxMs: 7_200_000, multiplier: 2 })
  const news = { ...captured('groupConfig'), ext: { newGroup: 'true' } }
  const created = await started(t, [352, () => news])
  assert.match((await created.cluster.run('getConsumerConfig', '-g', 'no')).err, /no broker has/)
  const unknown = await started(t, [352, () => ({ code: 26, remark: 'none' })])
  const { code, err } = await unknown.cluster.run('getConsumerConfig', '-g', 'no')
  assert.notEqual(code, 0)
  assert.match(err, /no broker has the consumer group no\n.*updateSubGroup/)
})

test('consumerConnection shows members once and their subscriptions', async (t) => {
  const { cluster } = await started(t, ONLINE)
  await cluster.addBroker('broker-b', 0, ['%RETRY%GID_O_54'], [ONLINE])
  const { out } = await cluster.run('consumerConnection', '-g', 'GID_O_54')
  assert.equal(out.match(/192\.0\.2\.2@livec/g)?.length, 1)
  assert.match(out, /\n192\.0\.2\.2@livec +127\.0\.0\.1:36094 +JAVA +V5_4_0\n/)
  assert.match(out, /\nCap54Normal +\* +TAG\n/)
  assert.match(out, /\nMessage model +CLUSTERING\n/)
})

test('consumerConnection adds up what a push consumer holds at the broker groups', async (t) => {
  const holding = (unacknowledged: number, isWaiting: boolean): [number, BrokerHandler] => {
    const connectionSet = [
      { clientId: 'java', prefetch: { unacknowledged, limit: 256, isWaiting } },
      { clientId: 'node', prefetch: { unacknowledged, isWaiting: false } },
      { clientId: 'simple' },
    ]
    return [203, () => ({ code: 0, body: Buffer.from(JSON.stringify({ connectionSet })) })]
  }
  const { cluster } = await started(t, holding(256, true))
  await cluster.addBroker('broker-b', 0, ['%RETRY%GID_O_54'], [holding(4, false)])
  const { out } = await cluster.run('consumerConnection', '-g', 'GID_O_54')
  assert.match(out, /Unacknowledged +Limit +At limit\njava .* 260 +512 +yes\n/)
  assert.match(out, /\nnode .* 260 +unlimited +no\nsimple .* - +- +-\n/)
})

test('consumerConnection says when nobody is online', async (t) => {
  const { cluster, broker } = await started(t, OFFLINE)
  const { code, out } = await cluster.run('consumerConnection', '-g', 'g', '-b', broker.address)
  assert.deepEqual([code, out], [0, 'no consumer of the consumer group g is online\n'])
})

test('a group without a retry topic is searched on every broker', async (t) => {
  const nothing = Buffer.from('{"consumeTps":0.0,"offsetTable":{}}')
  const { cluster, broker } = await started(t, OFFLINE, [208, () => ({ code: 0, body: nothing })])
  const connection = await cluster.run('consumerConnection', '-g', 'new')
  assert.deepEqual(
    [connection.code, connection.out],
    [0, 'no consumer of the consumer group new is online\n'],
  )
  const progress = await cluster.run('consumerProgress', '-g', 'new')
  assert.equal(progress.code, 0)
  assert.match(
    progress.out,
    /^the consumer group new has no offsets on any broker: it has consumed nothing/,
  )
  assert.deepEqual(broker.asked(208), [{ consumerGroup: 'new', withLag: 'true' }])
})

test('updateSubGroup changes the given settings and keeps the others', async (t) => {
  const { cluster, broker } = await started(
    t,
    [352, () => ({ code: 0, body: Buffer.from('{"groupName":"g","retryQueueNums":3}') })],
    [200, () => captured('updateGroup')],
  )
  const argv = ['-c', 'RaftCluster', '-g', 'g', '-r', '5', '-o', 'true']
  const { code, out } = await cluster.run('updateSubGroup', ...argv)
  assert.equal(code, 0)
  assert.match(out, /\nretryMaxTimes +5\n/)
  const sent = JSON.parse(broker.requests.at(-1)?.body.toString() ?? '')
  assert.deepEqual(
    [sent.groupName, sent.retryMaxTimes, sent.retryQueueNums, sent.consumeMessageOrderly],
    ['g', 5, 3, true],
  )
})

test('updateSubGroup sends changes of attributes, and no others', async (t) => {
  const current = Buffer.from('{"groupName":"g","attributes":{"lite.bind.topic":"P"}}')
  const { cluster, broker } = await started(
    t,
    [352, () => ({ code: 0, body: current })],
    [200, () => captured('updateGroup')],
  )
  const sent = () => JSON.parse(broker.requests.at(-1)?.body.toString() ?? '').attributes
  const argv = ['-b', broker.address, '-g', 'g']
  await cluster.run('updateSubGroup', ...argv, '-r', '3')
  assert.deepEqual(sent(), {})
  await cluster.run('updateSubGroup', ...argv, '--attributes', '+lite.bind.topic=Q,-lite.sub.model')
  assert.deepEqual(sent(), { '+lite.bind.topic': 'Q', '-lite.sub.model': '' })
  const wrong = await cluster.run('updateSubGroup', ...argv, '--attributes', 'lite.bind.topic=Q')
  assert.notEqual(wrong.code, 0)
})

test('updateSubGroup creates a group with RocketMQ defaults', async (t) => {
  const { cluster, broker } = await started(
    t,
    [352, () => ({ code: 26, remark: 'not exist' })],
    [200, () => captured('updateGroup')],
  )
  const policy = '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000,5000]}}'
  await cluster.run('updateSubGroup', '-b', broker.address, '-g', 'new', '-p', policy)
  const sent = JSON.parse(broker.requests.at(-1)?.body.toString() ?? '')
  assert.equal(sent.retryMaxTimes, 16)
  assert.deepEqual(sent.groupRetryPolicy, JSON.parse(policy))
})

test('resetOffsetByTime moves every queue and prints the new offsets', async (t) => {
  const { cluster, broker } = await started(t, [222, () => captured('resetOffset')])
  const argv = ['-g', 'GID_C_54', '-t', 'Cap54Order', '-s', '1795407443151']
  const { code, out } = await cluster.run('resetOffsetByTime', ...argv)
  assert.equal(code, 0)
  assert.match(out, /^Broker +Queue +New offset\nbroker-a +0 +2\n/)
  assert.deepEqual(broker.asked(222), [
    {
      group: 'GID_C_54',
      topic: 'Cap54Order',
      timestamp: '1795407443151',
      isForce: 'true',
      queueId: '-1',
      offset: '-1',
      createGroup: 'true',
    },
  ])
  await cluster.run('resetOffsetByTime', ...argv.slice(0, 4), '-s', 'now', '-q', '2', '-o', '7')
  const { timestamp, queueId, offset } = broker.asked(222)[1] ?? {}
  assert.deepEqual([timestamp, queueId, offset], ['-1', '2', '7'])
  // Scripts for Apache's mqadmin write -1 for now.
  await cluster.run('resetOffsetByTime', ...argv.slice(0, 4), '-s', '-1')
  assert.equal(broker.asked(222)[2]?.timestamp, '-1')
})

test('a skip names the retries that stay, and fails if a broker cannot drop them', async (t) => {
  let ext = { popRetries: '50', pullRetries: '3' }
  const { cluster, broker } = await started(t, [222, () => ({ ...captured('resetOffset'), ext })])
  const skip = ['skipAccumulatedMessage', '-g', 'G', '-t', 'Cap54Order']
  const { out } = await cluster.run(...skip)
  assert.match(out, /G keeps 50 messages of Cap54Order in flight or in retry.* with --dropRetries/)
  assert.match(out, /%RETRY%G keeps 3 retries.* -t '?%RETRY%G'? --dropRetries/)
  const old = await cluster.run(...skip, '--dropRetries')
  assert.deepEqual([old.code, broker.asked(222)[1]?.dropRetries], [1, 'true'])
  assert.match(old.out, /dropped no retries: that needs RingLedger/)
  ext = { dropped: '53' }
  assert.equal((await cluster.json(...skip, '--dropRetries')).dropped, 53)
})

test('deleteSubGroup deletes the group, its retry topic and its dead letters', async (t) => {
  const done: BrokerHandler = () => ({ code: 0 })
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const topics = ['%RETRY%old', '%DLQ%old', '%RETRY%new']
  const broker = await cluster.addBroker('broker-a', 0, topics, [
    [207, done],
    [215, done],
  ])
  const deleted = await cluster.json('deleteSubGroup', '-c', 'RaftCluster', '-g', 'old')
  assert.deepEqual(deleted, {
    groupName: 'old',
    brokers: [broker.address],
    topics: ['%RETRY%old', '%DLQ%old'],
  })
  assert.deepEqual(broker.asked(207), [
    { groupName: 'old', cleanOffset: 'false', removeOffset: 'false' },
  ])
  assert.deepEqual(
    broker.asked(215).map(({ topic }) => topic),
    ['%RETRY%old', '%DLQ%old'],
  )
  await cluster.run('deleteSubGroup', '-b', broker.address, '-g', 'new', '-r', 'true')
  assert.equal(broker.asked(207)[1]?.cleanOffset, 'true')
  assert.equal(broker.asked(215).length, 2)
})

test('deleteSubGroup asks every broker group first, and says what a late rejection has left', async (t) => {
  const remark = 'consumer group G cannot be deleted while its consumers run: some are connected'
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  let isKnownEarly = true
  const unlessForced = ({ ext }) => (ext.force === 'true' ? { code: 0 } : { code: 29, remark })
  const idle = await cluster.addBroker('broker-a', 0, ['T'], [[207, () => ({ code: 0 })]])
  const used = await cluster.addBroker(
    'broker-b',
    0,
    ['T'],
    [
      [203, (request) => (isKnownEarly ? unlessForced(request) : { code: 206 })],
      [207, unlessForced],
    ],
  )
  const remove = (...more) => cluster.run('deleteSubGroup', '-c', 'RaftCluster', '-g', 'G', ...more)
  const [dry, rejected] = [await remove('--dryRun'), await remove()]
  assert.deepEqual([dry.code, rejected.code, idle.asked(207), used.asked(207)], [0, 1, [], []])
  for (const text of [dry.out, rejected.err]) assert.ok(text.includes(remark), text)
  assert.equal((await remove('--force')).code, 0)
  isKnownEarly = false
  const late = await remove()
  assert.equal(late.code, 1)
  assert.match(
    late.err,
    new RegExp(`incomplete.*applied on ${idle.address}.*left: ${used.address}`, 's'),
  )
})

test('skipAccumulatedMessage moves the group to the end of its queues', async (t) => {
  const body = Buffer.from(
    '{"offsetTable":{{"brokerName":"broker-a","queueId":1,"topic":"Cap54Order"}:9}}',
  )
  const { cluster, broker } = await started(t, [222, () => ({ code: 0, body })])
  const { out } = await cluster.run('skipAccumulatedMessage', '-g', 'g', '-t', 'Cap54Order')
  assert.match(out, /\nbroker-a +1 +9\n$/)
  assert.equal(broker.asked(222)[0]?.timestamp, '-1')
})
