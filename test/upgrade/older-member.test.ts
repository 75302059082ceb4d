import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { runMqadmin } from '../harness/mqadmin.ts'
import { ask } from '../harness/name-server.ts'
import { FIXED_MEMBERS_RELEASE, lacksRelease, releasedCheckout } from '../harness/released.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { ROOT } from '../support/run-command.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200

async function addFourth(context: TestContext, cluster: Cluster): Promise<string> {
  const place = ['-i', 'n3', '-m', cluster.peerAddressOf('n3')]
  const { code, stderr } = await runMqadmin(['addMember', ...place, '-n', cluster.nameServer])
  context.diagnostic(stderr.trimEnd().replaceAll('\n', '; '))
  return code === 0 ? 'added' : stderr
}

test('a group is upgraded node by node under load, and changes its members after the last one', {
  skip: lacksRelease(FIXED_MEMBERS_RELEASE),
}, async (context) => {
  const upgraded = new Set(['n3'])
  const checkout = (id: string): string =>
    upgraded.has(id) ? ROOT : releasedCheckout(FIXED_MEMBERS_RELEASE)
  const cluster = await Cluster.start({ nodes: 3, joining: 1, checkout })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const upgrade = async (id: string): Promise<void> => {
    await cluster.kill(id, 'SIGTERM')
    upgraded.add(id)
    await cluster.restart(id)
  }
  const load = new Load({ nameServer: cluster.nameServer, topic: 'Upgraded' })
  await load.more(SOME)
  const last = await cluster.leader()
  const [next, other] = cluster.runningIds.filter((id) => id !== last) as [string, string]
  assert.match(await addFourth(context, cluster), /upgrade every replica of the broker group first/)
  await upgrade(next)
  await upgrade(other)
  await load.more(SOME)
  const ext = { brokerId: String(cluster.ids.indexOf(next) + 1) }
  await ask(cluster.addressOf(last), { code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
  await cluster.leads(next)
  await load.more(SOME)
  const reason = new RegExp(`did not complete: ${last} runs an older release`)
  assert.match(await addFourth(context, cluster), reason)
  await upgrade(last)
  const booted = cluster.boot('n3')
  assert.equal(await addFourth(context, cluster), 'added')
  await booted
  await load.more(SOME)
  await endAndAudit(load, context)
})
