/** A rolling upgrade under load, after which the replicas have a bucket. Nothing may be lost. */
import assert from 'node:assert/strict'
import { appendFileSync, chmodSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readIdentity } from '@ringledger/io'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { ROOT } from '../support/run-command.ts'
import { OpenPops } from './open-pops.ts'
import { transferLeadership } from './transfer-leadership.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200

test('a rolling upgrade from the last release loses nothing, and keeps the group id', {
  skip: lacksRelease(),
}, async (context) => {
  const upgraded = new Set<string>()
  const checkout = (id: string): string => (upgraded.has(id) ? ROOT : releasedCheckout())
  const cluster = await Cluster.start({ nodes: 3, checkout })
  context.after(async () => {
    if (!context.passed) process.stderr.write(cluster.logs())
    await cluster.stop()
  })
  const load = new Load({ nameServer: cluster.nameServer, topic: 'Upgraded' })
  const pops = new OpenPops(cluster)
  mkdirSync(join(cluster.directory, 'bucket'))
  const bucket = `objectStoreEndpoint=file://${cluster.directory}\nobjectStoreBucket=bucket\n`
  const upgrade = async (id: string): Promise<void> => {
    await pops.leaveOne()
    await cluster.kill(id, 'SIGTERM')
    // The other two are a majority, whichever release they run.
    await load.more(SOME)
    appendFileSync(join(cluster.directory, `${id}.conf`), bucket)
    upgraded.add(id)
    chmodSync(cluster.storeOf(id), 0o755)
    await cluster.restart(id)
    assert.equal(statSync(cluster.storeOf(id)).mode & 0o777, 0o700)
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
  await transferLeadership(cluster, first)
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
  assert.deepEqual(whileMixed, [groupId, groupId, groupId])
  const common = { groupId, groupCommitted: true, standing: 'member', restored: false }
  for (const { diskId: _, ...rest } of identities) assert.deepEqual(rest, common)
  assert.equal(new Set(identities.map(({ diskId }) => diskId)).size, 3)

  await pops.leaveOne()
  await cluster.kill(await cluster.leader(), 'SIGKILL')
  await load.more(SOME)
  await pops.giveBack()
  await pops.assertReturned()
  assert.deepEqual(pops.repeated, [])
  await endAndAudit(load, context)
})
