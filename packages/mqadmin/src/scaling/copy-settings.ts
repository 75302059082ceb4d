/** Gives a broker group what applications need before it gets their topics. */

import { isWriteable, RequestCode, ResponseCode } from '@ringledger/protocol'
import { hasDefaultSettings } from '@ringledger/store/state'
import type { Admin } from '../client/admin.ts'
import { AdminError, isTemporary, RejectedError } from '../client/errors.ts'
import { copyAcls, copyUsers, usersAt } from '../queries/access-tables.ts'
import { type Broker, leaderOf } from '../queries/queries.ts'
import type { Topics } from './keyed-topics.ts'
import { consumerGroupsAt, putConsumerGroups, type Topic } from './tables.ts'
import { ALL_USERS, additions, userQuotasAt } from './user-quotas.ts'

/** None on a new or drained broker group, whose users may be missing or outdated. */
export function servedTopics({ tables }: Topics, broker: Broker): string[] {
  return [...(tables.get(broker) ?? [])].flatMap(([name, topic]) => (isServed(topic) ? name : []))
}

/** A static topic is also on the broker groups that hold none of its queues. */
export function isServed({ perm, writeQueueNums }: Topic): boolean {
  return isWriteable(perm) && writeQueueNums > 0
}

/**
 * The broker groups whose users a new one needs: that with the most topics first, and then those
 * with further topics. Any other could only add a user whose deletion it has missed.
 */
export function accessSources(all: Topics, others: readonly Broker[]): Broker[] {
  const covered = new Set<string>()
  return others
    .map((broker) => ({ broker, topics: servedTopics(all, broker) }))
    .sort((left, right) => right.topics.length - left.topics.length)
    .flatMap(({ broker, topics }, rank) => {
      const isNeeded = rank === 0 || topics.some((name) => !covered.has(name))
      for (const name of topics) covered.add(name)
      return isNeeded ? broker : []
    })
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

/**
 * Leaves the users in `kept` as they are.
 * @throws AdminError when the cluster has authentication and the new broker group does not
 */
export async function copyAccess(
  admin: Admin,
  fromBroker: string,
  to: string,
  kept: readonly string[] = [],
): Promise<string[]> {
  if (!(await hasUsers(admin, fromBroker))) return []
  if (!(await hasUsers(admin, to))) {
    throw new AdminError(
      `the cluster has users, but ${to} has none: it would accept any request without authentication`,
      'set authenticationEnabled, authorizationEnabled and innerClientAuthenticationCredentials as in the other broker groups, and restart it',
    )
  }
  const all = (await usersAt(admin, fromBroker)).map(({ username }) => String(username))
  const users = all.filter((name) => !kept.includes(name))
  const only = kept.length > 0 ? users : undefined
  await copyUsers(admin, fromBroker, to, only)
  await copyAcls(
    admin,
    fromBroker,
    to,
    only?.map((name) => `User:${name}`),
  )
  return users
}

/**
 * Copies the limits of users that `to` has no value for, the default last, so that it never applies
 * to an exempt user. `isComplete` is false if one of the two does not list or accept them.
 */
export async function copyQuotas(
  admin: Admin,
  from: string,
  to: string,
): Promise<{ copied: string[]; isComplete: boolean }> {
  const [wanted, present] = [await userQuotasAt(admin, from), await userQuotasAt(admin, to)]
  const result = { copied: [] as string[], isComplete: true }
  for (const [username, own] of wanted) {
    const attributes = additions(own, present.get(username))
    if (attributes === '') continue
    const { code } = await admin.invokeBroker(to, {
      code: RequestCode.UPDATE_USER_QUOTA,
      ext: { attributes, ...(username !== ALL_USERS && { username }) },
      accept: [ResponseCode.INVALID_PARAMETER, ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
    })
    if (code === ResponseCode.SUCCESS) result.copied.push(username || 'the default')
    else result.isComplete = false
  }
  return result
}

async function hasUsers(admin: Admin, address: string): Promise<boolean> {
  try {
    return (await usersAt(admin, address)).length > 0
  } catch (error) {
    // Brokers without authentication settings return only a generic error.
    if (error instanceof RejectedError && !error.isAccessDenied && !isTemporary(error)) return false
    throw error
  }
}
