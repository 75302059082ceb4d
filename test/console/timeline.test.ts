/** Message timelines and lag in mqadmin and the console, with two broker groups and a failover. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { RemotingClient } from '@ringledger/network'
import { RequestCode, SystemTopic } from '@ringledger/protocol'
import {
  ackRequest,
  poppedIn,
  popRequest,
} from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { propertiesText } from '../../packages/broker/src/service/consuming/timeline/timeline-client-fake.ts'
import { runAdmin } from '../../packages/mqadmin/src/cluster-fake.ts'
import { Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { missingTools } from '../support/external-tools.ts'
import { startConsole } from './browser.ts'

const TOPIC = 'Orders'
const consumers = []
let first: Cluster
let second: Cluster

before(async () => {
  first = await Cluster.start({
    nodes: 3,
    settings: { ...STEADY_LEADER, traceTopicEnable: 'true' },
  })
  second = await Cluster.start({ nodes: 1, beside: { cluster: first, name: 'Second' } })
  for (const cluster of [first, second]) await cluster.createTopic(TOPIC, 1)
})

after(async () => {
  for (const consumer of consumers) await consumer.close()
  await second?.stop()
  await first?.stop()
})

async function at(cluster, request) {
  return ask(cluster.addressOf(await cluster.leader()), request)
}

function send(cluster, body, properties, fields = {}) {
  const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, ...fields }
  const request = { ext: { ...ext, i: propertiesText(properties) }, body: Buffer.from(body) }
  return at(cluster, { code: RequestCode.SEND_MESSAGE_V2, version: 493, ...request })
}

/** Clients send their heartbeats to every replica. */
async function subscribe(groupName, subString) {
  const subscriptionDataSet = [{ topic: TOPIC, subString }]
  const consumerDataSet = [{ groupName, consumeType: 'CONSUME_PASSIVELY', subscriptionDataSet }]
  const body = Buffer.from(JSON.stringify({ clientID: groupName, consumerDataSet }))
  for (const cluster of [first, second]) {
    for (const id of cluster.ids) {
      const consumer = new RemotingClient()
      consumers.push(consumer)
      await consumer.connect(cluster.addressOf(id))
      await consumer.request({ code: RequestCode.HEART_BEAT, body }, 60_000)
    }
  }
}

async function admin(...words) {
  const { code, out, err } = await runAdmin(words, { NAMESRV_ADDR: first.nameServer })
  assert.equal(code, 0, err)
  return words.includes('--json') ? JSON.parse(out) : out
}

async function statuses(...how) {
  const [{ timeline }] = await admin('messageTimeline', '-t', TOPIC, ...how, '--json')
  return Object.fromEntries(timeline.groups.map((one) => [one.group, one.reason ?? one.status]))
}

const ORDER = { UNIQ_KEY: 'ORDER1', KEYS: 'order-1', TAGS: 'paid' }
const FINISHED = { audit: 'CONSUMED', billing: 'DEAD_LETTERED', refunds: 'FILTERED' }

