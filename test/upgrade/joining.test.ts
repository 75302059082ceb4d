import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { BrokerReader } from './broker-reader.ts'
import { sampleStore, unpackStore } from './sample-stores.ts'

for (const name of ['plain-4.9.4', 'dledger-5.4.0'] as const) {
  describe(name, () => {
    const sample = sampleStore(name)
    const cluster = useCluster({
      nodes: 1,
      joining: 2,
      settings: sample.settings,
      prepare: (id, store) => {
        if (id === 'n0') unpackStore(name, store)
        else rmSync(store, { recursive: true, force: true })
      },
    })
    const mqadmin = (...words: string[]) => mqadminAt(cluster(), words)

    test('new replicas get the old log and tables, and serve them without the first one', async (context) => {
      for (const id of ['n1', 'n2']) {
        const booted = cluster().boot(id)
        await mqadmin('addMember', '-i', id, '-m', cluster().peerAddressOf(id))
        await booted
      }
      await mqadmin('removeMember', '-i', 'n0')
      await cluster().kill('n0', 'SIGTERM')
      const reader = await BrokerReader.connect(cluster().addressOf(await cluster().leader()))
      context.after(() => reader.close())
      await reader.assertHolds(sample)
      const { queueOffset } = await reader.send('FixTopicB', 0, 'new', 'new-0')
      assert.equal(queueOffset, 120)
    })
  })
}
