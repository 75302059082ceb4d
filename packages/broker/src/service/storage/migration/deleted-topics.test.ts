import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { DISPATCH_NOTE } from '@ringledger/store/shared'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { pop, popLeader, send, texts } from '../../consuming/pop/pop-client-fake.ts'
import { deletionRecords } from './deleted-topics.ts'
import { type MigratedState, MigrationRecords } from './migration-records.ts'

const T = { kind: 'topic', config: defaultTopicConfig('T', 2) } as const

/** Both queues of T have a message. The migrated tables have T only if `hasTopic`. */
function copied(t: TestContext, hasTopic: boolean): TestBroker {
  const broker = popLeader(t)
  send(broker, 'in-0', 'A', 0)
  send(broker, 'in-1', 'A', 1)
  broker.follow(2)
  broker.writeRecord({ kind: 'takeOver', step: 'begin' })
  if (hasTopic) broker.writeRecord(T)
  broker.writeRecord({ kind: 'takeOver', step: 'end' })
  broker.port.commit()
  broker.run()
  return broker
}

/** Migrates, creates T if it is missing, rebuilds the queues, and returns what a consumer gets. */
function consumed(broker: TestBroker, more: Partial<MigratedState>): string[] {
  const { port, clock, storeHost, store } = broker
  const migrated = { records: [], queueEnds: undefined, ...more }
  const migration = new MigrationRecords({
    migrated,
    isPlain: false,
    port,
    clock,
    storeHost,
    store,
  })
  migration.complete(3)
  broker.run()
  assert.equal(migration.complete(3), true)
  assert.deepEqual(
    deletionRecords(store, more.listings ?? [], more.isLive ? 'live' : 'offline'),
    [],
  )
  if (!store.state.topics.has('T')) broker.writeRecord(T)
  broker.lead(4)
  send(broker, 'new', 'A', 1)
  rmSync(broker.pathOf('consumequeue'), { recursive: true })
  broker.removeFile(DISPATCH_NOTE)
  broker.restart(false)
  broker.lead(5)
  // A pop that has to read from the disk may return only one queue.
  return texts([...pop(broker), ...pop(broker), ...pop(broker)])
}

test('a deleted topic is empty when it is created again, live and offline', (t) => {
  assert.deepEqual(consumed(copied(t, false), { isLive: true }), ['new'])
  const listings = [{ position: 0, queues: ['Other/0'] }]
  assert.deepEqual(consumed(copied(t, false), { listings }), ['new'])
})

test('a topic that only the tables lack keeps its messages', (t) => {
  const listings = [{ position: 1e9, queues: ['T/0', 'T/1'] }]
  assert.deepEqual(consumed(copied(t, false), { listings }), ['in-0', 'in-1', 'new'])
  assert.deepEqual(consumed(copied(t, false), {}), ['in-0', 'in-1', 'new'])
  assert.deepEqual(
    deletionRecords(copied(t, false).store, [{ position: 0, queues: [] }], 'plain'),
    [],
  )
})

test('a queue of a recreated topic loses the messages of the deleted one', (t) => {
  const broker = copied(t, true)
  const listings = [{ position: broker.store.dispatchedPosition, queues: ['T/0'] }]
  assert.deepEqual(consumed(broker, { listings }), ['in-0', 'new'])
})

test('a queue that a lagging Slave did not have yet keeps its messages', (t) => {
  const broker = copied(t, true)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  assert.ok(broker.store.queues.find('T', 0)?.unitAt(0, unit))
  const listings = [{ position: unit.physicalOffset, queues: ['T/0'] }]
  assert.deepEqual(consumed(broker, { listings }), ['in-0', 'in-1', 'new'])
})
