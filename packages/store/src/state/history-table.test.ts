import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { defaultTopicConfig } from './configs.ts'
import { decodeStateRecord } from './records.ts'
import { ReplicatedState } from './replicated-state.ts'
import { snapshotParts } from './snapshot.ts'
import { StateFiles } from './state-files.ts'
import { readTableSnapshot } from './table-snapshot.ts'

const RECORD_BYTES = 100

function topic(name, period) {
  const attributes = period === undefined ? {} : { 'tiered.retention.time': period }
  return { kind: 'topic', config: { ...defaultTopicConfig(name), attributes } }
}

function replay(state, records, from = 0) {
  for (const [at, record] of records.entries()) {
    if (at >= from) state.apply(record, at * RECORD_BYTES, (at + 1) * RECORD_BYTES)
  }
}

function newLog(state = new ReplicatedState()) {
  const records = []
  const end = () => records.length * RECORD_BYTES
  const apply = (record) => {
    records.push(decodeStateRecord(JSON.stringify(record)))
    replay(state, records, records.length - 1)
  }
  const pack = (classId, cursor = end(), term = 1) => {
    const firstPack = state.history.classes.get(classId)?.nextPack ?? 0
    apply({ kind: 'tierClass', classId, cursor, pack: { firstPack, groupId: 'ab', term } })
  }
  return { state, history: state.history, records, end, apply, pack }
}

test('the log is needed from the lowest cursor in use, and an unused cursor catches up', () => {
  const { history, apply, pack, end } = newLog()
  apply(topic('plain'))
  assert.deepEqual([history.isEnabled, history.packedTo], [false, Number.POSITIVE_INFINITY])
  apply(topic('A', '90d'))
  apply(topic('B', '12h'))
  assert.deepEqual([...history.classes.keys(), history.packedTo], [7, 0, 200])
  pack(7)
  pack(7)
  assert.equal(history.packedTo, 300)
  apply({ kind: 'deleteTopic', topic: 'B' })
  assert.equal(history.packedTo, 400)
  apply(topic('A'))
  assert.deepEqual([history.isEnabled, history.packedTo], [true, Number.POSITIVE_INFINITY])
  apply(topic('A', '100d'))
  assert.equal(history.packedTo, end())
  assert.deepEqual(history.topics.get('A').spans, [{ fromPosition: 800, classId: 7, firstPack: 2 }])
})

test('after a change of class, the old one is in use until its cursor has passed the change', () => {
  const { history, apply, pack, end } = newLog()
  apply(topic('A', '2d'))
  apply(topic('A', '48h'))
  apply(topic('A', '30d'))
  pack(5)
  pack(1, 200)
  assert.equal(history.packedTo, 200)
  pack(1, 300, 2)
  pack(5)
  assert.equal(history.packedTo, end() - RECORD_BYTES)
  assert.deepEqual(history.topics.get('A').spans, [
    { fromPosition: 100, toPosition: 300, classId: 1, firstPack: 0, endPack: 2 },
    { fromPosition: 300, classId: 5, firstPack: 0 },
  ])
  const writers = history.classes.get(1).writers.map(({ firstPack, term }) => [firstPack, term])
  assert.deepEqual(writers.flat(), [0, 1, 1, 2])
})

test('records for another pack number or an earlier topic of the same name have no effect', () => {
  const { history, apply } = newLog()
  apply(topic('A', '1d'))
  apply({ kind: 'deleteTopic', topic: 'A' })
  apply(topic('A', '1d'))
  const before = history.content()
  apply({ kind: 'tierTopic', topic: 'A', id: 0, firstOffsets: [[0, 9]], firstPacks: [] })
  const pack = { firstPack: 1, groupId: 'ab', term: 1 }
  apply({ kind: 'tierClass', classId: 0, cursor: 400, pack })
  assert.deepEqual(history.content(), before)
})

