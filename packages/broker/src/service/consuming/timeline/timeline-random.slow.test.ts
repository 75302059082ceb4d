/**
 * Random producers and consumers of every kind, with failovers. At random moments the timeline of
 * every message must equal what the clients have recorded: nothing is unknown here.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { decodeMessage, encodeBatch, RequestCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'
import { refreshLag } from '../backlog/consumer-lag.ts'
import { consumerGroupLag } from '../backlog/consumer-lag-fake.ts'
import * as lite from '../lite/lite-client-fake.ts'
import { ackRequest, changeTimeRequest, poppedIn, popRequest } from '../pop/pop-client-fake.ts'
import {
  commit,
  must,
  produce,
  propertiesText,
  sendFields,
  storedBy,
  subscribe,
  timelineOf,
} from './timeline-client-fake.ts'

const SEEDS = Number(process.env.TIMELINE_SEEDS ?? 6)
const STEPS = 200
const INVISIBLE_MS = 4_000
const KINDS = ['plain', 'batch', 'keyless', 'delayed', 'timer', 'transaction', 'lite']
const FILTERS = {
  Pull: ['A', 'TAG', ({ TAGS }) => TAGS === 'A'],
  Sql: ['rank > 3', 'SQL92', ({ rank }) => Number(rank) > 3],
  Pop: ['*', 'TAG', () => true],
  PopB: ['B', 'TAG', ({ TAGS }) => TAGS === 'B'],
  Ordered: ['*', 'TAG', () => true],
}

class World {
  broker = new TestBroker({
    ...{
      enableLmq: true,
      enableMultiDispatch: true,
      enablePropertyFilter: true,
      recallMessageEnable: true,
    },
    ...{ messageDelayLevel: '2s 3s 4s', transactionCheckMax: 1_000, channelExpiredTimeout: 1e8 },
  }).lead()
  /** By body. */
  messages = new Map()
  /** By consumer group and queue: the next offset, and what the next commit finishes. */
  cursors = new Map()
  held = []
  term = 1

  constructor(seed, seen) {
    const { broker } = this
    this.random = seededRandom(seed)
    this.seen = seen
    lite.createParent(broker, 'T', '')
    lite.createParent(broker, 'P', '+message.type=LITE')
    lite.updateGroup(broker, { 'lite.bind.topic': 'P' })
    lite.subscribe(broker, 'c1', ['a', 'b'])
    for (const [group, [text, expressionType]] of Object.entries(FILTERS)) {
      subscribe(broker, group, text, { expressionType })
    }
    for (const group of ['Pull', 'Sql']) {
      for (const queue of queuesOf(group)) commit(broker, group, 0, queue)
    }
  }

  get nowMs() {
    return this.broker.clock.wallMs()
  }

  pick(items) {
    return items[Math.floor(this.random() * items.length)]
  }

  step() {
    const actions = ['send', 'send', 'end', 'pull', 'pull', 'commit', 'pop', 'pop', 'popInOrder']
    this[this.pick([...actions, 'settle', 'settle', 'settle', 'wait'])]()
    if (this.random() < 0.02) {
      this.broker.follow(++this.term)
      this.broker.lead(++this.term)
    }
  }

  wait() {
    this.broker.advance(this.pick([300, 1_100, 2_700]))
  }

  send() {
    const { broker } = this
    const kind = this.pick(KINDS)
    const name = `${kind}-${this.messages.size}`
    const properties = { TAGS: this.pick(['A', 'B']), rank: `${this.messages.size % 10}` }
    const queueId = this.pick([0, 1])
    const add = (stored, more) => {
      const message = { stored, properties, topic: 'T', status: 'STORED', groups: {}, ...more }
      this.messages.set(String(stored.body), message)
    }
    const send = (more, fields = {}) =>
      produce(broker, name, { ...properties, ...more }, { e: queueId, ...fields })
    const { nowMs } = this
    if (kind === 'plain') add(send({}))
    else if (kind === 'lite')
      add(send({ __LITE_TOPIC: this.pick(['a', 'b']) }, { b: 'P' }), { topic: 'P' })
    else if (kind === 'delayed')
      add(send({ DELAY: '2' }), { status: 'DELAY_PENDING', dueMs: nowMs + 3_000 })
    else if (kind === 'transaction')
      add(send({ TRAN_MSG: 'true' }, { f: 4 }), { status: 'TRANSACTION_OPEN' })
    else if (kind === 'timer') {
      add(send({ TIMER_DELAY_MS: '6000' }), { status: 'TIMER_PENDING', dueMs: nowMs + 6_000 })
    } else {
      const elements = [`${name}a`, `${name}b`].map((body) => {
        const text = propertiesText({ ...properties, ...(kind === 'batch' && { UNIQ_KEY: body }) })
        return { flag: 0, body: Buffer.from(body), properties: Buffer.from(text) }
      })
      const ext = { ...sendFields('T', queueId), m: 'true' }
      const response = must(broker, RequestCode.SEND_BATCH_MESSAGE, ext, encodeBatch(elements))
      for (const stored of storedBy(broker, response)) add(stored)
    }
  }

  /** Ends a transaction, or recalls a timer message. */
  end() {
    const message = this.pick(
      [...this.messages.values()].filter(({ status, dueMs }) => {
        return (
          status === 'TRANSACTION_OPEN' ||
          (status === 'TIMER_PENDING' && dueMs > this.nowMs + 1_500)
        )
      }),
    )
    if (message === undefined) return
    const { response, queueOffset, physicalOffset } = message.stored
    if (message.status === 'TIMER_PENDING') {
      const { recallHandle } = response.ext
      must(this.broker, RequestCode.RECALL_MESSAGE, { topic: 'T', recallHandle })
      Object.assign(message, { status: 'RECALLED', dueMs: undefined })
      return
    }
    message.status = this.pick(['STORED', 'ROLLED_BACK'])
    must(this.broker, RequestCode.END_TRANSACTION, {
      ...{ producerGroup: 'P', tranStateTableOffset: queueOffset, commitLogOffset: physicalOffset },
      commitOrRollback: message.status === 'STORED' ? 8 : 12,
    })
  }

  cursorOf(group, { topic, queueId }) {
    const key = `${group} ${topic} ${queueId}`
    return this.cursors.getOrInsert(key, { offset: 0, finished: [] })
  }

  /** Records a delivery. */
  receive(group, stored, dueMs, count = 0) {
    const message = this.messages.get(String(stored.body))
    const state = { status: 'IN_FLIGHT', attempt: stored.reconsumeTimes + 1 + count, dueMs }
    message.groups[group] = state
    return state
  }

  sendBack(group, stored, state, delayLevel) {
    const ext = { offset: stored.physicalOffset, group, delayLevel }
    must(this.broker, RequestCode.CONSUMER_SEND_MSG_BACK, ext)
    const retry = { status: 'RETRY_PENDING', attempt: state.attempt + 1, dueMs: undefined }
    const dead = { status: 'DEAD_LETTERED', attempt: undefined, dueMs: undefined }
    Object.assign(state, delayLevel < 0 ? dead : retry)
  }

  pull() {
    const group = this.pick(['Pull', 'Sql'])
    const queue = this.pick(queuesOf(group))
    const cursor = this.cursorOf(group, queue)
    const ext = {
      ...{ consumerGroup: group, topic: queue.topic, queueId: `${queue.queueId}`, maxMsgNums: '4' },
      ...{ queueOffset: `${cursor.offset}`, sysFlag: '0', commitOffset: '0', subVersion: '0' },
      suspendTimeoutMillis: '0',
    }
    const { body, ext: result } = this.broker.request({ code: RequestCode.PULL_MESSAGE, ext })
    cursor.offset = Number(result.nextBeginOffset)
    for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
      const stored = decodeMessage(body, at)
      const state = this.receive(group, stored)
      const delayLevel = this.pick([0, 0, 1, 1, -1])
      if (delayLevel === 0) cursor.finished.push(state)
      else this.sendBack(group, stored, state, delayLevel)
    }
  }

  commit() {
    const group = this.pick(['Pull', 'Sql'])
    for (const queue of queuesOf(group)) {
      const cursor = this.cursorOf(group, queue)
      commit(this.broker, group, cursor.offset, queue)
      for (const state of cursor.finished.splice(0)) state.status = 'CONSUMED'
    }
  }

  popFrom(group, more) {
    const fields = { consumerGroup: group, exp: FILTERS[group][0], maxMsgNums: '4', ...more }
    const request = popRequest({ ...fields, invisibleTime: `${INVISIBLE_MS}` })
    return poppedIn(this.broker.request(request)).map((one) => {
      return { ...one, topic: one.topic.replace('%G_', `%${group}_`) }
    })
  }

  pop() {
    const group = this.pick(['Pop', 'PopB'])
    for (const popped of this.popFrom(group)) {
      const state = this.receive(group, popped.message, this.nowMs + INVISIBLE_MS)
      this.held.push({ group, popped, state })
    }
  }

  /** Acknowledges some of the first messages; the others time out together. */
  popInOrder() {
    const { broker } = this
    const isLite = this.random() < 0.4
    const group = isLite ? 'G' : 'Ordered'
    const deliveries = isLite
      ? lite.pop(broker, 'c1', { invisibleTime: `${INVISIBLE_MS}` }).map((got) => {
          return [got.text, () => lite.ack(broker, got)]
        })
      : this.popFrom(group, { order: 'true' }).map((popped) => {
          return [popped.text, () => broker.request(ackRequest(popped, group)).code]
        })
    let isFailing = false
    for (const [text, ack] of deliveries) {
      const { stored, groups } = this.messages.get(text)
      const count = groups[group]?.attempt ?? 0
      const state = this.receive(group, stored, this.nowMs + INVISIBLE_MS, count)
      isFailing ||= this.random() < 0.2
      if (isFailing) continue
      assert.equal(ack(), 0)
      Object.assign(state, { status: 'ACKNOWLEDGED', dueMs: undefined })
    }
  }

  settle() {
    this.held = this.held.filter(({ state }) => state.dueMs > this.nowMs)
    const one = this.pick(this.held)
    if (one === undefined) return
    const { group, popped, state } = one
    const action = this.pick(['ack', 'ack', 'ack', 'extend', 'dead'])
    if (action === 'extend') {
      const request = changeTimeRequest(popped, 5_000, { consumerGroup: group })
      assert.equal(this.broker.request(request).code, 0)
      state.dueMs = this.nowMs + 5_000
      return
    }
    if (action === 'dead') this.sendBack(group, popped.message, state, -1)
    else Object.assign(state, { status: 'ACKNOWLEDGED', dueMs: undefined })
    assert.equal(this.broker.request(ackRequest(popped, group)).code, 0)
  }

  expected(message, group) {
    const state = message.groups[group]
    if (state === undefined) {
      return [group === 'G' || FILTERS[group][2](message.properties) ? 'WAITING' : 'FILTERED']
    }
    if (state.dueMs <= this.nowMs) return ['RETRY_PENDING', state.attempt + 1]
    return state.attempt === undefined ? [state.status] : [state.status, state.attempt]
  }

  check() {
    // The first consumer offsets of pops are not in the tables before.
    this.broker.advance(250)
    const unconsumed = { Pop: 0, Ordered: 0 }
    for (const [name, message] of this.messages) {
      if (message.dueMs <= this.nowMs)
        Object.assign(message, { status: 'STORED', dueMs: undefined })
      const timeline = timelineOf(this.broker, message.stored, message.topic)
      const context = `${name}: ${JSON.stringify(timeline, undefined, 1)}`
      assert.equal(timeline.message.status, message.status, context)
      assert.equal(timeline.message.dueMs, message.dueMs, context)
      this.seen.add(message.status)
      const readers = message.topic === 'P' ? ['G'] : Object.keys(FILTERS)
      const groups = message.status === 'STORED' ? readers : []
      assert.deepEqual(timeline.groups.map(({ group }) => group).sort(), groups.toSorted(), context)
      for (const { group, status, attempt, dueMs } of timeline.groups) {
        const found = attempt === undefined ? [status] : [status, attempt]
        assert.deepEqual([group, found], [group, this.expected(message, group)], context)
        const state = message.groups[group]
        if (status === 'IN_FLIGHT' && state.dueMs)
          assert.ok(Math.abs(dueMs - state.dueMs) < 5, context)
        const count = (kind) =>
          timeline.events.filter((one) => one.group === group && one.kind === kind).length
        assert.equal(count('ACKNOWLEDGED'), Number(status === 'ACKNOWLEDGED'), context)
        assert.equal(count('DEAD_LETTERED'), Number(status === 'DEAD_LETTERED'), context)
        if (status === 'ACKNOWLEDGED') assert.equal(count('POPPED'), attempt, context)
        if (status === 'CONSUMED') assert.equal(count('SENT_BACK'), attempt - 1, context)
        if (group in unconsumed && !['ACKNOWLEDGED', 'DEAD_LETTERED'].includes(status))
          unconsumed[group] += 1
        this.seen.add(`${group} ${status}`)
      }
    }
    const { context } = this.broker.agent
    assert.ok(refreshLag(context))
    for (const [group, count] of Object.entries(unconsumed)) {
      assert.equal(consumerGroupLag(context, group).messages, count, `the lag of ${group}`)
    }
  }
}

