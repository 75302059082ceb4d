/**
 * Authorizes accounts from RocketMQ 4's ACL files, with the rules and error texts of RocketMQ 4.9.
 * It only translates the needs of `needs.ts` to PUB and SUB, and knows no request code. Pure.
 */

import type { FileAccount, Need, Permission } from '@ringledger/acl'
import { isRetryTopic, SystemTopic } from '@ringledger/protocol'
import { ORIGIN_REMEDY } from '../needs.ts'

/** `any`: one of PUB and SUB. `signature`: every account may do it. */
type Demand = 'PUB' | 'SUB' | 'any' | 'admin' | 'signature'

/** Why the request is denied; undefined if it is allowed. No `needs`: the code has no rule. */
export function rejectionOf(
  account: FileAccount,
  code: number,
  needs: readonly Need[] | undefined,
): string | undefined {
  const { accessKey, isAdmin, topics, groups, defaultTopic, defaultGroup } = account
  const asked = (needs ?? []).map((need) => [need, demandOf(need)] as const)
  if (!isAdmin && (needs === undefined || asked.some(([, demand]) => demand === 'admin'))) {
    return `Need admin permission for request code=${code}, but accessKey=${accessKey} is not`
  }
  // An administrator with explicit permissions has only those.
  if (isAdmin && topics.size + groups.size === 0) return undefined
  for (const [{ type, name, isOrigin }, demand] of asked) {
    if (isOrigin) {
      const denied = (name === '' ? [...topics.keys()] : [name]).find((one) => denies(account, one))
      if (denied === undefined) continue
      return `No default permission for topic:${denied}. ${ORIGIN_REMEDY}`
    }
    if (demand === 'admin' || demand === 'signature') continue
    if (name === SystemTopic.TRACE && demand === 'PUB') continue
    const isGroup = type === 'Group'
    const permission = isGroup
      ? (groups.get(name) ?? defaultGroup)
      : (topics.get(name) ?? defaultTopic)
    if (allows(permission, demand)) continue
    return `No default permission for ${type.toLowerCase()}:${name}`
  }
  return undefined
}

/** Whether a line for the topic says DENY, or takes away the SUB of the default. */
function denies({ topics, defaultTopic }: FileAccount, topic: string): boolean {
  const permission = topics.get(topic)
  if (permission === undefined || isRetryTopic(topic) || allows(permission, 'SUB')) return false
  return permission.length === 0 || allows(defaultTopic, 'SUB')
}

function demandOf({ type, actions, isMetadata }: Need): Demand {
  if (actions.includes('Create') || actions.includes('Delete')) return 'admin'
  if (isMetadata) return 'signature'
  if (type === 'Cluster') return 'admin'
  if (type === 'Group' && (actions.includes('Pub') || actions.includes('Sub'))) return 'SUB'
  if (actions.includes('Pub')) return 'PUB'
  return actions.includes('Sub') || actions.includes('Get') ? 'SUB' : 'any'
}

function allows(permission: Permission | undefined, demand: 'PUB' | 'SUB' | 'any'): boolean {
  if (permission === undefined) return false
  return demand === 'any' ? permission.length > 0 : permission.includes(demand)
}
