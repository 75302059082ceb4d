import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { readIdentity } from '@ringledger/io'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'
import {
  LAST_RELEASE,
  lacksRelease,
  NO_IDENTITY_RELEASE,
  releasedCheckout,
} from '../harness/released.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { ROOT } from '../support/run-command.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200

test('a rolling upgrade from the last release loses nothing, and keeps the group id', {
  skip: lacksRelease(),
}, async (context) => {
  const { whileMixed, groupId } = await upgradeFrom(LAST_RELEASE, context)
  assert.deepEqual(whileMixed, [groupId, groupId, groupId])
})

test('a rolling upgrade from 3057885 loses nothing, and gives the group one id', {
  skip: lacksRelease(NO_IDENTITY_RELEASE),
}, async (context) => {
  const { whileMixed } = await upgradeFrom(NO_IDENTITY_RELEASE, context)
  assert.deepEqual(whileMixed, ['', '', undefined], 'no group id while a replica cannot save it')
})

/** Returns the final group id, and that of each replica before the last one is upgraded. */
async function upgradeFrom(release: string, context: TestContext) {
  const upgraded = new Set<string>()
  const checkout = (id: string): string => (upgraded.has(id) ? ROOT : releasedCheckout(release))
  const cluster = await Cluster.start({ nodes: 3, checkout })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const load = new Load({ nameServer: cluster.nameServer, topic: 'Upgraded' })
  const upgrade = async (id: string): Promise<void> => {
    await cluster.kill(id, 'SIGTERM')
    // The other two are a majority, whichever release they run.
    await load.more(SOME)
    upgraded.add(id)
    await cluster.restart(id)
    await load.more(SOME)
  }
  const identityOf = (selfId: string) => {
    return readIdentity({ rootDirectory: cluster.storeOf(selfId), selfId })
  }

  await load.more(SOME)
  const last = await cluster.leader()
  const [first, second] = cluster.ids.filter((id) => id !== last) as [string, string]
  await upgrade(first)
  // A new leader with old followers.
  const ext = { brokerId: String(cluster.ids.indexOf(first) + 1) }
  await eventually(
    async () => {
      const leader = await cluster.leader()
      if (leader === first) return true
      await ask(cluster.addressOf(leader), { code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
      return undefined
    },
    { what: `the transfer of leadership to ${first}`, pauseMs: 500 },
  )
  await upgrade(second)
  const whileMixed = [first, second, last].map((id) => identityOf(id)?.groupId)
  await upgrade(last)

  const identities = await eventually(
    async () => {
      const all = cluster.ids.map(identityOf)
      return all.every((one) => one?.groupCommitted) ? all : undefined
    },
    { what: 'a committed group id on every replica' },
  )
  const { groupId } = identities[0]
  assert.match(groupId, /^[0-9a-f]{16}$/)
  const common = { groupId, groupCommitted: true, standing: 'member', restored: false }
  for (const { diskId: _, ...rest } of identities) assert.deepEqual(rest, common)
  assert.equal(new Set(identities.map(({ diskId }) => diskId)).size, 3)

  await cluster.kill(await cluster.leader(), 'SIGKILL')
  await load.more(SOME)
  await endAndAudit(load, context)
  return { whileMixed, groupId }
}
