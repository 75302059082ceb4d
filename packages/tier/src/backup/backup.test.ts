import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { FakeDisk, LogFileReader } from '@ringledger/io'
import { sealEntry, storeTimestampAt, writeEntryHeader, writeTombstone } from '@ringledger/protocol'
import { writeNewGroup } from '../../../io/src/backup/restore-log.ts'
import { ObjectStoreError } from '../objects/object-store.ts'
import { FakeObjectStore } from '../objects/object-store-fake.ts'
import { readBackup } from './backup-reader.ts'
import { BackupWriter } from './backup-writer.ts'
import { CommitTimes } from './commit-times.ts'
import { findBackup } from './find-backup.ts'
import { logKey } from './keys.ts'
import { planRestore } from './restore-plan.ts'

const ENTRY_BYTES = 1_024
const SEGMENT_BYTES = 4 * ENTRY_BYTES
const CONFIG = {
  rootDirectory: '/store',
  selfId: 'n0',
  segmentBytes: SEGMENT_BYTES,
  indexSegmentBytes: 4_096,
}
const SOURCE = { clusterName: 'C', brokerName: 'a', segmentBytes: SEGMENT_BYTES }
const GROUP_ID = '0123456789abcdef'
const DIRECTORY = `${GROUP_ID}/`

/** By default, the store time of an entry is its number, from 1 on. */
function entries(fill: number, areSealed = true, timesMs: number[] = [], count = 20): Buffer {
  const bytes = Buffer.alloc(count * ENTRY_BYTES)
  const view = new DataView(bytes.buffer)
  for (let index = 0, chainCrc = 0; index < count; index++) {
    const position = index * ENTRY_BYTES
    bytes.fill(fill, position + 200, position + ENTRY_BYTES)
    view.setBigInt64(position + 48 + storeTimestampAt(0), BigInt(timesMs[index] ?? index + 1))
    writeEntryHeader(view, position, { index, term: 1, position, bodyBytes: ENTRY_BYTES - 48 })
    if (areSealed) chainCrc = sealEntry(bytes, view, position, chainCrc)
  }
  return bytes
}

/** Returns the function that reports a log from one entry to another, and gives the status. */
async function leader(store, { bytes = entries(1), raftFirstPosition = 0 } = {}) {
  const disk = new FakeDisk(seededRandom(1))
  await writeNewGroup(CONFIG, [{ position: 0, bytes }], disk)
  const files = new LogFileReader(CONFIG, disk)
  const log = { files, raftFirstPosition, durablePosition: () => bytes.length }
  let status = {}
  const onStatus = (reported) => {
    status = reported
  }
  const writer = new BackupWriter({ store, log, source: SOURCE, rewindMs: 0, onStatus })
  const report = async (first, end, timeMs = end, sealedPosition = 0) => {
    const positions = { firstPosition: first * ENTRY_BYTES, committedPosition: end * ENTRY_BYTES }
    const times = { wallMs: timeMs, monotonicMs: timeMs }
    writer.onProgress({
      groupId: GROUP_ID,
      term: 1,
      hasSnapshot: true,
      sealedPosition,
      ...positions,
      ...times,
    })
    await new Promise(setImmediate)
    return status
  }
  return Object.assign(report, { writer })
}

async function restored(store, limit?) {
  const plan = await planRestore(store, await findBackup(store, SOURCE), limit)
  const pieces = await Array.fromAsync(readBackup(store, plan))
  return Buffer.concat(pieces.map(({ bytes }) => bytes))
}

const part = (first, end) => entries(1).subarray(first * ENTRY_BYTES, end * ENTRY_BYTES)

test('after retention has overtaken the upload, the status and a restore stay before the gap', async () => {
  const store = new FakeObjectStore()
  await (await leader(store))(0, 2)
  const { put } = store
  store.put = (key, bytes) =>
    key.includes('start') ? new Promise(() => {}) : put.call(store, key, bytes)
  const { state, restorable } = await (await leader(store))(8, 12)
  assert.deepEqual([state, restorable.position], ['gap', 2 * ENTRY_BYTES])
  assert.deepEqual(await restored(store), part(0, 2))

  // A leader that has kept more of the log closes the gap.
  assert.equal((await (await leader(store))(0, 13)).restorable.position, 13 * ENTRY_BYTES)
  assert.deepEqual(await restored(store), part(0, 13))
})

