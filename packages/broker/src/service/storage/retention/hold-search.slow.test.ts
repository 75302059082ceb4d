/** Who keeps expired segments by default, who does not, and what releases them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { RequestCode as Code } from '@ringledger/protocol'
import { defaultTopicConfig, keptPositionIn } from '@ringledger/store/state'
import {
  deleteGroup,
  Puller,
  pass,
  sendMarked,
  updateGroup,
} from '../../consuming/derived/derived-client-fake.ts'
import * as lite from '../../consuming/lite/lite-client-fake.ts'
import { ack, pop, popLeader, send, texts } from '../../consuming/pop/pop-client-fake.ts'
import { Client } from '../../grpc/reader-client-fake.ts'
import { COMMIT, end, sendHalf } from '../../producing/transactions/transactions-fake.ts'
import {
  AGING,
  expire,
  grow,
  SEGMENT_BYTES,
  sendFiller,
  settle,
  statusOf,
} from './aging-log-fake.ts'

const LONG = { invisibleTime: String(10 * 3_600_000) }

function commit(broker, consumerGroup, offset, topic = 'T') {
  const { offsets } = broker.agent.context
  assert.ok(offsets.update(topic, consumerGroup, 0, offset, broker.clock.monotonicMs()))
  broker.advance(200)
}

/** The consumer group G has consumed the first message of T, and not the second. */
function withBacklog(t, settings = {}) {
  const broker = popLeader(t, { ...AGING, ...settings }, 1)
  send(broker, 'first')
  for (const one of pop(broker)) ack(broker, one)
  grow(broker)
  send(broker, 'second')
  return { broker, held: grow(broker) }
}

function holdersOf(broker) {
  return broker.agent.context.retention.holders.map(({ group, topic }) => `${group} ${topic}`)
}

function consumeAll(broker, more = {}) {
  const popped = pop(broker, more)
  for (const one of popped) assert.equal(ack(broker, one), 0)
  return texts(popped)
}

test('age deletes the log up to the oldest unconsumed message, and the rest after it', (t) => {
  const { broker, held } = withBacklog(t)
  assert.equal(settle(broker), 0, 'consumed messages stay for replays')
  assert.deepEqual(holdersOf(broker), [])
  assert.equal(expire(broker), held)
  assert.deepEqual(holdersOf(broker), ['G T'])
  assert.deepEqual(consumeAll(broker), ['second'])
  assert.ok(settle(broker) > held)
  assert.deepEqual(holdersOf(broker), [])
})

for (const [settings, byAge, byDisk] of [
  [{}, false, false],
  [{ deleteUnconsumedEnable: true }, true, false],
  [{ cleanFileForciblyEnable: true }, true, true],
]) {
  test(`with ${JSON.stringify(settings)}, age deletes: ${byAge}, a filling disk: ${byDisk}`, (t) => {
    const { broker, held } = withBacklog(t, settings)
    broker.usedRatios = { log: 0.87, rest: 0.87 }
    assert.equal(settle(broker) > held, byDisk)
    assert.equal(expire(broker) > held, byAge)
    assert.deepEqual(consumeAll(broker), byAge ? [] : ['second'])
  })
}

test('a full disk names the holder, takes acknowledgements, and is freed by them', (t) => {
  const { broker, held } = withBacklog(t)
  broker.usedRatios = { log: 0.91, rest: 0.91 }
  broker.port.diskLevel = DiskLevel.FULL
  expire(broker)
  const command = 'mqadmin deleteSubGroup -c DefaultCluster -g G -r true'
  const { deletionBlockedBy, retentionHolders } = statusOf(broker)
  assert.equal(deletionBlockedBy, 'unconsumed')
  assert.deepEqual(JSON.parse(retentionHolders), [
    { kind: 'consumerGroup', group: 'G', topic: 'T', command, keptBytes: 3 * SEGMENT_BYTES },
  ])
  const { code, remark } = sendFiller(broker)
  assert.equal(code, 14)
  assert.match(remark, /the disk is full: messages of T that the consumer group G has not consumed/)
  assert.ok(remark.endsWith(command), remark)
  assert.equal(broker.logLines.filter((line) => line.includes(command)).length, 1)
  assert.deepEqual(consumeAll(broker), ['second'])
  assert.ok(settle(broker) > held)
})

test('a disk that is full before a segment expires names the backlog and the remedy', (t) => {
  const broker = popLeader(t, AGING, 1)
  commit(broker, 'G', 0)
  send(broker, 'first')
  grow(broker)
  broker.usedRatios = { log: 0.91, rest: 0.91 }
  broker.port.diskLevel = DiskLevel.FULL
  settle(broker)
  const remedy = 'run: mqadmin deleteConsumedCommitLog -c DefaultCluster$'
  assert.match(sendFiller(broker).remark, new RegExp(`oldest has messages of T .* G .*${remedy}`))
  consumeAll(broker)
  settle(broker)
  assert.match(sendFiller(broker).remark, new RegExp(`To delete the consumed ones, ${remedy}`))
})

