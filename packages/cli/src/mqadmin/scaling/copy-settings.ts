/** Gives a broker group what applications need before it gets their topics. */
import { hasDefaultSettings } from '@ringledger/broker/requested-configs'
import { isWriteable } from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import { copyAcl } from '../commands/acl.ts'
import { copyUser, usersAt } from '../commands/users.ts'
import { AdminError, RejectedError } from '../errors.ts'
import { type Broker, leaderOf } from '../queries.ts'
import type { Topics } from './keyed-topics.ts'
import { consumerGroupsAt, putConsumerGroups } from './tables.ts'

/** None on a new or drained broker group, whose users may be missing or outdated. */
export function servedTopics({ tables }: Topics, broker: Broker): number {
  const topics = [...(tables.get(broker)?.values() ?? [])]
  // A static topic is also on the broker groups that hold none of its queues.
  return topics.filter(({ perm, writeQueueNums }) => isWriteable(perm) && writeQueueNums > 0).length
}

/**
 * A consumer that reaches a broker group first creates its consumer group there, with defaults.
 * Those must not remain in place of configured settings, such as orderly consumption.
 */
export async function copyConsumerGroups(
  admin: Admin,
  others: readonly Broker[],
  to: string,
): Promise<string[]> {
  const there = await consumerGroupsAt(admin, to)
  const missing = new Map<string, Readonly<Record<string, unknown>>>()
  for (const other of others) {
    for (const [name, config] of await consumerGroupsAt(admin, leaderOf(other))) {
      const known = missing.get(name) ?? there.get(name)
      const isBetter = !known || (hasDefaultSettings(known) && !hasDefaultSettings(config))
      if (isBetter) missing.set(name, config)
    }
  }
  await putConsumerGroups(admin, to, [...missing.values()])
  return [...missing.keys()]
}

/** @throws AdminError when the cluster has authentication and the new broker group does not */
export async function copyAccess(admin: Admin, fromBroker: string, to: string): Promise<string[]> {
  if (!(await hasUsers(admin, fromBroker))) return []
  if (!(await hasUsers(admin, to))) {
    throw new AdminError(
      `the cluster has users, but ${to} has none: it would accept any request without authentication`,
      'set authenticationEnabled, authorizationEnabled and innerClientAuthenticationCredentials as in the other broker groups, and restart it',
    )
  }
  const pair = { fromBroker, toBroker: to }
  const users = await copyUser.run(admin, pair)
  await copyAcl.run(admin, pair)
  return users.json as string[]
}

async function hasUsers(admin: Admin, address: string): Promise<boolean> {
  try {
    return (await usersAt(admin, address)).length > 0
  } catch (error) {
    // Brokers without authentication settings return only a generic error.
    if (error instanceof RejectedError && !error.isAccessDenied) return false
    throw error
  }
}
