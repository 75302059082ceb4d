import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { pop, popLeader, popRequest, send } from '../pop-client-fake.ts'

/** "Aa" and "BB" have the same hash, so only their text tells them apart. */
const TAGS = ['Aa', 'BB', 'C']

test('messages that one call has packed equal those that were read one by one', async (t) => {
  const message = fc.tuple(fc.integer({ min: 1, max: 3_000 }), fc.constantFrom(...TAGS), fc.nat(1))
  const wanted = fc.record({
    maxMsgNums: fc.integer({ min: 1, max: 32 }).map(String),
    exp: fc.constantFrom('*', 'Aa', 'Aa || C'),
  })
  let packed = 0
  const property = fc.property(
    fc.array(message, { minLength: 20, maxLength: 60 }),
    fc.boolean(),
    wanted,
    (messages, isCold, more) => {
      const [fast, reference] = [true, false].map((takesDeliveries) => {
        const broker = popLeader(t)
        for (const [sizeBytes, tag, queueId] of messages) {
          send(broker, `${sizeBytes} `.repeat(sizeBytes).slice(0, sizeBytes), tag, queueId)
        }
        if (isCold) broker.makeCold()
        broker.port.takesDeliveries = takesDeliveries
        const { reader } = broker.store
        const readAll = reader.readAll.bind(reader)
        reader.readAll = (...parameters) => readAll(...parameters) && ++packed > 0
        broker.port.responseBytes = []
        for (let count = 0; count < 4; count++) broker.request(popRequest(more))
        return Buffer.concat(broker.port.responseBytes)
      })
      assert.ok(fast.equals(reference))
    },
  )
  await fc.assert(property, { numRuns: 12 })
  assert.ok(packed >= 12, `${packed} runs of messages were packed`)
})

test('a corrupt message ends a pop, and no checkpoint covers it', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const letter of 'abc') send(broker, letter.repeat(1_000))
  const { bytes, committed } = broker.port.arena
  bytes[bytes.subarray(0, committed).indexOf('b'.repeat(1_000))] ^= 1
  broker.makeCold()
  assert.deepEqual(
    pop(broker).map(({ text }) => text[0]),
    ['a'],
  )
  assert.equal(broker.agent.context.offsets.query('T', 'G', 0), 1)
})
