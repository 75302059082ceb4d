/** Quotas that are set during a rolling upgrade do not disturb the replicas of 0.3.0. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLUSTER_NAME, Cluster, STEADY_LEADER } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { lacksRelease, NO_QUOTAS_RELEASE, releasedCheckout } from '../harness/released.ts'
import { ROOT } from '../support/run-command.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }

test('an older replica applies the records of quotas, leads, and ignores the limits', {
  skip: lacksRelease(NO_QUOTAS_RELEASE),
}, async (context) => {
  const cluster = await Cluster.start({
    nodes: 3,
    checkout: (id) => (id === 'n1' ? releasedCheckout(NO_QUOTAS_RELEASE) : ROOT),
    settings: {
      ...STEADY_LEADER,
      authenticationEnabled: 'true',
      innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
    },
  })
  context.after(() => cluster.stop())
  const admin = (...words) => mqadminAt(cluster, words, ADMIN)
  const elect = (id) =>
    eventually(
      async () => {
        if ((await cluster.leader()) === id) return true
        // A replica that still catches up rejects the transfer.
        await admin('electMaster', '-b', `${cluster.ids.indexOf(id) + 1}`).catch(() => {})
        return undefined
      },
      { what: `the transfer to ${id}`, pauseMs: 500 },
    )
  await elect('n0')
  await admin('updateTopic', '-c', CLUSTER_NAME, '-t', 'Logs', '-a', '+quota.send.bytes=1B')
  await admin('updateQuota', '-c', CLUSTER_NAME, '--default', '-a', '+quota.send.messages=7')
  const send = () => admin('sendMessage', '-t', 'Logs', '-p', 'x'.repeat(1_000))
  await elect('n1')
  for (let count = 0; count < 2; count++) assert.match(await send(), /SEND_OK/)
  await elect('n0')
  assert.match(await send(), /SEND_OK/)
  await assert.rejects(send(), /the topic Logs has exceeded its send quota/)
  assert.match(await admin('quotas'), /default for users on \w+: quota.send.messages=7/)
})
