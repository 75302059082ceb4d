import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { getEventListeners, once } from 'node:events'
import { describe, test } from 'node:test'
import { deflateSync } from 'node:zlib'
import { MessageSysFlag, RequestCode, ResponseCode } from '@ringledger/protocol'
import { FakeCluster } from './cluster-fake.ts'
import { connect, MessagingError, RetryAfter } from './index.ts'

const range = (count) => Array.from({ length: count }, (_, at) => at)
const isSend = ({ ext }) => ext.b !== undefined
const bodies = ({ log }) => log.map(({ body }) => JSON.parse(body))

function compute(forMs: number): void {
  for (const untilMs = performance.now() + forMs; performance.now() < untilMs;);
}

async function open(t, options = {}, groupCount = 1) {
  const cluster = new FakeCluster(groupCount)
  const nameServers = await cluster.start()
  const errors = []
  const onError = (error) => errors.push(error)
  const client = await connect({ nameServers, sendTimeoutMs: 600_000, onError, ...options })
  t.after(() => client.close({ timeoutMs: 0 }).then(() => cluster.stop()))
  const topic = client.topic('t', { valueEncoding: 'json' })
  return { cluster, group: cluster.groups[0], client, topic, errors }
}

/** Resolves at the first request to the broker group for which `isWanted` holds. */
function requested(group, isWanted, fault = (_request) => undefined) {
  return new Promise((resolve) => {
    group.fault = (request) => {
      if (isWanted(request)) resolve(request)
      return fault(request)
    }
  })
}

const drained = ({ log, groups }) =>
  requested(groups[0], () => log.every(({ isAcknowledged }) => isAcknowledged))

