/** Declarations, cancellations and the operations of a consumer group, on RingLedger with users. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Unrecoverable } from '@ringledger/messaging'
import { defaultSubscriptionGroupConfig, parseJsonBody, RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { range, type Site, take } from './site.ts'

const JSON_VALUES = { valueEncoding: 'json' } as const
const inDays = (days: number) => new Date(Date.now() + days * 86_400_000)
const values = (messages) => messages.map(({ value }) => value).sort()

export function operationsSuite(site: Site): void {
  for (const add of [declarations, scheduling, groups]) add(site)
}

/** A client whose user has exactly what the guide lists for all operations on one name. */
async function open(t, site: Site, name: string) {
  const { client } = await site.connect(t, { credentials: await site.createOwner(name) })
  return { client, topic: client.topic(name, JSON_VALUES), group: client.group(name) }
}

export function lagBecomes(group, expected: number, topic?: string) {
  const look = async () => (await group.lag(topic)) === expected || undefined
  return eventually(look, { what: `a lag of ${expected}` })
}

function declarations(site: Site): void {
  const stored = async (code: number, ext: Record<string, string>) =>
    parseJsonBody((await site.admin(code, ext)).body)

  test('a declaration creates, changes only what it names, and needs no write twice', async (t) => {
    const name = 'declared'
    const { client } = await open(t, site, name)
    const attributes = { 'retention.time': '12h' }
    const declarations = {
      topics: { [name]: { queues: 2, deduplicate: true, attributes } },
      groups: { [name]: { order: 'key', retries: 3, retryDelaysMs: [5, 50] } },
    }
    await Promise.all(range(4).map(() => client.declare(declarations)))
    await client.declare({ topics: { [name]: {} }, groups: { [name]: { retries: 7 } } })
    assert.partialDeepStrictEqual(await stored(RequestCode.GET_TOPIC_CONFIG, { topic: name }), {
      readQueueNums: 2,
      writeQueueNums: 2,
      attributes: { ...attributes, 'store.once': 'true' },
    })
    const config = await stored(RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, { group: name })
    assert.partialDeepStrictEqual(config, {
      consumeMessageOrderly: true,
      retryMaxTimes: 7,
      groupRetryPolicy: { customizedRetryPolicy: { next: [5, 50] } },
      attributes: { 'order.level': 'key' },
    })
    await assert.rejects(client.declare({ topics: { [name]: { queues: 3 } } }), {
      code: 'BAD_CONFIG',
      message: /declaring the topic declared failed: it has 2 queues .* would move its keys/,
    })
    const allowed = { [`Topic:${name}`]: ['Get'], [`Group:${name}`]: ['Sub'] }
    const credentials = await site.createUser('reader', allowed)
    const reader = (await site.connect(t, { credentials })).client
    await assert.rejects(reader.declare(declarations), { code: 'NO_PERMISSION' })
    await client.declare(declarations)
    await reader.declare(declarations)
  })

  test('invalid declarations are rejected before any takes effect', async (t) => {
    const { client, topic } = await open(t, site, 'invalid')
    for (const [wrong, message] of [
      [{ groups: ['a'] }, /must be objects/],
      [{ groups: { 'a b': {} } }, /the name/],
      [{ groups: { a: { ordered: true } } }, /unknown option ordered/],
      [{ groups: { a: { order: true } } }, /order must be/],
      [{ groups: { a: { retries: 1.5 } } }, /retries must be an integer/],
      [{ groups: { a: { retryDelaysMs: [] } } }, /length of retryDelaysMs/],
      [{ groups: { a: { retryDelaysMs: [1e12] } } }, /a retry delay must be/],
      [{ groups: { a: { attributes: { a: 'b,+c=d' } } } }, /without commas/],
    ]) {
      const declared = client.declare({ topics: { invalid: {} }, ...wrong })
      await assert.rejects(declared, { code: 'BAD_REQUEST', message })
    }
    await assert.rejects(topic.send(1), { code: 'NOT_FOUND' })
  })

  test('a consumer requires the declared order without being told', async (t) => {
    const group = 'reordered'
    const { client, topic } = await open(t, site, group)
    await client.declare({ topics: { [group]: {} }, groups: { [group]: { order: 'queue' } } })
    const unordered = defaultSubscriptionGroupConfig(group)
    await site.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, unordered)
    await assert.rejects(topic.consume({ group }, assert.fail).closed, { code: 'BAD_CONFIG' })
  })
}

