import assert from 'node:assert/strict'
import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200
const cluster = useCluster({ nodes: 1, joining: 3 })

const mqadmin = (...words: string[]) => mqadminAt(cluster(), words)

/** Starts the server, and adds it while it starts. */
async function added(id: string, ...replace: string[]): Promise<string> {
  const booted = cluster().boot(id)
  const command = replace.length > 0 ? 'replaceMember' : 'addMember'
  const place = ['-i', id, '-m', cluster().peerAddressOf(id)]
  const shown = await mqadmin(command, ...replace, ...place)
  await booted
  return shown
}

test('a single broker grows to three, a dead server is replaced, the leader leaves: nothing is lost', async (context) => {
  const load = new Load({ nameServer: cluster().nameServer, topic: 'Growing' })
  await load.more(SOME)
  await added('n1')
  await added('n2')
  await load.more(SOME)
  await cluster().kill('n1', 'SIGKILL')
  const shown = await added('n3', '-o', 'n1')
  assert.deepEqual(shown.match(/^n\d/gm), ['n0', 'n2', 'n3'])
  await load.more(SOME)
  const leader = await cluster().leader()
  await mqadmin('removeMember', '-i', leader)
  await cluster().kill(leader, 'SIGTERM')
  await load.more(SOME)
  await endAndAudit(load, context)
})