test('packs that expire or lose their topic are held until the second release', () => {
  const { history, apply, pack } = newLog()
  apply(topic('A', '1d'))
  for (let count = 0; count < 3; count++) pack(0)
  apply({ kind: 'tierTopic', topic: 'A', id: 0, firstOffsets: [[0, 9]], firstPacks: [[100, 1]] })
  const held = () => history.held.flatMap(({ firstPack, endPack }) => [firstPack, endPack])
  assert.deepEqual(held(), [0, 1])
  apply({ kind: 'tierRelease', atMs: 1 })
  apply({ kind: 'deleteTopic', topic: 'A' })
  assert.deepEqual(held(), [0, 1, 1, 3])
  apply({ kind: 'tierRelease', atMs: 2 })
  assert.deepEqual(held(), [1, 3])
})

test('a skip marks only the topics whose messages it leaves out', () => {
  const { history, apply, pack } = newLog()
  apply(topic('behind', '1d'))
  apply(topic('packed', '2d'))
  pack(1, 200)
  apply(topic('later', '1d'))
  apply({ kind: 'tierSkip', position: 200 })
  const gaps = Array.from(history.topics.values(), ({ hasGap }) => hasGap)
  assert.deepEqual([history.packedTo, ...gaps], [200, true, false, false])
})

test('a malformed record is corrupt', () => {
  const record = { kind: 'tierClass', classId: 0, cursor: 1, pack: { firstPack: 0, term: 1 } }
  assert.throws(() => decodeStateRecord(JSON.stringify(record)), /tierClass has an invalid pack/)
})

function randomChange({ history, apply, pack, end }, pick) {
  const name = `T${pick(4)}`
  const { id = 0, spans = [] } = history.topics.get(name) ?? {}
  const firstPacks = spans.map(({ fromPosition, firstPack }) => [fromPosition, firstPack + pick(2)])
  const firstOffsets = [[pick(3), pick(99)]]
  const changes = [
    () => apply(topic(name, [undefined, '1d', '2d', '3d', '4d'][pick(5)])),
    () => apply(pick(3) === 0 ? { kind: 'deleteTopic', topic: name } : { kind: 'tier' }),
    () => pack(pick(3), end() - pick(end()), 1 + pick(2)),
    () => apply({ kind: 'tierTopic', topic: name, id, firstOffsets, firstPacks }),
    () => apply({ kind: 'tierSkip', position: pick(end()) }),
    () => apply({ kind: 'tierRelease', atMs: end() }),
    () => apply({ kind: 'tierAdopt', adopterId: 'ab', adoptedIds: [`c${pick(9)}`] }),
  ]
  changes[pick(changes.length)]()
}

test('a snapshot or an interrupted save, with the later records, gives the same table', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'history-table-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const files = new StateFiles(directory)
  const log = newLog(new ReplicatedState(files.load()))
  const random = seededRandom(3)
  const pick = (count) => Math.floor(random() * count)
  const assertSame = ({ history }) => {
    assert.deepEqual(history.content(), log.history.content())
    assert.equal(history.packedTo, log.history.packedTo)
  }
  for (let round = 0; round < 30; round++) {
    const from = log.records.length
    const parts = snapshotParts({ position: log.end(), term: 1 }, log.state.content(), [])
    for (let count = 0; count < 10; count++) randomChange(log, pick)
    const fromSnapshot = new ReplicatedState()
    for (const part of parts) fromSnapshot.takeRows(decodeStateRecord(JSON.stringify(part)))
    replay(fromSnapshot, log.records, from)
    assertSame(fromSnapshot)

    for (const _ of files.saveInSteps(log.state).take(pick(30))) randomChange(log, pick)
    const restarted = new ReplicatedState(new StateFiles(directory).load())
    replay(restarted, log.records)
    assertSame(restarted)
  }
})

test('the first history hides the applied position from 0.2.0, and only from it', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'history-table-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const files = new StateFiles(directory)
  const state = new ReplicatedState(files.load())
  const records = [topic('A'), topic('A', '90d'), topic('A')]
  const seenByOlder = records.map((_, at) => {
    replay(state, records.slice(0, at + 1), at)
    files.save(state)
    assert.equal(new StateFiles(directory).load().appliedPosition, state.appliedPosition)
    assert.equal(readTableSnapshot(directory).appliedPosition, state.appliedPosition)
    return JSON.parse(readFileSync(join(directory, 'ringledger-state.json'))).appliedPosition
  })
  assert.deepEqual(seenByOlder, [RECORD_BYTES, undefined, undefined])
})