function queuesOf(group) {
  const own = [0, 1].map((queueId) => ({ topic: 'T', queueId }))
  return [...own, { topic: `%RETRY%${group}`, queueId: 0 }]
}

test("the timeline of every message equals the clients' history", (t) => {
  const seen = new Set()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed, seen)
    t.after(() => world.broker.close())
    for (let step = 1; step <= STEPS; step++) {
      world.step()
      if (step % 25 === 0) world.check()
    }
  }
  const ofPulls = ['WAITING', 'FILTERED', 'IN_FLIGHT', 'RETRY_PENDING', 'CONSUMED', 'DEAD_LETTERED']
  const ofPops = ['WAITING', 'IN_FLIGHT', 'RETRY_PENDING', 'ACKNOWLEDGED']
  const wanted = [
    ...['STORED', 'TIMER_PENDING', 'DELAY_PENDING', 'RECALLED', 'TRANSACTION_OPEN', 'ROLLED_BACK'],
    ...['Pull', 'Sql'].flatMap((group) => ofPulls.map((status) => `${group} ${status}`)),
    ...['Pop', 'PopB', 'Ordered', 'G'].flatMap((group) => ofPops.map((one) => `${group} ${one}`)),
    ...['Pop DEAD_LETTERED', 'PopB FILTERED'],
  ]
  assert.deepEqual([...new Set(wanted).difference(seen)], [], 'the workload reaches every status')
})
