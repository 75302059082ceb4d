/** The leader's requests to all new replicas, itself included. */
import { LedgerError } from '@ringledger/base'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { messageOf, type Remote, type Table, tableIn } from './remote.ts'
import type { Replicas } from './switchover.ts'

/** `replicas`: their addresses by id. */
export function remoteReplicas(
  remote: Remote,
  replicas: Readonly<Record<string, string>>,
): Replicas {
  const ask = async (id: string, action: string, argument: object): Promise<Table> => {
    const request = { code: RequestCode.LIVE_MIGRATION, ext: { action }, body: jsonBody(argument) }
    try {
      const { code, remark, body } = await remote.request(replicas[id] ?? '', request)
      if (code !== ResponseCode.SUCCESS) throw new Error(remark)
      return tableIn(body)
    } catch (cause) {
      throw new LedgerError('CLOSED', `the replica ${id} failed: ${messageOf(cause)}`, { cause })
    }
  }
  const ids = Object.keys(replicas)
  return {
    addresses: Object.values(replicas),
    async catchUp(endPosition) {
      const responses = await Promise.all(ids.map((id) => ask(id, 'catchUp', { endPosition })))
      return ids.filter((_, at) => responses[at]?.isCaughtUp !== true)
    },
    async confirm(confirmation, awaitedIds) {
      const confirmAt = async (id: string): Promise<void> => {
        awaitedIds.add(id)
        await ask(id, 'confirm', confirmation)
        awaitedIds.delete(id)
      }
      await Promise.all(ids.map(confirmAt))
    },
  }
}
