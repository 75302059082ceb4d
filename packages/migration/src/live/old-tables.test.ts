import assert from 'node:assert/strict'
import { test } from 'node:test'
import { removedRangesOf } from '@ringledger/store/state'
import { ApacheFake } from './apache-fake.ts'
import { verifyQueues, withoutDeletedMessages } from './old-tables.ts'
import type { Remote } from './remote.ts'

const HOST = Buffer.from([127, 0, 0, 1, 0, 0, 0, 1])

test('the old queues of a recreated topic are hidden, unless a send restarts them', async () => {
  const master = new ApacheFake(true, {
    ...{ brokerName: 'a', brokerIP1: '127.0.0.1', listenPort: '1' },
    mappedFileSizeCommitLog: '65536',
  })
  const remote: Remote = {
    request: async (_, request) => ({ remark: '', ...master.handle(request) }),
  }
  const timers = { nowMs: () => 0, wallMs: () => 0, after: async () => {} }
  master.createTopic('T')
  master.append('T', 0, Buffer.from('new'), HOST)
  // The deleted topic had more queues.
  const ends = [
    ['T', 0, 1],
    ['T', 1, 5],
    ['T', 2, 6],
    ['T', 7, 3],
    ['Gone', 0, 2],
  ]
  const { surplus } = await verifyQueues(remote, '', { ends: async () => ends }, timers)
  assert.deepEqual(surplus, ends.slice(1, 4))
  master.append('T', 2, Buffer.from('while clients move'), HOST)
  const records = [{ kind: 'topic', config: master.topics.get('T') }]
  const [{ config }] = await withoutDeletedMessages(remote, '', records, surplus)
  assert.deepEqual(Object.fromEntries(removedRangesOf(config.attributes)), {
    1: [[0, 5]],
    7: [[0, 3]],
  })
})
