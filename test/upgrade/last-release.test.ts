import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { readIdentity } from '@ringledger/io'
import { RequestCode } from '@ringledger/protocol'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask, createTopic, runtimeInfo, topicRequest } from '../harness/name-server.ts'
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
const HISTORY = '+tiered.retention.time=90d'

test('a rolling upgrade from the last release loses nothing, and keeps the group id', {
  skip: lacksRelease(),
}, async (context) => {
  const { whileMixed, groupId, cluster, install } = await upgradeFrom(LAST_RELEASE, context)
  assert.deepEqual(whileMixed, [groupId, groupId, groupId])
  await context.test('0.2.0 does not start on a store with a history', () => {
    return keepsHistory(cluster, install)
  })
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
  const configOf = (id: string): string => join(cluster.directory, `${id}.conf`)
  const oldConfigs = new Map(cluster.ids.map((id) => [id, readFileSync(configOf(id))]))
  mkdirSync(join(cluster.directory, 'bucket'))
  const bucket = `objectStoreEndpoint=file://${cluster.directory}\nobjectStoreBucket=bucket\n`
  const install = (id: string, isNew: boolean): void => {
    writeFileSync(configOf(id), `${oldConfigs.get(id)}${isNew ? bucket : ''}`)
    if (isNew) upgraded.add(id)
    else upgraded.delete(id)
  }
  const upgrade = async (id: string): Promise<void> => {
    await cluster.kill(id, 'SIGTERM')
    // The other two are a majority, whichever release they run.
    await load.more(SOME)
    install(id, true)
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
  await transferLeadership(cluster, first)
  await upgrade(second)
  const whileMixed = [first, second, last].map((id) => identityOf(id)?.groupId)
  await rejectsHistory(cluster, first)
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
  return { whileMixed, groupId, cluster, install }
}

async function transferLeadership(cluster: Cluster, id: string): Promise<void> {
  const ext = { brokerId: String(cluster.ids.indexOf(id) + 1) }
  await eventually(
    async () => {
      const leader = await cluster.leader()
      if (leader === id) return true
      await ask(cluster.addressOf(leader), { code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
      return undefined
    },
    { what: `the transfer of leadership to ${id}`, pauseMs: 500 },
  )
}

/** `upgraded`: one of two upgraded replicas. */
async function rejectsHistory(cluster: Cluster, upgraded: string): Promise<void> {
  const isRejected = async (): Promise<true> => {
    await transferLeadership(cluster, upgraded)
    const asked = ask(cluster.addressOf(upgraded), topicRequest('Kept', 1, HISTORY))
    await assert.rejects(asked, /tiered.retention.time can be set only when every replica/)
    return true
  }
  await eventually(isRejected, { what: 'the rejection of a history' })
}

/** 0.2.0 would delete segments that are in no pack. A clean stop leaves it no record to apply. */
async function keepsHistory(cluster: Cluster, install: (id: string, isNew: boolean) => void) {
  const [killed] = cluster.ids.filter((id) => !cluster.runningIds.includes(id))
  await cluster.restart(killed)
  const id = await cluster.leader()
  await createTopic(cluster.addressOf(id), cluster.nameServer, 'Kept', 1, HISTORY)
  const hasStarted = async () => {
    const path = join(cluster.storeOf(id), 'config', 'ringledger-history.json')
    return /"trimmedRetentionMs":[1-9]/.test(readFileSync(path, 'utf8')) || undefined
  }
  await eventually(hasStarted, { what: 'the start of the history' })
  await cluster.kill(id, 'SIGTERM')
  install(id, false)
  await assert.rejects(
    cluster.boot(id),
    /unknown kind "tier\w*"; was it written by a newer version/,
  )
  install(id, true)
  await cluster.restart(id)
  await transferLeadership(cluster, id)
  assert.equal((await runtimeInfo(cluster.addressOf(id))).historyTopics, '1')
}
