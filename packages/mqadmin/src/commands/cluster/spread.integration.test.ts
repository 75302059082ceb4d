import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { Admin, nameServersFrom } from '../../client/admin.ts'
import { type BrokerHandler, type FakeBroker, FakeCluster } from '../../cluster-fake.ts'
import { spread } from './spread.ts'

const SUCCESS = ResponseCode.SUCCESS
const PLAIN = { readQueueNums: 8, writeQueueNums: 8, perm: 6, order: false }

type Topics = Record<string, object>

/** What `spread` and `drain` ask a broker for; topics that they write are kept. */
function handlers(
  topics: Topics,
  groups: readonly string[],
  users = 0,
  runtime = {},
): [number, BrokerHandler][] {
  return [
    [
      RequestCode.GET_BROKER_RUNTIME_INFO,
      () => ({ code: SUCCESS, body: jsonBody({ table: runtime }) }),
    ],
    [
      RequestCode.GET_ALL_TOPIC_CONFIG,
      () => ({ code: SUCCESS, body: jsonBody({ topicConfigTable: topics }) }),
    ],
    [
      RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
      () => {
        const table = Object.fromEntries(groups.map((groupName) => [groupName, { groupName }]))
        return { code: SUCCESS, body: jsonBody({ subscriptionGroupTable: table }) }
      },
    ],
    [
      RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
      ({ body }) => {
        for (const topic of JSON.parse(body.toString()).topicConfigList) {
          topics[topic.topicName] = topic
        }
        return { code: SUCCESS }
      },
    ],
    [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, () => ({ code: SUCCESS })],
    [
      RequestCode.AUTH_LIST_USER,
      () => {
        const list = Array.from({ length: users }, (_, at) => ({ username: `u${at}` }))
        if (users > 0) return { code: SUCCESS, body: jsonBody(list) }
        return { code: ResponseCode.SYSTEM_ERROR, remark: 'An system error occurred' }
      },
    ],
  ]
}

async function start(context: TestContext): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  context.after(() => cluster.close())
  return cluster
}

/** The permissions with which the topic was written, in order. */
function written(broker: FakeBroker, topic: string): number[] {
  return broker.requests
    .filter(({ code }) => code === RequestCode.UPDATE_AND_CREATE_TOPIC_LIST)
    .flatMap(({ body }) => JSON.parse(body.toString()).topicConfigList)
    .filter(({ topicName }) => topicName === topic)
    .map(({ perm }) => perm)
}

test('a new group gets topics readable first, then writable, and only once', async (context) => {
  const cluster = await start(context)
  const topics = { Orders: PLAIN, Closed: { ...PLAIN, perm: 4 } }
  await cluster.addBroker('a', 0, [], handlers(topics, ['readers']))
  const added = await cluster.addBroker('b', 0, [], handlers({}, []))
  const { out, err, code } = await cluster.run('spread', '-b', 'b', '--now')
  assert.equal(code, 0, err)
  assert.match(out, /b now serves 1 topic \(Orders\)/)
  assert.match(out, /1 consumer group \(readers\)/)
  assert.deepEqual(written(added, 'Orders'), [4, 6])
  assert.deepEqual(written(added, 'Closed'), [])
  assert.match((await cluster.run('spread', '-b', 'b', '--now')).out, /already has all topics/)
  assert.deepEqual(written(added, 'Orders'), [4, 6])
})

test('configured consumer groups replace automatically created ones, and no others', async (context) => {
  const cluster = await start(context)
  const add = (name: string, configs: Record<string, object>) => {
    const entries = Object.entries(configs).map(([groupName, own]) => [
      groupName,
      { groupName, ...own },
    ])
    const body = jsonBody({ subscriptionGroupTable: Object.fromEntries(entries) })
    const listing = [RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, () => ({ code: SUCCESS, body })]
    return cluster.addBroker(name, 0, [], [...handlers({}, []), listing])
  }
  const orderly = { consumeMessageOrderly: true }
  const bound = { attributes: { 'lite.bind.topic': 'Chats' } }
  await add('a', { fifo: orderly, lite: bound, tuned: orderly, usual: {}, absent: orderly })
  await add('b', { fifo: {}, absent: {} })
  const added = await add('c', { fifo: {}, lite: {}, tuned: { retryMaxTimes: 3 }, usual: {} })
  const { err, code } = await cluster.run('spread', '-b', 'c', '--now')
  assert.equal(code, 0, err)
  const copied = added.requests
    .filter(({ code }) => code === RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST)
    .flatMap(({ body }) => JSON.parse(body.toString()).groupConfigList)
  assert.deepEqual(copied, [
    { groupName: 'fifo', ...orderly },
    { groupName: 'lite', ...bound },
    { groupName: 'absent', ...orderly },
  ])
})

