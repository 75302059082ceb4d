/** Quotas on the fast path, against the broker thread's rule and the invariants of the design. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import {
  decodeCommand,
  encodeBatch,
  encodeCommand,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { Meters } from '../service/common/quotas/meters.ts'
import { Quotas } from '../service/common/quotas/quotas.ts'
import { SendWorld, topicOf } from './bulk-world-fake.ts'
import { NOW_MS } from './sends-fake.ts'

const caller = { username: 'shop', isSuper: false, host: undefined }
const KINDS = [
  '',
  '',
  'DELAY\u00011\u0002',
  'TIMER_DELAY_MS\u00015000\u0002',
  'TRAN_MSG\u0001true\u0002PGROUP\u0001P\u0002',
]

/** The broker thread's quotas, on meters of their own or on those of the module. */
function quotasOf(world, topicLimits, userLimits, shared) {
  const topics = new Map([
    ['orders', { ...defaultTopicConfig('orders', 4), attributes: topicLimits }],
  ])
  const access = { version: {}, quotas: new Map([[caller.username, { attributes: userLimits }]]) }
  const meters = new Meters({ access, topics }, shared)
  const quotas = new Quotas({ meters, topics, clock: world.clock, role: { serving: true } })
  return { quotas, all: [meters.ofTopic(topics.get('orders')), meters.ofUser(caller, 'send')] }
}

function started(topicLimits, userLimits) {
  const world = new SendWorld({ nowMs: NOW_MS, isProtected: true })
  const { quotas, all } = quotasOf(world, topicLimits, userLimits, world.meters)
  world.publish({ ...topicOf('orders', 0), meter: all[0].address })
  world.grant(1, caller.username, 'secret', ['orders'], all[1].address)
  return { world, quotas, all }
}

function sendOf(opaque, { messages = 1, bodyBytes = 10, isOneWay = false, kind = '' } = {}) {
  const one = {
    flag: 0,
    body: Buffer.alloc(bodyBytes),
    properties: Buffer.from('UNIQ_KEY\u0001A1\u0002'),
  }
  const body = messages > 1 ? encodeBatch(Array(messages).fill(one)) : one.body
  const i = `UNIQ_KEY\u0001K${opaque}\u0002${messages > 1 ? '' : kind}`
  const ext = {
    a: 'P',
    b: 'orders',
    c: 'TBW102',
    d: '4',
    e: '0',
    f: '0',
    g: '1',
    h: '0',
    i,
    m: `${messages > 1}`,
  }
  const request = { code: messages > 1 ? 320 : 310, opaque, flag: isOneWay ? 2 : 0, ext, body }
  const frame = encodeCommand(signed(request, { accessKey: caller.username, secretKey: 'secret' }))
  return { frame, messages, bytes: body.length, sender: { caller, ticket: { oneWay: isOneWay } } }
}

function takeResponses(world) {
  const outbox = world.outboxes.get(1)
  const responses = []
  for (let at = 0; at < (outbox?.used ?? 0); at += 4 + outbox.bytes.readInt32BE(at)) {
    responses.push(decodeCommand(outbox.bytes.subarray(at, at + 4 + outbox.bytes.readInt32BE(at))))
  }
  if (outbox) outbox.used = 0
  return responses
}

/** A remark, or the due time of the success. */
function decide(quotas, { sender, messages, bytes }) {
  try {
    quotas.checkSend('orders', sender)
  } catch (error) {
    return error.message
  }
  const { dueMs, addUsage } = quotas.chargeSend('orders', sender, messages, bytes)
  addUsage()
  return dueMs
}

for (let seed = 1; seed <= 6; seed++) {
  test(`the module and the broker thread decide alike, and share a quota (seed ${seed})`, (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const random = seededRandom(seed)
    const [messageRate, byteRate] = [
      randomBetween(random, 40, 200),
      randomBetween(random, 10_000, 50_000),
    ]
    const limits = [
      { 'quota.send.messages': `${messageRate}` },
      { 'quota.send.bytes': `${byteRate}` },
    ]
    const { world, quotas, all } = started(...limits)
    const reference = quotasOf(world, ...limits)
    const waiting = new Map()
    const startMs = world.clock.monotonicMs()
    for (let opaque = 0; opaque < 1_500; opaque++) {
      const messages = random() < 0.1 ? randomBetween(random, 2, 6) : 1
      const kind = KINDS[randomBetween(random, 0, KINDS.length)]
      const send = sendOf(opaque, {
        messages,
        kind,
        bodyBytes: randomBetween(random, 1, 500),
        isOneWay: random() < 0.1,
      })
      const wanted = decide(reference.quotas, send)
      const indexBefore = world.log.end.lastIndex
      if (random() < 0.2) assert.equal(decide(quotas, send), wanted)
      else {
        world.receive(1, send.frame)
        assert.equal(
          world.log.end.lastIndex - indexBefore,
          typeof wanted === 'string' ? 0 : messages,
        )
        if (!send.sender.ticket.oneWay) waiting.set(opaque, wanted)
        assert.ok(typeof wanted === 'string' || wanted <= world.clock.monotonicMs() + 500)
      }
      world.commit()
      world.throttled.release(true)
      const nowMs = world.clock.monotonicMs()
      const due = [...waiting].filter(([, one]) => typeof one === 'string' || one <= nowMs)
      const responses = takeResponses(world).sort((left, right) => left.opaque - right.opaque)
      assert.deepEqual(
        responses.map(({ opaque, code, remark }) => [
          opaque,
          code === ResponseCode.SYSTEM_BUSY ? remark : code,
        ]),
        due.map(([one, remark]) => [one, typeof remark === 'string' ? remark : 0]),
      )
      for (const [one] of due) waiting.delete(one)
      world.clock.advance(randomBetween(random, 0, 7))
    }
    assert.deepEqual(world.left, [])
    assert.deepEqual(
      all.map((meter) => meter.totals),
      reference.all.map((meter) => meter.totals),
    )
    const seconds = (world.clock.monotonicMs() - startMs) / 1000 + 1.5
    assert.ok(all[0].totals.messages <= messageRate * seconds + 5)
    assert.ok(all[1].totals.bytes <= byteRate * seconds + 3_000)
    for (const outcome of ['delayed', 'rejected', 'dropped']) {
      assert.ok(
        all.some((meter) => meter.totals[outcome] > 0),
        outcome,
      )
    }
  })
}

for (const [name, end] of [
  ['stops serving', (world) => world.throttled.release(false)],
  ['is drained', (world) => void world.throttled.drain() || world.throttled.release(true)],
]) {
  test(`delayed successes are sent at once when the replica ${name}`, (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { world } = started({ 'quota.send.messages': '10' }, {})
    for (let opaque = 0; opaque < 14; opaque++) world.receive(1, sendOf(opaque).frame)
    world.commit()
    world.throttled.release(true)
    assert.equal(takeResponses(world).length, 10)
    end(world)
    assert.deepEqual(
      takeResponses(world).map(({ code }) => code),
      [0, 0, 0, 0],
    )
  })
}
