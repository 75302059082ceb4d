import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, type TestNode, TestNodes } from './node-fake.ts'

/** What `mqadmin doctor` goes by. */
async function isRecovering(group: TestNodes, node: TestNode): Promise<boolean> {
  const { remoting } = await group.client(node)
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
  const { body } = await remoting.request(request, REQUEST_TIMEOUT_MS)
  return JSON.parse(JSON.parse(body.toString()).table.raftRecovering)
}

test('two emptied brokers elect nobody, and offsets continue once a store is back', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(3, { electionTimeoutMs: 1_500, stopGraceMs: 0 })
  const leader = await group.leader()
  const before = await group.client(leader)
  await before.createTopic('orders')
  assert.equal((await before.store('orders', 0, 'old')).queueOffset, 0)

  // The leader runs all along.
  const lost = group.nodes.filter((node) => node !== leader)
  for (const node of lost) {
    await group.stop(node)
    const { storePathRootDir } = node.settings
    renameSync(storePathRootDir, `${storePathRootDir}-original`)
  }
  const since = group.lines.length
  const [first, second] = await Promise.all(lost.map((node) => group.restart(node)))
  let isAnnounced = false
  void second.broker.whenServing.then(() => (isAnnounced = true))
  const ids = lost.map(({ settings }) => settings.dLegerSelfId).join(', ')
  const reason = `no leader can be elected: the stores of ${ids} are empty or copies`
  for (;;) {
    const lines = group.lines.slice(since)
    const elections = lines.filter((line) => line.includes('is the leader of term'))
    assert.deepEqual(elections, [])
    const blocked = lines.filter((line) => line.includes(reason)).map((line) => line.split(' ')[0])
    if (new Set(blocked).size === 3) break
    await group.nextLine()
  }
  assert.ok(group.nodes.every(({ broker }) => !broker.status().serving))
  assert.deepEqual([isAnnounced, await isRecovering(group, second)], [false, true])

  await group.stop(first)
  const { storePathRootDir } = first.settings
  rmSync(storePathRootDir, { recursive: true })
  renameSync(`${storePathRootDir}-original`, storePathRootDir)
  await group.restart(first)
  const after = await group.client(await group.leader())
  assert.equal((await after.store('orders', 0, 'new')).queueOffset, 1)
  assert.deepEqual(await after.readQueue('orders', 0, 2), ['old', 'new'])

  // Once the other empty broker says that it serves, the group can spare its leader.
  await second.broker.whenServing
  assert.equal(await isRecovering(group, second), false)
  await group.stop(await group.leader())
  const last = await group.client(await group.leader())
  assert.equal((await last.store('orders', 0, 'last')).queueOffset, 2)
})
