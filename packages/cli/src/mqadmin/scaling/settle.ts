/** Tells groups of brokers that clients learn now of one that comes or goes. */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import { AdminError } from '../errors.ts'
import { type Broker, leaderOf } from '../queries.ts'
import { ROUTE_INTERVAL_MS } from './tables.ts'

/** For a node that is listed, but down. */
const NODE_TIMEOUT_MS = 2_000

/**
 * Consumers of these groups keep their queues until all clients have new routes, and then share
 * them anew. With `helper`, the leader of another group gets what is sent to these until then.
 * False: a leader does not know the request, as in earlier releases and at Apache's brokers.
 */
export async function settleRoutes(
  admin: Admin,
  groups: readonly Broker[],
  helper = '',
): Promise<boolean> {
  const ext = { forMs: String(ROUTE_INTERVAL_MS), ...(helper === '' ? {} : { helper }) }
  const question = { code: RequestCode.SETTLE_ROUTES, ext, timeoutMs: NODE_TIMEOUT_MS }
  const accept = [ResponseCode.REQUEST_CODE_NOT_SUPPORTED]
  const responses = await Promise.all(
    groups.flatMap((group) => {
      const leader = leaderOf(group)
      return [...group.addresses.values()].map(async (address) => {
        try {
          const { code } = await admin.askBroker(address, { ...question, accept })
          return code === ResponseCode.SUCCESS
        } catch (error) {
          // Another node need not know, unless it leads next.
          if (!(error instanceof AdminError) || address === leader) throw error
          return true
        }
      })
    }),
  )
  return responses.every((isKnown) => isKnown)
}
