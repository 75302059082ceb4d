import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode as Code, jsonBody } from '@ringledger/protocol'
import { FakeCluster } from '../../cluster-fake.ts'

/** A leader that has no segments left, and a follower that has as many as `count` returns. */
async function withConsumedSegments(t: TestContext, count: () => number) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const body = jsonBody({ position: 1024, unconsumed: { total: 0 } })
  const replica = (id: number, left: () => number) => {
    const respond = () => ({ code: 0, ext: { sizeBytes: '1024', segmentCount: String(left()) } })
    const handlers = [
      [Code.GET_CONSUMED_POSITION, () => ({ code: 0, body })],
      [Code.DELETE_CONSUMED_COMMITLOG, respond],
    ]
    return cluster.addBroker('b', id, [], handlers)
  }
  const leader = await replica(0, () => 0)
  const follower = await replica(2, count)
  const run = (...flags) => cluster.run('deleteConsumedCommitLog', '-c', 'RaftCluster', ...flags)
  return { leader, follower, run }
}

test('deleteConsumedCommitLog waits until the segments are deleted', async (t) => {
  const counts = [-1, 1, 0]
  const { follower, run } = await withConsumedSegments(t, () => counts.shift()!)
  const { code, err } = await run()
  assert.deepEqual([code, err], [0, `waiting: ${follower.address} still has 1 consumed segment\n`])
  assert.deepEqual(
    follower.asked(Code.DELETE_CONSUMED_COMMITLOG),
    ['false', 'true', 'true'].map((dryRun) => ({ brokerName: 'b', position: '1024', dryRun })),
  )
})

test('a dry run does not wait', async (t) => {
  const { follower, run } = await withConsumedSegments(t, () => 3)
  assert.equal((await run('--dryRun')).code, 0)
  assert.equal(follower.asked(Code.DELETE_CONSUMED_COMMITLOG).length, 1)
})

test('it fails if a replica stops before it has deleted them', async (t) => {
  let requestCount = 0
  const { leader, follower, run } = await withConsumedSegments(t, () => {
    if (++requestCount === 2) setImmediate(() => void follower.close())
    return 3
  })
  const { code, out } = await run()
  assert.equal(code, 1)
  assert.match(out, new RegExp(`not included: .*${follower.address}`))
  assert.deepEqual(out.match(/\S+(?= is deleting)/g), [leader.address])
})
