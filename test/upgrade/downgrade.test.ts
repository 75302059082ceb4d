/** The rolling downgrade of docs/operate/upgrade.md, under load. */

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { createTopic } from '../harness/name-server.ts'
import { reconfigure } from '../harness/reconfigure.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { ROOT } from '../support/run-command.ts'
import { OpenPops } from './open-pops.ts'
import { transferLeadership } from './transfer-leadership.ts'

const SOME = 200
const SECRET = { innerClientAuthenticationCredentials: '{"accessKey":"node","secretKey":"inner"}' }

test('a rolling downgrade to the last release loses nothing', {
  skip: lacksRelease(),
}, async (context) => {
  const checkouts = new Map<string, string>()
  const cluster = await Cluster.start({
    nodes: 3,
    settings: SECRET,
    checkout: (id) => checkouts.get(id) ?? ROOT,
  })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const leader = cluster.addressOf(await cluster.leader())
  await createTopic(leader, cluster.nameServer, 'Limited', 1, '+quota.send.messages=100')
  const load = new Load({ nameServer: cluster.nameServer, topic: 'Downgraded' })
  await load.more(SOME)
  const pops = new OpenPops(cluster)

  for (const id of cluster.ids) {
    await cluster.kill(id, 'SIGTERM')
    reconfigure(cluster, id, { allowReplicasWithoutSecret: 'true' })
    await cluster.restart(id)
    await load.more(SOME)
  }
  for (const id of cluster.ids) {
    reconfigure(cluster, id, { allowReplicasWithoutSecret: undefined })
    checkouts.set(id, releasedCheckout())
    await pops.leaveOne()
    await cluster.kill(id, 'SIGTERM')
    await cluster.restart(id)
    await transferLeadership(cluster, id)
    await load.more(SOME)
  }
  await pops.giveBack()
  await pops.assertReturned()
  assert.deepEqual(pops.repeated, [])
  await endAndAudit(load, context)
})
