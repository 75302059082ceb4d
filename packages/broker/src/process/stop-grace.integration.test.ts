import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { followerBrokerId } from '../settings/node-settings.ts'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

test('a member that stops forwards for a while, and exits when it is elected again', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(3, { threads: 'folded', stopGraceMs: 600_000 })
  const stopping = await group.leader()
  for (const node of group.nodes) if (node !== stopping) node.settings.stopGraceMs = 0
  const client = await group.client(stopping)
  const ended = group.stop(stopping)
  const isForwarded = async () => (await client.send('started', 0, 'late')).code === 0
  while (!(await isForwarded()));

  let isOver = false
  void ended.then(() => (isOver = true))
  const brokerId = String(followerBrokerId(stopping.settings.dLegerSelfId))
  const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId } }
  const isElected = async () => {
    const { remoting } = await group.client(await group.leader())
    return (await remoting.request(request, REQUEST_TIMEOUT_MS)).code === 0
  }
  // It must have caught up first.
  while (!isOver && !(await isElected()));
  await ended
})
