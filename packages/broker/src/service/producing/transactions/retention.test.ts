/** Open transactions in segments that retention wants to delete. */

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { send } from '../timers/timer-world-fake.ts'
import {
  COMMIT,
  delivered,
  end,
  ROLLBACK,
  sendHalf,
  transactionLeader,
} from './transactions-fake.ts'

const SEGMENT_BYTES = 64 * 1024
const PATIENT = { CHECK_IMMUNITY_TIME_IN_SECONDS: '1000' }
const NEARLY_FULL = { log: 0.88, rest: 0.1 }

/** Five segments; `write` sends what else is in the first one. */
function withLog(t: TestContext, write: (broker: TestBroker) => void): TestBroker {
  const broker = transactionLeader(t, {
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    cleanFileForciblyEnable: true,
  })
  write(broker)
  for (let count = 1; count <= 5; count++) {
    broker.segments.push({ endPosition: count * SEGMENT_BYTES, modifiedMs: broker.clock.wallMs() })
    while (broker.port.endPosition < (count - 0.5) * SEGMENT_BYTES) {
      send(broker, 'x'.repeat(2000), { UNIQ_KEY: 'X' }, 'Other', 0)
    }
    broker.advance(2_000)
  }
  rounds(broker)
  return broker
}

function rounds(broker: TestBroker): void {
  for (let count = 0; count < 12; count++) broker.advance(10_000)
}

test('with forced deletion, an open transaction moves before its segment is deleted', (t) => {
  const halves = []
  const broker = withLog(t, (writing) => {
    for (let at = 0; at < 100; at++) halves.push(sendHalf(writing, `open-${at}`))
    end(writing, sendHalf(writing, 'ended'), ROLLBACK)
  })
  broker.usedRatios = NEARLY_FULL
  rounds(broker)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  assert.equal(broker.agent.services.transactions.openCount, 100)
  assert.equal(end(broker, halves[0], COMMIT), 0)
  assert.deepEqual(delivered(broker), ['open-0'])
})

test('a follower keeps the segment of an open transaction', (t) => {
  const broker = withLog(t, (writing) => sendHalf(writing, 'open', PATIENT))
  broker.follow(2)
  broker.usedRatios = NEARLY_FULL
  rounds(broker)
  assert.deepEqual(broker.port.trims, [])
  assert.match(broker.logLines.join('\n'), /the leader must move open transactions first/)
  assert.equal(broker.agent.context.retention.obstacle, 'transactions')
  broker.lead(3)
  rounds(broker)
  assert.equal(broker.agent.services.transactions.openCount, 1)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
})

test('a transaction that ended just before a failover does not keep the log', (t) => {
  const broker = withLog(t, (writing) => {
    end(writing, sendHalf(writing, 'ended'), ROLLBACK)
    writing.restart(false)
    writing.lead(2)
  })
  broker.follow(3)
  broker.usedRatios = NEARLY_FULL
  rounds(broker)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
})

test('a full disk is freed although a transaction is open, and the log says so', (t) => {
  const broker = withLog(t, (writing) => sendHalf(writing, 'open', PATIENT))
  broker.usedRatios = { log: 0.95, rest: 0.1 }
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  broker.port.failWith = () => 'DISK_FULL'
  rounds(broker)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  const log = broker.logLines.join('\n')
  assert.match(log, /the disk is full: rolling back open transactions below position 65536/)
  assert.match(log, /rolled back 1 open transactions/)
  assert.equal(broker.agent.services.transactions.openCount, 0)
})
