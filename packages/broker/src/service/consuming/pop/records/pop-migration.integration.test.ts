/**
 * The pop records of Apache's 5.5.0 broker (test/upgrade/record-pending-stores.ts), written to the
 * log of a test broker as they are. Only messages named `open-…` may be redelivered.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { decodeMessage, MESSAGE_MAGIC_V1, type StoredMessage } from '@ringledger/protocol'
import { recordsOf } from '@ringledger/store/state'
import { TestBroker, type TestRequest } from '../../../broker-agent-fake.ts'
import { REVIVE_GROUP } from '../../../common/messages/migrated-pops.ts'
import { acknowledging, at, postCall, responseTo } from '../../../grpc/grpc-client-fake.ts'
import { stored, TIMER_TOPIC } from '../../../producing/timers/timer-world-fake.ts'
import { OFFSETS_FLUSH_MS } from '../../groups/offsets/offsets.ts'
import { ack, ackRequest, changeTimeRequest, type Popped, pop, texts } from '../pop-client-fake.ts'

const SAMPLE = join(
  import.meta.dirname,
  '../../../../../../store/testdata/pending-plain-5.5.0.tar.gz',
)
const REVIVE_TOPIC = 'rmq_sys_REVIVE_LOG_DefaultCluster'
const LONG_MS = 600_000
const eight = (name: string) => Array.from({ length: 8 }, (_, n) => `${name}-${n}`)
const DUE = eight('open-due')
const LATER = [...eight('open'), 'open-beside-acked', 'open-beside-batch', 'open-buffered'].sort()

/** A broker that has not led yet, a second after Apache's broker stopped. */
function migrating(t: TestContext, hasTimerCheck = true): TestBroker {
  const directory = mkdtempSync(join(tmpdir(), 'pop-migration-'))
  t.after(() => rmSync(directory, { recursive: true }))
  execFileSync('tar', ['xzf', SAMPLE, '-C', directory])
  const root = join(directory, 'store')
  if (!hasTimerCheck) rmSync(join(root, 'config/timercheck'))
  const broker = new TestBroker({ storePathRootDir: root, brokerClusterName: 'DefaultCluster' })
  t.after(() => broker.close())
  const files = ['topics.json', 'subscriptionGroup.json', 'lmqConsumerOffset.json']
  const tables = files.map((name) => [name, readFileSync(join(root, 'config', name), 'utf8')])
  for (const record of recordsOf([Object.fromEntries(tables)])) broker.writeRecord(record)
  broker.port.commit()
  broker.run()
  let lastMs = 0
  for (const name of readdirSync(join(root, 'commitlog')).sort()) {
    const bytes = readFileSync(join(root, 'commitlog', name))
    for (let at = 0; bytes.readInt32BE(at + 4) === MESSAGE_MAGIC_V1;) {
      const { topic, queueId, totalSize, storeTimestampMs } = decodeMessage(bytes, at)
      const slot = broker.agent.context.topics.slotOf(topic, queueId)
      broker.port.write(slot, bytes.subarray(at, (at += totalSize)))
      lastMs = storeTimestampMs
    }
  }
  broker.port.commit()
  broker.advance(lastMs + 1_000 - broker.clock.wallMs())
  return broker
}

function popAndAck(broker: TestBroker): string[] {
  const popped = pop(broker, { topic: 'Popped' })
  for (const one of popped) assert.equal(ack(broker, one), 0)
  return texts(popped)
}

function assertRedeliveries(broker: TestBroker, later = LATER): void {
  assert.deepEqual(popAndAck(broker), DUE)
  broker.advance(LONG_MS - 60_000)
  assert.deepEqual(popAndAck(broker), [])
  broker.advance(60_000)
  assert.deepEqual(popAndAck(broker), later)
  broker.advance(LONG_MS)
  assert.deepEqual(popAndAck(broker), ['open-extended'])
  broker.follow(100)
  broker.lead(101)
  broker.advance(LONG_MS)
  assert.deepEqual(popAndAck(broker), [])
}

for (const hasTimerCheck of [true, false]) {
  const title = `${hasTimerCheck ? 'with' : 'without'} the progress of Apache's timer`
  test(`exactly the unacknowledged messages are redelivered, on time, ${title}`, (t) => {
    const broker = migrating(t, hasTimerCheck).lead(1)
    assertRedeliveries(broker)
    const timed = stored(broker, 'Timed', 0).map(({ body }) => body.toString())
    assert.deepEqual(timed, ['delivered', 'pending'])
  })
}

