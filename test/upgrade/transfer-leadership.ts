/** Makes a replica the leader. One that still catches up rejects that, so the request is repeated. */
import { RequestCode } from '@ringledger/protocol'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'

export async function transferLeadership(cluster: Cluster, id: string): Promise<void> {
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
