import assert from 'node:assert/strict'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { crowdReplicas, disconnectedIn, reportOf, sizedFor } from './client-memory.ts'
import { NO_PROC } from './process-memory.ts'

const LIMIT_MIB = 768
const PRODUCERS = 36
const cluster = useCluster(sizedFor(LIMIT_MIB))

// The consumers ask for more than 2 GiB at once, and the producers for 4 times their share.
test('slow consumers and large producers are held back, and a quiet tenant continues', {
  skip: NO_PROC,
}, async (context) => {
  const result = await crowdReplicas(cluster(), {
    consumers: 200,
    producers: PRODUCERS,
    seconds: 0,
  })
  const { crowd, quiet, peakBytes } = result
  context.diagnostic(reportOf(result))
  assert.equal(disconnectedIn(result), 0)
  assert.ok(crowd.stored > 0)
  assert.equal(crowd.stored + crowd.rejected, PRODUCERS)
  for (const { name, receiveMs } of quiet) assert.ok(receiveMs.length > 0, `${name} is starved`)
  for (const bytes of peakBytes) assert.ok(bytes < LIMIT_MIB * 2 ** 20, `${bytes} bytes resident`)
})
