/** Each kind of background work, with a defect that strikes only the message `bad`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InvariantError } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { ack, pop } from '../../consuming/pop/pop-client-fake.ts'
import { commit } from '../../consuming/timeline/timeline-client-fake.ts'
import {
  delivered,
  leader,
  send,
  stored,
  TIMER_TOPIC,
} from '../../producing/timers/timer-world-fake.ts'
import {
  connectProducer,
  end,
  questions,
  sendHalf,
} from '../../producing/transactions/transactions-fake.ts'
import { injectDefect } from './defect-fake.ts'
import { encodeStored } from './put-message.ts'

const BODIES = ['before', 'bad', 'behind']
const COMMIT = 8
const SEGMENT_BYTES = 64 * 1024

function report(broker, ids = '') {
  const opaque = broker.post({ code: RequestCode.GIVE_UP_MESSAGES, ext: { ids } })
  broker.run()
  if (ids !== '') broker.advance(1_000)
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, 0, `${response?.remark}`)
  return JSON.parse(`${response.body}`)
}

function write(broker, topic, body, properties) {
  const { context } = broker.agent
  const init = { topic, queueId: 0, body, properties: new Map(Object.entries(properties)) }
  broker.port.write(context.topics.slotOf(topic, 0), encodeStored(context, init))
  broker.port.commit()
  broker.run()
}

function createTopic(broker, name) {
  broker.agent.context.topics.create(defaultTopicConfig(name, 1), () => {})
  broker.run()
}

function popAll(broker) {
  const popped = pop(broker)
  for (const one of popped) assert.equal(ack(broker, one), 0)
  return popped.map(({ text }) => text)
}

function failOver(broker) {
  const term = broker.agent.context.role.term + 1
  broker.restart(false)
  broker.lead(term)
}

const sendAll = (properties) => (broker) => {
  for (const body of BODIES) send(broker, body, properties)
}

/** `poll` is a client's turn, and returns what it has got. */
const WORKS = {
  'a redelivery': {
    work: 'redelivery',
    countedIn: 'T',
    begin(broker) {
      sendAll({})(broker)
      pop(broker)
    },
    poll: popAll,
  },
  'a move from pull to POP': {
    work: 'move',
    countedIn: '%RETRY%G',
    repeatsAtFailover: true,
    begin(broker) {
      const config = defaultConsumerGroupConfig('G')
      broker.agent.context.changes.propose({ kind: 'group', config }, () => {})
      createTopic(broker, '%RETRY%G')
      commit(broker, 'G', 0, { topic: '%RETRY%G', queueId: 0 })
      for (const body of BODIES) write(broker, '%RETRY%G', body, { RETRY_TOPIC: 'T' })
    },
    poll: popAll,
  },
  'a timer': { work: 'timer', begin: sendAll({ TIMER_DELAY_SEC: 3 }) },
  'a delay level': { work: 'timer', spares: TIMER_TOPIC, begin: sendAll({ DELAY: 2 }) },
  'a migrated timer': {
    work: 'timerMigration',
    begin(broker) {
      const real = { REAL_TOPIC: 'T', REAL_QID: '1', TIMER_OUT_MS: `${broker.clock.wallMs()}` }
      for (const body of BODIES) write(broker, TIMER_TOPIC, body, { ...real, UNIQ_KEY: body })
      failOver(broker)
    },
  },
  'a check-back': {
    work: 'checkBack',
    begin: (broker) => BODIES.map((body) => sendHalf(broker, body)),
    poll(broker) {
      const asked = questions(broker)
      for (const half of asked) assert.equal(end(broker, half, COMMIT), 0)
      connectProducer(broker, 1)
      return asked.map(({ key }) => key)
    },
  },
  'an abandonment': {
    work: 'abandonment',
    settings: { transactionCheckMax: 1 },
    spares: 'T',
    begin(broker) {
      connectProducer(broker, 2)
      for (const body of BODIES) sendHalf(broker, body)
    },
    all: (broker) => stored(broker, 'TRANS_CHECK_MAX_TIME_TOPIC', 0).map(({ body }) => `${body}`),
  },
}

