/** Gives the log of a `TestBroker` segments, and lets them expire. */
import assert from 'node:assert/strict'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'

/** Large enough for a snapshot in each. */
export const SEGMENT_BYTES: number = 128 * 1024
const DAY_MS = 24 * 3_600_000

/** Retention runs at every hour. */
export const AGING: { mappedFileSizeCommitLog: number; deleteWhen: string } = {
  mappedFileSizeCommitLog: SEGMENT_BYTES,
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
}

export function sendFiller(broker: TestBroker): ReturnType<TestBroker['request']> {
  const ext = { a: 'P', b: 'Filler', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  return broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body: 'x'.repeat(32_000) })
}

/** Writes to a topic that nobody reads. Returns the start of the segment in which it began. */
export function grow(broker: TestBroker, segmentCount = 3): number {
  const { port, segments, clock } = broker
  const start = port.endPosition - (port.endPosition % SEGMENT_BYTES)
  while (port.endPosition < start + segmentCount * SEGMENT_BYTES) {
    assert.equal(sendFiller(broker)?.code, 0)
  }
  while (segments.length * SEGMENT_BYTES <= port.endPosition) {
    const endPosition = (segments.length + 1) * SEGMENT_BYTES
    segments.push({ endPosition, modifiedMs: clock.wallMs() })
  }
  return start
}

/** Lets retention run a few rounds, and returns where the log begins then. */
export function settle(broker: TestBroker): number {
  for (let round = 0; round < 9; round++) {
    broker.advance(10_000)
    for (let step = 0; step < 3; step++) broker.advance(250)
  }
  return broker.store.logFirstPosition
}

/** The same, after all segments have expired. No other timeout passes. */
export function expire(broker: TestBroker): number {
  broker.segments = broker.segments.map(({ endPosition, modifiedMs }) => {
    return { endPosition, modifiedMs: modifiedMs - 4 * DAY_MS }
  })
  return settle(broker)
}

export function statusOf(broker: TestBroker): Record<string, string | undefined> {
  const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  return (parseJsonBody(response?.body as Buffer) as { table: Record<string, string> }).table
}
