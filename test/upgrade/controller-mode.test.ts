/**
 * A group begins on stores that RocketMQ 5.5.0 wrote in controller mode, with one change of the
 * Master. They have what producers sent before it, after it, and once both brokers were there
 * again.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { surveyStore } from '../../packages/migration/src/index.ts'
import { useCluster } from '../harness/cluster.ts'
import { readTopic } from '../load/read-topic.ts'
import { unpackStore } from './sample-stores.ts'

const SAMPLE = 'controller-5.5.0'
const TOPIC = 'Orders'
const QUEUES = 2
const SENT = [
  ['first', 60],
  ['second', 60],
  ['third', 20],
] as const

const cluster = useCluster({
  nodes: 3,
  settings: {
    mappedFileSizeCommitLog: '262144',
    mappedFileSizeConsumeQueue: '6000',
    maxHashSlotNum: '200',
    maxIndexNum: '400',
    maxMessageSize: '65536',
  },
  // The third member is new.
  prepare: (id, store) => {
    if (id !== 'n2') unpackStore(SAMPLE, store)
  },
})

test('a group begins on stores of controller mode, and each member serves all messages', async () => {
  const { epoch } = await surveyStore({ root: cluster().storeOf('n0') })
  assert.equal(epoch, 2)
  const wanted = SENT.flatMap(([name, count]) =>
    Array.from({ length: count }, (_, number) => `body ${name}-${number}`),
  )
  for (const id of cluster().ids) {
    const bodies: string[] = []
    const onMessage = ({ body }) => bodies.push(body.toString())
    await readTopic(cluster().addressOf(id), TOPIC, onMessage, QUEUES)
    assert.deepEqual(bodies.sort(), [...wanted].sort(), id)
  }
})
