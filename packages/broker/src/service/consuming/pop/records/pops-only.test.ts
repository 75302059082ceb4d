/** What Apache's broker finds in the log, and what the leader's readers see meanwhile. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, decodeMessage } from '@ringledger/protocol'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { REVIVE_GROUP } from '../../../common/messages/migrated-pops.ts'
import { queueLag } from '../../backlog/consumer-lag.ts'
import { reviveTopicOf } from '../../groups/revive-queue.ts'
import { must } from '../../timeline/timeline-client-fake.ts'
import { failOver } from '../order/key-client-fake.ts'
import { ack, pop, popLeader, send, texts } from '../pop-client-fake.ts'
import { passedPops } from './passed-pops.ts'
import { PopsOnly } from './pops-only.ts'

const QUEUE = { topic: 'T', consumerGroup: 'G', queueId: 0 }

/** a, b and c are popped, and only b is open. */
function withOpenPop(t) {
  const broker = popLeader(t, {}, 1)
  assert.deepEqual(pop(broker), [])
  for (const body of 'abc') send(broker, body)
  const [a, b, c] = pop(broker, { invisibleTime: '60000' })
  for (const popped of [a, c]) assert.equal(ack(broker, popped), 0)
  pass(broker, 2_000)
  assert.deepEqual(tagsOf(broker), ['pops', 'pops', 'pops'])
  assert.equal(loggedOffset(broker), 1)
  return { broker, b }
}

function pass(broker: TestBroker, timeMs: number): void {
  for (let left = timeMs; left > 0; left -= 250) broker.advance(250)
}

function recordsOf({ agent, port, store }: TestBroker) {
  const records = []
  store.queues.find(reviveTopicOf(agent.context), 0).read(0, 1_000, (_, physicalOffset) => {
    records.push(decodeMessage(port.arena.bytes, physicalOffset))
    return true
  })
  return records
}

function tagsOf(broker: TestBroker): string[] {
  return recordsOf(broker).map(({ properties }) => properties.get('TAGS'))
}

function loggedOffset(broker: TestBroker, group = 'G'): number {
  return broker.store.state.offset('T', group, 0)
}

function assertOnlyReturns(broker: TestBroker, expected: string[]): void {
  assert.deepEqual(pop(broker), [])
  broker.advance(60_000)
  assert.deepEqual(texts(pop(broker)), expected)
}

test('readers see the position while the offset in the log waits for an open message', (t) => {
  const { broker, b } = withOpenPop(t)
  assert.equal(must(broker, Code.QUERY_CONSUMER_OFFSET, QUEUE).ext.offset, '3')
  const lag = queueLag(broker.agent.context, 'T', 'G', 0)
  assert.deepEqual(lag, { messages: 1, ready: 0, inflight: 1, retrying: 0 })
  ack(broker, b)
  pass(broker, 2_000)
  assert.equal(loggedOffset(broker), 3)
})

test('very many positions are saved every 5 s, and few again every second', (t) => {
  const { broker, b } = withOpenPop(t)
  const { positions } = broker.agent.services.pop.checkpointLog
  const many = t.mock.getter(positions, 'unsavedCount', () => 100_000)
  const secondsUntilSaved = (offset) => {
    let seconds = 0
    for (; loggedOffset(broker) < offset && seconds < 10; seconds += 0.25) pass(broker, 250)
    return Math.floor(seconds)
  }
  const consumeOne = () => {
    send(broker, 'more')
    assert.equal(ack(broker, pop(broker)[0]), 0)
  }
  ack(broker, b)
  secondsUntilSaved(3)
  many.mock.restore()
  consumeOne()
  assert.ok([4, 5].includes(secondsUntilSaved(4)))
  consumeOne()
  assert.ok(secondsUntilSaved(5) <= 1)
})

