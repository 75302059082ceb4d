import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import * as fc from 'fast-check'
import { proto } from '../../../../../../grpc/src/rocketmq/schema.ts'
import { ack, pop, popLeader, poppedIn, popRequest, send, texts } from '../pop-client-fake.ts'

function receiveRequest({ language, batchSize, autoRenew, expression }) {
  const body = proto.encode('ReceiveMessageRequest', {
    group: { name: 'G' },
    messageQueue: { topic: { name: 'T' }, id: -1 },
    filterExpression: { expression },
    ...{ batchSize, autoRenew, invisibleDuration: 2_000, longPollingTimeout: 0 },
  })
  const ext = { method: 'ReceiveMessage', clientId: 'c', language }
  return { code: RequestCode.GRPC_CALL_FOR_LEADER, ext, body }
}

function overwriteDeliveries({ port }) {
  port.beforePopped = ({ queues }) => {
    const { pieces } = queues.at(-1)
    if (pieces.length > 0) pieces[1] += 1
  }
}

/** Pops, and calls `meanwhile` before the checkpoint commits. */
function popAround(broker, meanwhile) {
  broker.port.autoCommit = false
  const opaque = broker.post(popRequest())
  broker.run()
  meanwhile()
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  return poppedIn(broker.responseFor(opaque))
}

const WAYS = [
  () => {},
  overwriteDeliveries,
  ({ agent, port }) => {
    port.takesDeliveries = false
    agent.services.pop.popped.send = () => false
  },
]

test('a client gets the same bytes, whichever thread copies and encodes its messages', async (t) => {
  const body = fc.stringMatching(/^[a-z0-9]{1,300}$/)
  const messages = fc.array(fc.tuple(body, fc.constantFrom('A', 'é'), fc.nat(1)), { minLength: 1 })
  const wanted = fc.record({
    batchSize: fc.integer({ min: 1, max: 32 }),
    autoRenew: fc.boolean(),
    language: fc.constantFrom('JAVA', 'GOLANG', undefined),
    expression: fc.constantFrom('*', '*', 'A || é'),
  })
  const property = fc.property(messages, wanted, (sent, more) => {
    const fields = { maxMsgNums: `${more.batchSize}`, exp: more.expression, bornTime: `${2e12}` }
    const request = more.language ? receiveRequest(more) : popRequest(fields)
    const [delivered, returned, reference] = WAYS.map((prepare) => {
      const broker = popLeader(t)
      prepare(broker)
      broker.request(request)
      for (const message of sent) send(broker, ...message)
      // The second response has redeliveries, too.
      const responses = [0, 15_000].map((laterMs) => {
        broker.advance(laterMs)
        return broker.request(request)
      })
      return { responses, ...broker.port.deliveries }
    })
    assert.deepEqual(delivered.responses, reference.responses)
    assert.deepEqual(returned.responses, reference.responses)
    assert.equal(delivered.returned + reference.sent, 0)
    if (more.expression === '*') assert.ok(delivered.sent > 0 && returned.returned > 0)
  })
  await fc.assert(property, { numRuns: 10, endOnFailure: true })
})

test('messages that leave the arena during the commit are read from disk', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b']) send(broker, body)
  assert.deepEqual(texts(popAround(broker, () => broker.makeCold())), ['a', 'b'])
  assert.deepEqual(broker.port.deliveries, { sent: 0, returned: 0 })
})

test('a message that is corrupt after its checkpoint follows its repair, as a first attempt', (t) => {
  const broker = popLeader(t)
  for (const body of ['first', 'second']) send(broker, body)
  const { bytes } = broker.port.arena
  const at = bytes.indexOf('first')
  const intact = popAround(broker, () => {
    bytes[at] ^= 1
    broker.makeCold()
  })
  assert.deepEqual(texts(intact), ['second'])
  assert.equal(ack(broker, intact[0]), 0)
  bytes[at] ^= 1
  broker.advance(20_000)
  const again = pop(broker).map(({ text, message }) => [text, message.reconsumeTimes])
  assert.deepEqual(again, [['first', 0]])
})

test('a delivery that comes back gets no message of a recreated topic', (t) => {
  const broker = popLeader(t)
  send(broker, 'old')
  const frames = []
  broker.port.beforePopped = (popped) => frames.push(popped)
  pop(broker)
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  send(broker, 'new')
  broker.port.deliver((events) => events.onPoppedReturned(1, frames[0]))
  broker.run()
  assert.deepEqual(poppedIn(broker.responseFor(frames[0].recipient.opaque)), [])
  assert.deepEqual(texts(pop(broker)), ['new'])
})

test('a message whose tag only has the hash of a subscribed one gets no checkpoint', (t) => {
  const broker = popLeader(t)
  for (const tag of ['BB', 'Aa']) send(broker, tag, tag)
  assert.deepEqual(texts(pop(broker, { exp: 'Aa' })), ['Aa'])
  broker.advance(20_000)
  assert.deepEqual(texts(pop(broker, { exp: 'Aa' })), ['Aa'])
})
