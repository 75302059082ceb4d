/** What the messaging client must do on every broker, with TLS and a user of few permissions. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { test } from 'node:test'
import { connect } from '@ringledger/messaging'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { range, SHOP, type Site, take } from './site.ts'

const JSON_VALUES = { valueEncoding: 'json' } as const
const ORDERED = { consumeMessageOrderly: true }
const values = (messages) => messages.map(({ value }) => value)
const sorted = (messages) => values(messages).sort((left, right) => left - right)

export function messagingSuite(site: Site): void {
  for (const add of [sends, filters, retries, order, shutdown, transactions, wrongUse]) add(site)
}

async function open(t, site: Site, created = {}, options: object = JSON_VALUES) {
  const group = await site.create(created)
  const { client, errors } = await site.connect(t)
  return { group, client, errors, topic: client.topic(group, options) }
}

function deadLetters(client, group: string, count: number) {
  const topic = client.topic(`%DLQ%${group}`, JSON_VALUES)
  return eventually(() => take(topic, { group: `${group}-dead` }, count), { what: 'dead letters' })
}

function sends(site: Site): void {
  test('values and their options arrive, alone, in batches and compressed', async (t) => {
    const { topic, group, errors } = await open(t, site, {}, { compress: true })
    const bodies = [
      Buffer.alloc(1),
      Buffer.from('é'),
      Buffer.alloc(100_000, 'a'),
      randomBytes(300_000),
    ]
    const options = { tag: '标签', keys: ['k1', 'ключ'], properties: { a: 'b "c" 😀', é: '1' } }
    const receipts = []
    for (const body of bodies) receipts.push(await topic.send(body, options))
    const twice = bodies.flatMap((body) => [body, body])
    receipts.push(...(await Promise.all(twice.map((body) => topic.send(body, options)))))
    const messages = await take(topic, { group }, 12)
    const first = { attempt: 1, isLastAttempt: false }
    for (const [at, body] of [...bodies, ...twice].entries()) {
      const { sentAtMs, ...message } = messages.find(({ id }) => id === receipts[at].id)
      const { id } = receipts[at]
      assert.deepEqual(message, { id, value: body, orderKey: undefined, ...first, ...options })
      assert.ok(sentAtMs > 0)
    }
    assert.equal(new Set(receipts.map((one) => `${one.queueId} ${one.queueOffset}`)).size, 12)
    assert.deepEqual(errors, [])
  })

  test('sendAll passes more than the buffer holds, and all is acknowledged', async (t) => {
    const { topic, group, errors } = await open(t, site)
    const rows = range(1_500).map((at) => [at, 'x'.repeat(7_000)])
    assert.equal(await topic.sendAll(rows), 1_500)
    const messages = await take(topic, { group, concurrency: 64 }, 1_500)
    assert.equal(new Set(messages.map(({ value }) => value[0])).size, 1_500)
    assert.deepEqual(errors, [])
  })

  test('a delayed message waits, also between others', async (t) => {
    const { topic, group } = await open(t, site)
    const sent = [topic.send(1), topic.send(2, { delayMs: 3_600_000 }), topic.send(3)]
    const [, late] = await Promise.all([...sent, topic.send(4, { delayMs: 1_000 })])
    assert.equal(late.queueOffset, undefined)
    assert.deepEqual(sorted(await take(topic, { group }, 3)), [1, 3, 4])
  })
}

function filters(site: Site): void {
  test('tags and SQL92 select messages, also tags with one hash', async (t) => {
    const { topic, group } = await open(t, site, { queues: 1 })
    const tags = ['Aa', 'BB', 'c', 'd']
    await topic.sendAll(range(8), (n) => ({ tag: tags[n % 4], properties: { n: String(n) } }))
    assert.deepEqual(sorted(await take(topic, { group, tags: ['Aa', 'd'] }, 4)), [0, 3, 4, 7])
    assert.deepEqual(sorted(await take(topic, { group: `${group}-sql`, sql: 'n > 5' }, 2)), [6, 7])
  })
}

function retries(site: Site): void {
  test('a message that fails or cannot be decoded is retried, and becomes a dead letter', async (t) => {
    const { topic, group, client, errors } = await open(t, site, { group: { retryMaxTimes: 2 } })
    await topic.sendAll(['good', 'flaky', 'bad'])
    await client.topic(group, { valueEncoding: 'utf8' }).send('{')
    const attempts = []
    topic.consume({ group }, ({ value, attempt }) => {
      attempts.push(`${value} ${attempt}`)
      if (value === 'bad' || (value === 'flaky' && attempt === 1)) throw new Error('no')
    })
    const dlq = client.topic(`%DLQ%${group}`, { valueEncoding: 'utf8' })
    const dead = await eventually(() => take(dlq, { group: `${group}-dead` }, 2), { what: 'DLQ' })
    assert.ok(dead.every(({ attempt }) => attempt === 1))
    assert.deepEqual(values(dead).sort(), ['"bad"', '{'])
    await eventually(async () => attempts.length === 6 || undefined, { what: 'the retries' })
    assert.deepEqual(attempts.sort(), ['bad 1', 'bad 2', 'bad 3', 'flaky 1', 'flaky 2', 'good 1'])
    assert.deepEqual(new Set(errors.map(({ code }) => code)), new Set(['HANDLER_FAILED']))
  })

  renewals(site, 'without order', {})
  renewals(site, 'in queue order', ORDERED)

  test('a handler that hangs loses its message and its slot', async (t) => {
    const { topic, group } = await open(t, site)
    await topic.sendAll([1, 2])
    const signals = []
    const messages = await take(topic, { group, concurrency: 1, timeoutMs: 200 }, 2, (message) => {
      if (message.attempt === 1) return new Promise(() => signals.push(message.signal))
    })
    assert.deepEqual(sorted(messages), [1, 2])
    assert.deepEqual(
      signals.map(({ reason }) => reason.code),
      ['TIMEOUT', 'TIMEOUT'],
    )
  })

  test('the iterator acknowledges and retries', async (t) => {
    const { topic, group } = await open(t, site)
    await topic.sendAll([1, 2])
    const seen = []
    for await (const { value, attempt, ack, retry } of topic.receive({ group })) {
      await (value === 2 && attempt === 1 ? retry({ delayMs: 10 }) : ack())
      await assert.rejects(ack(), { code: 'BAD_REQUEST' })
      if (seen.push(`${value} ${attempt}`) === 3) break
    }
    assert.deepEqual(seen.sort(), ['1 1', '2 1', '2 2'])
  })
}

/** A delayed message of another topic tells when the invisible time has passed twice. */
export function renewals(site: Site, name: string, config: object): void {
  test(`renewals keep a slow message hidden ${name}`, async (t) => {
    const { topic, group, errors } = await open(t, site, { queues: 1, group: config })
    const clock = await open(t, site)
    await topic.sendAll([1, 2], { orderKey: 'a' })
    const seen = []
    await take(topic, { group, invisibleMs: 6_000 }, 2, async ({ value, attempt }) => {
      seen.push(`${value} ${attempt}`)
      if (value !== 1) return
      await clock.topic.send(0, { delayMs: 13_000 })
      await take(clock.topic, { group: clock.group }, 1)
    })
    assert.deepEqual([seen, errors], [['1 1', '2 1'], []])
    await topic.send(3, { orderKey: 'a' })
    assert.deepEqual(values(await take(topic, { group }, 1)), [3])
  })
}