const REWRITES = {
  'after 5 s': (broker) => pass(broker, 5_000),
  'before a clean stop': (broker) => {
    const seen = []
    broker.agent.flushOffsets(() => seen.push(loggedOffset(broker)))
    broker.run()
    assert.deepEqual(seen, [3])
  },
  'by the next leader': (broker) => {
    failOver(broker)
    pass(broker, 2_000)
  },
  'when a pull consumer commits': (broker) => {
    broker.agent.context.offsets.update('T', 'G', 0, 3, broker.clock.monotonicMs())
    pass(broker, 250)
  },
}

for (const [when, cause] of Object.entries(REWRITES)) {
  test(`an open pop gets a ck ${when}, and the offset follows`, (t) => {
    for (const isAcknowledged of [false, true]) {
      const { broker, b } = withOpenPop(t)
      cause(broker)
      assert.equal(loggedOffset(broker), 3)
      if (isAcknowledged) assert.equal(ack(broker, b), 0)
      assert.deepEqual(tagsOf(broker).slice(3), isAcknowledged ? ['ck', 'done'] : ['ck'])
      broker.agent.checkInvariants()
      failOver(broker)
      assertOnlyReturns(broker, isAcknowledged ? [] : ['b'])
    }
  })
}

test('a rollback sees an open pop that a reset has passed, until the next leader rewrites it', (t) => {
  const { broker } = withOpenPop(t)
  const passed = () => passedPops(recordsOf(broker), broker.store.state)
  assert.deepEqual(passed(), [])
  // The leader is killed before its `ck` is in the log.
  const rewrite = t.mock.method(broker.agent.services.pop.checkpointLog, 'write', () => false)
  broker.agent.context.offsets.reset('T', 'G', [[0, 3]], () => {})
  broker.run()
  assert.deepEqual(passed(), [{ topic: 'T', group: 'G', queueId: 0 }])
  rewrite.mock.restore()
  failOver(broker)
  pass(broker, 250)
  assert.deepEqual(passed(), [])
})

test('a rewrite that fails keeps the offset back, and is repeated', (t) => {
  const { broker } = withOpenPop(t)
  let appends = 0
  broker.port.failWith = () => (appends++ === 0 ? 'DISK_FULL' : undefined)
  broker.agent.context.openWork().pop.prepareStop(() => {})
  broker.run()
  send(broker, 'd')
  assert.deepEqual(texts(pop(broker)), ['d'])
  assert.equal(JSON.parse(recordsOf(broker).at(-1).body).next, 4)
  pass(broker, 500)
  assert.equal(loggedOffset(broker), 1)
  pass(broker, 1_000)
  assert.equal(loggedOffset(broker), 4)
})

test('a consumer group without an offset in the log gets a ck', (t) => {
  const broker = popLeader(t, {}, 1)
  send(broker, 'a')
  assert.deepEqual(texts(pop(broker)), ['a'])
  assert.deepEqual(tagsOf(broker), ['ck'])
})

test('a reset that fails leaves the position, and one that succeeds is applied once', (t) => {
  const { broker } = withOpenPop(t)
  const reset = () => {
    broker.agent.context.offsets.reset('T', 'G', [[0, 2]], () => {})
    broker.run()
  }
  broker.port.failWith = () => 'BUSY'
  reset()
  broker.port.failWith = () => undefined
  assert.deepEqual(pop(broker), [])
  reset()
  const again = pop(broker)
  assert.deepEqual(texts(again), ['c'])
  ack(broker, again[0])
  pass(broker, 250)
  failOver(broker)
  assertOnlyReturns(broker, ['b'])
})

test('a failover directly after the first pop does not repeat a reset', (t) => {
  const { broker, b } = withOpenPop(t)
  ack(broker, b)
  broker.agent.context.offsets.reset('T', 'G', [[0, 1]], () => {})
  broker.run()
  const again = pop(broker, { invisibleTime: '60000' })
  assert.deepEqual(texts(again), ['b', 'c'])
  ack(broker, again[0])
  failOver(broker)
  assertOnlyReturns(broker, ['c'])
})

