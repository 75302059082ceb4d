import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Share } from '@ringledger/network'
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { TestBroker, TestRequest } from './broker-agent-fake.ts'
import { MAX_WAITING_PER_CONNECTION } from './common/context/after-reads.ts'
import {
  ackRequest,
  pop,
  popLeader,
  poppedIn,
  popRequest,
  send,
  texts,
} from './consuming/pop/pop-client-fake.ts'
import { messagesIn } from './recorded-frames-fake.ts'

const MIB = 1024 * 1024

/** Every test also checks that the broker thread has not read cold data itself. */
function leader(t: TestContext, settings = {}): TestBroker {
  const broker = popLeader(t, { enablePropertyFilter: true, ...settings })
  t.after(() => {
    const reasons = [...broker.store.reads.stats.blocking.keys()]
    assert.deepEqual(
      reasons.filter((reason) => reason === 'other' || reason === 'oversized'),
      [],
    )
  })
  return broker
}

function withBacklog(t: TestContext, count: number, bodyBytes = 1_000): TestBroker {
  const broker = leader(t)
  for (let at = 0; at < count; at++) {
    const i = `UNIQ_KEY\u0001key${at}\u0002even\u0001${at % 2 === 0}\u0002`
    assert.equal(broker.request(sendRequest(i, `${at} `.padEnd(bodyBytes)))?.code, 0)
  }
  broker.makeCold()
  return broker
}

function sendRequest(i: string, body: string, e = 0): TestRequest {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: `${e}`, f: '0', g: '1', h: '0', i }
  return { code: RequestCode.SEND_MESSAGE_V2, ext, body }
}

function pullRequest(queueOffset: number, more: Record<string, string> = {}): TestRequest {
  const ext = {
    ...{ consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: String(queueOffset) },
    ...{ maxMsgNums: '32', sysFlag: '6', commitOffset: '0', suspendTimeoutMillis: '15000' },
    ...{ subVersion: '0', subscription: '*', ...more },
  }
  return { code: RequestCode.PULL_MESSAGE, ext }
}

function numbersIn(response: RemotingCommand | undefined): number[] {
  assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
  return messagesIn(response.body).map(({ body }) =>
    Number.parseInt(Buffer.from(body, 'hex').toString(), 10),
  )
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at)
}

/** Posts a request while the disk stalls, and returns the function that ends the stall. */
function stalled(broker: TestBroker, request: TestRequest): () => RemotingCommand | undefined {
  broker.disk.isPaused = true
  const opaque = broker.post(request)
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  assert.ok(broker.disk.inFlight > 0)
  return () => {
    broker.disk.isPaused = false
    broker.run()
    return broker.responseFor(opaque)
  }
}

function setThreshold(broker: TestBroker, body: string): RemotingCommand | undefined {
  return broker.request({ code: RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG, body })
}

test('sends and consumers at the tail are served while a backlog waits for the disk', (t) => {
  const broker = withBacklog(t, 40)
  const finish = stalled(broker, pullRequest(0))
  const tail = broker.post(pullRequest(0, { queueId: '1' }))
  send(broker, '7', 'A', 1)
  assert.deepEqual(numbersIn(broker.responseFor(tail)), [7])
  assert.deepEqual(numbersIn(finish()), upTo(32))
})

test('a consumer that reads in sequence waits only at its start', (t) => {
  const broker = withBacklog(t, 1_000)
  const numbers = numbersIn(broker.request(pullRequest(0)))
  const { misses } = broker.store.reads.stats
  while (numbers.length < 1_000) {
    numbers.push(...numbersIn(broker.request(pullRequest(numbers.length))))
  }
  assert.deepEqual(numbers, upTo(1_000))
  assert.equal(broker.store.reads.stats.misses, misses)
  assert.ok(broker.disk.started.length < 20, `${broker.disk.started.length} reads`)
})

test('consumers with a backlog take turns, behind those at the tail', (t) => {
  const broker = withBacklog(t, 40)
  broker.request(pullRequest(0))
  send(broker, '7', 'A', 1)
  const opaques = upTo(40).map(() => broker.post(pullRequest(0)))
  const tail = broker.post(pullRequest(0, { queueId: '1' }))
  broker.run()
  const order = broker.frames().map(({ command }) => command.opaque)
  assert.ok(order.indexOf(tail) <= 4, `served as number ${order.indexOf(tail)}`)
  assert.deepEqual(order.toSorted(), [...opaques, tail].toSorted())
  assert.equal(broker.store.reads.waitingCount, 0)
})

