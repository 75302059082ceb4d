/** The shop's tests. They share a broker, and pass days and retries without waiting for them. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { after, type TestContext, test } from 'node:test'
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node'
import { startBroker } from 'ringledger/broker'
import { declarations } from './declarations.ts'
import { DAY_MS, startShop } from './shop.ts'

const spans = new InMemorySpanExporter()
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] }).register()

const broker = await startBroker(declarations)
after(() => broker.close())

/** Three processes on one database. `statuses`: the provider's first responses. By default, no report is due for a year. */
async function start(
  t: TestContext,
  statuses: number[] = [],
  reportEveryMs = Date.now() + 365 * DAY_MS,
) {
  await broker.reset()
  spans.reset()
  const database = new DatabaseSync(':memory:')
  const client = await broker.connect({ onError() {} })
  const mails: string[] = []
  const provider = async ({ subject }: { subject: string }) => {
    const status = statuses.shift() ?? 200
    mails.push(`${subject} ${status}`)
    return status
  }
  const options = { client, database, provider, reportEveryMs }
  const shops = await Promise.all([1, 2, 3].map(() => startShop(options)))
  t.after(() => Promise.all(shops.map((shop) => shop.close())))
  const settle = async (afterMs = 0) => {
    await Promise.all(shops.map((shop) => shop.relay()))
    for (const group of ['shop-billing', 'shop-search']) await broker.waitUntilConsumed(group)
    if (afterMs > 0) await broker.advanceTime(afterMs)
    await broker.waitUntilConsumed('shop-reporter')
    await broker.waitUntilConsumed('shop-mailer', { retries: 'advance' })
  }
  return { shop: shops[0], shops, client, database, mails, settle }
}

test('only an unpaid order gets a reminder, after 14 days', async (t) => {
  const { shop, mails, settle } = await start(t)
  shop.record('1', 'placed', 'ann@example.com')
  shop.record('2', 'placed', 'bob@example.com')
  shop.record('1', 'paid', 'ann@example.com')
  await settle(13 * DAY_MS)
  assert.deepEqual(mails, [])
  await settle(DAY_MS)
  assert.deepEqual(mails, ['reminder-2 200'])
  shop.record('2', 'paid', 'bob@example.com')
  await settle()
  assert.deepEqual(mails, ['reminder-2 200', 'thanks-2 200'])
})

test('three relays send an event once, and none of a transaction that failed', async (t) => {
  const { shop, settle } = await start(t)
  shop.record('1', 'placed', 'ann@example.com')
  assert.throws(() => shop.record('1', 'placed', 'ann@example.com'), /UNIQUE/)
  await settle()
  assert.equal((await broker.messages('shop-orders')).length, 1)
})

test('three processes send one report a day', async (t) => {
  const { mails, settle } = await start(t, [], DAY_MS)
  // No clock changes, so each report is a day further from the real time than the last.
  for (const days of [1, 2, 3]) await settle(days * DAY_MS)
  assert.ok(mails.length >= 3)
  assert.equal((await broker.messages('shop-reports', { state: 'stored' })).length, mails.length)
  const times = mails.map((mail) => Date.parse(mail.slice('report-'.length, -4))).sort()
  assert.deepEqual(
    times,
    times.map((_, day) => times[0] + day * DAY_MS),
  )
})

test('a throttled mail uses no attempt, and a failed one can be resent', async (t) => {
  const { shop, client, mails, settle } = await start(t, [429, 429, 429, 500, 500, 500, 400])
  const failed = () => Array.fromAsync(client.group('shop-mailer').deadLetters())
  shop.record('1', 'placed', 'ann@example.com')
  await settle(14 * DAY_MS)
  for (const [reason, calls] of [
    ['status 500, given up', 6],
    ['no such mailbox', 7],
  ]) {
    const [letter] = await failed()
    assert.deepEqual([letter.reason, mails.length], [reason, calls])
    await letter.resend()
    await settle()
  }
  assert.deepEqual([mails.at(-1), await failed()], ['reminder-1 200', []])
})

test('paused billing has a lag, and the search index can be rebuilt', async (t) => {
  const { shop, shops, client, database, settle } = await start(t)
  for (const { billing } of shops) billing.pause()
  shop.record('1', 'placed', 'ann@example.com')
  await shop.relay()
  assert.equal(await client.group('shop-billing').lag(), 1)
  for (const { billing } of shops) billing.resume()
  await settle()
  database.exec('DELETE FROM search')
  await client.group('shop-search').seek('shop-orders', new Date(0))
  await settle()
  assert.equal(database.prepare('SELECT email FROM search').get()?.email, 'ann@example.com')
})

test('a trace leads from an order to its reminder', async (t) => {
  const { shop, settle } = await start(t)
  shop.record('1', 'placed', 'ann@example.com')
  await settle(14 * DAY_MS)
  const finished = spans.getFinishedSpans()
  const billed = finished.find(({ name }) => name === 'bill')?.spanContext().traceId
  const own = finished.filter((span) => span.spanContext().traceId === billed)
  assert.deepEqual(own.map(({ name }) => name).sort(), [
    'bill',
    'process shop-mails',
    'send shop-mails',
    'send shop-orders',
  ])
})
