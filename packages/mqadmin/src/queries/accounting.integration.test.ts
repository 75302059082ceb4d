import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, jsonBody, ResponseCode } from '@ringledger/protocol'
import { captured, FakeCluster } from '../cluster-fake.ts'
import * as findings from '../doctor/applications/accounting-findings.ts'
import { accountsAt } from './accounting.ts'

const HOUR_MS = 3_600_000
const ORDERS = {
  ...{ topic: 'orders', waiting: 5, expired: 7, newlyExpired: 2, skipped: 0 },
  stranded: [{ reason: 'QUEUE_NOT_READABLE', messages: 30, readQueueNums: 6 }],
  ...{ isUpperBound: true, isSubscribed: true },
  expiry: { leftMs: 3 * HOUR_MS, retentionMs: 72 * HOUR_MS },
}
const DROPPED = { ...ORDERS, topic: 'dropped', isSubscribed: false }
const responds = (body) => () => ({ code: 0, body: jsonBody(body) })
const done = () => ({ code: 0 })

/** `billing` reads `orders`, of which each purge skips 35 messages. */
async function started(t) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const columns = ['group', 'waiting', 'stranded', 'skipped', 'backlog', 'upperBoundTopics']
  let skipped = 100
  const broker = await cluster.addBroker(
    'a',
    0,
    ['orders', '%RETRY%billing'],
    [
      [Code.GET_MESSAGE_ACCOUNTING, responds({ topics: [ORDERS, DROPPED] })],
      [Code.GET_CONSUME_STATS, responds({ offsetTable: {} })],
      [Code.GET_CONSUMER_CONNECTION_LIST, () => ({ code: ResponseCode.CONSUMER_NOT_ONLINE })],
      [
        Code.GET_CONSUMER_GROUP_SUMMARIES,
        () => responds({ columns, rows: [['billing', 6, 30, skipped, 35, 0]] })(),
      ],
      [
        Code.PURGE_TOPIC,
        () => {
          skipped += 35
          return responds({ count: 60 })()
        },
      ],
      [Code.GET_TOPIC_STATS_INFO, responds({ offsetTable: {} })],
      [
        Code.INVOKE_BROKER_TO_RESET_OFFSET,
        () => ({ ...captured('resetOffset'), ext: { skipped: '5' } }),
      ],
      [
        Code.CLONE_GROUP_OFFSET,
        ({ ext }) => ({
          code: 0,
          ext: { copied: ext.srcGroup === 'old' ? '8' : '0', skipped: '4', isUpperBound: 'true' },
        }),
      ],
      [Code.DELETE_TOPIC_IN_BROKER, done],
      [Code.DELETE_SUBSCRIPTIONGROUP, done],
    ],
  )
  return { cluster, broker }
}

test('consumerProgress shows the missed messages, the time left and the remedy', async (t) => {
  const { cluster, broker } = await started(t)
  const { out } = await cluster.run('consumerProgress', '-g', 'billing')
  assert.match(out, /^Oldest message expires +in 3 hours$/m)
  assert.match(out, /^orders\s+a\s+up to 5\s+up to 30\s+up to 7\s+0$/m)
  assert.ok(
    out.includes(`To deliver them: mqadmin updateTopic -b ${broker.address} -t orders -r 6`),
  )
  assert.doesNotMatch(out, /^dropped/m)
  assert.match(out, /no running consumer subscribes to:\n +up to 37 unconsumed messages of dropped/)
  const list = await cluster.run('consumerProgress', '--groups', 'billing')
  assert.match(list.out, /Stranded\s+Expired\s+Skipped\n.*up to 30\s+up to 7\s+0$/m)
})

test('resets, purges and deletions say how many unconsumed messages they skip', async (t) => {
  const { cluster, broker } = await started(t)
  const lastLine = async (command: string) => {
    const { out, err } = await cluster.run(...command.split(' '))
    return (err + out).trimEnd().split('\n').at(-1)
  }
  const { out } = await cluster.run(...'cloneGroupOffset -s absent -d billing -t orders'.split(' '))
  assert.match(out, /^copied nothing: absent has no offsets in orders /)
  const skipped = 'skipped unconsumed messages'
  for (const [command, line] of Object.entries({
    'skipAccumulatedMessage -g billing -t orders': `${skipped} of orders: 5 for billing`,
    'cloneGroupOffset -s old -d billing -t orders': `${skipped} of orders: up to 4 for billing`,
    'purgeTopic -t orders': 'this would skip unconsumed messages of orders: 35 for billing',
    'purgeTopic -t orders --yes': `${skipped} of orders: 35 for billing`,
    'deleteSubGroup -c RaftCluster -g billing -r true': `${skipped}: up to 35 for billing`,
    'deleteTopic -c RaftCluster -t orders': `${skipped} of orders: 36 for billing`,
  })) {
    assert.equal(await lastLine(command), line)
  }
  assert.match(await lastLine('deleteSubGroup -c RaftCluster -g billing'), /^deleted the consumer/)
  broker.handlers.set(Code.GET_CONSUMER_GROUP_SUMMARIES, () => ({
    code: ResponseCode.NO_PERMISSION,
  }))
  const denied = await cluster.run(...'deleteTopic -c RaftCluster -t orders'.split(' '))
  assert.match(denied.out, /^deleted the topic.*cannot be counted: .*NO_PERMISSION/s)
})

