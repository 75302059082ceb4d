/** Notifies broker groups that routes are changing because a broker group is added or removed. */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'
import { type Broker, leaderOf } from '../queries/queries.ts'
import { ROUTE_INTERVAL_MS } from './tables.ts'

/** Limits the wait for a replica that is registered but down. */
const NODE_TIMEOUT_MS = 2_000

/**
 * Consumers of these broker groups keep their queues until all clients have refreshed their routes,
 * and then rebalance. Until then, sends are forwarded to `helper`, the leader of another broker
 * group, if given. Returns false if a leader is one of Apache's, which lack the request.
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
          const { code } = await admin.invokeBroker(address, { ...question, accept })
          return code === ResponseCode.SUCCESS
        } catch (error) {
          // A follower needs the notification only if it becomes the leader.
          if (!(error instanceof AdminError) || address === leader) throw error
          return true
        }
      })
    }),
  )
  return responses.every((isKnown) => isKnown)
}