describe('sending', { concurrency: true }, () => {
  test('the sends of one turn share a request, and a changed buffer is not sent', async (t) => {
    const { client, cluster, group } = await open(t)
    let requests = 0
    group.fault = (request) => void (requests += Number(isSend(request)))
    const [topic, body] = [client.topic('t'), Buffer.alloc(1)]
    await Promise.all(range(10).map((n) => topic.send(body.fill(String(n)))))
    assert.deepEqual([requests, bodies(cluster)], [1, range(10)])
  })

  test('an illegal message fails alone', async (t) => {
    const { topic, cluster } = await open(t)
    const results = await Promise.allSettled([1, 'illegal', 2].map((value) => topic.send(value)))
    assert.deepEqual(
      results.map(({ reason }) => reason?.code),
      [undefined, 'BAD_REQUEST', undefined],
    )
    assert.deepEqual(bodies(cluster).sort(), [1, 2])
  })

  test('an invalid message fails the sends of its key that could not know it', async (t) => {
    const { topic, cluster } = await open(t)
    const send = (value) => topic.send(value, { orderKey: 'a' })
    const repaired = send(undefined).catch(() => send(2))
    await assert.rejects(send(1), { code: 'PREDECESSOR_FAILED', message: /no JSON/ })
    await repaired
    assert.deepEqual(bodies(cluster), [2])
  })

  test('a retry repeats its batch unchanged, so that the broker can drop it', async (t) => {
    const { topic, cluster, group } = await open(t)
    const faults = ['lose']
    const lost = requested(group, isSend, (one) => (isSend(one) ? faults.pop() : undefined))
    const first = topic.sendAll([0, 1], { orderKey: 'a' })
    await lost
    await Promise.all([first, topic.send(2, { orderKey: 'a' })])
    assert.deepEqual(bodies(cluster), [0, 1, 2])
  })

  test('with one attempt, the error says whether the message may be stored', async (t) => {
    const { topic, group } = await open(t, { attempts: 1 })
    for (const [fault, code, mayStillCommit] of [
      ['lose', 'UNAVAILABLE', true],
      [{ code: 1 }, 'UNAVAILABLE', true],
      [{ code: 2 }, 'BUSY', false],
      [{ code: ResponseCode.FLUSH_DISK_TIMEOUT }, 'UNAVAILABLE', true],
      [{ code: 14, remark: 'the disk is full' }, 'UNAVAILABLE', false],
      [{ code: 14, remark: 'LEADERSHIP_LOST' }, 'UNAVAILABLE', true],
      [{ code: 0 }, 'CORRUPT', true],
      [Buffer.from('HTTP/1.1 400'), 'CORRUPT', true],
      [Buffer.alloc(4), 'CORRUPT', true],
    ]) {
      group.fault = (request) => (isSend(request) ? fault : undefined)
      await assert.rejects(topic.send(1), { code, mayStillCommit }, JSON.stringify(fault))
    }
    for (const replica of group.replicas) replica.stop()
    await assert.rejects(topic.send(1), { code: 'UNAVAILABLE', mayStillCommit: false })
  })

  test('an abort removes a waiting message, and leaves a written one in doubt', async (t) => {
    const { topic, cluster, group } = await open(t)
    const controller = new AbortController()
    const options = { orderKey: 'a', signal: controller.signal }
    await topic.sendAll(range(20), options)
    assert.equal(getEventListeners(controller.signal, 'abort').length, 0)
    const written = requested(group, isSend, (request) => (isSend(request) ? 'lose' : undefined))
    const first = topic.send(20, options)
    await written
    const results = Promise.allSettled([
      first,
      topic.send(21, options),
      topic.send(22, { orderKey: 'a' }),
    ])
    controller.abort()
    const reasons = (await results).map(({ reason }) => `${reason.code} ${reason.mayStillCommit}`)
    assert.deepEqual(reasons, ['ABORTED true', 'ABORTED false', 'PREDECESSOR_FAILED false'])
    group.fault = () => undefined
    await topic.send(23, { orderKey: 'a' })
    assert.deepEqual(bodies(cluster), [...range(21), 23])
  })

  test('it outlasts a frozen leader and a frozen name server', async (t) => {
    const { topic, cluster, group } = await open(t)
    await topic.send(0)
    group.replicas[0].fault = cluster.nameServers[0].fault = () => 'ignore'
    group.leader = 1
    await topic.sendAll([1, 2])
    assert.deepEqual(bodies(cluster), [0, 1, 2])
  })

  test('while a broker group is down, its keys wait and other messages avoid it', async (t) => {
    const { topic, cluster, group } = await open(t, {}, 2)
    const place = async (n) => {
      const { brokerName, queueId } = await topic.send(n, { orderKey: `key-${n}` })
      return `${brokerName} ${queueId}`
    }
    const before = await Promise.all(range(20).map(place))
    assert.equal(new Set(before).size, 4)
    Object.assign(group, { isDown: true, leader: -1 })
    const after = Promise.all(range(20).map(place))
    for (const n of range(10)) assert.equal((await topic.send(n)).brokerName, 'broker-1')
    Object.assign(group, { isDown: false, leader: 1 })
    assert.deepEqual(await after, before)
    assert.equal(cluster.log.length, 50)
  })

  test('messages with ids share a request only if the leader deduplicates each', async (t) => {
    const { topic, cluster, group } = await open(t)
    group.deduplicatesEach = [true, false]
    const requestsFor = async (numbers) => {
      let count = 0
      group.fault = (request) => void (count += Number(isSend(request)))
      const sent = numbers.map((n) => topic.send(n, { orderKey: 'a', id: `row-${n}` }))
      const offsets = (await Promise.all(sent)).map(({ queueOffset }) => queueOffset)
      assert.deepEqual(offsets, numbers)
      return count
    }
    assert.equal(await requestsFor(range(10)), 2)
    assert.equal(await requestsFor([5, 10, 11, 2]), 1)
    group.leader = 1
    assert.equal(await requestsFor([3, 12, 13]), 1 + 3)
    assert.deepEqual(bodies(cluster), range(14))
  })

  test('sendAll outlasts the timeout while its queue moves', async (t) => {
    const { topic, cluster, group } = await open(t, { sendTimeoutMs: 2_000 })
    group.fault = () => compute(25)
    await topic.sendAll(range(100), (n) => ({ orderKey: 'a', id: `row-${n}` }))
    assert.deepEqual(bodies(cluster), range(100))
  })

  test('neither sendAll nor callers of ready make a send fail', async (t) => {
    const { client, cluster } = await open(t)
    const [topic, body] = [client.topic('t'), Buffer.alloc(2 ** 20)]
    const all = topic.sendAll(range(12).map(() => body))
    while (cluster.log.length < 6) await topic.send(Buffer.alloc(1))
    await all
    const sendWhenReady = async () => {
      await topic.ready()
      await topic.send(body)
    }
    await Promise.all(range(20).map(sendWhenReady))
  })

  test('while the brokers are down it holds 8 MiB, and frees them at the deadline', async (t) => {
    const { client, group } = await open(t, { sendTimeoutMs: 300 })
    group.leader = -1
    const topic = client.topic('t')
    for (const body of [Buffer.alloc(100_000), Buffer.alloc(1)]) {
      const count = Math.ceil(2 ** 23 / (body.length + 512 + 42))
      const accepted = Promise.allSettled(range(count).map(() => topic.send(body)))
      await assert.rejects(topic.send(body), { code: 'BUSY', message: /ready\(\)/ })
      await topic.ready()
      const codes = (await accepted).map(({ reason }) => `${reason.code} ${reason.mayStillCommit}`)
      assert.deepEqual(new Set(codes), new Set(['TIMEOUT false']))
    }
    let taken = 0
    function* endless() {
      for (; ; taken++) yield Buffer.alloc(2 ** 20)
    }
    await assert.rejects(topic.sendAll(endless()), { code: 'TIMEOUT' })
    assert.ok(taken <= 5, `${taken}`)
  })
})

