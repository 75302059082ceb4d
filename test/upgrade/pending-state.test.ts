/**
 * Stores of Apache's 5.5.0 broker with expired queues and unacknowledged pops
 * (`record-pending-stores.ts`), in every mode. No queue restarts at 0, and no pop is lost.
 */
import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { type Cluster, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import { readTopic } from '../load/read-topic.ts'
import { useNode } from './sample-node.ts'
import { unpackStore } from './sample-stores.ts'

const SETTINGS = {
  mappedFileSizeCommitLog: '131072',
  mappedFileSizeConsumeQueue: '1000',
  maxHashSlotNum: '200',
  maxIndexNum: '400',
  maxMessageSize: '16384',
  // The files are older than the retention period.
  fileReservedTime: '87600',
}
const PLAIN = 'pending-plain-5.5.0'
const ENDS = [5, 57, 1]
const eight = (name: string) => Array.from({ length: 8 }, (_, n) => `${name}-${n}`)
/** Their invisibility timeout had passed when the store was recorded. */
const DUE = eight('open-due')

async function endsAt(address: string, topic = 'Idle', queues = 3): Promise<number[]> {
  const ends: number[] = []
  for (let queueId = 0; queueId < queues; queueId++) {
    const ext = { topic, queueId: String(queueId) }
    ends.push(Number((await ask(address, { code: RequestCode.GET_MAX_OFFSET, ext })).ext.offset))
  }
  return ends
}

async function assertEnds(cluster: Cluster, id: string, wanted: number[]): Promise<void> {
  const hasThem = async (): Promise<true> => {
    assert.deepEqual(await endsAt(cluster.addressOf(id)), wanted)
    return true
  }
  await eventually(hasThem, { what: `the queue ends of ${id}` })
}

async function assertRedelivered(address: string): Promise<void> {
  const hasThem = async (): Promise<true> => {
    const bodies: string[] = []
    await readTopic(address, '%RETRY%G_Popped', ({ body }) => bodies.push(body.toString()), 1)
    assert.deepEqual(bodies.filter((body) => body.includes('due')).sort(), DUE)
    assert.deepEqual(
      bodies.filter((body) => !body.startsWith('open-')),
      ['revived'],
    )
    return true
  }
  await eventually(hasThem, { what: 'the redeliveries' })
}

/** Sends to the first queue. All ends must survive a crash, and the loss of the consume queues. */
async function assertContinues(cluster: Cluster, ends: number[]): Promise<void> {
  const [first = 0, ...others] = ends
  await assertEnds(cluster, 'n0', ends)
  const sent = await useNode(cluster, (reader) => reader.send('Idle', 0, 'new', 'new'))
  assert.equal(sent.queueOffset, first)
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    await cluster.kill('n0', signal)
    if (signal === 'SIGTERM')
      rmSync(join(cluster.storeOf('n0'), 'consumequeue'), { recursive: true })
    await cluster.restart('n0')
    await assertEnds(cluster, 'n0', [first + 1, ...others])
  }
}

const ALONE = {
  'one replica': [PLAIN, {}],
  'plain mode': [PLAIN, { enableDLegerCommitLog: 'false' }],
  'a store of DLedger mode': ['pending-dledger-5.5.0', {}],
} as const
for (const [title, [name, more]] of Object.entries(ALONE)) {
  describe(title, () => {
    const cluster = useCluster({
      nodes: 1,
      settings: { ...SETTINGS, ...more },
      prepare: (_id, store) => unpackStore(name, store),
    })

    test('redelivers unacknowledged pops', () => assertRedelivered(cluster().addressOf('n0')))

    test('continues expired queues, also after a crash and a rebuild', async () => {
      assert.deepEqual(await endsAt(cluster().addressOf('n0'), 'SCHEDULE_TOPIC_XXXX', 1), [1])
      await assertContinues(cluster(), ENDS)
    })
  })
}

describe('a broker group in which two replicas begin with an empty store', () => {
  const cluster = useCluster({
    nodes: 3,
    settings: SETTINGS,
    prepare: (id, store) => {
      if (id === 'n2') unpackStore(PLAIN, store)
    },
  })

  test('has the queue ends on every replica, and redelivers unacknowledged pops', async (t) => {
    const leader = await cluster().leader()
    t.diagnostic(`the first leader is ${leader}`)
    for (const id of cluster().ids) {
      await assertEnds(cluster(), id, ENDS)
      // Any of them could have been the first leader.
      for (const name of ['ringledger-queue-ends.json', 'timercheck']) {
        assert.ok(existsSync(join(cluster().storeOf(id), 'config', name)), `${name} of ${id}`)
      }
    }
    const address = cluster().addressOf(leader)
    await assertRedelivered(address)
    const ext = { consumerGroup: '%LMQ%readers', topic: '%LMQ%light', queueId: '0' }
    const { ext: found } = await ask(address, { code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    assert.equal(found.offset, '3')
  })
})

describe('a store with RocksDB', () => {
  const cluster = useCluster({
    nodes: 1,
    later: ['n0'],
    settings: SETTINGS,
    prepare: (_id, store) => unpackStore('pending-rocksdb-5.5.0', store),
  })

  test('is rejected, and migrated after the steps that the error names', async () => {
    const store = cluster().storeOf('n0')
    await assert.rejects(cluster().boot('n0'), /n0 ended/)
    assert.match(cluster().logOf('n0'), /cannot be migrated yet.*exportPopRecord/)
    assert.ok(existsSync(join(store, 'consumequeue/CURRENT')))
    const tables = ['config/topics', 'config/subscriptionGroups', 'config/consumerOffsets']
    for (const name of [...tables, 'kvStore', 'rocksdbstore']) {
      rmSync(join(store, name), { recursive: true })
    }
    await cluster().restart('n0')
    const found = /scanned 2 timer messages .* found 2 popped messages/
    await eventually(async () => (found.test(cluster().logOf('n0')) ? true : undefined), {
      what: 'the migration of timers and pops',
    })
    // Only the first queue has a consumer offset.
    await assertContinues(cluster(), [5, 0, 0])
  })
})