test('a connection with too many waiting requests is rejected, and no other', (t) => {
  const broker = withBacklog(t, 1, 10)
  broker.connect(2)
  broker.disk.isPaused = true
  const waiting = upTo(MAX_WAITING_PER_CONNECTION).map(() => broker.post(pullRequest(0)))
  const excess = broker.request(pullRequest(0))
  assert.equal(excess?.code, ResponseCode.SYSTEM_BUSY)
  assert.match(excess.remark, /2048 per connection/)
  const other = broker.post({ ...pullRequest(0), connectionId: 2 })
  broker.disk.isPaused = false
  while (broker.store.reads.waitingCount > 0) broker.run()
  for (const opaque of [waiting[0], waiting.at(-1), other]) {
    assert.deepEqual(numbersIn(broker.responseFor(opaque)), [0])
  }
  assert.equal(broker.store.reads.waitingCountOf(1), 0)
})

test('a filter scans a cold backlog without skipping anything', (t) => {
  const broker = withBacklog(t, 300)
  const filter = { expressionType: 'SQL92', subscription: "even = 'true'" }
  const numbers: number[] = []
  for (let offset = 0; offset < 300;) {
    const response = broker.request(pullRequest(offset, filter))
    numbers.push(...numbersIn(response))
    offset = Number(response?.ext.nextBeginOffset)
  }
  assert.deepEqual(
    numbers,
    upTo(150).map((at) => 2 * at),
  )
})

test('many consumers of 4 MiB messages finish with the smallest cache', (t) => {
  const broker = withBacklog(t, 6, 4 * MIB - 1_024)
  const opaques = upTo(18).map((at) => {
    const connectionId = 100 + at
    broker.connect(connectionId)
    return broker.post({ ...pullRequest(at % 6, { consumerGroup: `G${at}` }), connectionId })
  })
  broker.run()
  const numbers = opaques.flatMap((opaque) => numbersIn(broker.responseFor(opaque)))
  assert.deepEqual(numbers, [...upTo(6), ...upTo(6), ...upTo(6)])
})

test('a pull whose messages are deleted during its read is moved on', (t) => {
  const broker = withBacklog(t, 5)
  const finish = stalled(broker, pullRequest(0))
  broker.store.logFirstPosition = broker.store.dispatchedPosition
  const response = finish()
  assert.equal(response?.code, ResponseCode.PULL_OFFSET_MOVED)
  assert.equal(response.ext.nextBeginOffset, '5')
})

test('a pull whose client disconnects during its read gets no response', (t) => {
  const broker = withBacklog(t, 5)
  const finish = stalled(broker, pullRequest(0))
  broker.disconnect(1)
  assert.equal(finish(), undefined)
  assert.equal(broker.store.coldReads.readers.size, 0)
})

test('pops that wait for the same messages get different ones', (t) => {
  const broker = withBacklog(t, 6, 1)
  const second = broker.post(popRequest({ maxMsgNums: '3' }))
  const finish = stalled(broker, popRequest({ maxMsgNums: '3' }))
  const popped = [finish(), broker.responseFor(second)].flatMap((response) => poppedIn(response!))
  assert.deepEqual(texts(popped).map(Number), upTo(6))
})

for (const order of ['false', 'true']) {
  test(`a cold queue that a pop has passed is the first of the next pop (order=${order})`, (t) => {
    const broker = leader(t)
    const counts = [0, 0]
    for (let round = 0; round < 20; round++) {
      for (const queueId of [0, 1]) broker.request(sendRequest('', ' '.repeat(70_000), queueId))
      broker.makeCold()
      for (const popped of pop(broker, { order })) {
        counts[popped.message.queueId]++
        assert.equal(broker.request(ackRequest(popped))?.code, ResponseCode.SUCCESS)
      }
      const lags = [0, 1].map((id) => round + 1 - counts[id])
      assert.ok(Math.max(...lags) <= 1, `${lags} messages wait in round ${round}`)
    }
  })
}

test('a pop that waits through a failover delivers nothing', (t) => {
  const broker = withBacklog(t, 3, 1)
  const finish = stalled(broker, popRequest())
  broker.follow(2)
  broker.lead(3)
  assert.notEqual(finish()?.code ?? ResponseCode.SUCCESS, ResponseCode.SUCCESS)
  assert.equal(pop(broker).length, 3)
})

test('queries by key and by time wait for the disk', (t) => {
  const times = { beginTimestamp: '0', endTimestamp: String(2 ** 50) }
  const byKey = { topic: 'T', key: 'key17', maxNum: '8', ...times }
  const query = { code: RequestCode.QUERY_MESSAGE, ext: byKey }
  assert.deepEqual(numbersIn(stalled(withBacklog(t, 50), query)()), [17])
  const byTime = { topic: 'T', queueId: '0', timestamp: String(2 ** 50) }
  const search = { code: RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, ext: byTime }
  assert.equal(stalled(withBacklog(t, 50), search)()?.ext.offset, '50')
})