function order(site: Site): void {
  test('keys keep their order through retries and past a dead letter', async (t) => {
    const { topic, group, client } = await open(t, site, {
      group: { ...ORDERED, retryMaxTimes: 2 },
    })
    await Promise.all(range(200).map((n) => topic.send(n, { orderKey: `key-${n % 7}` })))
    const tries = []
    const messages = await take(topic, { group }, 199, ({ value, attempt }) => {
      if (value === 20) tries.push(attempt)
      if (value === 20 || (value % 30 === 9 && attempt === 1)) throw new Error('no')
    })
    for (const key of range(7)) {
      const ofKey = messages.filter(({ orderKey }) => orderKey === `key-${key}`)
      assert.deepEqual(
        values(ofKey),
        range(200).filter((n) => n % 7 === key && n !== 20),
      )
    }
    assert.deepEqual(tries, [1, 2, 3])
    assert.deepEqual(values(await deadLetters(client, group, 1)), [20])
    const left = async () => {
      const { body } = await site.admin(RequestCode.GET_CONSUME_STATS, {
        consumerGroup: group,
        topic: group,
      })
      const queues = Object.values(parseJsonBody(body).offsetTable)
      return queues.every((one) => one.consumerOffset === one.brokerOffset) || undefined
    }
    await eventually(left, { what: 'the acknowledgements' })
  })

  test('the broker counts the attempts of a single ordered message', async (t) => {
    const { topic, group } = await open(t, site, { group: ORDERED })
    await topic.send(1, { orderKey: 'a' })
    const [message] = await take(topic, { group }, 1, ({ attempt }) => assert.equal(attempt, 3))
    assert.equal(message.attempt, 3)
  })
}

