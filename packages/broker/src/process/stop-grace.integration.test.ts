import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { followerBrokerId } from '../../../settings/src/node-settings.ts'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

test('a member that stops forwards for a while, and exits when it is elected again', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(3, { threads: 'folded', stopGraceMs: 0 })
  // Only one replica may have the long grace period: the last of a group to stop waits it out.
  // A broker copies its settings, so they change only with a restart.
  const first = await group.leader()
  await group.stop(first)
  const settings = { ...first.settings, stopGraceMs: 600_000 }
  const stopping = await group.restart({ ...first, settings })

  const brokerId = String(followerBrokerId(settings.dLegerSelfId))
  const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId } }
  const isElected = async () => {
    const { remoting } = await group.client(await group.leader())
    return (await remoting.request(request, REQUEST_TIMEOUT_MS)).code === 0
  }
  // It must have caught up first.
  while (!(await isElected()));
  const client = await group.client(await group.leader(settings.dLegerSelfId))
  const ended = group.stop(stopping)
  const isForwarded = async () => (await client.send('started', 0, 'late')).code === 0
  while (!(await isForwarded()));

  let isOver = false
  void ended.then(() => (isOver = true))
  while (!isOver && !(await isElected()));
  await ended
})
