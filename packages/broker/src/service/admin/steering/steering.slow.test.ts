/**
 * Random sequences of the four calls, among all kinds of messages and consumers. The oracle is
 * written from docs/develop/testing.md. STEERING_SEEDS sets the number of sequences.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { decodeMessage, RequestCode, ResponseCode } from '@ringledger/protocol'
import * as lite from '../../consuming/lite/lite-client-fake.ts'
import { ackRequest, changeTimeRequest, pop } from '../../consuming/pop/pop-client-fake.ts'
import { must, produce, subscribe } from '../../consuming/timeline/timeline-client-fake.ts'
import * as transactions from '../../producing/transactions/transactions-fake.ts'
import { DEVELOPMENT, steer } from './steering-fake.ts'

const RULES = {
  due: 'It returns when consumers can receive what has fallen due.',
  checks: 'checks each open transaction back once',
  finished: 'acknowledged, filtered out or dead-lettered every message of its topics',
  listed: "lists the topic's messages",
  running: 'running consumers receive the next message without a pause',
}
/** All waits are whole hours, so the seconds that a sequence really takes decide nothing. */
const HOUR_MS = 3_600_000
const MAX_CHECKS = 3
/** docs/concepts/delivery.md: "from attempt 4 on, and at its last attempt". */
const FIRST_SUSPECT_ATTEMPT = 4
const LAST_ATTEMPT = 17
const SETTINGS = {
  ...DEVELOPMENT,
  messageDelayLevel: '1h 2h 3h',
  transactionCheckMax: MAX_CHECKS,
  transactionCheckInterval: HOUR_MS,
}

/** `owed` has the hour from which each unfinished message is receivable, in the order of arrival. */
class Consumer {
  owed = new Map()
  held = new Map()
  failures = new Map()
  attempts = new Map()
  offsets = new Map()

  constructor(world, group, kind) {
    Object.assign(this, { world, broker: world.broker, group, topic: 'T', ...kind })
  }

  receive() {
    const { hour } = this.world
    const due = [...this.owed].filter(([, from]) => from <= hour).map(([body]) => body)
    const isBlocked = this.isOrdered && due.length < this.owed.size
    const got = []
    for (let more = this.#fetch(); more.length > 0; more = this.#fetch()) got.push(...more)
    const expected = isBlocked ? [] : this.isOrdered ? this.#firstBatchOf(due) : due
    assert.deepEqual(got.map(({ text }) => text).sort(), expected.sort(), RULES.due)
    for (const one of got) {
      this.held.set(one.text, one)
      this.attempts.set(one.text, (this.attempts.get(one.text) ?? 0) + 1)
      this.owed.set(one.text, this.isPush ? Number.POSITIVE_INFINITY : hour + 2)
    }
  }

  /** "A suspect is delivered alone". What a push consumer fails has not timed out. */
  #firstBatchOf(due) {
    const at = due.findIndex((body) => {
      const attempt = (this.attempts.get(body) ?? 0) + 1
      return (
        attempt >= (this.isPush ? LAST_ATTEMPT : FIRST_SUSPECT_ATTEMPT) && attempt <= LAST_ATTEMPT
      )
    })
    return at < 0 ? due : due.slice(0, Math.max(at, 1))
  }

  #fetch() {
    const invisibleTime = `${2 * HOUR_MS}`
    if (this.topic === 'P') return lite.pop(this.broker, 'c1', { invisibleTime, maxMsgNum: '32' })
    if (this.pulls) return ['T', `%RETRY%${this.group}`].flatMap((topic) => this.#pull(topic))
    const ext = { consumerGroup: this.group, invisibleTime, order: `${!!this.isOrdered}` }
    return pop(this.broker, ext).map((one) => ({
      ...one,
      topic: one.topic.replace('G', this.group),
    }))
  }

