import { test } from 'node:test'
import { useCluster } from '../harness/cluster.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { endAndAudit } from '../load/audit.ts'
import { Load } from '../load/load.ts'

/** Acknowledgements that show that the group works. */
const SOME = 200
const cluster = useCluster({ nodes: 3, joining: 2 })

async function replaced(dead: string, id: string): Promise<void> {
  const booted = cluster().boot(id)
  const place = ['-o', dead, '-i', id, '-m', cluster().peerAddressOf(id)]
  await mqadminAt(cluster(), ['replaceMember', ...place])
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
  await replaced(dead, 'n3')
  await load.more(SOME)
  const next = await cluster().leader()
  await cluster().kill(next, 'SIGKILL')
  await replaced(next, 'n4')
  await load.more(SOME)
  await endAndAudit(load, context)
})