/** Ends with `bad` stuck at a second leader. */
function stuckIn(t, { work, begin, poll, all = delivered, spares, settings, repeatsAtFailover }) {
  const broker = leader(t, { transactionCheckInterval: 5_000, ...settings })
  const attemptsMs = []
  const heal = injectDefect((body, topic) => {
    return body === 'bad' && topic !== spares && attemptsMs.push(broker.clock.monotonicMs()) > 0
  })
  t.after(heal)
  const got = []
  const pass = (seconds) => {
    for (let second = 0; second < seconds; second += 2) {
      broker.advance(2_000)
      if (poll) got.push(...poll(broker))
    }
    const bodies = poll ? got : all(broker)
    return (repeatsAtFailover ? [...new Set(bodies)] : bodies).toSorted()
  }
  begin(broker)
  assert.deepEqual(pass(300), ['before', 'behind'])
  assert.ok(attemptsMs.length >= 5 && attemptsMs.length <= 14, `${attemptsMs.length} attempts`)
  const [first] = report(broker).stuck
  assert.deepEqual([first.work, first.error], [work, 'InjectedDefect: the copy cannot be made'])
  assert.ok(broker.logLines.some((line) => line.includes(`of message ${first.id} (`)))
  failOver(broker)
  assert.deepEqual(pass(120), ['before', 'behind'])
  assert.deepEqual(
    report(broker).stuck.map(({ id }) => id),
    [first.id],
  )
  broker.agent.checkInvariants()
  return { broker, heal, pass, id: first.id }
}

for (const [name, kind] of Object.entries(WORKS)) {
  test(`${name} that throws stays pending, holds up no other, and succeeds later`, (t) => {
    const { broker, heal, pass } = stuckIn(t, kind)
    heal()
    assert.deepEqual(pass(80), BODIES.toSorted())
    assert.deepEqual(report(broker).stuck, [])
  })

  test(`${name} that throws can be given up`, (t) => {
    const { broker, heal, pass, id } = stuckIn(t, kind)
    const { givenUp, stuck } = report(broker, id)
    assert.deepEqual([givenUp.map((one) => one.id), stuck], [[id], []])
    heal()
    pass(10)
    failOver(broker)
    assert.deepEqual(pass(120), ['before', 'behind'])
    assert.equal(
      broker.agent.context.offsets.count(kind.countedIn ?? 'T', 'G', 'otherSkipped', 0),
      kind.countedIn ? 1 : 0,
    )
    const again = broker.request({ code: RequestCode.GIVE_UP_MESSAGES, ext: { ids: id } })
    assert.equal(again.remark, `no stuck message has the id ${id}`)
  })

  test(`a broken invariant in ${name} halts the replica`, (t) => {
    const broker = leader(t, { transactionCheckInterval: 5_000, ...kind.settings })
    t.after(
      injectDefect(
        (body) => body === 'bad',
        () => new InvariantError('broken'),
      ),
    )
    assert.throws(() => {
      kind.begin(broker)
      for (let turn = 0; turn < 100; turn++) {
        broker.advance(2_000)
        kind.poll?.(broker)
      }
    }, /^InvariantError: broken$/)
  })
}

test('a delay level waits at a message that cannot even become a timer, until it is given up', (t) => {
  const broker = leader(t)
  t.after(injectDefect((body) => body === 'bad'))
  sendAll({ DELAY: 1 })(broker)
  broker.advance(1_000)
  assert.deepEqual(delivered(broker), ['before'])
  const [{ id, topic, queueOffset }] = report(broker).stuck
  assert.deepEqual([topic, queueOffset], ['SCHEDULE_TOPIC_XXXX', 1])
  report(broker, id)
  assert.deepEqual(delivered(broker), ['before', 'behind'])
})