describe('consuming', { concurrency: true }, () => {
  test('it holds twice its concurrency, and renews all of them', async (t) => {
    const { topic, cluster, group } = await open(t)
    await topic.sendAll(range(50))
    const renewed = new Set()
    const isRenewal = ({ code }) => code === RequestCode.CHANGE_MESSAGE_INVISIBLETIME
    const all = requested(group, (one) => isRenewal(one) && renewed.add(one.ext.offset).size === 8)
    const { promise, resolve } = Promise.withResolvers()
    topic.consume({ group: 'g', concurrency: 4, invisibleMs: 9_000 }, () => promise)
    await all
    assert.equal(cluster.log.filter(({ deliveries }) => deliveries > 0).length, 8)
    resolve()
    await drained(cluster)
    assert.ok(cluster.log.every(({ deliveries }) => deliveries === 1))
  })

  test('a failed renewal fires the signal, and the message is not acknowledged', async (t) => {
    const { topic, cluster, group, errors } = await open(t)
    await topic.send(1)
    group.fault = ({ ext }) => (ext.extraInfo ? { code: ResponseCode.NO_MESSAGE } : undefined)
    const { value: message } = await topic
      .receive({ group: 'g', invisibleMs: 1_000 })
      [Symbol.asyncIterator]()
      .next()
    if (!message.signal.aborted) await once(message.signal, 'abort')
    await assert.rejects(message.ack(), { code: 'TIMEOUT', message: /redelivered/ })
    assert.deepEqual([cluster.log[0].isAcknowledged, errors[0].code], [false, 'TIMEOUT'])
  })

  test('close interrupts a handler that hangs', async (t) => {
    const { topic, cluster } = await open(t)
    await topic.send(1)
    const { promise, resolve } = Promise.withResolvers()
    const consumer = topic.consume(
      { group: 'g' },
      ({ signal }) => new Promise(() => resolve(signal)),
    )
    const signal = await promise
    await consumer.close({ timeoutMs: 1 })
    assert.deepEqual([signal.reason.code, cluster.log[0].isAcknowledged], ['CLOSED', false])
  })

  for (const closer of ['consumer', 'client']) {
    test(`handlers that await the close of their ${closer} succeed`, async (t) => {
      const { topic, cluster, client, errors } = await open(t)
      await topic.sendAll([1, 2], { orderKey: 'a' })
      const both = Promise.withResolvers()
      const consumer = topic.consume({ group: 'g' }, async ({ value }) => {
        await (value === 1 ? both.promise : both.resolve())
        await { consumer, client }[closer].close()
      })
      await consumer.closed
      assert.ok(cluster.log.every(({ isAcknowledged }) => isAcknowledged))
      assert.deepEqual(errors, [])
    })
  }

  test('acknowledgements leave between handlers that compute', async (t) => {
    const { topic, cluster } = await open(t)
    await topic.sendAll(range(24), { orderKey: 'a' })
    const unacknowledged = []
    topic.consume({ group: 'g', concurrency: 24 }, () => {
      unacknowledged.push(cluster.log.filter(({ isAcknowledged }) => !isAcknowledged).length)
      compute(25)
    })
    await drained(cluster)
    assert.ok(unacknowledged.at(-1) < 24, `${unacknowledged}`)
  })

  test('a message whose time ran out while the process stood still does not start', async (t) => {
    const { topic, cluster, group } = await open(t)
    await topic.send(1)
    group.fault = (request) => {
      if (request.code !== RequestCode.POP_MESSAGE || cluster.popTime > 0) return undefined
      const response = group.serve(request)
      compute(1_050)
      return response
    }
    for await (const { attempt, ack } of topic.receive({ group: 'g', invisibleMs: 1_000 })) {
      assert.ok(attempt > 1)
      ack()
      break
    }
  })

  test('each handler has a copy of the asynchronous context of consume', async (t) => {
    const { topic, cluster } = await open(t)
    await topic.sendAll(range(4))
    const [storage, seen] = [new AsyncLocalStorage(), []]
    const handler = ({ value }) => {
      seen.push(storage.getStore())
      storage.enterWith(value)
    }
    storage.run('start', () => topic.consume({ group: 'g', concurrency: 1 }, handler))
    await drained(cluster)
    assert.deepEqual(seen, ['start', 'start', 'start', 'start'])
  })

  test('without prefetching it holds only what runs, and a pause takes no more', async (t) => {
    const { topic, cluster } = await open(t)
    await topic.sendAll(range(6))
    const [started, mayEnd] = [Promise.withResolvers(), Promise.withResolvers()]
    let count = 0
    const consumer = topic.consume({ group: 'g', concurrency: 2, prefetch: 0 }, () => {
      if (++count === 2) started.resolve()
      return mayEnd.promise
    })
    await started.promise
    consumer.pause()
    mayEnd.resolve()
    for (const _ of range(3)) await topic.send(9)
    assert.equal(cluster.log.filter(({ deliveries }) => deliveries > 0).length, 2)
    consumer.resume()
    await drained(cluster)
  })

  test('batches have a limit, run one at a time, and fail as a whole', async (t) => {
    const { topic, cluster } = await open(t)
    await topic.sendAll(range(25), { orderKey: 'a' })
    const batches = []
    let isRunning = false
    topic.consumeBatches({ group: 'g', batchSize: 10 }, async (messages) => {
      batches.push({ isRunning, values: messages.map(({ value }) => value) })
      isRunning = true
      await new Promise(setImmediate)
      isRunning = false
      if (batches.length === 1) throw new Error('no')
    })
    await drained(cluster)
    assert.deepEqual(batches[0].values, range(10))
    assert.ok(batches.every((one) => !one.isRunning && one.values.length <= 10))
    const succeeded = batches.slice(1).flatMap(({ values }) => values)
    assert.deepEqual(new Set(succeeded), new Set(range(25)))
    assert.equal(succeeded.length, 25)
  })

  test('a second filter for a consumer group is rejected while the first runs', async (t) => {
    const { topic } = await open(t)
    const consume = (tags) => topic.consume({ group: 'g', tags }, () => {})
    const both = [consume(['a', 'b']), consume(['b', 'a'])]
    assert.throws(() => consume(['a']), { code: 'BAD_REQUEST', message: /with the filter a\|\|b/ })
    await Promise.all(both.map((one) => one.close()))
    await consume(['a']).ready
  })

  test("a pop has no time of this host, by which Apache's broker would drop it", async (t) => {
    const { topic, group } = await open(t)
    const popped = requested(group, ({ code }) => code === RequestCode.POP_MESSAGE)
    topic.consume({ group: 'g' }, assert.fail)
    assert.equal((await popped).ext.bornTime, '0')
  })

  test('a broker without batch acknowledgements is rejected before any message', async (t) => {
    const { topic, group } = await open(t)
    await topic.send(1)
    group.fault = (request) => ({ ...group.serve(request), version: 437 })
    const expected = { code: 'BAD_CONFIG', message: /V5_1_2.*needs 5\.1\.3/ }
    await assert.rejects(topic.consume({ group: 'g' }, assert.fail).closed, expected)
  })

  test('a failed start that is caught through ready is not an unhandled rejection', async (t) => {
    const { topic, group } = await open(t)
    await topic.send(1)
    group.fault = (request) => ({ ...group.serve(request), version: 437 })
    await assert.rejects(topic.consume({ group: 'g' }, assert.fail).ready, { code: 'BAD_CONFIG' })
    // Node.js reports unhandled rejections at the end of a turn.
    await new Promise(setImmediate)
  })

  test('a delay that no broker keeps is rejected', async (t) => {
    const { topic } = await open(t)
    await topic.send(1)
    const delayMs = 3 * 24 * 3_600_000 + 1
    assert.throws(() => new RetryAfter(delayMs), { code: 'BAD_REQUEST' })
    for await (const { retry } of topic.receive({ group: 'g' })) {
      assert.throws(() => retry({ delayMs }), { code: 'BAD_REQUEST' })
      await retry({ delayMs: delayMs - 1 })
      break
    }
  })

  test('an idle broker group leaves the concurrency to a busy one', async (t) => {
    const { topic, cluster } = await open(t, {}, 3)
    await topic.sendAll(range(40), { queue: { brokerName: 'broker-0', queueId: 1 } })
    const { promise, resolve } = Promise.withResolvers()
    let running = 0
    topic.consume({ group: 'g', concurrency: 8 }, () => (++running === 8 ? resolve() : promise))
    await drained(cluster)
  })

  test('a queue that waits for an ordered retry does not stop the others', async (t) => {
    const { topic, cluster, group } = await open(t)
    cluster.config.consumeMessageOrderly = true
    cluster.config.groupRetryPolicy.customizedRetryPolicy.next = [3_600_000]
    await topic.sendAll(range(8), (n) => ({ queue: { brokerName: group.name, queueId: n >> 2 } }))
    const seen = []
    for await (const { value, ack, retry } of topic.receive({ group: 'g', concurrency: 1 })) {
      await (value === 0 ? retry() : ack())
      if (seen.push(value) === 5) break
    }
    assert.deepEqual(seen, [0, 4, 5, 6, 7])
  })

  test('an ordered queue with a slow message does not stop the others', async (t) => {
    const { topic, cluster, group } = await open(t)
    cluster.config.consumeMessageOrderly = true
    await topic.sendAll(range(8), (n) => ({ queue: { brokerName: group.name, queueId: n >> 2 } }))
    const { promise, resolve } = Promise.withResolvers()
    const seen = []
    topic.consume({ group: 'g', concurrency: 2 }, async ({ value }) => {
      if (value === 0) await promise
      if (seen.push(value) === 4) resolve()
    })
    await drained(cluster)
    assert.deepEqual(seen, [4, 5, 6, 7, 0, 1, 2, 3])
  })

  test('a body that decompresses to more than 64 MiB becomes a dead letter', async (t) => {
    const { topic, cluster, errors } = await open(t)
    cluster.config.retryMaxTimes = 0
    await topic.sendAll([1, 2])
    const body = deflateSync(Buffer.alloc(2 ** 26 + 1, ' '), { level: 1 })
    Object.assign(cluster.log[0], { body, sysFlag: MessageSysFlag.COMPRESSED })
    const seen = []
    topic.consume({ group: 'g' }, ({ value }) => seen.push(value))
    await drained(cluster)
    assert.deepEqual([seen, cluster.log[0].isDead], [[2], true])
    assert.match(errors[0].message, /above 64 MiB/)
  })

  test('no corrupt pop response reaches the handler or stops the consumer', async (t) => {
    const { topic, cluster, group } = await open(t)
    cluster.config.consumeMessageOrderly = true
    await topic.send('intact')
    const flip = (at) => (reply) => void (reply.body[at] ^= 0x40)
    const field = (name, value) => (reply) => Object.assign(reply.ext, { [name]: value })
    const changes = [
      ...[0, 4, 8, 15, 27, 84, 90].map(flip),
      ...['popTime', 'startOffsetInfo', 'msgOffsetInfo'].map((name) => field(name, 'x')),
      field('msgOffsetInfo', `0 0 ${'1,'.repeat(100_000)}`),
      (reply) => Object.assign(reply, { body: reply.body.subarray(0, -1) }),
    ]
    group.fault = (request) => {
      if (request.code !== RequestCode.POP_MESSAGE || changes.length === 0) return undefined
      const reply = group.serve(request)
      changes.pop()(reply)
      return reply
    }
    for await (const { value, attempt } of topic.receive({ group: 'g' })) {
      assert.deepEqual([value, attempt, changes.length], ['intact', 1, 0])
      break
    }
  })
})