test('a message is followed through pops, a dead letter on another broker group and a failover', async () => {
  for (const group of ['audit', 'billing']) await subscribe(group, '*')
  await subscribe('refunds', 'refunded')
  const { msgId } = (await send(first, 'an order', ORDER)).ext
  const byKey = ['-k', 'order-1']
  assert.deepEqual(await statuses(...byKey), {
    audit: 'WAITING',
    billing: 'WAITING',
    refunds: 'FILTERED',
  })

  const pop = popRequest({ topic: TOPIC, consumerGroup: 'workers', invisibleTime: '3600000' })
  const [popped] = poppedIn(await at(first, pop), TOPIC)
  // An orderly consumer gives up by sending the message to its retry topic, on any broker group.
  const failed = { ...ORDER, RETRY_TOPIC: TOPIC }
  const letter = await send(second, 'an order', failed, { b: '%RETRY%billing', j: 3, l: 2 })
  for (const commitOffset of [0, 1]) {
    for (const consumerGroup of Object.keys(FINISHED)) {
      const ext = { consumerGroup, topic: TOPIC, queueId: 0, commitOffset }
      await at(first, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
    }
  }
  const trace = ['SubAfter', 'request', 'ORDER1', 5, true, 'order-1', 0, Date.now(), 'audit']
  await send(first, `${trace.join('\u0001')}\u0002`, { KEYS: 'ORDER1' }, { b: SystemTopic.TRACE })
  const expected = { ...FINISHED, workers: 'IN_FLIGHT' }
  for (const how of [byKey, ['-i', 'ORDER1'], ['-i', msgId], ['-i', letter.ext.msgId]]) {
    assert.deepEqual(await statuses(...how), expected, how.join(' '))
  }
  const { readers } = await admin('queryMsgById', '-t', TOPIC, '-i', msgId, '--json')
  const states = ['CONSUMED', 'DEAD_LETTERED', 'CONSUMED_BUT_FILTERED', 'NOT_CONSUME_YET']
  assert.deepEqual(
    readers.map(({ state }) => state),
    states,
  )
  const text = await admin('messageTimeline', '-t', TOPIC, ...byKey)
  assert.match(text, /\nworkers +IN_FLIGHT +1 +delivered, not acknowledged yet, invisible until \d/)
  assert.match(text, / audit +trace: SubAfter .* success, 5 ms\n/)
  const progress = await admin('consumerProgress', '-g', 'workers', '-c', 'TestCluster', '--json')
  const { inflight } = progress.queues.find(({ topic }) => topic === TOPIC)
  assert.deepEqual([progress.diffTotal, inflight], [1, 1], JSON.stringify(progress))

  const leader = await first.leader()
  const follower = first.addressOf(first.ids.find((id) => id !== leader))
  const ext = {
    topic: TOPIC,
    offsetMsgId: msgId,
    bodyCrc: popped.message.bodyCrc,
    uniqueKey: 'ORDER1',
  }
  const forwarded = await ask(follower, { code: RequestCode.QUERY_MESSAGE_TIMELINE, ext })
  assert.match(String(forwarded.body), /"IN_FLIGHT"/)
  await first.kill(leader, 'SIGKILL')
  await first.whole()
  await at(first, ackRequest(popped, 'workers'))
  assert.deepEqual(await statuses(...byKey), { ...FINISHED, workers: 'ACKNOWLEDGED' })
  const again = await admin('queryMsgById', '-t', TOPIC, '-i', msgId, '--json')
  assert.equal(again.messageId, 'ORDER1', 'although the replica in its id is down')
})

test('a pending timer message is found by its key and by its id', async () => {
  await send(second, 'a reminder', { UNIQ_KEY: 'TIMER1', KEYS: 'order-2', TIMER_DELAY_SEC: '3600' })
  const [found, ...others] = await admin('queryMsgByKey', '-t', TOPIC, '-k', 'order-2', '--json')
  assert.deepEqual([found.heldAs, found.body, others], ['TIMER', 'a reminder', []])
  const text = await admin('queryMsgByUniqueKey', '-t', TOPIC, '-i', 'TIMER1')
  assert.match(text, /\nStatus +TIMER_PENDING: waiting for its delivery time, due \d/)
})

test('the console shows both timelines', { skip: missingTools('chromium') }, async (t) => {
  const running = await startConsole(first.nameServer)
  t.after(() => running.close())
  const page = await running.browser.newPage()
  const timeline = page.getByRole('region', { name: 'Timeline' })
  const show = async (key) => {
    await page.goto(`${running.url}/#/messages?topic=${TOPIC}&by=key&value=${key}`)
    await page
      .getByRole('row')
      .filter({ hasText: key })
      .getByRole('button', { name: 'Show' })
      .click()
  }
  await show('order-1')
  await timeline.getByRole('row', { name: /^billing moved to the dead-letter queue/ }).waitFor()
  await timeline.getByRole('row', { name: /^workers acknowledged 1/ }).waitFor()
  await timeline.getByText('client trace: SubAfter').waitFor()
  await show('order-2')
  await timeline.getByText('waiting for its delivery time').waitFor()
})

test('without one of the broker groups, a committed offset does not prove consumption', async () => {
  await second.kill('n0', 'SIGKILL')
  await eventually(
    async () => {
      const { out } = await runAdmin(['topicRoute', '-t', TOPIC], {
        NAMESRV_ADDR: first.nameServer,
      })
      return out.includes('Second') ? undefined : true
    },
    { what: 'the route without the second broker group' },
  )
  const { audit, billing, workers } = await statuses('-k', 'order-1')
  assert.deepEqual(
    [audit, billing, workers],
    ['BROKER_UNAVAILABLE', 'BROKER_UNAVAILABLE', 'ACKNOWLEDGED'],
  )
})