  #pull(topic) {
    const queue = { consumerGroup: this.group, topic, queueId: '0', subVersion: '0' }
    const poll = { maxMsgNums: '32', sysFlag: '0', commitOffset: '0', suspendTimeoutMillis: '0' }
    const ext = { ...queue, ...poll, queueOffset: this.offsets.get(topic) ?? '0' }
    const { code, body, ext: head } = this.broker.request({ code: RequestCode.PULL_MESSAGE, ext })
    if (code === ResponseCode.PULL_NOT_FOUND) return []
    assert.ok(code === 0 || code === ResponseCode.PULL_RETRY_IMMEDIATELY, RULES.running)
    this.offsets.set(topic, head.nextBeginOffset)
    const got = []
    for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
      const message = decodeMessage(body, at)
      got.push({ text: `${message.body}`, message })
    }
    return [...got, ...this.#pull(topic)]
  }

  /** Reports an outcome for all that it holds, also from before a reset. */
  settle(fails) {
    for (const [body, one] of this.held) {
      if (this.owed.get(body) <= this.world.hour) continue
      if (fails && this.isPush) this.#fail(body, one)
      else {
        this.owed.delete(body)
        if (this.topic === 'P') lite.ack(this.broker, one)
        else if (!this.pulls) this.#request(ackRequest(one))
      }
    }
    this.held.clear()
    for (const [topic, commitOffset] of this.offsets) {
      const ext = { consumerGroup: this.group, topic, queueId: '0', commitOffset }
      this.broker.request({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext, oneWay: true })
    }
  }

  #fail(body, one) {
    if (this.pulls) {
      const ext = { group: this.group, offset: one.message.physicalOffset, delayLevel: 2 }
      must(this.broker, RequestCode.CONSUMER_SEND_MSG_BACK, { ...ext, maxReconsumeTimes: 1 })
    } else this.#request(changeTimeRequest(one, 2 * HOUR_MS))
    if (!this.owed.has(body)) return
    this.owed.set(body, this.world.hour + 2)
    this.failures.set(body, (this.failures.get(body) ?? 0) + 1)
    if (!this.pulls || this.failures.get(body) < 2) return
    this.owed.delete(body)
    this.world.messages.push({ body, topic: 'T', state: 'dead' })
  }

  #request({ code, ext }) {
    this.broker.request({ code, ext: { ...ext, consumerGroup: this.group } })
  }

  hasFinished(retries) {
    const { hour, messages } = this.world
    if (messages.some(({ state, topic }) => state === 'half' && topic === this.topic)) return false
    if (this.owed.size === 0) return true
    if (retries === 'wait' || !this.isPush) return false
    const isRetry = (from) => from > hour && Number.isFinite(from)
    return this.isOrdered ? this.owed.values().some(isRetry) : this.owed.values().every(isRetry)
  }
}

class World {
  hour = 0
  messages = []
  sentCount = 0

  constructor(t, seed) {
    this.random = seededRandom(seed)
    this.broker = lite.leader(t, { settings: SETTINGS })
    const queues = { readQueueNums: 1, writeQueueNums: 1, perm: 6, topicFilterType: 'SINGLE_TAG' }
    const topic = { topic: 'T', defaultTopic: 'TBW102', order: 'false', ...queues }
    must(this.broker, RequestCode.UPDATE_AND_CREATE_TOPIC, topic)
    lite.subscribe(this.broker, 'c1', ['chat'])
    transactions.connectProducer(this.broker, 2)
    this.consumers = Object.entries({
      puller: { isPush: true, pulls: true },
      simple: {},
      push: { isPush: true },
      simpleFifo: { isOrdered: true },
      pushFifo: { isPush: true, isOrdered: true },
      G: { topic: 'P', isOrdered: true },
    }).map(([group, kind]) => new Consumer(this, group, kind))
    for (const one of this.consumers) {
      if (one.isPush) subscribe(this.broker, one.group, '*')
      one.receive()
    }
  }

  pick(list) {
    return list[Math.floor(this.random() * list.length)]
  }

  store(message) {
    message.state = 'stored'
    for (const one of this.consumers) if (one.topic === message.topic) one.owed.set(message.body, 0)
  }

  send() {
    // One pop must be able to take them all.
    if (this.messages.length >= 15) return
    const { broker } = this
    const [body, hours] = [`m${this.sentCount++}`, this.pick([1, 2, 3])]
    const message = { body, topic: 'T', state: 'delayed', due: this.hour + hours, checks: 0 }
    this.messages.push(message)
    const delays = {
      level: { DELAY: `${hours}` },
      relative: { TIMER_DELAY_MS: `${hours * HOUR_MS}` },
      absolute: { TIMER_DELIVER_MS: `${broker.clock.wallMs() + hours * HOUR_MS}` },
    }
    const kind = this.pick(['plain', 'lite', 'half', ...Object.keys(delays)])
    if (kind === 'half') {
      const half = produce(broker, body, { TRAN_MSG: 'true', PGROUP: 'P' }, { f: 4 })
      message.half = { offset: half.queueOffset, physicalOffset: half.physicalOffset, key: body }
      message.state = 'half'
    } else if (kind === 'lite') {
      message.topic = 'P'
      assert.equal(lite.send(broker, 'chat', body).code, 0)
    } else produce(broker, body, delays[kind])
    if (kind === 'plain' || kind === 'lite') this.store(message)
  }