test('doctor names the consumer group, the topic, the number and the time left', async () => {
  const admin = { invokeBroker: async () => responds({ topics: [ORDERS] })() }
  const [account] = await accountsAt(admin, { broker: 'a', address: 'h:1' }, 'billing')
  const facts = {
    ...{ nameServers: [], known: new Map(), nodes: [] },
    accounts: [{ ...account, group: 'billing' }],
    missed: [{ broker: 'a', group: 'billing', expired: 7, skipped: 0, isUpperBound: false }],
  }
  const [stranded] = findings.findStrandedMessages(facts)
  assert.match(stranded.problem, /^billing cannot receive up to 30 messages of orders on a: /)
  assert.equal(stranded.advice, 'to deliver them: mqadmin updateTopic -b h:1 -t orders -r 6')
  assert.match(findings.findExpiredMessages(facts)[0].problem, /^up to 2 messages of orders on a/)
  assert.match(findings.findExpiringMessages(facts)[0].problem, /expires in 3 hours$/)
  assert.match(findings.missedHint(facts), /^hint: .* billing on a \(7 expired, 0 skipped\)$/m)
  const expiry = { leftMs: 18 * HOUR_MS, retentionMs: 72 * HOUR_MS }
  const resumed = { ...facts, accounts: [{ ...facts.accounts[0], newlyExpired: 0, expiry }] }
  assert.deepEqual(findings.findExpiredMessages(resumed), [])
  assert.deepEqual(findings.findExpiringMessages(resumed), [])
})

test('totals, lists, changes and failures name a broker group that is down', async (t) => {
  const { cluster, broker } = await started(t)
  assert.equal((await cluster.run('consumerProgress', '-g', 'billing')).err, '')
  await cluster.unregister('b', (await cluster.addBroker('b', 0, ['orders'])).address)
  for (const line of [
    ...['consumerProgress -g billing', 'consumerProgress', 'topicStatus -t orders', 'statsAll'],
    ...['topicList', 'quotas', 'queryMsgByKey -t orders -k key', 'listUser -c RaftCluster'],
    'skipAccumulatedMessage -g billing -t orders',
  ]) {
    const { err } = await cluster.run(...line.split(' '))
    assert.match(err, /^warning: the broker group b is down, and is not included$/m, line)
  }
  const progress = await cluster.json('consumerProgress', '-g', 'billing')
  assert.deepEqual(progress.missingBrokerGroups, ['b'])
  assert.equal((await cluster.run('deleteSubGroup', '-g', 'billing', '-b', broker.address)).err, '')
  await cluster.run('forgetBroker', '-b', 'b')
  assert.equal((await cluster.run('consumerProgress', '-g', 'billing')).err, '')
})

test('a clone says how many messages stay behind', async (t) => {
  const { cluster, broker } = await started(t)
  for (const [ext, text] of [
    [{ popRetries: '5' }, /new does not get 5 messages that old has in flight or in retry/],
    [{ popRetries: '5', pullRetries: '2' }, /does not get up to 7 messages/],
    [{ isCounted: 'false' }, /still counting the retries of old/],
  ]) {
    broker.handlers.set(Code.CLONE_GROUP_OFFSET, () => ({ code: 0, ext }))
    const { out } = await cluster.run(...'cloneGroupOffset -s old -d new -t orders'.split(' '))
    assert.match(out, text)
  }
})

test('deleteGroupOffset changes nothing without --yes, or while a broker group runs Apache RocketMQ', async (t) => {
  const { cluster, broker } = await started(t)
  const ext = { hadOffsets: 'true', skipped: '3' }
  broker.handlers.set(Code.DELETE_CONSUMER_OFFSETS, () => ({ code: 0, ext }))
  const command = 'deleteGroupOffset -g billing -t orders'.split(' ')
  assert.match(
    (await cluster.run(...command)).out,
    /confirm with --yes.*would skip.*3 for billing/s,
  )
  await cluster.addBroker('older', 0, ['orders'])
  assert.match((await cluster.run(...command, '--yes')).err, /RingLedger, so nothing was/)
  const asked = broker.asked(Code.DELETE_CONSUMER_OFFSETS)
  assert.deepEqual(
    asked.map(({ dryRun }) => dryRun),
    ['true', 'true'],
  )
})
