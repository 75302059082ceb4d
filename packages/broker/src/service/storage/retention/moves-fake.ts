/** Lets a `TestBroker` with the settings `AGING` move its pending messages. */
import assert from 'node:assert/strict'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { expire, grow, settle } from './aging-log-fake.ts'

/** Until all that the log had is deleted. */
export function outlive(broker: TestBroker): void {
  const { endPosition } = broker.port
  grow(broker, 4)
  settle(broker)
  assert.ok(expire(broker) >= endPosition, 'retention passes the pending messages')
  broker.agent.checkInvariants()
}

export function failOver(broker: TestBroker): void {
  const { term } = broker.agent.context.role
  broker.follow(term + 1)
  broker.lead(term + 2)
}

/** Lets the log expire, and returns after the first batch of copies, which follows `onBatch`. */
export function untilMove(broker: TestBroker, onBatch: () => void): void {
  grow(broker, 4)
  settle(broker)
  const { port } = broker
  const { appendBatch } = port
  port.appendBatch = (...args) => {
    port.appendBatch = appendBatch
    onBatch()
    return port.appendBatch(...args)
  }
  broker.segments = broker.segments.map(({ endPosition }) => ({ endPosition, modifiedMs: 1 }))
  for (let second = 0; port.appendBatch !== appendBatch; second++) {
    assert.ok(second < 60, 'the move begins')
    broker.advance(1_000)
  }
}

/** The term ends when the move has written this many of its entries. */
export function interruptMove(broker: TestBroker, entries: number): void {
  let left = entries
  untilMove(broker, () => {
    broker.port.failWith = () => (left-- > 0 ? undefined : 'LEADERSHIP_LOST')
  })
  broker.port.failWith = () => undefined
  failOver(broker)
}
