/**
 * When the log is deleted: at a certain hour, when the disk fills up, on request; and when it is
 * not.
 */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { MAX_PENDING_REMOVALS } from '@ringledger/io/readers'
import { ENTRY_HEADER_BYTES, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { NodeSettings } from '../../../../../settings/src/node-settings.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { unitOf } from '../../common/context/store-view.ts'

const SEGMENT_BYTES = 64 * 1024
const HOUR_MS = 3_600_000
const SEGMENTS = 5
const BODY = 'x'.repeat(2000)

function send(broker: TestBroker): void {
  const response = broker.request({
    code: RequestCode.SEND_MESSAGE_V2,
    ext: { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '', j: '0' },
    body: BODY,
  })
  assert.equal(response?.code, ResponseCode.SUCCESS)
}

/** A leader with RocketMQ's rules that has written five segments, one an hour, the first at `hour` o'clock. */
function started(t: TestContext, override: Partial<NodeSettings> = {}): TestBroker {
  const broker = new TestBroker({
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    deleteWhen: '23',
    cleanFileForciblyEnable: true,
    ...override,
  })
  t.after(() => broker.close())
  toHour(broker, 12)
  broker.lead()
  while (broker.port.endPosition < SEGMENTS * SEGMENT_BYTES) {
    send(broker)
    const count = Math.floor(broker.port.endPosition / SEGMENT_BYTES) + 1
    if (broker.segments.length === count) continue
    const endPosition = count * SEGMENT_BYTES
    broker.segments.push({ endPosition, modifiedMs: broker.clock.wallMs() })
    broker.advance(2000)
  }
  // Syncs the queues and saves the tables.
  for (let n = 0; n < 30; n++) broker.advance(6000)
  return broker
}

/** Lets time pass up to a full hour of the local day. */
function toHour(broker: TestBroker, hour: number): void {
  for (let n = 0; n < 25; n++) {
    const now = new Date(broker.clock.wallMs())
    if (now.getHours() === hour) return
    broker.clock.advance(HOUR_MS - (broker.clock.wallMs() % HOUR_MS))
  }
}

/** All but the newest two segments. The snapshot stands in one of those two. */
const OLDEST = [1, 2, 3].map((count) => count * SEGMENT_BYTES)

function deleted(broker: TestBroker): number[] {
  for (let n = 0; n < 4; n++) broker.advance(10_000)
  return broker.port.trims.map((position) => position)
}

test('expired segments are deleted at the hour deleteWhen, and not before', (t) => {
  const broker = started(t, { fileReservedTime: 2 })
  broker.advance(HOUR_MS * 3)
  assert.deepEqual(deleted(broker), [], 'it is not the hour')
  toHour(broker, 23)
  const trimmed = deleted(broker)
  assert.deepEqual(trimmed.slice(0, 3), OLDEST)
  assert.ok(trimmed.every((position) => position < SEGMENTS * SEGMENT_BYTES))
})

test('segments that are not expired stay at that hour', (t) => {
  const broker = started(t, { fileReservedTime: 72 })
  toHour(broker, 23)
  assert.deepEqual(deleted(broker), [])
  const { segments } = broker
  const oldMs = broker.clock.wallMs() - 80 * HOUR_MS
  broker.segments = segments.map((segment, at) => {
    return at === 1 ? segment : { ...segment, modifiedMs: oldMs }
  })
  assert.deepEqual(deleted(broker), [SEGMENT_BYTES], 'the first that is not expired ends it')
})

test('a segment that was written while the clock was ahead does not hold up deletion', (t) => {
  const broker = started(t, { fileReservedTime: 2 })
  broker.segments = broker.segments.map((segment, at) =>
    at === 0 ? { ...segment, modifiedMs: segment.modifiedMs + 1_000 * HOUR_MS } : segment,
  )
  broker.usedRatios = { log: 0.76, rest: 0.1 }
  assert.deepEqual(deleted(broker), [])
  broker.advance(HOUR_MS * 3)
  assert.deepEqual(deleted(broker).slice(0, 3), OLDEST)
})

test('an administrator can delete expired segments at any hour, and nothing else', (t) => {
  const broker = started(t, { fileReservedTime: 2 })
  const ask = { code: RequestCode.DELETE_EXPIRED_COMMITLOG }
  assert.equal(broker.request(ask)?.code, ResponseCode.SUCCESS)
  assert.deepEqual(deleted(broker), [])
  broker.advance(HOUR_MS * 3)
  assert.equal(broker.request(ask)?.code, ResponseCode.SUCCESS)
  assert.deepEqual(deleted(broker).slice(0, 3), OLDEST)
})

test('a dry run counts the expired segments that are left, and deletes none', (t) => {
  const broker = started(t, { fileReservedTime: 2 })
  const ask = (ext = {}) =>
    Number(broker.request({ code: RequestCode.DELETE_EXPIRED_COMMITLOG, ext })?.ext.segmentCount)
  const count = (): number => {
    ask({ dryRun: 'true' })
    broker.advance(1)
    return ask({ dryRun: 'true' })
  }
  assert.equal(ask({ dryRun: 'true' }), -1)
  assert.equal(count(), 0)
  broker.advance(HOUR_MS * 3)
  const expiredCount = count()
  assert.ok(expiredCount >= OLDEST.length)
  assert.deepEqual(deleted(broker), [])
  assert.equal(ask(), -1, 'an earlier count is outdated')
  assert.equal(deleted(broker).length, expiredCount)
  assert.equal(count(), 0, 'the segments of the newest snapshot do not count')
})

test('above diskMaxUsedSpaceRatio expired segments are deleted at any hour', (t) => {
  const broker = started(t, { fileReservedTime: 2 })
  broker.usedRatios = { log: 0.76, rest: 0.1 }
  assert.deepEqual(deleted(broker), [])
  assert.match(broker.logLines.join('\n'), /usage is 76%, but no segment can be deleted/)
  broker.advance(HOUR_MS * 3)
  assert.deepEqual(deleted(broker).slice(0, 3), OLDEST)
})

test('above diskSpaceCleanForciblyRatio segments are deleted before they expire', (t) => {
  const broker = started(t)
  broker.usedRatios = { log: 0.1, rest: 0.85 }
  assert.deepEqual(deleted(broker), [], 'at the limit is not above it')
  broker.usedRatios = { log: 0.1, rest: 0.86 }
  assert.deepEqual(deleted(broker).slice(0, 3), OLDEST)
})

test('unless cleanFileForciblyEnable is off', (t) => {
  const broker = started(t, { cleanFileForciblyEnable: false })
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  assert.deepEqual(deleted(broker), [])
  assert.equal(broker.agent.context.retention.obstacle, 'unexpired')
})

test('a full disk then deletes expired messages also from files that were copied later', (t) => {
  const broker = started(t, { cleanFileForciblyEnable: false, fileReservedTime: 1 })
  const { queues, reader } = broker.store
  // Unlike those of the fake, real segments begin with an entry.
  const starts = [30, 60, 90, 120].map((offset) => {
    const { physicalOffset, sizeBytes } = unitOf(queues.find('T', 0), offset)
    const storedMs = reader.storeTimestampAt(physicalOffset, sizeBytes)
    return { position: physicalOffset - ENTRY_HEADER_BYTES, storedMs }
  })
  const modifiedMs = broker.clock.wallMs()
  broker.segments = starts.map(({ position }) => ({ endPosition: position, modifiedMs }))
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  const deletedAt = (wallMs: number): number[] => {
    broker.advance(wallMs - broker.clock.wallMs())
    for (let n = 0; n < 5; n++) broker.advance(100)
    return [...broker.port.trims]
  }
  assert.deepEqual(deletedAt(starts[0].storedMs + HOUR_MS - 20_000), [])
  assert.deepEqual(deletedAt(starts[1].storedMs + HOUR_MS), [
    starts[0].position,
    starts[1].position,
  ])
})

test('a round deletes no more than deleteFileBatchMax', (t) => {
  const broker = started(t, { deleteFileBatchMax: 1 })
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  broker.advance(10_000)
  assert.deepEqual(broker.port.trims, [SEGMENT_BYTES])
})

test('consumers and statistics see where the log begins now', (t) => {
  const broker = started(t)
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  const first = deleted(broker).at(-1) ?? 0
  const ext = { topic: 'T', queueId: '0' }
  const minOffset = Number(broker.request({ code: RequestCode.GET_MIN_OFFSET, ext })?.ext.offset)
  assert.ok(minOffset > 0)
  const pull = broker.request({
    code: RequestCode.PULL_MESSAGE,
    ext: {
      ...ext,
      consumerGroup: 'g',
      queueOffset: '0',
      maxMsgNums: '32',
      sysFlag: '4',
      commitOffset: '0',
      suspendTimeoutMillis: '0',
      subscription: '*',
      subVersion: '0',
      expressionType: 'TAG',
    },
  })
  assert.equal(pull?.code, ResponseCode.PULL_OFFSET_MOVED)
  assert.equal(pull?.ext.nextBeginOffset, String(minOffset))
  const info = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  const { table } = parseJsonBody(info?.body ?? Buffer.alloc(0)) as {
    table: Record<string, string>
  }
  assert.equal(table.commitLogMinOffset, String(first))
  const earliest = broker.request({ code: RequestCode.GET_EARLIEST_MSG_STORETIME, ext })
  assert.ok(Number(earliest?.ext.timestamp) > 0)
})

test('a clean-up of queues that an administrator asks for keeps their next offsets', (t) => {
  const broker = started(t)
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  deleted(broker)
  const ext = { topic: 'T', queueId: '0' }
  const maxOffset = (): string | undefined =>
    broker.request({ code: RequestCode.GET_MAX_OFFSET, ext })?.ext.offset
  const before = maxOffset()
  assert.equal(broker.request({ code: RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE })?.code, 0)
  broker.advance(10_000)
  assert.equal(maxOffset(), before)
})

test('index files stay until their segments are gone, which a crash could bring back', (t) => {
  const broker = started(t)
  const trim = t.mock.method(broker.port, 'trim', () => {})
  const remove = t.mock.method(broker.store.index, 'removeOldestFile')
  broker.usedRatios = { log: 0.95, rest: 0.95 }
  for (let n = 0; n < 400; n++) broker.advance(100)
  assert.ok(broker.store.logFirstPosition > 0)
  assert.equal(remove.mock.callCount(), 0)
  trim.mock.restore()
  for (let n = 0; n < 400; n++) broker.advance(100)
  assert.ok(remove.mock.callCount() > 0)
})

test('the hours and sizes can be changed while the broker runs', (t) => {
  const broker = started(t, { fileReservedTime: 72 })
  const change = (text: string) =>
    broker.request({ code: RequestCode.UPDATE_BROKER_CONFIG, body: text })
  assert.match(change('deleteWhen=25')?.remark ?? '', /hours of the day/)
  broker.advance(HOUR_MS * 3)
  const hour = new Date(broker.clock.wallMs()).getHours()
  assert.equal(change(`fileReservedTime=1\ndeleteWhen=${hour};${(hour + 1) % 24}`)?.code, 0)
  assert.deepEqual(deleted(broker).slice(0, 3), OLDEST)
})

test('the runtime statistics say why a filling disk is not freed', (t) => {
  const broker = started(t)
  const obstacle = (log: number): string => {
    broker.usedRatios = { log, rest: 0.5 }
    for (let round = 0; round < 12; round++) broker.advance(10_000)
    const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
    return parseJsonBody(response.body).table.deletionBlockedBy
  }
  assert.equal(obstacle(0.5), '')
  assert.equal(obstacle(0.8), 'unexpired')
  // The segment with the newest snapshot is no longer the last one.
  broker.segments.push({ endPosition: 99 * SEGMENT_BYTES, modifiedMs: broker.clock.wallMs() })
  assert.equal(obstacle(0.88), 'snapshot')
  broker.segments = broker.segments.slice(-1)
  assert.equal(obstacle(0.88), 'lastSegment')
  assert.equal(obstacle(0.5), '')
})

test('disk usage is judged again only when the space of the last round is free', (t) => {
  const broker = started(t, { fileReservedTime: 72, deleteFileBatchMax: 1 })
  broker.usedRatios = { log: 0.86, rest: 0.1 }
  broker.pendingRemovals = MAX_PENDING_REMOVALS
  assert.deepEqual(deleted(broker), [], 'enough files are being freed')
  broker.pendingRemovals = 1
  assert.deepEqual(deleted(broker), [SEGMENT_BYTES])
  broker.pendingRemovals = 0
  assert.ok(deleted(broker).includes(2 * SEGMENT_BYTES))
})