test('an orderly pop resumes at the first unacknowledged message', (t) => {
  const broker = migrating(t).lead(1)
  assert.deepEqual(texts(pop(broker, { topic: 'Ordered', order: 'true' })), ['open-in-order'])
})

function poppedBefore(broker: TestBroker, text: string): Popped {
  const checkpoints = stored(broker, TIMER_TOPIC, 0)
    .filter(({ properties }) => properties.get('TAGS') === 'ck')
    .map(({ body, properties }) => ({ ...JSON.parse(`${body}`), id: properties.get('REAL_QID') }))
  const isIt = ({ body }: StoredMessage) => body.toString() === text
  const message = stored(broker, 'Popped', 0).find(isIt)!
  const { so, pt, it, id } = checkpoints.findLast((one) => one.so <= message.queueOffset)
  const receipt = `${so} ${pt} ${it} ${id} 0 broker-a 0 ${message.queueOffset}`
  return { text, message, receipt, topic: 'Popped' }
}

/** A leader whose migration does not advance until the returned function is called. */
function leadWithoutScan(broker: TestBroker): () => void {
  const { appendBatch } = broker.port
  broker.port.appendBatch = () => false
  broker.lead(1)
  return () => {
    broker.port.appendBatch = appendBatch
    broker.advance(100)
  }
}

function batchAck({ receipt, message }: Popped): TestRequest {
  const [so = 0, pt, it, rq] = receipt.split(' ').map(Number)
  const b = Buffer.of(1 << (message.queueOffset - so)).toString('base64')
  const acks = [{ c: 'G', t: message.topic, r: '0', so, q: 0, rq, pt, it, b }]
  return { code: 200151, body: JSON.stringify({ acks }) }
}

function grpcAck(broker: TestBroker, { receipt, topic }: Popped): () => unknown {
  const opaque = postCall(broker, 'AckMessage', acknowledging([`${receipt} 0`], topic))
  return () => responseTo(broker, opaque)?.map((response) => at(response, 1, 1))[0]
}

test('receipts that arrive before their pops are migrated wait, and take effect', (t) => {
  const broker = migrating(t)
  const scan = leadWithoutScan(broker)
  const old = (text: string) => poppedBefore(broker, text)
  const opaques = [
    ackRequest(old('open-1')),
    batchAck(old('open-2')),
    changeTimeRequest(old('open-3'), 10 * LONG_MS),
    // Its redelivery is due as soon as it is migrated.
    ackRequest(old('open-due-0')),
    // Apache's broker had this one already.
    ackRequest({ ...old('open-1'), receipt: '0 1 1 0 0 broker-a 0 0' }),
  ].map((request) => broker.post(request))
  const grpcCode = grpcAck(broker, old('open-4'))
  const codes = () => [...opaques.map((opaque) => broker.responseFor(opaque)?.code), grpcCode()]
  broker.advance(100)
  assert.deepEqual(codes(), Array(6).fill(undefined))
  scan()
  assert.deepEqual(codes(), [0, 0, 0, 0, 0, 20_000])
  assert.deepEqual(popAndAck(broker), DUE.slice(1))
  broker.follow(2)
  broker.lead(3)
  broker.advance(LONG_MS)
  assert.deepEqual(
    popAndAck(broker),
    LATER.filter((text) => !/^open-[1-4]$/.test(text)),
  )
  broker.advance(10 * LONG_MS)
  assert.deepEqual(popAndAck(broker), ['open-3', 'open-extended'])
})

test('a receipt that waits for the migration fails when the leader changes', (t) => {
  const broker = migrating(t)
  leadWithoutScan(broker)
  const opaque = broker.post(ackRequest(poppedBefore(broker, 'open-1')))
  broker.run()
  broker.follow(2)
  assert.ok((broker.responseFor(opaque)?.code ?? 0) > 0)
})

