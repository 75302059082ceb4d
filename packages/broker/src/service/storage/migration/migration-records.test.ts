import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { SystemTopic } from '@ringledger/protocol'
import { defaultTopicConfig, type StateRecord } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import { send } from '../../consuming/pop/pop-client-fake.ts'
import { type MigratedState, MigrationRecords } from './migration-records.ts'

const REVIVE = 'rmq_sys_REVIVE_LOG_C'
const TABLES: StateRecord[] = [
  { kind: 'topic', config: defaultTopicConfig('T', 4) },
  { kind: 'topic', config: defaultTopicConfig(REVIVE) },
  {
    kind: 'offsets',
    entries: [
      ['T', 'G', 0, 9],
      ['T', 'G', 1, 3],
      ['T', 'G', 2, 6],
      ['T', 'H', 2, 8],
      ['Deleted', 'G', 0, 4],
      ['%LMQ%a/b', 'G', 0, 4],
      [REVIVE, 'CID_RMQ_SYS_REVIVE_GROUP', 0, 10],
    ],
  },
  { kind: 'delay', entries: [[3, 12]] },
]
const MIGRATION: StateRecord[] = [
  { kind: 'takeOver', step: 'begin' },
  ...TABLES,
  { kind: 'takeOver', step: 'end' },
]
const QUEUE_ENDS: MigratedState['queueEnds'] = [
  ['T', 0, 7],
  ['T', 1, 5],
]

/** A replica whose queue T/0 has one message. */
function replica(t: TestContext, tables: StateRecord[]): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  for (const record of [TABLES[0]!, ...tables]) broker.writeRecord(record)
  broker.port.commit()
  broker.run()
  send(broker, 'kept')
  broker.follow(2)
  return broker
}

function migrationOf(broker: TestBroker, migrated: MigratedState): MigrationRecords {
  const { port, clock, storeHost, store } = broker
  return new MigrationRecords({ migrated, isPlain: false, port, clock, storeHost, store })
}

function endsOf(broker: TestBroker): string[] {
  const ends: string[] = []
  broker.store.queues.forEachEnd((topic, queueId, end) => {
    if (end > 0) ends.push(`${topic}/${queueId}=${end}`)
  })
  return ends.sort()
}

for (const [mode, records, tables] of [
  ['Master/Slave', MIGRATION, []],
  ['DLedger', [], TABLES],
] as const) {
  test(`${mode} mode: empty queues continue at their saved end or their readers' offsets`, (t) => {
    const broker = replica(t, [...tables])
    const migration = migrationOf(broker, { records, queueEnds: QUEUE_ENDS })
    broker.port.failWith = () => 'LEADERSHIP_LOST'
    assert.equal(migration.complete(3), false)
    broker.run()
    broker.port.failWith = () => undefined
    assert.equal(migration.complete(4), false, 'the records are not applied yet')
    broker.run()
    assert.equal(migration.complete(4), true)
    const wanted = [`${SystemTopic.SCHEDULE}/2=12`, 'T/0=1', 'T/1=5', 'T/2=8', `${REVIVE}/0=11`]
    assert.deepEqual(endsOf(broker), wanted)
    assert.equal(broker.store.state.snapshotPosition, 0, 'they do not count as a snapshot')
    for (const isClean of [false, true]) {
      broker.restart(isClean)
      assert.deepEqual(endsOf(broker), wanted)
    }
  })
}

test('no queue is raised in a store whose log is complete', (t) => {
  const broker = replica(t, TABLES)
  assert.equal(migrationOf(broker, { records: [], queueEnds: undefined }).complete(3), true)
  broker.run()
  assert.deepEqual(endsOf(broker), ['T/0=1'])
})
