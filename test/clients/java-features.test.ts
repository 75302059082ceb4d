import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import type { ClientDriver } from '../harness/client-driver.ts'
import { newName, patient, produce, QUEUES, useDriver } from '../harness/client-test.ts'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { assertExactlyOnce, byKey, type Delivery } from '../harness/messages.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { javaAdmin, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const settings = {
  ...STEADY_LEADER,
  enablePropertyFilter: 'true',
  traceTopicEnable: 'true',
  enableLmq: 'true',
  enableMultiDispatch: 'true',
}
const cluster = useCluster({ nodes: 3, settings })
const newest = useDriver(
  cluster,
  patient((home) => javaClient('5.4.0', home)),
)
const older = useDriver(
  cluster,
  patient((home) => javaClient('4.9.4', home)),
)
const admin = useDriver(cluster, javaAdmin)

async function newTopic(): Promise<string> {
  const topic = newName('JavaFeature')
  await cluster().createTopic(topic, QUEUES)
  return topic
}

/** Sends `count` requests, one after the other, and resolves with their replies. */
async function askFor(
  driver: ClientDriver,
  topic: string,
  count: number,
  mode: string,
): Promise<Delivery[]> {
  const prefix = newName('question')
  await driver.call('ask', { topic, prefix, count, mode })
  return driver.deliveries.filter(({ member }) => member === prefix)
}

function assertReplies(replies: readonly Delivery[], count: number): void {
  assert.equal(replies.length, count)
  assert.equal(byKey(replies).size, count)
  for (const { key, body, topic } of replies) {
    assert.deepEqual([body, topic], [`re:${key}`, `${CLUSTER_NAME}_REPLY_TOPIC`])
  }
}

async function storedReplies(): Promise<number> {
  const ext = { topic: `${CLUSTER_NAME}_REPLY_TOPIC`, queueId: '0' }
  const address = cluster().addressOf(await cluster().leader())
  return Number((await ask(address, { code: RequestCode.GET_MAX_OFFSET, ext })).ext.offset)
}

// Without a selector, 4.9.4 returns the request itself as soon as it is sent.
for (const [name, driver, mode] of [
  ['5.4.0', newest, 'sync'],
  ['4.9.4', older, 'selector'],
] as const) {
  test(`Java ${name}: each request gets its own reply, and the replies are stored`, {
    skip,
  }, async () => {
    const topic = await newTopic()
    const group = newName('repliers')
    const before = await storedReplies()
    await driver().call('serve', { topic, group })
    assertReplies(await askFor(driver(), topic, 20, mode), 20)
    assertReplies(await askFor(driver(), topic, 20, 'async'), 20)
    const requests = driver().deliveries.filter(({ member }) => member === group)
    assert.equal(byKey(requests).size, 40)
    assert.ok((await storedReplies()) - before >= 40)
  })
}

test('whoever replies to a client that is gone is told so', { skip }, async () => {
  await assert.rejects(
    newest().call('reply', { cluster: CLUSTER_NAME, to: 'nobody' }),
    /CODE: 1 {2}DESC: push reply message fail, channel of <nobody> not found/,
  )
})

/** A group that chooses messages by an SQL92 condition. */
function filtering(driver: ClientDriver, topic: string, sql: string): ConsumerGroup {
  const join = { sql: encodeURIComponent(sql) }
  return new ConsumerGroup(cluster(), driver, {
    topic,
    group: newName('filtering'),
    queues: QUEUES,
    join,
  })
}

for (const [name, driver] of [
  ['5.4.0', newest],
  ['4.9.4', older],
] as const) {
  test(`Java ${name}: a condition on properties chooses the messages`, { skip }, async () => {
    const topic = await newTopic()
    const some = filtering(
      driver(),
      topic,
      "number BETWEEN 10 AND 19 OR TAGS = 'C' AND number > 90",
    )
    const late = filtering(driver(), topic, 'number >= 100')
    await some.join('m1')
    const values = { topic, tags: 'A,B,C', numbered: true }
    const sent = await produce(driver(), { ...values, count: 100 })
    const numberOf = (key: string): number => Number(key.split('-').at(-1))
    const wanted = sent.filter(({ key }) => {
      const number = numberOf(key)
      return (number >= 10 && number <= 19) || (number > 90 && number % 3 === 2)
    })
    assert.equal(wanted.length, 13)
    await some.got(wanted)
    // Nothing passes its condition yet, but it continues behind what it has looked at.
    await late.join('m1')
    await late.committed()
    assert.deepEqual(late.deliveries, [])
    const others = await produce(driver(), { ...values, first: 100, count: 5 })
    await late.got(others)
    const alsoWanted = others.filter(({ key }) => numberOf(key) % 3 === 2)
    await some.got(alsoWanted)
    await Promise.all([some.leaveAll(), late.leaveAll()])
    assertExactlyOnce(late.deliveries, others)
    assertExactlyOnce(some.deliveries, [...wanted, ...alsoWanted])
  })
}

