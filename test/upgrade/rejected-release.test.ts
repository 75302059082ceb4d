/** A replica of a release that is too old stays out of the broker group, and the log says why. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask, runtimeInfo } from '../harness/name-server.ts'
import { lacksRelease, REJECTED_RELEASE, releasedCheckout } from '../harness/released.ts'
import { sendRequest } from '../load/load-message.ts'
import { readTopic } from '../load/read-topic.ts'
import { ROOT } from '../support/run-command.ts'

const REJECTION =
  /n2 runs a release before 0\.7\.0, which n[01] cannot work with: upgrade all replicas to 0\.7\.0 first, or stop them all and upgrade them together/

test('a replica of 0.6.0 is rejected with the way to upgrade, and catches up once upgraded', {
  skip: lacksRelease(REJECTED_RELEASE),
}, async (t) => {
  const checkouts = { n0: releasedCheckout(REJECTED_RELEASE) }
  checkouts.n1 = checkouts.n2 = checkouts.n0
  const cluster = await Cluster.start({ nodes: 3, checkout: (id) => checkouts[id] })
  t.after(async () => {
    if (!t.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const send = (body: string) => {
    const request = sendRequest('T', 0, Buffer.from(body))
    const attempt = async () => ask(cluster.addressOf(await cluster.leader()), request)
    return eventually(attempt, { what: `the send of ${body}` })
  }
  /** A send that had no response may be there twice. */
  const bodiesAt = async (id: string): Promise<string[]> => {
    const bodies = new Set<string>()
    await readTopic(cluster.addressOf(id), 'T', ({ body }) => bodies.add(`${body}`), 1)
    return [...bodies]
  }
  const upgrade = async (id: string): Promise<void> => {
    await cluster.kill(id, 'SIGTERM')
    checkouts[id] = ROOT
    await cluster.boot(id)
  }
  await cluster.createTopic('T', 1)
  await send('old')

  await Promise.all(['n0', 'n1'].map(upgrade))
  const isLogged = async () => REJECTION.test(cluster.logOf(await cluster.leader())) || undefined
  await eventually(isLogged, { what: 'the rejection of n2' })
  await send('new')
  const endAt = async (id: string) => {
    return Number((await runtimeInfo(cluster.addressOf(id))).commitLogMaxOffset)
  }
  assert.ok((await endAt('n2')) < (await endAt(await cluster.leader())))

  await upgrade('n2')
  const hasAll = async () => {
    assert.deepEqual(await bodiesAt('n2'), ['old', 'new'])
    return true
  }
  await eventually(hasAll, { what: 'both messages on n2' })
})
