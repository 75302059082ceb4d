/** Stores of Apache's 5.5.0 broker, recorded by test/upgrade/record-pending-stores.ts. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { adoptLog } from '../../../migration/src/adopt/adopt.ts'
import { surveyStore } from '../../../migration/src/check/survey.ts'
import { stateProblems } from './inventory.ts'
import { expiredQueueEnds, parseQueueEnds, QUEUE_ENDS_FILE, saveQueueEnds } from './queue-ends.ts'
import { convertTables } from './table-conversion.ts'

const TESTDATA = join(import.meta.dirname, '../../../store/testdata')
const FIRST_POSITION = 131_072
const EXPIRED = [
  ['Idle', 0, 5],
  ['Idle', 1, 57],
  ['Idle', 2, 1],
  ['SCHEDULE_TOPIC_XXXX', 0, 1],
]
const scratch = mkdtempSync(join(tmpdir(), 'apache-state-'))
after(() => rmSync(scratch, { recursive: true }))

function unpack(name: string): string {
  const directory = mkdtempSync(join(scratch, 'store-'))
  execFileSync('tar', ['xzf', join(TESTDATA, `${name}.tar.gz`), '-C', directory])
  return join(directory, 'store')
}

function storeWith(files: Record<string, string | object>): string {
  const root = mkdtempSync(join(scratch, 'store-'))
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), typeof content === 'string' ? content : JSON.stringify(content))
  }
  return root
}

const verdicts = (root: string) =>
  stateProblems(root).map(({ code, blocks }) => `${blocks ? 'STOP' : 'note'} ${code}`)
const config = (root: string, name: string) =>
  JSON.parse(readFileSync(join(root, 'config', name), 'utf8'))

test('the ends of expired queues are found, and no others', () => {
  const plain = unpack('pending-plain-5.5.0')
  assert.deepEqual(expiredQueueEnds(plain, FIRST_POSITION), [['%LMQ%light', 0, 5], ...EXPIRED])
  assert.deepEqual(expiredQueueEnds(plain, 0), [])
  assert.deepEqual(expiredQueueEnds(unpack('pending-dledger-5.5.0'), FIRST_POSITION), EXPIRED)
})

test('a batch queue ends after the last message of its last batch', async () => {
  const root = unpack('lib-5.4.0')
  const { queues, endOffset } = await surveyStore({ root })
  const isBatches = (topic: string) => topic === 'BcqTopic'
  const wanted = queues
    .filter(({ topic }) => isBatches(topic))
    .map(({ topic, queueId, lastQueueOffset }) => [topic, queueId, lastQueueOffset + 1])
  assert.ok(wanted.length > 0)
  assert.deepEqual(
    expiredQueueEnds(root, endOffset).filter(([topic]) => isBatches(topic)),
    wanted,
  )
})

test('a saved end is never lowered or dropped', () => {
  const root = storeWith({})
  saveQueueEnds(join(root, 'config'), [
    ['A', 0, 7],
    ['B', 0, 2],
  ])
  saveQueueEnds(join(root, 'config'), [['A', 0, 3]])
  assert.equal(config(root, QUEUE_ENDS_FILE).join(' '), 'A,0,7 B,0,2')
})

test('ends that cannot be those of a queue are rejected', () => {
  const rows = ['["..",0,1]', '["a/b",0,1]', '["",0,1]', '["A",-1,1]', '["A",0,1e18]', '["A",0]']
  for (const text of ['{', '{}', ...rows.map((row) => `[${row}]`)]) {
    assert.throws(() => parseQueueEnds(text, 'the file'), /the file is not a list/, text)
  }
})

test('an adopted log comes with the ends of its expired queues', async () => {
  const root = unpack('pending-plain-5.5.0')
  await adoptLog({ root, from: unpack('pending-plain-5.5.0') })
  assert.deepEqual(config(root, QUEUE_ENDS_FILE), [['%LMQ%light', 0, 5], ...EXPIRED])
})

test('offsets of light queues and POP modes move into the usual tables', () => {
  const root = unpack('pending-plain-5.5.0')
  const outdated = join(root, 'config/consumerOffset.json')
  writeFileSync(outdated, '{"offsetTable":{"Idle@G":{0:2}}}')
  utimesSync(outdated, 1, 1)
  assert.ok(verdicts(root).includes('note TWO_OFFSET_FILES'))
  for (const _ of ['first', 'repeated']) {
    convertTables(root)
    const { offsetTable } = config(root, 'consumerOffset.json')
    assert.deepEqual(offsetTable['Idle@G'], { 0: 5 })
    assert.deepEqual(offsetTable['%LMQ%light@%LMQ%readers'], { 0: 3 })
    const { attributes } = config(root, 'subscriptionGroup.json').subscriptionGroupTable.G
    assert.deepEqual(attributes, { 'message.request.mode.Popped': 'POP,2' })
  }
})

test('ordinary stores have nothing to report', () => {
  for (const name of ['plain-4.9.4', 'kill9-5.4.0', 'dledger-5.4.0', 'controller-5.5.0']) {
    assert.deepEqual(verdicts(unpack(name)), [], name)
  }
})

test('the check names what is lost, also in DLedger mode', async () => {
  for (const name of ['pending-plain-5.5.0', 'pending-dledger-5.5.0']) {
    const { problems } = await surveyStore({ root: unpack(name) })
    const codes = problems.map(({ code }) => code).filter((code) => code !== 'ALREADY_RAFT')
    assert.deepEqual(codes, ['FORBIDDEN_TOPICS', 'ORDERLY_POPS'], name)
  }
})

test('RocksDB blocks until the directories that the advice names are moved', () => {
  const root = unpack('pending-rocksdb-5.5.0')
  const notes = ['note ROCKSDB_QUEUES', 'note ROCKSDB_USERS', 'note FORBIDDEN_TOPICS']
  const stops = ['STOP ROCKSDB_TABLES', 'STOP ROCKSDB_POPS', 'STOP ROCKSDB_TRANSACTIONS']
  assert.deepEqual(verdicts(root), [...stops, ...notes])
  for (const { advice } of stateProblems(root).filter(({ blocks }) => blocks)) {
    const [, named = ''] = /move (.*) out of the store/.exec(advice) ?? []
    for (const name of named.split(', ')) rmSync(join(root, name), { recursive: true })
  }
  assert.deepEqual(verdicts(root), notes)
})

const staticTopic = (totalQueues: number, ...history: object[]) => ({
  'config/topicQueueMapping.json': {
    topicQueueMappingInfoMap: { S: { totalQueues, hostedQueues: { 0: history } } },
  },
})
const unmoved = { queueId: 0, logicOffset: 0, startOffset: 0 }
const tiered = (table: object) => ({
  'config/tieredStoreMetadata.json': { commitLogFileSegmentTable: table },
})
const manyModes = Array.from({ length: 65 }, (_, n) => [`T${n}`, { G: { mode: 'POP' } }])

/** These files are written here after Apache's source, not recorded. */
const OTHERS: readonly [name: string, Record<string, string | object>, verdicts: string[]][] = [
  ['version 2 of the tables', { 'config/rdb/CURRENT': '' }, ['STOP ROCKSDB_TABLES']],
  ['one database for all tables', { 'config/metadata/CURRENT': '' }, ['STOP ROCKSDB_TABLES']],
  ['an unused pop database', { 'kvStore/CURRENT': 'x', 'kvStore/000004.log': '' }, []],
  ['a topic named CURRENT', { 'consumequeue/CURRENT/0/x': '' }, []],
  ['an index in RocksDB', { 'rocksdbstore/1.sst': 'x' }, []],
  [
    'half messages in RocksDB',
    { 'rocksdbstore/1.sst': 'x', 'consumequeue/RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC/0/x': '' },
    ['STOP ROCKSDB_TRANSACTIONS'],
  ],
  ['a compacted topic', { 'compaction/compactionLog/T/0/x': '' }, ['STOP COMPACTED_TOPICS']],
  ['tiered messages', tiered({ 'b/T/0': { 0: {} } }), ['STOP TIERED_STORAGE']],
  ['an empty tiered storage', tiered({ 'b/T/0': {} }), []],
  ['a local static topic', staticTopic(1, unmoved), ['note STATIC_TOPICS']],
  ['a distributed static topic', staticTopic(2, unmoved), ['STOP STATIC_TOPICS']],
  ['a moved static topic', staticTopic(1, unmoved, unmoved), ['STOP STATIC_TOPICS']],
  [
    'too many POP modes',
    {
      'config/subscriptionGroup.json': { subscriptionGroupTable: { G: { groupName: 'G' } } },
      'config/messageRequestMode.json': { messageRequestModeMap: Object.fromEntries(manyModes) },
    },
    ['note REQUEST_MODES'],
  ],
  ['an unknown file', { 'config/plugin.json': '{}' }, ['note UNKNOWN_FILES']],
]
for (const [name, files, wanted] of OTHERS) {
  test(`the check of ${name}`, () => assert.deepEqual(verdicts(storeWith(files)), wanted))
}