test('a new group forwards to an old one until all clients know it', async (context) => {
  const cluster = await start(context)
  const settles: [number, BrokerHandler] = [RequestCode.SETTLE_ROUTES, () => ({ code: SUCCESS })]
  const tables = { old: { Orders: PLAIN }, new: {} }
  const old = await cluster.addBroker('a', 0, [], [...handlers(tables.old, []), settles])
  const follower = await cluster.addBroker('a', 1, [], [settles])
  const added = await cluster.addBroker('b', 0, [], [...handlers(tables.new, []), settles])
  const admin = new Admin(nameServersFrom(cluster.nameServerAddress, {}))
  context.after(() => admin.close())
  await spread.run(admin, { brokerName: 'b' }, undefined)
  assert.deepEqual(written(added, 'Orders'), [6], 'producers may come at once')
  const forMs = '31000'
  const twice = (ext: object) => [ext, ext]
  assert.deepEqual(added.asked(RequestCode.SETTLE_ROUTES), twice({ forMs, helper: old.address }))
  for (const broker of [old, follower]) {
    assert.deepEqual(broker.asked(RequestCode.SETTLE_ROUTES), twice({ forMs }))
  }
})

test('an interrupted command continues with topics that are only readable yet', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, [], handlers({ Orders: PLAIN }, []))
  const half = handlers({ Orders: { ...PLAIN, perm: 4 } }, [])
  const added = await cluster.addBroker('b', 0, [], half)
  await cluster.run('spread', '-b', 'b', '--now')
  assert.equal(written(added, 'Orders').at(-1), 6)
})

const KEYED = {
  Old: { ...PLAIN, order: true },
  Fifo: { ...PLAIN, attributes: { 'message.type': 'FIFO' } },
  Lite: { ...PLAIN, attributes: { 'message.type': 'LITE' } },
  Listed: PLAIN,
  Locked: PLAIN,
  Static: PLAIN,
}

test('keyed topics are skipped or rejected, and the others are named beforehand', async (context) => {
  const cluster = await start(context)
  const runtime = { orderlyTopics: 'Locked', staticTopics: 'Static' }
  const old = await cluster.addBroker(
    'a',
    0,
    [],
    handlers({ ...KEYED, Orders: PLAIN }, [], 0, runtime),
  )
  const added = await cluster.addBroker('b', 0, [], handlers({}, []))
  await cluster.run('updateOrderConf', '-t', 'Listed', '-m', 'put', '-v', 'a:8')
  const planned = await cluster.run('spread', '-b', 'b', '--dry-run', '--ordered')
  assert.match(planned.out, /at once in 1 topic \(Orders\).*\n.*in order in 5 ordered topics/)
  assert.deepEqual(added.asked(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST), [])
  const { out, err } = await cluster.run('spread', '-b', 'b', '--now')
  assert.match(err, /keys move to other queues at once in 1 topic \(Orders\)/)
  assert.match(out, /skipped: 5 ordered topics \(Fifo, Listed, Lite, Locked, Old\)\. With more/)
  assert.match(out, /skipped: 1 static topic \(Static\)/)
  const drained = await cluster.run('drain', '-b', 'a', '--ordered')
  assert.match(drained.err, /a has queues of 1 static topic \(Static\), which cannot move/)
  for (const topic of Object.keys(KEYED)) {
    assert.deepEqual([...written(added, topic), ...written(old, topic)], [])
  }
})