  endTransaction() {
    const message = this.messages.find(({ state }) => state === 'half')
    if (message === undefined) return
    const outcome = this.pick([transactions.COMMIT, transactions.ROLLBACK])
    assert.equal(transactions.end(this.broker, message.half, outcome), 0)
    if (outcome === transactions.COMMIT) this.store(message)
    else this.messages = this.messages.filter((one) => one !== message)
  }

  advance() {
    const hours = this.pick([1, 1, 1, 2, 1_000])
    assert.equal(steer(this.broker, 'advance-time', { ms: hours * HOUR_MS }).code, 0)
    this.hour += hours
    for (const one of this.messages) {
      if (one.state === 'delayed' && one.due <= this.hour) this.store(one)
      if (one.state === 'half' && one.checks++ === MAX_CHECKS) one.state = 'abandoned'
    }
    const open = this.messages.filter(({ state }) => state === 'half').map(({ body }) => body)
    const checked = transactions.questions(this.broker).map(({ key }) => key)
    assert.deepEqual(checked, open, RULES.checks)
  }

  reset() {
    const open = this.messages.filter(({ state }) => state === 'half')
    assert.equal(steer(this.broker, 'reset').code, 0)
    for (const { half } of open) transactions.end(this.broker, half, transactions.COMMIT)
    this.messages = []
    for (const one of this.consumers) one.owed.clear()
  }

  list() {
    const topic = this.pick(['T', 'T', 'P'])
    const listed = JSON.parse(steer(this.broker, 'messages', { topic }).body).map(
      ({ body, state, dueInMs = 0 }) => [body, state, Math.round(dueInMs / HOUR_MS)],
    )
    const expected = this.messages
      .filter((one) => one.topic === topic)
      .map(({ body, state, due }) => [body, state, state === 'delayed' ? due - this.hour : 0])
    assert.deepEqual(listed.sort(), expected.sort(), RULES.listed)
  }

  wait(consumer) {
    const call = { group: consumer.group, retries: this.pick(['wait', 'ignore']), timeoutMs: 0 }
    const { code, remark } = steer(this.broker, 'wait-until-consumed', call)
    const expected = consumer.hasFinished(call.retries) ? 0 : ResponseCode.CONSUME_MSG_TIMEOUT
    assert.equal(code, expected, `${RULES.finished}: ${call.retries} ${remark}`)
  }

  consume(consumer) {
    consumer.receive()
    if (this.random() < 0.7) consumer.settle(this.random() < 0.6)
  }

  evict() {
    this.broker.makeCold()
  }
}

const WEIGHTS = {
  send: 8,
  consume: 18,
  wait: 10,
  advance: 6,
  list: 3,
  endTransaction: 1,
  reset: 1,
  evict: 1,
}
const STEPS = Object.entries(WEIGHTS).flatMap(([name, weight]) => Array(weight).fill(name))

test('the oracle quotes the manual', () => {
  const page = new URL('../../../../../../docs/develop/testing.md', import.meta.url)
  const text = readFileSync(page, 'utf8').replaceAll('\n', ' ')
  for (const rule of Object.values(RULES)) assert.ok(text.includes(rule), rule)
})

for (let seed = 1; seed <= Number(process.env.STEERING_SEEDS ?? 8); seed++) {
  test(`the four calls follow the manual, seed ${seed}`, (t) => {
    const world = new World(t, seed)
    const history = []
    try {
      while (history.length < 400) {
        const [step, consumer] = [world.pick(STEPS), world.pick(world.consumers)]
        history.push(world[step].length > 0 ? `${step} ${consumer.group}` : step)
        world[step](consumer)
        world.broker.advance(5)
      }
    } catch (cause) {
      throw new Error(`step ${history.length}, after ${history.slice(-12).join(', ')}`, { cause })
    }
  })
}