test('a consumer with a wrong condition is told where the mistake is', { skip }, async () => {
  const topic = await newTopic()
  const joining = filtering(newest(), topic, 'number > > 5').join('m1')
  await assert.rejects(joining, /MQClientException: CODE: 23 {2}DESC: .*>/)
})

test('queryMsgTraceById of both mqadmins finds who sent and who consumed a message', {
  skip,
}, async () => {
  const topic = await newTopic()
  const producers = newName('traced-producers')
  const group = newName('traced-group')
  const members = new ConsumerGroup(cluster(), newest(), {
    topic,
    group,
    queues: QUEUES,
    join: { trace: true },
  })
  await members.join('m1')
  const [sent] = await produce(newest(), { topic, group: producers, trace: true })
  assert.ok(sent)
  await members.got([sent])
  const words = ['queryMsgTraceById', '-i', sent.messageId, '-n', cluster().nameServer]
  const trace = await eventually(
    async () => {
      const { output } = await admin().say('admin', words)
      return /^Sub /m.test(String(output)) && /^Pub /m.test(String(output)) ? output : undefined
    },
    { what: 'the traces of producer and consumer' },
  )
  assert.match(String(trace), new RegExp(`^Pub +${producers} .* success`, 'm'))
  assert.match(String(trace), new RegExp(`^Sub +${group} .* success`, 'm'))
  const own = await runMqadmin([...words, '--json'])
  const found = JSON.parse(own.stdout) as { type: string; group: string; success?: boolean }[]
  assert.deepEqual(found.map(({ type, group, success }) => [type, group, success]).sort(), [
    ['Pub', producers, true],
    ['SubAfter', group, true],
    ['SubBefore', group, undefined],
  ])
  await members.leaveAll()
})

test('updateStaticTopic of RocketMQ creates a topic and adds queues to it', { skip }, async () => {
  const topic = newName('Static')
  for (const queues of ['3', '5']) {
    const words = ['updateStaticTopic', '-t', topic, '-qn', queues, '-c', CLUSTER_NAME]
    const { output } = await admin().say('admin', [...words, '-n', cluster().nameServer])
    assert.match(String(output), /new mapping data/)
  }
  const address = cluster().addressOf(await cluster().leader())
  const { body } = await ask(address, { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic } })
  assert.match(body.toString(), /"writeQueueNums":5.*"totalQueues":5/)
  const sent = await produce(newest(), { topic, count: 20 })
  const before = newest().deliveries.length
  await newest().call('pull', { topic, group: newName('static') })
  assertExactlyOnce(newest().deliveries.slice(before), sent)
})

test('light queues show the messages that name them, in order, though the leader is killed', {
  skip,
}, async () => {
  const topic = await newTopic()
  const [some, all] = [newName('%LMQ%some'), newName('%LMQ%all')]
  const keysOf = (messages: readonly { key: string }[]) => messages.map(({ key }) => key).sort()
  const early = await produce(newest(), { topic, count: 30, light: `${some},${all}` })
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  const late = await produce(older(), { topic, count: 30, light: all })
  await produce(older(), { topic, count: 5 })
  const before = newest().deliveries.length
  await newest().call('pull', { topic, light: all, group: newName('light') })
  await newest().call('pull', { topic, light: some, group: newName('light') })
  const pulled = newest().deliveries.slice(before)
  assert.equal(pulled.length, 90)
  assert.deepEqual(keysOf(pulled.slice(0, 30)), keysOf(early))
  assert.deepEqual(keysOf(pulled.slice(30, 60)), keysOf(late))
  assert.deepEqual(keysOf(pulled.slice(60)), keysOf(early))
  await cluster().restart(leader)
})

test('requests get their replies again after the leader was killed', { skip }, async () => {
  const topic = await newTopic()
  await newest().call('serve', { topic, group: newName('repliers') })
  assertReplies(await askFor(newest(), topic, 5, 'sync'), 5)
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  assertReplies(await askFor(newest(), topic, 5, 'sync'), 5)
  await cluster().restart(leader)
})