/** The simulation runs --ordered with brokers that can pause. */
/** Moves the ordered topic Listed from `a` to `b`, and advances the time whenever it waits. */
async function spreadInOrder(
  context: TestContext,
  cluster: FakeCluster,
  onLine = (_line: string) => {},
): Promise<string> {
  await cluster.run('updateOrderConf', '-t', 'Listed', '-m', 'put', '-v', 'a:8')
  const admin = new Admin(nameServersFrom(cluster.nameServerAddress, {}))
  context.after(() => admin.close())
  const { timers } = context.mock
  let nowMs = performance.now()
  timers.enable({ apis: ['setTimeout'] })
  context.mock.method(performance, 'now', () => nowMs)
  const write = (line: string): void => {
    onLine(line)
    if (!/waiting for|retrying/.test(line)) return
    nowMs += 20_000
    setImmediate(() => timers.tick(2_000))
  }
  const options = { brokerName: 'b', ordered: true }
  const { sections } = await spread.run(admin, options, { isTTY: true, write })
  timers.reset()
  return JSON.stringify(sections)
}

test('--ordered says so when a broker group cannot pause its sends', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, ['Listed'], handlers({ Listed: PLAIN }, []))
  const added = await cluster.addBroker('b', 0, ['Listed'], handlers({}, []))
  const result = await spreadInOrder(context, cluster)
  assert.match(result, /b, a cannot pause sends.* producers .* are stopped/)
  assert.deepEqual(written(added, 'Listed'), [6])
  assert.ok(added.requests.every(({ body }) => !body.includes('paused')))
  const { out } = await cluster.run('updateOrderConf', '-t', 'Listed', '-m', 'get')
  assert.match(out, /Listed: a:8;b:8/)
})

test('--ordered moves no key before the backlog is consumed', async (context) => {
  const cluster = await start(context)
  const topics: Topics = {}
  const queue = JSON.stringify({ brokerName: 'a', queueId: 0, topic: 'Listed' })
  const stats: BrokerHandler = () => {
    const offsetTable = { [queue]: { brokerOffset: 5, consumerOffset: 0 } }
    return { code: SUCCESS, body: jsonBody({ offsetTable }) }
  }
  const old = new Map(handlers({ Listed: PLAIN }, ['G']))
  old.set(RequestCode.GET_CONSUME_STATS, stats)
  old.set(RequestCode.GET_CONSUMER_CONNECTION_LIST, () => ({
    code: SUCCESS,
    body: jsonBody({ connectionSet: [], messageModel: 'CLUSTERING' }),
  }))
  const added = new Map(handlers(topics, []))
  added.set(
    RequestCode.GET_CONSUMER_CONNECTION_LIST,
    old.get(RequestCode.GET_CONSUMER_CONNECTION_LIST),
  )
  added.set(RequestCode.GET_CONSUME_STATS, () => ({
    code: SUCCESS,
    body: jsonBody({ offsetTable: {} }),
  }))
  await cluster.addBroker('a', 0, ['Listed'], [...old])
  await cluster.addBroker('b', 0, ['Listed'], [...added])
  const stopAtBacklog = (line: string): void => {
    if (line.includes('5 messages for G')) throw new Error('it waits for G')
  }
  await assert.rejects(spreadInOrder(context, cluster, stopAtBacklog), /it waits for G/)
  context.mock.timers.reset()
  assert.notEqual(topics.Listed?.perm, 6)
})

test('--ordered waits for a broker group whose leader has become a follower', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, ['Listed'], handlers({ Listed: PLAIN }, []))
  const topics: Topics = {}
  const own = new Map(handlers(topics, []))
  const put = own.get(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST)
  const rejections = [{ code: ResponseCode.NO_PERMISSION, remark: 'not on a slave broker: n1' }]
  own.set(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, (request) => rejections.pop() ?? put(request))
  await cluster.addBroker('b', 0, ['Listed'], [...own])
  await spreadInOrder(context, cluster)
  assert.deepEqual([rejections, Object.keys(topics)], [[], ['Listed']])
})

test('--ordered changes nothing while a broker group is down', async (context) => {
  const cluster = await start(context)
  const old = await cluster.addBroker('a', 0, [], handlers({ Old: KEYED.Old }, []))
  await cluster.addBroker('b', 0, [], handlers({}, []))
  await cluster.unregister('c', (await cluster.addBroker('c', 0, [])).address)
  const { code, err } = await cluster.run('drain', '-b', 'a', '--ordered')
  assert.equal(code, 1)
  assert.match(err, /the broker group c is down.*\n.*forgetBroker -b c/)
  assert.deepEqual(written(old, 'Old'), [])
})

