/** The messaging client on RingLedger: the common suite, and what only this broker has. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { RetryAfter } from '@ringledger/messaging'
import { type Broker, startBroker } from '../../packages/cli/src/dev/index.ts'
import { operationsSuite } from './operations.ts'
import { range, Site, take, USER_SETTINGS } from './site.ts'
import { messagingSuite, renewals } from './suite.ts'

const site = new Site()
const KEY_ORDER = { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } }
let broker: Broker

before(async () => {
  const checks = {
    transactionCheckInterval: 500,
    transactionTimeOut: 500,
    transactionCheckMax: 500,
  }
  broker = await startBroker({
    topics: { early: { queues: 3 } },
    groups: { early: { order: 'key' } },
    settings: { ...USER_SETTINGS, ...site.tlsSettings, ...checks },
  })
  site.nameServer = broker.nameServer
  site.broker = broker.endpoint
  await site.createShop()
})
after(() => broker.close())

describe('on RingLedger', { concurrency: true }, () => {
  messagingSuite(site)
  operationsSuite(site)
  renewals(site, 'in key order', KEY_ORDER)

  test('an ordered consumer takes nothing from an unordered consumer group', async (t) => {
    const group = await site.create()
    const topic = (await site.connect(t)).client.topic(group, { valueEncoding: 'json' })
    await topic.send(1)
    const consumer = topic.consume({ group, order: 'key' }, assert.fail)
    const expected = {
      code: 'BAD_CONFIG',
      message: /group shop\d+ .* declare it with order: 'key'/,
    }
    await Promise.all([consumer.ready, consumer.closed].map((one) => assert.rejects(one, expected)))
    assert.equal((await take(topic, { group }, 1))[0].attempt, 1)
  })

  test('a consumer that starts at the end gets all that is sent once it is ready', async (t) => {
    const name = await site.create()
    const topic = (await site.connect(t)).client.topic(name, { valueEncoding: 'json' })
    const consumer = topic.receive({ group: `${name}-new`, from: 'last' })
    await consumer.ready
    await Promise.all(range(8).map((n) => topic.send(n, { orderKey: `${n}` })))
    const seen = []
    for await (const { value, ack } of consumer) {
      await ack()
      if (seen.push(value) === 8) break
    }
    assert.deepEqual(seen.sort(), range(8))
  })

  test('startBroker has made its declarations, also with users and TLS', async (t) => {
    const { client } = await site.connect(t, { credentials: await site.createOwner('early') })
    await assert.rejects(client.declare({ topics: { early: { queues: 8 } } }), /it has 3 queues/)
    await client.topic('early').consume({ group: 'early', order: 'key' }, assert.fail).ready
  })

  test('store.once drops a repeated id, also within a batch', async (t) => {
    const group = await site.create({ attributes: '+store.once=true' })
    const topic = (await site.connect(t)).client.topic(group, { valueEncoding: 'json' })
    const send = () => Promise.all(range(5).map((n) => topic.send(n, { id: `row-${n}` })))
    assert.deepEqual(await send(), await send())
    const numbers = [...range(300), 7, 299]
    const relay = (rows) =>
      Promise.all(rows.map((n) => topic.send(n, { id: `${n}`, orderKey: 'a' })))
    const [{ queueOffset: first }] = await relay(range(100))
    const offsets = (await relay(numbers.slice(50))).map(({ queueOffset }) => queueOffset - first)
    assert.deepEqual(offsets, numbers.slice(50))
  })

  test('a priority chooses the queue, also between other messages', async (t) => {
    const group = await site.create({ attributes: '+message.type=PRIORITY' })
    const topic = (await site.connect(t)).client.topic(group, { valueEncoding: 'json' })
    const receipts = await Promise.all(range(8).map((n) => topic.send(n, { priority: n % 4 })))
    assert.deepEqual(
      receipts.map(({ queueId }) => queueId),
      [0, 1, 2, 3, 0, 1, 2, 3],
    )
  })

  test('in key order a stuck key blocks no other, however far behind it they are', async (t) => {
    const group = await site.create({ queues: 1, group: KEY_ORDER })
    const { client, errors } = await site.connect(t)
    const topic = client.topic(group, { valueEncoding: 'json' })
    await topic.sendAll(range(1_110), (n) => ({ orderKey: n < 1_100 ? 'stuck' : `key-${n % 2}` }))
    const seen = []
    for await (const { value, ack } of topic.receive({ group })) {
      if (value > 0) await ack()
      if (seen.push(value) === 11) break
    }
    assert.deepEqual(
      seen.filter((n) => n % 2 === 0),
      [0, 1_100, 1_102, 1_104, 1_106, 1_108],
    )
    assert.equal((await take(topic, { group }, 1))[0].value, 0)
    assert.deepEqual(
      errors.map(({ code }) => code),
      ['HANDLER_FAILED'],
    )
  })
})

// After the others, because it moves the broker's time.
for (const config of [{}, { consumeMessageOrderly: true }, KEY_ORDER]) {
  test(`a test advances the retries of a consumer with ${JSON.stringify(config)}`, async (t) => {
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [600_000] } }
    const group = await site.create({ group: { ...config, groupRetryPolicy, retryMaxTimes: 2 } })
    const topic = (await site.connect(t)).client.topic(group, { valueEncoding: 'json' })
    await topic.sendAll([1, 2], { orderKey: 'a' })
    const calls = []
    await topic.consume({ group }, ({ value, attempt, isLastAttempt }) => {
      if (value === 2) return
      if (calls.push(`${attempt} ${isLastAttempt}`) === 2) throw new RetryAfter(3_600_000)
      throw new Error('550 no such mailbox')
    }).ready
    await broker.waitUntilConsumed(group, { retries: 'ignore' })
    assert.deepEqual(calls, ['1 false'])
    await broker.waitUntilConsumed(group, { retries: 'advance' })
    assert.deepEqual(calls, ['1 false', '2 false', '2 false', '3 true'])
  })
}
