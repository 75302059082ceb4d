import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import fc from 'fast-check'
import { popLeader, send } from '../../service/pop/pop-client-fake.ts'
import { proto } from '../../shared/grpc/schema.ts'
import { GrpcCode } from '../../shared/grpc/status.ts'
import { bodyOf, forClient, statusIn } from './responses.ts'

function leaderWith(t, messages) {
  const broker = popLeader(t)
  receive(broker, {})
  for (const [body, tag, queueId] of messages) send(broker, body, tag, queueId)
  return broker
}

function receive(broker, ext, more = {}) {
  const body = proto.encode('ReceiveMessageRequest', {
    group: { name: 'G' },
    messageQueue: { topic: { name: 'T' }, id: -1 },
    ...{ batchSize: 32, invisibleDuration: 2_000, longPollingTimeout: 0, ...more },
  })
  const header = { method: 'ReceiveMessage', clientId: 'c', ...ext }
  return broker.request({ code: RequestCode.GRPC_CALL_FOR_LEADER, ext: header, body })
}

test('a client gets the same bytes, whichever thread encodes its messages', (t) => {
  const body = fc.stringMatching(/^[a-z0-9]{1,300}$/)
  const messages = fc.array(fc.tuple(body, fc.constantFrom('A', 'é'), fc.nat(1)), { minLength: 1 })
  const wanted = fc.record({ batchSize: fc.integer({ min: 1, max: 32 }), autoRenew: fc.boolean() })
  const language = fc.constantFrom('JAVA', 'GOLANG')
  const property = fc.property(messages, wanted, language, (sent, more, language) => {
    const [passedOn, reference] = [{ takesStored: 'true' }, {}].map((ext) => {
      const broker = leaderWith(t, sent)
      // The second receive has redeliveries, too.
      return [0, 15_000].map((laterMs) => {
        broker.advance(laterMs)
        const reply = receive(broker, { ...ext, language }, more)
        assert.equal(reply.ext.storedQueues !== undefined, 'takesStored' in ext)
        const { response, renewed } = forClient(reply, language)
        assert.equal(renewed !== undefined, more.autoRenew)
        return { body: Buffer.from(bodyOf(response, language)), renewed }
      })
    })
    assert.deepEqual(passedOn, reference)
  })
  fc.assert(property, { numRuns: 12 })
})

test('stored messages that do not match their header fail the call', (t) => {
  const broker = leaderWith(t, [['first'], ['second']])
  const reply = receive(broker, { takesStored: 'true' }, { autoRenew: true })
  const bodies = [reply.body.subarray(0, -1), reply.body.subarray(1), Buffer.alloc(0)]
  for (const body of [...bodies, Buffer.concat([reply.body, reply.body])]) {
    const { response, renewed } = forClient({ ...reply, body }, 'JAVA')
    assert.equal(response.code, ResponseCode.SYSTEM_ERROR)
    assert.equal(statusIn(bodyOf(response, 'JAVA')).code, GrpcCode.INTERNAL_SERVER_ERROR)
    assert.equal(renewed, undefined)
  }
})
