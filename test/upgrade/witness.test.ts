/** A master and its slave become two data replicas, and an empty third server their witness. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { BrokerReader } from './broker-reader.ts'
import { bodiesAt } from './live/aftermath.ts'
import { Scene } from './live/scene.ts'
import { sampleStore, unpackStore } from './sample-stores.ts'

const MEBIBYTE = 1024 * 1024

describe('offline', () => {
  const sample = sampleStore('plain-4.9.4')
  const cluster = useCluster({
    nodes: 3,
    witnesses: ['n2'],
    settings: sample.settings,
    prepare: (id, store) => {
      if (id !== 'n2') unpackStore('plain-4.9.4', store)
    },
  })

  test('either data replica serves the old and the new messages with the witness alone', async () => {
    for (const queueOffset of [120, 121]) {
      const first = await cluster().leader()
      const other = first === 'n0' ? 'n1' : 'n0'
      await cluster().kill(first, 'SIGKILL')
      await cluster().leads(other)
      const reader = await BrokerReader.connect(cluster().addressOf(other))
      if (queueOffset === 120) await reader.assertHolds(sample)
      const sent = await reader.send('FixTopicB', 0, 'new', 'new').finally(() => reader.close())
      assert.equal(sent.queueOffset, queueOffset)
      await cluster().restart(first)
    }
  })
})

test('live: no send fails, and the messages survive the loss of the new leader', async () => {
  const options = {
    ...({ source: 'fake', version: '5.5.0', slaves: 0, hasWitness: true } as const),
    ...{ logBytes: 2 * MEBIBYTE, fileBytes: MEBIBYTE, refreshMs: 250, isPatient: true },
  }
  await Scene.play(options, async (scene) => {
    const { cluster } = scene
    await scene.migrateFully(undefined, '--headroom', '4')
    const [{ failed, lost, duplicated, reordered } = {}] = await scene.finish()
    assert.deepEqual([failed, lost, duplicated, reordered], [0, 0, 0, 0])
    const leader = await cluster.leader()
    const other = leader === 'n0' ? 'n1' : 'n0'
    const bodies = await bodiesAt(cluster.addressOf(leader))
    await cluster.kill(leader, 'SIGKILL')
    await cluster.leads(other)
    assert.deepEqual(await bodiesAt(cluster.addressOf(other)), bodies)
  })
})