test('a restore to a time in a gap or after the end fails, and names what can be restored', async () => {
  const store = new FakeObjectStore()
  await (await leader(store))(0, 2)
  await (await leader(store))(8, 12)
  const gap = /gap after .*00\.002Z\. Use --until-position 2048 .* a time from .*00\.012Z on$/
  for (const untilMs of [3, 11]) await assert.rejects(restored(store, { untilMs }), gap)
  await assert.rejects(restored(store, { untilPosition: 2_049 }), gap)
  assert.deepEqual(await restored(store, { untilPosition: 2_048 }), part(0, 2))
  assert.deepEqual(await restored(store, { untilMs: 2 }), part(0, 2))
  assert.deepEqual(await restored(store, { untilMs: 12 }), part(8, 12))
  await assert.rejects(restored(store, { untilMs: 13 }), /ends with the entry stored at .*\.012Z/)
  await assert.rejects(restored(store, { untilPosition: 9 }), /to a position before 2048$/)
})

test('a clock that was ahead cuts nothing off, wherever the objects end', async () => {
  const bytes = entries(1, true, [1, 2, 3, 7_000, 7_001])
  for (const ends of [[10], [4, 10], [4, 5, 10], [5, 7, 10], [3, 6, 8, 10]]) {
    const store = new FakeObjectStore()
    const report = await leader(store, { bytes })
    for (const end of [2, ...ends]) await report(0, end)
    const plan = await planRestore(store, DIRECTORY, { untilMs: 8 })
    assert.deepEqual(plan.end, { position: 8 * ENTRY_BYTES, storedMs: 8 })
    const pieces = await Array.fromAsync(readBackup(store, plan))
    assert.deepEqual(
      Buffer.concat(pieces.map((one) => one.bytes)),
      bytes.subarray(0, 8 * ENTRY_BYTES),
    )
    const { later } = pieces.find((one) => one.later)
    assert.deepEqual(later, { position: 3 * ENTRY_BYTES, storedMs: 7_000 })
    assert.deepEqual(await restored(store, { untilPosition: later.position }), part(0, 3))
  }
})

test("a predecessor's clock that was ahead does not make a lagging backup look new", () => {
  const first = { committedPosition: 9, wallMs: 1_000, monotonicMs: 500 }
  const times = new CommitTimes(first)
  times.add(first)
  assert.equal(times.timeOf({ from: 0, to: 5, storedMs: 900 }), 400)
  assert.ok(times.timeOf({ from: 0, to: 5, storedMs: 1_300 }) < first.monotonicMs)
})

test('a deleted object is found by the next listing, and uploaded again', async () => {
  const store = new FakeObjectStore()
  const report = await leader(store)
  for (const end of [2, 4, 6]) await report(0, end)
  store.objects.delete([...store.objects.keys()].find((key) => /-0+2048-0+4096-/.test(key)))
  assert.deepEqual(await restored(store), part(0, 2))
  await report(0, 6, 3_700_000)
  assert.deepEqual(await restored(store), part(0, 6))
})

test('garbage goes, and unknown keys and other broker groups stay', async () => {
  const kept = [`${DIRECTORY}log/notes`, `${DIRECTORY}start/notes`, 'fedcba9876543210/log/x']
  const store = new FakeObjectStore({ objects: new Map(kept.map((key) => [key, Buffer.alloc(1)])) })
  const report = await leader(store)
  await report(0, 4)
  await report(4, 8)
  assert.deepEqual(await restored(store, { untilMs: 5 }), part(0, 5))
  await report(4, 8, 3_700_000)
  assert.equal(store.objects.size, kept.length + 2)
  assert.ok(kept.every((key) => store.objects.has(key)))
  assert.deepEqual(await restored(store), part(4, 8))
  await assert.rejects(restored(store, { untilMs: 5 }), /cannot be restored to a time before 1970/)
})

test('a broker group whose disks were rolled back adds nothing to the backup of its other past', async () => {
  const store = new FakeObjectStore()
  await (await leader(store))(0, 6)
  const report = await leader(store, { bytes: entries(2) })
  for (const end of [4, 10]) {
    const { restorable, problem } = await report(0, end)
    assert.equal(restorable, undefined)
    assert.match(problem, /has entries that this log does not have/)
  }
  assert.deepEqual(await restored(store), part(0, 6))
})

test('a tombstone for an entry that the bucket has is no other past', async () => {
  const store = new FakeObjectStore()
  await (await leader(store))(0, 2)
  const bytes = entries(1)
  writeTombstone(bytes.subarray(0, ENTRY_BYTES), { physicalOffset: 48, storeTimestampMs: 1 })
  assert.equal((await (await leader(store, { bytes }))(0, 4)).problem, '')
  assert.deepEqual(await restored(store), part(0, 4))
})

