import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FakeCluster } from '../../cluster-fake.ts'

const DELETE_EXPIRED = 329
const CLEAN_QUEUES = 306

test('deleteExpiredCommitLog and cleanExpiredCQ ask one broker, or every node of the cluster', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const ok = () => ({ code: 0 })
  const handlers = [
    [DELETE_EXPIRED, ok],
    [CLEAN_QUEUES, ok],
  ] as const
  const leader = await cluster.addBroker('b', 0, [], [...handlers])
  const follower = await cluster.addBroker('b', 2, [], [...handlers])
  const all = await cluster.run('deleteExpiredCommitLog', '-c', 'RaftCluster')
  assert.deepEqual([all.code, all.err], [0, ''])
  assert.match(all.out, /^success: /)
  const one = await cluster.json('cleanExpiredCQ', '-b', follower.address)
  assert.deepEqual(one, { brokers: [follower.address] })
  assert.equal(leader.asked(DELETE_EXPIRED).length, 1)
  assert.equal(follower.asked(DELETE_EXPIRED).length, 1)
  assert.equal(leader.asked(CLEAN_QUEUES).length, 0)
  assert.equal(follower.asked(CLEAN_QUEUES).length, 1)
  assert.equal((await cluster.run('cleanExpiredCQ')).code, 64)
})

/** A leader without expired segments, and a follower that has as many as `count` returns. */
async function withExpiredSegments(t: TestContext, count: () => number) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const replica = (id: number, left: () => number) =>
    cluster.addBroker(
      'b',
      id,
      [],
      [[DELETE_EXPIRED, () => ({ code: 0, ext: { segmentCount: String(left()) } })]],
    )
  const leader = await replica(0, () => 0)
  const follower = await replica(2, count)
  return { leader, follower, run: () => cluster.run('deleteExpiredCommitLog', '-c', 'RaftCluster') }
}

test('deleteExpiredCommitLog waits until the expired segments are deleted', async (t) => {
  const counts = [-1, 1, 0]
  const { leader, follower, run } = await withExpiredSegments(t, () => counts.shift()!)
  const { code, out, err } = await run()
  assert.deepEqual([code, err], [0, `waiting: ${follower.address} still has 1 expired segment\n`])
  assert.match(out, /^success: /)
  assert.deepEqual(leader.asked(DELETE_EXPIRED), [{}])
  assert.deepEqual(follower.asked(DELETE_EXPIRED), [{}, { dryRun: 'true' }, { dryRun: 'true' }])
})

test('deleteExpiredCommitLog fails if a replica stops before it has deleted them', async (t) => {
  let requestCount = 0
  const { follower, run } = await withExpiredSegments(t, () => {
    if (++requestCount === 2) setImmediate(() => void follower.close())
    return 3
  })
  const { code, err } = await run()
  assert.equal(code, 1)
  assert.match(err, /the change is incomplete/)
  assert.ok(err.includes(`left: ${follower.address}`), err)
})

test('deleteExpiredCommitLog warns of the segments that outlast its wait', async (t) => {
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const { follower, run } = await withExpiredSegments(t, () => {
    nowMs += 20_000
    return 3
  })
  const { code, err } = await run()
  assert.equal(code, 0)
  assert.ok(err.includes(`warning: ${follower.address} still has 3 expired segments; run`), err)
})
