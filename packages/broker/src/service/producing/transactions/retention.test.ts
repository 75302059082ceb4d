/** Open transactions in segments that retention wants to delete. */

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { offsetMessageIdOfHost, SystemTopic } from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { send } from '../timers/timer-world-fake.ts'
import {
  COMMIT,
  connectProducer,
  delivered,
  end,
  messagesOf,
  questions,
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

function givenUp(broker: TestBroker) {
  return messagesOf(broker, SystemTopic.TRANS_CHECK_MAX_TIME)
}

test('an open transaction is abandoned before its segment is deleted, and can be resumed', (t) => {
  const open = Array.from({ length: 100 }, (_, number) => `open-${number}`)
  const broker = withLog(t, (writing) => {
    for (const body of open) sendHalf(writing, body, PATIENT)
    end(writing, sendHalf(writing, 'ended', PATIENT), ROLLBACK)
  })
  sendHalf(broker, 'young', { CHECK_IMMUNITY_TIME_IN_SECONDS: '9999' })
  broker.usedRatios = NEARLY_FULL
  rounds(broker)
  assert.ok(broker.store.logFirstPosition >= 3 * SEGMENT_BYTES)
  const copies = givenUp(broker)
  assert.deepEqual(
    copies.map(({ body }) => body.toString()),
    open,
  )
  assert.match(broker.logLines.join('\n'), /abandoned .* open-0 because retention/)
  assert.equal(broker.agent.services.transactions.openCount, 1)

  const msgId = offsetMessageIdOfHost(broker.storeHost, copies[0].physicalOffset)
  assert.equal(broker.request({ code: 323, ext: { msgId } })?.code, 0)
  broker.advance(1_001_000)
  broker.disconnect(1)
  broker.connect(1)
  connectProducer(broker, 1)
  broker.advance(30_000)
  const [question] = questions(broker)
  assert.equal(end(broker, question, COMMIT, { fromTransactionCheck: 'true' }), 0)
  assert.deepEqual(delivered(broker), ['open-0'])
})

test('a follower keeps the segment of an open transaction', (t) => {
  const broker = withLog(t, (writing) => sendHalf(writing, 'open', PATIENT))
  broker.follow(2)
  broker.usedRatios = NEARLY_FULL
  rounds(broker)
  assert.deepEqual(broker.port.trims, [])
  assert.match(broker.logLines.join('\n'), /the leader must abandon open transactions first/)
  assert.equal(broker.agent.context.retention.obstacle, 'transactions')
  broker.lead(3)
  rounds(broker)
  assert.equal(givenUp(broker).length, 1)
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