test('subscribers of the tracing channels pass a context through a message', async (t) => {
  const { topic } = await open(t)
  const [send, process] = ['send', 'process'].map((one) =>
    tracingChannel(`ringledger.messaging.${one}`),
  )
  const [storage, ended] = [new AsyncLocalStorage(), []]
  const subscriber = {
    start: ({ properties }) => Object.assign(properties, { traceparent: storage.getStore() }),
    asyncEnd: ({ topic, id, result }) => ended.push([topic, id === result.id]),
  }
  send.subscribe(subscriber)
  process.start.bindStore(storage, ({ message }) => message.properties.traceparent)
  t.after(() => send.unsubscribe(subscriber) && process.start.unbindStore(storage))
  await storage.run('00-trace', () => topic.send(1, { properties: Object.freeze({ a: 'b' }) }))
  const seen = await new Promise((resolve) => {
    topic.consume({ group: 'g' }, ({ properties }) => resolve([properties, storage.getStore()]))
  })
  assert.deepEqual(seen, [{ a: 'b', traceparent: '00-trace' }, '00-trace'])
  assert.deepEqual(ended, [['t', true]])
})

test('a malformed route is an error, and no name server is one at once', async (t) => {
  const { topic, cluster } = await open(t, { sendTimeoutMs: 200 })
  const queueDatas = [{ brokerName: 'a', perm: 6, writeQueueNums: 2 ** 31 }]
  for (const body of [
    '',
    '[',
    '{"brokerDatas":[1]}',
    JSON.stringify({ brokerDatas: [], queueDatas }),
  ]) {
    for (const server of cluster.nameServers)
      server.fault = () => ({ code: 0, body: Buffer.from(body) })
    await assert.rejects(topic.send(1), { code: 'TIMEOUT', mayStillCommit: false })
  }
  for (const server of cluster.nameServers) server.fault = () => 'reset'
  const nameServers = cluster.nameServers.map(({ address }) => address).join(';')
  await assert.rejects(connect({ nameServers }), { code: 'UNAVAILABLE', message: /127\.0\.0\.1/ })
})