test('a reset outlasts a failover if its first pop was rejected', (t) => {
  const { broker, b } = withOpenPop(t)
  ack(broker, b)
  broker.agent.context.offsets.reset('T', 'G', [[0, 1]], () => {})
  broker.run()
  let appends = 0
  // The checkpoint follows `moved` and the offset.
  broker.port.failWith = () => (appends++ === 2 ? 'BUSY' : undefined)
  const log = broker.agent.services.pop.checkpointLog
  const queue = log.queueOf('T', 'G', 0)
  const found = { offsets: [1], fromOffset: queue.next(), nextOffset: 2 }
  log.open(queue, found, broker.clock.wallMs(), 60_000, broker.clock.monotonicMs())
  pass(broker, 250)
  failOver(broker)
  assert.deepEqual(texts(pop(broker)), ['b', 'c'])
})

test('the next leader sees the gap that a rejected pops record leaves', (t) => {
  const { broker } = withOpenPop(t)
  for (const body of 'de') send(broker, body)
  const log = broker.agent.services.pop.checkpointLog
  let appends = 0
  broker.port.failWith = () => (appends++ === 0 ? 'BUSY' : undefined)
  const checkpoints = [3, 4].map((offset) => {
    const { clock } = broker
    const found = { offsets: [offset], fromOffset: offset, nextOffset: offset + 1 }
    const opened = log.open(
      log.queueOf('T', 'G', 0),
      found,
      clock.wallMs(),
      60_000,
      clock.monotonicMs(),
    )
    clock.advance(2)
    log.duty(clock.monotonicMs())
    return opened
  })
  broker.run()
  assert.deepEqual(
    checkpoints.map(({ id }) => id >= 0),
    [false, true],
  )
  failOver(broker)
  assert.ok(texts(pop(broker)).includes('d'))
})

test('the open messages of a corrupt pops record are popped again', (t) => {
  const { broker } = withOpenPop(t)
  send(broker, 'd')
  pop(broker)
  const [{ physicalOffset }] = recordsOf(broker)
  broker.restart(false)
  const { reader } = broker.store
  const read = reader.read.bind(reader)
  reader.read = (at, ...rest) => (at === physicalOffset ? assert.fail() : read(at, ...rest))
  broker.lead(2)
  pass(broker, 32_000)
  assert.ok(texts(pop(broker)).includes('b'))
})

test('an open ck is rewritten after many pops, however few records they take', (t) => {
  const { broker } = withOpenPop(t)
  pass(broker, 5_000)
  const { clock, agent, store } = broker
  const log = agent.services.pop.checkpointLog
  const queue = log.queueOf('T', 'G', 0)
  for (let round = 0; round < 100; round++) {
    const checkpoints = Array.from({ length: 500 }, () => {
      const fromOffset = queue.next()
      const found = { offsets: [fromOffset], fromOffset, nextOffset: fromOffset + 1 }
      return log.open(queue, found, clock.wallMs(), 60_000, clock.monotonicMs())
    })
    broker.run()
    for (const checkpoint of checkpoints) log.done(checkpoint, 1)
  }
  pass(broker, 2_000)
  assert.ok(store.state.offset(reviveTopicOf(agent.context), REVIVE_GROUP, 0) > 100)
  agent.checkInvariants()
})

test('an idle queue is dropped, and keeps its position', (t) => {
  const { broker, b } = withOpenPop(t)
  const queue = broker.agent.services.pop.checkpointLog.queueOf('T', 'G', 0)
  ack(broker, b)
  for (let count = 0; count < 3; count++) broker.advance(30_000)
  assert.equal(queue.isDropped, true)
  send(broker, 'd')
  assert.deepEqual(texts(pop(broker)), ['d'])
})

test('plain mode writes no pops records', () => {
  for (const isRaft of [false, true]) {
    const context = { settings: { enableDLegerCommitLog: isRaft } }
    assert.equal(new PopsOnly(context).isAllowed, isRaft)
  }
})