function scheduling(site: Site): void {
  test('a producer cancels by id, learns the truth, and can use the id again', async (t) => {
    const group = await site.create({ attributes: '+store.once=true' })
    const { client } = await site.connect(t, { credentials: await site.createWorker(group) })
    const topic = client.topic(group, JSON_VALUES)
    assert.equal(await topic.cancel('a'), 'not-found')
    await topic.send('next year', { id: 'a', deliverAt: inDays(366) })
    const { id } = await topic.send('tomorrow', { delayMs: 86_400_000 })
    const outcomes = await Promise.all(['a', 'a', id].map((one) => topic.cancel(one)))
    assert.deepEqual(outcomes, ['cancelled', 'cancelled', 'cancelled'])
    const deliverAt = new Date(Date.now() + 200)
    await topic.send('soon', { id: 'a', deliverAt })
    assert.deepEqual(values(await take(topic, { group }, 1)), ['soon'])
    assert.ok(new Date() >= deliverAt)
    assert.equal(await topic.cancel('a'), 'delivered')
    await assert.rejects(topic.send(1, { deliverAt: inDays(401) }), { code: 'BAD_REQUEST' })
    for (const wrong of [Date.now(), new Date(Number.NaN)]) {
      await assert.rejects(topic.send(1, { deliverAt: wrong }), /deliverAt must be a valid Date/)
    }
    await assert.rejects(topic.send(1, { deliverAt, orderKey: 'a' }), /only one of/)
    await assert.rejects(topic.cancel(''), { code: 'BAD_REQUEST' })
    await assert.rejects(client.topic('nowhere').cancel('a'), { code: 'NOT_FOUND' })
    const foreign = client.topic(await site.create())
    await assert.rejects(foreign.cancel('a'), { code: 'NO_PERMISSION' })
  })
}

function groups(site: Site): void {
  test('the lag counts what is ready, in flight and in retry', async (t) => {
    const name = 'lagging'
    const { client, topic, group } = await open(t, site, name)
    await assert.rejects(group.lag(), { code: 'NOT_FOUND' })
    await client.declare({ topics: { [name]: {} }, groups: { [name]: { retryDelaysMs: [6e5] } } })
    await topic.sendAll(range(3))
    assert.equal(await group.lag(name), 3)
    const consumer = topic.consume({ group: name }, ({ value }) => {
      if (value === 0) throw new Error('later')
      if (value === 1) return new Promise(() => {})
    })
    await lagBecomes(group, 2)
    await consumer.close({ timeoutMs: 0 })
    assert.equal(await group.lag(), 2)
  })

  test('seek starts a new consumer group at a time, and rewinds a running one', async (t) => {
    const name = 'seeking'
    const { client, topic, group } = await open(t, site, name)
    await client.declare({ topics: { [name]: {} } })
    await topic.send('old')
    const afterMs = Date.now()
    await eventually(async () => Date.now() > afterMs || undefined, { what: 'a later time' })
    await topic.send('new')
    await group.seek(name, new Date(afterMs + 1))
    const seen = []
    topic.consume({ group: name }, ({ value }) => seen.push(value))
    await lagBecomes(group, 0, name)
    assert.deepEqual(seen, ['new'])
    await group.seek(name, new Date(0))
    await lagBecomes(group, 0, name)
    assert.deepEqual(seen.sort(), ['new', 'new', 'old'])
    await assert.rejects(group.seek(name, 0), { code: 'BAD_REQUEST' })
  })

  for (const order of [undefined, 'key']) {
    test(`dead letters are listed, resent and discarded once, with the order ${order}`, async (t) => {
      const name = `failing-${order}`
      const { client, topic, group } = await open(t, site, name)
      await assert.rejects(Array.fromAsync(group.deadLetters()), { code: 'NOT_FOUND' })
      await client.declare({ topics: { [name]: {} }, groups: { [name]: { order } } })
      await topic.sendAll(range(300), (n) => ({ id: `job-${n}`, orderKey: `${n}`, tag: 'mail' }))
      const failing = topic.consume({ group: name }, ({ value }) => {
        throw new Unrecoverable(`no mailbox ${value}`)
      })
      await lagBecomes(group, 0, name)
      await failing.close()
      const letters = await Array.fromAsync(group.deadLetters())
      assert.equal(new Set(letters.map(({ id }) => id)).size, 300)
      const [first, second] = ['job-1', 'job-2'].map((id) => letters.find((one) => one.id === id))
      const expected = { topic: name, reason: 'no mailbox 1', tag: 'mail', orderKey: '1' }
      assert.partialDeepStrictEqual(first, { ...expected, value: Buffer.from('1') })
      assert.deepEqual((await Promise.all([first.resend(), first.resend()])).sort(), [false, true])
      assert.deepEqual([await second.discard(), await second.resend()], [true, false])
      const [again] = await take(topic, { group: name }, 1)
      assert.deepEqual([again.id, again.value, again.attempt], ['job-1', 1, 1])
      assert.equal((await Array.fromAsync(group.deadLetters())).length, 298)
    })
  }
}