test('the command for a forgotten consumer group works when the reserve is used up', (t) => {
  const { broker, held } = withBacklog(t)
  expire(broker)
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  assert.equal(deleteGroup(broker, 'G').code, 0)
  assert.ok(settle(broker) > held)
  assert.ok(keptPositionIn(broker.store.state) > held, 'followers learn of it')
})

test('the command for a running consumer group gives up only the one topic', (t) => {
  const { broker } = withBacklog(t)
  const commandWith = (connectionId, topics) => {
    expire(broker)
    new Puller(broker, 'G', connectionId, { topics })
    for (let round = 0; round < 2; round++) broker.advance(10_000)
    const [{ command }] = broker.agent.context.retention.holders
    broker.disconnect(connectionId)
    return command
  }
  assert.equal(commandWith(2, ['T']), 'mqadmin skipAccumulatedMessage -g G -t T --dropRetries')
  assert.equal(commandWith(3, ['Other']), 'mqadmin deleteGroupOffset -g G -t T --yes')
  const config = { ...defaultTopicConfig('T', 1), readQueueNums: 0 }
  broker.writeRecord({ kind: 'topic', config })
  broker.port.commit()
  assert.equal(commandWith(4, ['T']), '', 'a skip would not reach the stranded message')
})

for (const [name, more] of [
  ['an unacknowledged pop', LONG],
  ['an unacknowledged ordered pop', { ...LONG, order: 'true' }],
]) {
  test(`${name} keeps its message, also under the next leader`, (t) => {
    const { broker, held } = withBacklog(t)
    const [open] = pop(broker, more)
    assert.equal(expire(broker), held)
    broker.follow(2)
    assert.equal(settle(broker), held)
    broker.lead(3)
    assert.equal(settle(broker), held)
    assert.equal(ack(broker, open), 0)
    assert.ok(settle(broker) > held)
  })
}

test('a retry is kept in the name of its topic', (t) => {
  const { broker, held } = withBacklog(t)
  pop(broker)
  settle(broker)
  const retried = grow(broker)
  assert.ok(retried > held)
  assert.equal(expire(broker), retried)
  assert.deepEqual(holdersOf(broker), ['G T'])
  assert.deepEqual(consumeAll(broker), ['second'])
})

/** Each makes a reader, and returns what sends it a message. */
const READERS = {
  'an SQS queue that nobody has received from': (t) => {
    const broker = popLeader(t, AGING, 1)
    assert.equal(updateGroup(broker, 'G', { attributes: { '+sqs.topic': 'T' } }).code, 0)
    return [broker, () => send(broker, 'm'), 'G T']
  },
  'a lite topic that was never popped': (t) => {
    const broker = lite.leader(t, { settings: AGING })
    return [broker, () => lite.send(broker, 'session', 'm'), 'G P']
  },
  'a gRPC client of a broadcasting consumer group': (t) => {
    const broker = popLeader(t, AGING, 1)
    updateGroup(broker, 'G', { attributes: { '+message.model': 'broadcasting' } })
    new Client(broker, 'c').receive()
    return [broker, () => send(broker, 'm'), 'G T']
  },
  'a lane whose baseline has passed its message': (t) => {
    const broker = popLeader(t, AGING, 1)
    updateGroup(broker, 'G', { attributes: { '+lane.property': 'lane' } })
    const baseline = new Puller(broker, 'G', 2)
    new Puller(broker, 'G--gray', 3)
    pass(broker, 500)
    const sendOne = () => {
      sendMarked(broker, 'gray:1')
      assert.equal(baseline.texts(), '')
    }
    return [broker, sendOne, 'G--gray T']
  },
  'a consumer group that so far has consumed only on other broker groups': (t) => {
    const broker = popLeader(t, AGING, 1)
    commit(broker, 'Elsewhere', 0)
    return [broker, () => send(broker, 'm'), 'Elsewhere T']
  },
}

for (const [name, begin] of Object.entries(READERS)) {
  test(`${name} keeps its messages`, (t) => {
    const [broker, sendOne, holder] = begin(t)
    grow(broker)
    sendOne()
    const held = grow(broker)
    assert.equal(expire(broker), held)
    assert.deepEqual(holdersOf(broker), [holder])
  })
}

test('a created consumer group keeps a queue without an offset from its creation on', (t) => {
  const broker = popLeader(t, { ...AGING, accessMessageInMemoryMaxRatio: 0 })
  send(broker, 'older', 'A', 1)
  grow(broker)
  assert.equal(updateGroup(broker, 'G', {}).code, 0)
  commit(broker, 'G', 0)
  send(broker, 'newer', 'A', 1)
  const held = grow(broker)
  assert.equal(expire(broker), held)
  assert.deepEqual(consumeAll(broker, { initMode: '1' }), ['newer'])
})

