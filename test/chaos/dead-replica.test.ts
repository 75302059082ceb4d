import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'
import { runCommand } from '../support/run-command.ts'

const MQADMIN = 'packages/cli/bin/mqadmin.mjs'
/** Acknowledgements that show that the group works. */
const SOME = 200
const cluster = useCluster({ nodes: 3, joining: 2 })

async function replaced(context: TestContext, dead: string, id: string): Promise<void> {
  const booted = cluster().boot(id)
  const place = ['-o', dead, '-i', id, '-m', cluster().peerAddressOf(id)]
  const argv = [MQADMIN, 'replaceMember', ...place, '-n', cluster().nameServer]
  const { code, stderr } = await runCommand(process.execPath, argv)
  context.diagnostic(stderr.trimEnd().replaceAll('\n', '; '))
  assert.equal(code, 0, stderr)
  await booted
}

test('a dead server is replaced at once, also after the others have started again, or if it led', async (context) => {
  const load = new Load({ nameServer: cluster().nameServer, topic: 'Replaced' })
  await load.more(SOME)
  const { ids } = cluster()
  const leader = await cluster().leader()
  const dead = ids.slice(0, 3).find((id) => id !== leader) as string
  await Promise.all(ids.slice(0, 3).map((id) => cluster().kill(id, 'SIGKILL')))
  const others = ids.slice(0, 3).filter((id) => id !== dead)
  await Promise.all(others.map((id) => cluster().boot(id)))
  await replaced(context, dead, 'n3')
  await load.more(SOME)
  const next = await cluster().leader()
  await cluster().kill(next, 'SIGKILL')
  await replaced(context, next, 'n4')
  await load.more(SOME)
  await endAndAudit(load, context)
})