function fillDisk(broker) {
  while (broker.port.endPosition < 5 * SEGMENT_BYTES) {
    send(broker, 'x'.repeat(2000), { UNIQ_KEY: 'X' }, 'Other', 0)
  }
  for (let count = 1; count <= 6; count++) {
    broker.segments.push({ endPosition: count * SEGMENT_BYTES, modifiedMs: broker.clock.wallMs() })
  }
  for (let turn = 0; turn < 30; turn++) broker.advance(6_000)
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  for (let turn = 0; turn < 12; turn++) broker.advance(10_000)
}

test('retention moves a stuck timer message, and deletes its segment', (t) => {
  const broker = leader(t, {
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    cleanFileForciblyEnable: true,
  })
  const heal = injectDefect((_, topic) => topic === 'T')
  t.after(heal)
  send(broker, 'bad', { TIMER_DELAY_SEC: 1 })
  fillDisk(broker)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  assert.equal(report(broker).stuck.length, 1)
  heal()
  broker.advance(60_000)
  assert.deepEqual(delivered(broker), ['bad'])
})

test('a timer message that cannot be moved keeps its segment, until it is given up', (t) => {
  const broker = leader(t, {
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    cleanFileForciblyEnable: true,
  })
  t.after(injectDefect((body) => body === 'bad'))
  sendAll({ TIMER_DELAY_SEC: 3_600 })(broker)
  fillDisk(broker)
  assert.equal(broker.store.logFirstPosition, 0)
  const [{ id, work }] = report(broker).stuck
  assert.equal(work, 'timerMove')
  report(broker, id)
  for (let turn = 0; turn < 12; turn++) broker.advance(300_000)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  assert.deepEqual(delivered(broker).sort(), ['before', 'behind'])
})

test('names and series are bounded, and the messages beyond them are not lost', (t) => {
  const broker = leader(t)
  const heal = injectDefect(() => true)
  t.after(heal)
  for (let count = 0; count < 1_010; count++) send(broker, `m${count}`, { TIMER_DELAY_SEC: 1 })
  broker.advance(1_000)
  const { stuck, isComplete } = report(broker)
  assert.deepEqual([stuck.length, isComplete], [1_000, false])
  const series = []
  broker.agent.context.stuck.measure({ add: (...sample) => series.push(sample) })
  assert.equal(series.length, 12)
  assert.deepEqual(series[2], ['ringledger_stuck_message_failures', 1, stuck[0].id, TIMER_TOPIC])
  heal()
  broker.advance(60_000)
  assert.equal(new Set(delivered(broker)).size, 1_010)
})

test('a message whose retry topic would have too long a name is stuck', (t) => {
  const broker = leader(t)
  const names = { topic: `%DLQ%${'d'.repeat(250)}`, consumerGroup: 'g'.repeat(120) }
  createTopic(broker, names.topic)
  write(broker, names.topic, 'm', {})
  assert.equal(pop(broker, names).length, 1)
  broker.advance(10_000)
  assert.match(report(broker).stuck[0].error, /255/)
})

test('a message above a lowered maxMessageSize is not stuck', (t) => {
  const broker = leader(t, { maxMessageSize: 1_024 })
  write(broker, 'T', 'x'.repeat(200_000), {})
  pop(broker)
  broker.advance(10_000)
  assert.equal(pop(broker).length, 1)
})

test('a reset below a message that is stuck in a move is kept', (t) => {
  const { broker, heal, pass } = stuckIn(t, WORKS['a move from pull to POP'])
  commit(broker, 'G', 0, { topic: '%RETRY%G', queueId: 0 })
  heal()
  pass(80)
  const moved = stored(broker, '%RETRY%G_T', 0).map(({ body }) => `${body}`)
  assert.deepEqual(moved.slice(-3), BODIES)
})
