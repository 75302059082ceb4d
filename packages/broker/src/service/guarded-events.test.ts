/** An injected exception at each point where the broker thread works for one client. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InjectedDefect, InvariantError } from '@ringledger/base'
import { RequestCode as Code, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from './broker-agent-fake.ts'
import { CheckpointLog } from './consuming/pop/records/checkpoint-log.ts'

const SEND = {
  code: Code.SEND_MESSAGE_V2,
  ext: { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' },
  body: 'm',
}
const READER = { consumerGroup: 'G', topic: 'T', queueId: '0', maxMsgNums: '1' }
const PULL = {
  code: Code.PULL_MESSAGE,
  ext: {
    ...{ ...READER, queueOffset: '1', sysFlag: '6', commitOffset: '0', subVersion: '0' },
    ...{ suspendTimeoutMillis: '20000', subscription: '*' },
  },
}
const POP = {
  code: Code.POP_MESSAGE,
  ext: {
    ...READER,
    invisibleTime: '5000',
    pollTime: '0',
    bornTime: '1795407239000',
    initMode: '0',
  },
}
const FAILED = { code: ResponseCode.SYSTEM_ERROR, remark: 'InjectedDefect: planned' }

function setUp(t) {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.connect(2)
  assert.equal(broker.request(SEND).code, 0)
  const throwOnce = (owner, method, error = new InjectedDefect('planned')) => {
    const inject = () => {
      throw error
    }
    t.mock.method(owner, method, inject, { times: 1 })
  }
  const outcomeOf = (opaque) => {
    broker.run()
    const { code, remark } = broker.responseFor(opaque) ?? {}
    return { code, remark }
  }
  const continues = () => {
    assert.equal(broker.agent.context.guard.count, 1)
    assert.equal(broker.logLines.filter((line) => line.includes('InjectedDefect')).length, 1)
    assert.equal(broker.request({ ...SEND, connectionId: 2 }).code, 0)
    broker.agent.checkInvariants()
  }
  return { broker, context: broker.agent.context, throwOnce, outcomeOf, continues }
}

test('in a handler it fails the request', (t) => {
  const { broker, context, throwOnce, outcomeOf, continues } = setUp(t)
  throwOnce(context.topics, 'get')
  assert.deepEqual(outcomeOf(broker.post(SEND)), FAILED)
  continues()
})

test('in a sliced request too', (t) => {
  const { broker, context, throwOnce, outcomeOf, continues } = setUp(t)
  throwOnce(context.topics, 'all')
  assert.deepEqual(outcomeOf(broker.post({ code: Code.GET_ALL_TOPIC_CONFIG })), FAILED)
  continues()
})

test('in a resumed long poll it fails that one, and the next one gets its message', (t) => {
  const { broker, context, outcomeOf, continues } = setUp(t)
  const ticket = { connectionId: 1, opaque: 7, oneWay: false, code: Code.PULL_MESSAGE }
  context.pullLongPolls.suspendUntil(ticket, broker.clock.monotonicMs() + 1_000, () => {
    throw new InjectedDefect('planned')
  })
  const other = broker.post({ ...PULL, connectionId: 2 })
  broker.advance(1_000)
  assert.deepEqual(outcomeOf(7), FAILED)
  continues()
  assert.equal(outcomeOf(other).code, 0)
})

test('after the commit of a pop it fails the pop, whose message is redelivered', (t) => {
  const { broker, throwOnce, outcomeOf, continues } = setUp(t)
  throwOnce(broker.agent.services.pop.popped, 'send')
  assert.deepEqual(outcomeOf(broker.post(POP)), FAILED)
  for (let second = 0; second < 10; second++) broker.advance(1_000)
  assert.equal(outcomeOf(broker.post(POP)).code, 0)
  continues()
})

for (const [when, ownerOf, method] of [
  ['while a response is written', ({ port }) => port, 'claimResponse'],
  ['before a request is known', ({ requestTimes }) => requestTimes, 'handling'],
]) {
  test(`${when} it closes the connection`, (t) => {
    const { broker, context, throwOnce, outcomeOf, continues } = setUp(t)
    const close = t.mock.method(broker.port, 'close')
    throwOnce(ownerOf(context), method)
    assert.equal(outcomeOf(broker.post(SEND)).code, undefined)
    assert.deepEqual(
      close.mock.calls.map((call) => call.arguments),
      [[1]],
    )
    continues()
  })
}

test('in a scrape it leaves the metrics incomplete, and they say so', (t) => {
  const { broker, throwOnce, continues } = setUp(t)
  throwOnce(broker.agent.services.pop, 'measure')
  broker.agent.metrics.request(1_000)
  broker.agent.wakeServices()
  broker.run()
  assert.deepEqual(broker.metricPieces.at(-1).get('ringledger_metrics_complete').values, [0])
  continues()
})

test('a failed assertion, or an exception within a change, halts the replica', (t) => {
  const defects = [
    [SEND, ({ topics }) => topics, 'get', new InvariantError('broken')],
    [POP, () => CheckpointLog.prototype, 'open'],
    [{ ...SEND, ext: { ...SEND.ext, b: 'New' } }, ({ changes }) => changes.latest, 'hold'],
  ]
  for (const [request, ownerOf, method, error] of defects) {
    const { broker, context, throwOnce } = setUp(t)
    throwOnce(ownerOf(context), method, error)
    assert.throws(() => broker.request(request), InvariantError)
  }
})

test('the test broker fails on an exception that no test has injected', (t) => {
  const { broker, context, throwOnce } = setUp(t)
  throwOnce(context.topics, 'get', new TypeError('unplanned'))
  assert.throws(() => broker.request(SEND), /a guard would hide that request failed: TypeError/)
})