test('spread does not report success for the topics of a broker group that is down', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, [], handlers({}, []))
  await cluster.addBroker('b', 0, [], handlers({}, []))
  await cluster.unregister('c', (await cluster.addBroker('c', 0, [])).address)
  const ordered = await cluster.run('spread', '-b', 'b', '--ordered')
  assert.equal(ordered.code, 1)
  assert.match(ordered.err, /the broker group c is down/)
  const { code, out } = await cluster.run('spread', '-b', 'b')
  assert.equal(code, 0)
  assert.match(out, /all other topics\n.*skipped: what only c has, because it is down/s)
})

test('a group without users gets nothing of a cluster that has some', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, [], handlers({ Orders: PLAIN }, [], 1))
  const added = await cluster.addBroker('b', 0, [], handlers({}, []))
  const { code, err } = await cluster.run('spread', '-b', 'b', '--now')
  assert.equal(code, 1)
  assert.match(err, /the cluster has users, but .* has none/)
  assert.deepEqual(written(added, 'Orders'), [])
})

test('a busy broker group does not count as one without users', async (context) => {
  const cluster = await start(context)
  const busy = [RequestCode.AUTH_LIST_USER, () => ({ code: ResponseCode.SYSTEM_BUSY })]
  await cluster.addBroker('a', 0, [], [...handlers({ Orders: PLAIN }, [], 1), busy])
  const added = await cluster.addBroker('b', 0, [], handlers({}, []))
  const { code, err } = await cluster.run('spread', '-b', 'b', '--now')
  assert.equal(code, 1)
  assert.match(err, /SYSTEM_BUSY/)
  assert.deepEqual(written(added, 'Orders'), [])
})

/** A broker group with authentication. Returns the names of the users that it is given. */
async function addWithUsers(cluster: FakeCluster, name: string, topics: Topics, users: number) {
  const accepted = [RequestCode.AUTH_CREATE_USER, RequestCode.AUTH_UPDATE_USER]
  const broker = await cluster.addBroker(
    name,
    0,
    [],
    [
      ...handlers(topics, [`readers-of-${name}`], users),
      ...accepted.map((code) => [code, () => ({ code: SUCCESS })]),
      [RequestCode.AUTH_LIST_ACL, () => ({ code: SUCCESS, body: jsonBody([]) })],
    ],
  )
  const created = () => broker.asked(RequestCode.AUTH_CREATE_USER).map(({ username }) => username)
  return { broker, created }
}

test('users come from a broker group in service, not from a new or drained one', async (context) => {
  const cluster = await start(context)
  await addWithUsers(cluster, 'a', { Static: { ...PLAIN, writeQueueNums: 0 } }, 1)
  await addWithUsers(cluster, 'b', { Orders: { ...PLAIN, perm: 4 } }, 3)
  await addWithUsers(cluster, 'c', { Orders: PLAIN }, 2)
  const { created } = await addWithUsers(cluster, 'd', {}, 1)
  const { code, err } = await cluster.run('spread', '-b', 'd', '--now')
  assert.equal(code, 0, err)
  assert.deepEqual(created(), ['u1'])
})

test('drain copies users and consumer groups before it moves a topic to a new broker group', async (context) => {
  const cluster = await start(context)
  await addWithUsers(cluster, 'a', { Orders: PLAIN }, 2)
  const added = await addWithUsers(cluster, 'b', {}, 1)
  const serving = await addWithUsers(cluster, 'c', { Other: PLAIN }, 1)
  // It ends at the backlog, which these brokers do not report.
  await cluster.run('drain', '-b', 'a')
  const writes = [
    RequestCode.AUTH_CREATE_USER,
    RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
    RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  ]
  const writesAt = ({ broker }) =>
    broker.requests.map(({ code }) => code).filter((code) => writes.includes(code))
  assert.deepEqual(writesAt(added), writes)
  assert.deepEqual(writesAt(serving), writes.slice(1))
})

const KEPT = { ...PLAIN, attributes: { 'tiered.retention.time': '1d' } }

