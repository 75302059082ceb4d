import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { audit } from './audit.ts'
import { NOTHING_WRONG } from './checker.ts'
import { flood } from './load.ts'
import { NO_PROC } from './process-memory.ts'

const cluster = useCluster({ nodes: 1, cores: 12, settings: { threads: 'auto' } })

test('a broker that finds 12 cores serves with six network threads', {
  skip: NO_PROC,
}, async () => {
  const { nameServer } = cluster()
  const record = await flood({ nameServer, topic: 'LargeHost', messages: 2_000 })
  assert.deepEqual(await audit(nameServer, record), NOTHING_WRONG)
  const tasks = `/proc/${cluster().pidOf('n0')}/task`
  const names = readdirSync(tasks).map((id) => readFileSync(`${tasks}/${id}/comm`, 'utf8'))
  assert.equal(names.filter((name) => name.startsWith('network')).length, 6)
})