test('a rollback is also noticed in a listing without order, or with empty pages', async () => {
  let count = 0
  const emptyPages = (operation) =>
    operation === 'list' && count++ % 2 === 0 ? 'emptyPage' : undefined
  for (const options of [{ isSorted: false }, { faultOf: emptyPages }]) {
    const store = new FakeObjectStore({ pageSize: 3, ...options })
    const original = await leader(store)
    for (let end = 1; end <= 16; end++) await original(0, end)
    const keys = [...store.objects.keys()]
    assert.match((await (await leader(store))(0, 15)).problem, /has entries that this log does not/)
    const diverged = await leader(store, { bytes: entries(2) })
    assert.match((await diverged(0, 18)).problem, /has entries that this log does not/)
    assert.deepEqual([...store.objects.keys()], keys)
    assert.deepEqual(await restored(store), part(0, 16))
  }
})

test('a migrated store has no backup until retention has deleted what Apache wrote', async () => {
  for (const options of [{ raftFirstPosition: SEGMENT_BYTES }, { bytes: entries(1, false) }]) {
    const store = new FakeObjectStore()
    const report = await leader(store, options)
    const { state, problem } = await report(0, 6)
    assert.equal(state, 'incomplete')
    assert.match(problem, /until retention has deleted/)
    await assert.rejects(restored(store), /has no complete backup of a of C/)
    const later = await report(4, 7)
    assert.deepEqual([later.state, later.problem], ['continuous', ''])
  }
})

test('a leader that stops uploads its last commits, also after it has transferred leadership', async () => {
  const store = new FakeObjectStore()
  const report = await leader(store)
  await report(0, 2)
  report.writer.onProgress(undefined)
  assert.equal(await report.writer.finish(11 * ENTRY_BYTES), '')
  assert.deepEqual(await restored(store), part(0, 11))

  store.put = () => Promise.reject(new ObjectStoreError('denied', 'PUT', 'access denied'))
  assert.equal(await report.writer.finish(12 * ENTRY_BYTES), 'PUT failed: access denied')
})

test('sealed packs get a further start, and restores stop reaching them with the older one', async () => {
  const store = new FakeObjectStore()
  const report = await leader(store)
  await report(0, 2)
  assert.equal((await report(0, 6)).earliestPosition, 2 * ENTRY_BYTES)
  await assert.doesNotReject(restored(store, { untilMs: 3 }))
  assert.equal((await report(0, 8, 8, 7 * ENTRY_BYTES)).earliestPosition, 2 * ENTRY_BYTES)
  assert.equal((await report(0, 9, 9, 7 * ENTRY_BYTES)).earliestPosition, 8 * ENTRY_BYTES)
  await assert.rejects(restored(store, { untilMs: 3 }), /cannot be restored to a time before/)
  assert.deepEqual(await restored(store), part(0, 9))
})

test('small objects are merged, also while a restore reads them', async () => {
  const store = new FakeObjectStore()
  const bytes = entries(1, true, [], 1_000)
  const report = await leader(store, { bytes })
  const counts = []
  let plan = {}
  // 100 uploads per hour.
  for (let end = 1; end <= 1_000; end++) {
    await report(0, end, end * 36_000)
    counts.push(store.objects.size)
    if (end === 90) plan = await planRestore(store, DIRECTORY)
  }
  assert.ok(Math.max(...counts) < 450, `${Math.max(...counts)} objects`)
  assert.ok((await restored(store)).equals(bytes))
  assert.ok(
    (await restored(store, { untilPosition: 51 * ENTRY_BYTES })).equals(
      bytes.subarray(0, 51 * ENTRY_BYTES),
    ),
  )
  assert.ok(!store.objects.has(DIRECTORY + logKey(plan.objects[1])))
  const pieces = await Array.fromAsync(readBackup(store, plan))
  assert.ok(
    Buffer.concat(pieces.map((one) => one.bytes)).equals(bytes.subarray(0, 90 * ENTRY_BYTES)),
  )
})

test('a new leader repairs a truncated newest object, unless it is of another log', async () => {
  for (const fill of [1, 2]) {
    const store = new FakeObjectStore()
    await (await leader(store))(0, 2)
    const key = store.objects.keys().find((one) => one.includes('/log/'))
    store.objects.set(key, store.objects.get(key).subarray(0, 10))
    const report = await leader(store, { bytes: entries(fill) })
    const { problem } = await eventuallyListed(report)
    if (fill === 2) assert.match(problem, /store force-new-group/)
    else assert.deepEqual(await restored(store), part(0, 3))
  }
})

/** The retries of a request have pauses. */
async function eventuallyListed(report) {
  for (;;) {
    const status = await report(0, 3)
    if (status.problem !== '' || status.restorable?.position === 3 * ENTRY_BYTES) return status
  }
}