test('an open transaction is kept, even when the reserve is used up', (t) => {
  const broker = popLeader(t, AGING)
  grow(broker)
  const half = sendHalf(broker, 'open')
  const held = grow(broker)
  broker.port.diskLevel = DiskLevel.LOW
  broker.usedRatios = { log: 0.96, rest: 0.96 }
  assert.ok(expire(broker) >= held)
  broker.port.diskLevel = DiskLevel.OK
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(consumeAll(broker), ['open'])
})

/** Each ends the reason for which G keeps the second message. */
const RELEASES = {
  'a deleted consumer group whose offsets stay': (broker) => {
    const ext = { groupName: 'G', cleanOffset: 'false' }
    assert.equal(broker.request({ code: Code.DELETE_SUBSCRIPTIONGROUP, ext }).code, 0)
  },
  'a tool': (broker) => {
    consumeAll(broker)
    commit(broker, 'TOOLS_CONSUMER', 1)
  },
  'a subscriber that stores no offsets': (broker) => {
    consumeAll(broker)
    new Puller(broker, 'Elsewhere', 2)
  },
  'a message that is older than retention.time': (broker) => {
    const config = { ...defaultTopicConfig('T', 1), attributes: { 'retention.time': '1h' } }
    broker.writeRecord({ kind: 'topic', config })
    broker.port.commit()
    broker.advance(2 * 3_600_000)
  },
}

for (const [name, release] of Object.entries(RELEASES)) {
  test(`${name} keeps nothing`, (t) => {
    const { broker, held } = withBacklog(t)
    broker.advance(200_000)
    release(broker)
    assert.ok(expire(broker) > held)
    assert.deepEqual(holdersOf(broker), [])
  })
}

test('an offset that has expired keeps nothing, until its consumer group returns', (t) => {
  const { broker } = withBacklog(t, { deleteUnconsumedEnable: true })
  expire(broker)
  broker.settings.deleteUnconsumedEnable = false
  send(broker, 'third')
  const third = grow(broker)
  assert.ok(expire(broker) > third)
  send(broker, 'fourth')
  assert.deepEqual(consumeAll(broker), ['fourth'])
  send(broker, 'fifth')
  const fifth = grow(broker)
  assert.equal(expire(broker), fifth)
})

test('with consumers that keep up, the log levels off as it does with deletion by age', (t) => {
  const sizesWith = (settings) => {
    const { broker } = withBacklog(t, settings)
    return Array.from({ length: 3 }, () => {
      send(broker, 'more')
      consumeAll(broker)
      grow(broker)
      return broker.segments.length - expire(broker) / SEGMENT_BYTES
    })
  }
  assert.deepEqual(sizesWith({}), [1, 1, 1])
  assert.deepEqual(sizesWith({ deleteUnconsumedEnable: true }), [1, 1, 1])
})

test('tools that export all consumer offsets do not get the position', (t) => {
  const { broker, held } = withBacklog(t)
  settle(broker)
  assert.equal(keptPositionIn(broker.store.state), held)
  const text = `${broker.request({ code: Code.GET_ALL_CONSUMER_OFFSET }).body}`
  assert.deepEqual([text.includes('T@G'), text.includes('RETENTION')], [true, false])
})

test('an offset reset takes the position back', (t) => {
  const { broker, held } = withBacklog(t)
  settle(broker)
  assert.equal(keptPositionIn(broker.store.state), held)
  const ext = { topic: 'T', group: 'G', timestamp: '0', isForce: 'true' }
  assert.equal(broker.request({ code: Code.INVOKE_BROKER_TO_RESET_OFFSET, ext }).code, 0)
  assert.equal(expire(broker), 0)
  assert.equal(keptPositionIn(broker.store.state), 0)
})

test('a follower deletes up to the position of the leader, also after a restart', (t) => {
  const { broker, held } = withBacklog(t)
  settle(broker)
  broker.restart(true)
  broker.follow(2)
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  assert.equal(expire(broker), held)
  assert.equal(broker.agent.context.retention.obstacle, 'unconsumed')
})

test('under a leader that deletes by age, a follower keeps messages while it has space', (t) => {
  const { broker, held } = withBacklog(t)
  settle(broker)
  broker.settings.deleteUnconsumedEnable = true
  grow(broker)
  settle(broker)
  broker.follow(2)
  broker.settings.deleteUnconsumedEnable = false
  assert.equal(expire(broker), held)
  broker.usedRatios = { log: 0.76, rest: 0.76 }
  assert.ok(settle(broker) > held)
})

test('the pause between searches grows with the number of consumer groups', (t) => {
  const { broker } = withBacklog(t, { cleanResourceInterval: 100 })
  const searches = t.mock.method(broker.agent.context.consuming, 'forEachBacklog')
  const countIn = (durationMs) => {
    searches.mock.resetCalls()
    for (let ms = 0; ms < durationMs; ms += 100) broker.advance(100)
    return searches.mock.callCount()
  }
  assert.equal(countIn(5_000), 50)
  const entries = Array.from({ length: 1_000 }, (_, at) => ['T', `G${at}`, 0, 0])
  broker.writeRecord({ kind: 'offsets', entries })
  broker.port.commit()
  assert.ok(countIn(5_000) <= 2)
})