function shutdown(site: Site): void {
  test('close waits for the handler and its send, and returns the other messages', async (t) => {
    const { topic, group, client } = await open(t, site, { queues: 1 })
    await topic.sendAll([1, 2, 3])
    const [started, mayEnd] = [Promise.withResolvers(), Promise.withResolvers()]
    topic.consume({ group, concurrency: 1, invisibleMs: 3_600_000 }, async ({ value }) => {
      started.resolve()
      await mayEnd.promise
      topic.send(value + 10)
    })
    await started.promise
    const closed = client.close()
    mayEnd.resolve()
    await closed
    await assert.rejects(topic.send(4), { code: 'CLOSED', mayStillCommit: false })
    const next = (await site.connect(t)).client.topic(group, JSON_VALUES)
    const messages = await take(next, { group }, 3)
    assert.deepEqual(sorted(messages), [2, 3, 11])
    assert.deepEqual(
      messages.map(({ attempt }) => attempt),
      [1, 1, 1],
    )
  })
}

function transactions(site: Site): void {
  test('a transaction is delivered if its work or its check commits it', async (t) => {
    const group = await site.create({ queues: 1 })
    const { client, errors } = await site.connect(t)
    const checks = new EventTarget()
    const check = ({ value }) => {
      checks.dispatchEvent(new Event(value))
      return value === 'checked' ? 'commit' : 'rollback'
    }
    const topic = client.topic(group, { valueEncoding: 'utf8', transactions: { group, check } })
    const fail = (mayStillCommit) => () => {
      throw Object.assign(new Error('no'), { mayStillCommit })
    }
    await assert.rejects(topic.transaction('thrown', fail(false)), /no/)
    const dropped = once(checks, 'dropped')
    await assert.rejects(topic.transaction('dropped', fail(true)), /no/)
    const id = await topic.transaction('done', async ({ id }) => id, { tag: 't' })
    await dropped
    await assert.rejects(topic.transaction('checked', fail(true)), /no/)
    const messages = await take(topic, { group }, 2)
    assert.deepEqual(values(messages), ['done', 'checked'])
    assert.deepEqual([messages[0].id, messages[0].tag, messages[0].properties], [id, 't', {}])
    assert.deepEqual(errors, [])
  })
}

function wrongUse(site: Site): void {
  test('a rejected message fails no other, except the later ones of its key', async (t) => {
    const { topic, group } = await open(t, site, { queues: 1 })
    const large = 'x'.repeat(5 * 1024 * 1024)
    const results = await Promise.allSettled([
      topic.send(1, { orderKey: 'a' }),
      topic.send(large, { orderKey: 'a' }),
      topic.send(2, { orderKey: 'a' }),
      topic.send(3, { orderKey: 'b' }),
      topic.send(4, { delayMs: 401 * 24 * 3_600_000 }),
      topic.send(5),
      topic.send(6, { queue: { brokerName: 'none', queueId: 0 } }),
    ])
    const codes = results.map(({ reason }) => reason?.code ?? 'ok').join(' ')
    assert.equal(codes, 'ok TOO_LARGE PREDECESSOR_FAILED ok BAD_REQUEST ok NOT_FOUND')
    assert.ok(results.every(({ reason }) => reason?.mayStillCommit !== true))
    assert.deepEqual(sorted(await take(topic, { group }, 3)), [1, 3, 5])
  })

  test('an unknown topic, a bad filter and a missing permission are errors', async (t) => {
    const { topic, group, client } = await open(t, site)
    const unknown = client.topic('shop-unknown', JSON_VALUES)
    await assert.rejects(unknown.send(1), {
      code: 'NOT_FOUND',
      message: /shop-unknown.*updateTopic/,
    })
    await assert.rejects(take(unknown, { group }, 1), { code: 'NOT_FOUND' })
    await assert.rejects(Array.fromAsync(unknown.receive({ group })), { code: 'NOT_FOUND' })
    await assert.rejects(take(topic, { group, sql: 'a = = 1' }, 1), { code: 'BAD_REQUEST' })
    const foreign = client.topic(await site.create({ prefix: 'bank' }), JSON_VALUES)
    await assert.rejects(foreign.send(1), { code: 'NO_PERMISSION', mayStillCommit: false })
    await assert.rejects(take(foreign, { group }, 1), { code: 'NO_PERMISSION' })
    const unreadable = take(topic, { group: 'unreadable' }, 1)
    await assert.rejects(unreadable, { code: 'NO_PERMISSION', message: /needs Sub on it/ })
  })

  test('a wrong secret, no user and an untrusted certificate are errors', async (t) => {
    const name = await site.create()
    for (const credentials of [{ ...SHOP, secretKey: 'wrong' }, undefined]) {
      const { client } = await site.connect(t, { credentials })
      const topic = client.topic(name, JSON_VALUES)
      await assert.rejects(topic.send(1), { code: 'NO_PERMISSION', mayStillCommit: false })
      const isOfKeys = ({ code, message }) => code === 'NO_PERMISSION' && !/needs Sub/.test(message)
      await assert.rejects(take(topic, { group: name }, 1), isOfKeys)
    }
    const untrusted = connect({ ...site.options, tls: true })
    await assert.rejects(untrusted, { code: 'BAD_CONFIG', message: /certificate/ })
  })
}