test('delayed messages and timers wait for the disk without keeping the thread busy', (t) => {
  const broker = leader(t)
  broker.request(sendRequest('DELAY\u00012\u0002', '0'))
  for (const at of [3, 1, 2]) {
    const dueMs = broker.clock.wallMs() + 5_000 + at * 1_000
    broker.request(sendRequest(`TIMER_DELIVER_MS\u0001${dueMs}\u0002`, String(at)))
  }
  broker.makeCold()
  broker.disk.isPaused = true
  broker.advance(10_000)
  assert.equal(broker.store.queues.maxOffset('T', 0), 0)
  broker.disk.isPaused = false
  broker.run()
  assert.deepEqual(numbersIn(broker.request(pullRequest(0))), upTo(4))
})

test('a threshold limits the cold reads of its consumer group, also after a failover', (t) => {
  const broker = withBacklog(t, 400)
  assert.equal(setThreshold(broker, 'G=250000\n')?.code, 0)
  broker.follow(2)
  broker.lead(3)
  const numbers: number[] = []
  let opaque = broker.post(pullRequest(0))
  for (let step = 0; step < 100; step++) {
    broker.advance(50)
    const response = broker.responseFor(opaque)
    if (response === undefined) continue
    numbers.push(...numbersIn(response))
    opaque = broker.post(pullRequest(numbers.length))
  }
  // 250,000 bytes are 217 messages, and the last pull may exceed them.
  assert.deepEqual(numbers, upTo(224))
  assert.equal(numbersIn(broker.request(pullRequest(0, { consumerGroup: 'H' }))).length, 32)
  send(broker, '7', 'A', 1)
  assert.deepEqual(numbersIn(broker.request(pullRequest(0, { queueId: '1' }))), [7])
})

test('a message counts once against the threshold, however small the filtered pulls are', (t) => {
  const broker = withBacklog(t, 64)
  const consume = (more) => {
    for (let offset = 0; offset < 63;) {
      const response = broker.request(pullRequest(offset, { maxMsgNums: '1', ...more }))
      offset = numbersIn(response)[0] + 1
    }
  }
  consume({ consumerGroup: 'Tags' })
  consume({ consumerGroup: 'Sql', expressionType: 'SQL92', subscription: 'even IS NOT NULL' })
  const { readers } = broker.store.coldReads
  assert.ok(readers.get('Tags').totalBytes > 63_000)
  assert.equal(readers.get('Sql').totalBytes, readers.get('Tags').totalBytes)
})

test('flow control says why it delivers nothing, and ends with the threshold', (t) => {
  const broker = withBacklog(t, 100)
  setThreshold(broker, 'G=1')
  assert.equal(pop(broker).length, 32)
  const rejected = broker.request(popRequest())
  assert.equal(rejected?.code, ResponseCode.POLLING_FULL)
  assert.match(rejected.remark ?? '', /threshold for reads of cold data/)
  const delayed = broker.post(pullRequest(40))
  broker.run()
  broker.advance(1_000)
  const { code, remark, ext } = broker.responseFor(delayed) ?? assert.fail('no response')
  const expected = [ResponseCode.PULL_RETRY_IMMEDIATELY, 'COLD_READ_FLOW_CONTROL', '40']
  assert.deepEqual([code, remark, ext.nextBeginOffset], expected)
  const info = () =>
    JSON.parse(String(broker.request({ code: RequestCode.GET_COLD_DATA_FLOW_CTR_INFO })?.body))
  assert.deepEqual(info().configTable, { G: 1 })
  assert.ok(info().runtimeTable.G.coldTotal > 32_000)
  broker.request({ code: RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG, body: 'G' })
  assert.deepEqual(info().configTable, {})
  assert.equal(pop(broker).length, 32)
})

test('an invalid threshold changes nothing', (t) => {
  const broker = leader(t)
  for (const body of ['', 'G', 'G=0', 'G=-1', 'G=1,+priority.factor=1', 'H=1\nG=x', 'a/b=1']) {
    assert.notEqual(setThreshold(broker, body)?.code, 0, body)
  }
  assert.equal(broker.store.state.groups.has('H'), false)
})

test('large messages count against the memory budget while they are read', (t) => {
  const broker = leader(t)
  for (const body of ['0 '.padEnd(4 * MIB), '1 '.padEnd(4 * MIB), '2']) {
    assert.equal(broker.request(sendRequest('', body))?.code, 0)
  }
  broker.makeCold()
  const { budget } = broker.agent.context.memory
  assert.deepEqual(numbersIn(broker.request(pullRequest(2))), [2])
  broker.disk.isPaused = true
  for (let connectionId = 100; connectionId < 200; connectionId++) {
    broker.connect(connectionId)
    broker.post({ ...pullRequest(connectionId % 2), connectionId })
  }
  broker.run()
  assert.ok(broker.store.reads.waitingCount * 4 * MIB <= budget.capacityBytes(Share.RESPONSES))
  assert.ok(budget.usedBytes(Share.RESPONSES) >= 4 * MIB)
  for (let connectionId = 100; connectionId < 200; connectionId++) broker.disconnect(connectionId)
  broker.disk.isPaused = false
  broker.run()
  assert.equal(budget.usedBytes(Share.RESPONSES), 0)
})