test("the receipt of an orderly pop at Apache's broker is rejected, unless it is acknowledged", (t) => {
  const broker = migrating(t).lead(1)
  const isOpen = ({ body }: StoredMessage) => body.toString() === 'open-in-order'
  const message = stored(broker, 'Ordered', 0).find(isOpen)!
  const { queueOffset } = message
  const receipt = `${queueOffset} ${broker.clock.wallMs() - 1_000} ${LONG_MS} 999 0 broker-a 0 ${queueOffset}`
  const old = { text: '', message, receipt, topic: 'Ordered' }
  const codes = () => {
    const grpcCode = grpcAck(broker, old)
    const requests = [ackRequest(old), batchAck(old), changeTimeRequest(old, 1_000)]
    return [...requests.map((request) => broker.request(request)?.code), grpcCode()]
  }
  assert.deepEqual(codes(), [208, 208, 208, 40_013])
  const [again] = pop(broker, { topic: 'Ordered', order: 'true' })
  assert.deepEqual(codes(), [208, 208, 208, 40_013])
  assert.equal(ack(broker, again), 0)
  assert.deepEqual(codes(), [0, 0, 0, 20_000])
})

test("the receipt of a pop that Apache's broker only had in its buffer is rejected", (t) => {
  const broker = migrating(t).lead(1)
  const [message] = stored(broker, 'Popped', 0)
  broker.writeRecord({ kind: 'offsets', entries: [['Popped', 'Buffered', 0, 0]] })
  broker.port.commit()
  broker.run()
  const receipt = `0 ${broker.clock.wallMs() - 1_000} ${LONG_MS} 0 0 broker-a 0 0`
  const request = ackRequest({ text: '', message, receipt, topic: 'Popped' }, 'Buffered')
  assert.match(broker.request(request)?.remark ?? '', /will be delivered again/)
})

test("a receipt of Apache's broker acknowledges its message, also after a failover", (t) => {
  const broker = migrating(t).lead(1)
  assert.equal(ack(broker, poppedBefore(broker, 'open-3')), 0)
  broker.follow(2)
  broker.lead(3)
  assert.equal(ack(broker, poppedBefore(broker, 'open-beside-acked')), 0)
  const later = LATER.filter((text) => text !== 'open-3' && text !== 'open-beside-acked')
  assertRedeliveries(broker, later)
})

test('the next leader completes the migration, whichever write the first one failed at', (t) => {
  for (let limit = 0, isComplete = false; !isComplete; limit++) {
    const broker = migrating(t)
    let appends = 0
    broker.port.failWith = () => (++appends > limit ? 'LEADERSHIP_LOST' : undefined)
    broker.lead(1)
    isComplete = broker.logLines.some((line) => line.includes('migration: scanned'))
    broker.follow(2)
    broker.port.failWith = () => undefined
    broker.lead(3)
    const first = popAndAck(broker)
    // A redelivery that was written, but not marked as done, is repeated.
    assert.deepEqual([...new Set(first)], DUE, `after ${limit} writes`)
    broker.advance(LONG_MS)
    assert.deepEqual(popAndAck(broker), LATER, `after ${limit} writes`)
  }
})

test("the records in revive queue 0 are found after this broker has moved that queue's offset", (t) => {
  const broker = migrating(t)
  const { appendBatch } = broker.port
  let batches = 0
  // Only the plan is stored.
  broker.port.appendBatch = (...args) => ++batches === 1 && appendBatch.apply(broker.port, args)
  broker.lead(1)
  broker.advance(10_000)
  broker.advance(OFFSETS_FLUSH_MS)
  const offset = broker.store.state.offset(REVIVE_TOPIC, REVIVE_GROUP, 0)
  assert.equal(offset, broker.store.queues.maxOffset(REVIVE_TOPIC, 0) - 1)
  broker.follow(2)
  broker.port.appendBatch = appendBatch
  assertRedeliveries(broker.lead(3))
})

test("the offsets of Apache's revive queues stay until the plan is stored", (t) => {
  const broker = migrating(t)
  const { appendBatch } = broker.port
  const offsets = () =>
    [0, 1].map((queueId) => broker.store.state.offset(REVIVE_TOPIC, REVIVE_GROUP, queueId))
  const before = offsets()
  broker.port.appendBatch = () => false
  broker.lead(1)
  broker.advance(10_000)
  broker.advance(OFFSETS_FLUSH_MS)
  const after = offsets()
  broker.follow(2)
  broker.port.appendBatch = appendBatch
  assertRedeliveries(broker.lead(3))
  assert.deepEqual(after, before)
})