test('wrong use is rejected with its cause, and sends nothing', async (t) => {
  const { client, topic, cluster } = await open(t)
  const nameServers = cluster.nameServers[0].address
  const send = (options) => () => topic.send(1, options)
  const consume = (options) => () => topic.consume({ group: 'g', ...options }, () => {})
  for (const [call, message, code = 'BAD_REQUEST'] of [
    [() => connect(), /options must be an object/],
    [() => connect({ nameServer: nameServers }), /unknown option nameServer; use nameServers/],
    [() => connect({ nameServers: [] }), /host:port/],
    [() => connect({ nameServers: 'localhost' }), /name server localhost/],
    [() => connect({ nameServers, credentials: { accessKey: 'a' } }), /secretKey/],
    [() => connect({ nameServers, attempts: 0 }), /attempts must be/],
    [() => connect({ nameServers, tls: { key: 'x', cert: 'x' } }), /option tls/, 'BAD_CONFIG'],
    [() => client.topic('a b'), /name of the topic/],
    [() => client.topic('t', { valueEncoding: 'msgpack' }), /encode and decode/],
    [() => client.topic('t', { transactions: { group: 'p' } }), /function check/],
    [() => client.topic('t').send('text'), /set valueEncoding/],
    [() => client.topic('t').send(new Uint16Array(1)), /not a Uint8Array/],
    [() => client.topic('t', { valueEncoding: 'utf8' }).send('\ud800'), /well-formed/],
    [() => client.topic('t').send(Buffer.alloc(2 ** 24)), /body has 16777216/, 'TOO_LARGE'],
    [() => client.topic('t').send(Buffer.alloc(0)), /body is empty/],
    [() => topic.send(undefined), /no JSON/],
    [() => topic.send(1n), /BigInt/],
    [() => topic.sendAll('text'), /iterable/],
    [() => topic.sendAll([1], { id: 'a' }), /its own id/],
    [() => topic.transaction(1, () => {}), /option transactions/],
    [send(null), /must be an object/],
    [send({ delay: 1 }), /unknown option delay/],
    [send({ delayMs: -1 }), /delayMs must be/],
    [send({ delayMs: Number.NaN }), /delayMs must be/],
    [send({ delayMs: 1, orderKey: 'a' }), /only one of/],
    [send({ orderKey: 42 }), /orderKey must be a non-empty string/],
    [send({ tag: 'a||b' }), /a tag must/],
    [send({ keys: ['a b'] }), /without spaces/],
    [send({ id: '' }), /id must be/],
    [send({ properties: new Map([['a', 'b']]) }), /plain object/],
    [send({ properties: { DELAY: '1' } }), /'DELAY' is reserved/],
    [send({ properties: { a: 'b\u0002DELAY\u00013' } }), /a must be/],
    [send({ properties: { a: 'b'.repeat(40_000) } }), /properties have/, 'TOO_LARGE'],
    [send({ signal: AbortSignal.abort() }), /aborted/, 'ABORTED'],
    [() => topic.consume({ group: 'g' }), /handler/],
    [consume({ group: undefined }), /group has no name/],
    [consume({ concurrency: 0 }), /concurrency must be/],
    [consume({ tags: 'a' }), /tags must list/],
    [consume({ tags: ['a'], sql: 'a = 1' }), /either/],
    [consume({ from: 'start' }), /'first' or 'last'/],
    [() => client.close({ timeout: 1 }), /unknown option timeout/],
  ]) {
    await assert.rejects(
      async () => call(),
      (error) => {
        assert.match(error.message, message)
        return error instanceof MessagingError && error.code === code && !error.mayStillCommit
      },
    )
  }
  await topic.send(2)
  assert.deepEqual(bodies(cluster), [2])
})