test('topics with a history move only to a broker group that can use a bucket', async (context) => {
  const cluster = await start(context)
  const runtime = {}
  const old = await cluster.addBroker('a', 0, [], handlers({ Plain: PLAIN, Kept: KEPT }, []))
  const topics = {}
  const added = await cluster.addBroker('b', 0, [], handlers(topics, [], 0, runtime))
  const assertRejected = async (reason) => {
    assert.match((await cluster.run('spread', '-b', 'b', '--now')).err, reason)
    assert.match((await cluster.run('drain', '-b', 'a')).err, reason)
    assert.deepEqual([topics, written(old, 'Plain')], [{}, []])
  }
  await assertRejected(/1 topic \(Kept\) .* on b, which has no bucket/)
  Object.assign(runtime, { backupState: 'unknown', backupProblem: 'the secret key is wrong' })
  await assertRejected(/cannot use its bucket.*the secret key is wrong/s)
  Object.assign(runtime, { backupState: 'continuous', backupProblem: '' })
  assert.equal((await cluster.run('spread', '-b', 'b', '--now')).code, 0)
  const [{ body }] = added.requests.filter(
    ({ code }) => code === RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  )
  assert.deepEqual(JSON.parse(body.toString()).topicConfigList[1].attributes, KEPT.attributes)
})

test('a broker group is stopped with a history only on request', async (context) => {
  const cluster = await start(context)
  const stats = {
    Packed: { messageCount: 5, lastMs: 1 },
    Recent: { messageCount: 0, lastMs: Date.now() },
    Expired: { messageCount: 0, lastMs: 1 },
    '%DLQ%G': { messageCount: 1, lastMs: 1 },
  }
  const onStats = ({ ext: { topic } }) => {
    const { messageCount, lastMs } = stats[topic]
    const queue = JSON.stringify({ brokerName: 'a', queueId: 0, topic })
    const offsetTable = { [queue]: { minOffset: 0, maxOffset: 5, lastUpdateTimestamp: lastMs } }
    const history = { messageCount, retentionMs: 86_400_000 }
    return { code: SUCCESS, body: jsonBody({ offsetTable, history }) }
  }
  const topics = Object.fromEntries(Object.keys(stats).map((name) => [name, KEPT]))
  const own = [...handlers({ ...topics }, ['G']), [RequestCode.GET_TOPIC_STATS_INFO, onStats]]
  const old = await cluster.addBroker('a', 0, [], own)
  await cluster.addBroker('b', 0, [], handlers({ ...topics }, []))
  const { code, err } = await cluster.run('drain', '-b', 'a', '--stop')
  assert.equal(code, 1)
  assert.match(err, /history of 3 topics \(%DLQ%G, Packed, Recent\) unreadable.*--drop-history/s)
  assert.deepEqual(written(old, 'Packed'), [])
  // It ends at the backlog, which these brokers do not report.
  await cluster.run('drain', '-b', 'a', '--stop', '--drop-history')
  assert.deepEqual(written(old, 'Packed'), [4])
})

test('a group that is alone has nobody to share with', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, [], handlers({}, []))
  for (const command of ['spread', 'drain']) {
    const { err } = await cluster.run(command, '-b', 'a')
    assert.match(err, /a is the only broker group of the cluster RaftCluster/)
  }
  assert.match((await cluster.run('drain', '-b', 'x')).err, /has no broker group x/)
})

test('a group with ordered topics is not drained without being told so', async (context) => {
  const cluster = await start(context)
  const old = { Old: { ...PLAIN, order: true } }
  const first = await cluster.addBroker('a', 0, [], handlers(old, []))
  await cluster.addBroker('b', 0, [], handlers({}, []))
  const { code, err } = await cluster.run('drain', '-b', 'a')
  assert.equal(code, 1)
  assert.match(err, /a has ordered topics: Old/)
  assert.deepEqual(written(first, 'Old'), [])
})

test('a group that was drained gets new topics again', async (context) => {
  const cluster = await start(context)
  await cluster.addBroker('a', 0, [], handlers({ Orders: PLAIN }, []))
  await cluster.addBroker('b', 0, [], handlers({ Orders: { ...PLAIN, perm: 4 } }, []))
  await cluster.run('wipeWritePerm', '-b', 'b')
  await cluster.run('spread', '-b', 'b', '--now')
  const { queueDatas } = (await cluster.json('topicRoute', '-t', 'TBW102')) as {
    queueDatas: { perm: number }[]
  }
  assert.deepEqual(
    queueDatas.map(({ perm }) => perm),
    [6, 6],
  )
})
