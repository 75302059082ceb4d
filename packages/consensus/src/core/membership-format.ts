/**
 * Validates membership configurations, from peers and before a change. Invariant: a valid
 * configuration can be saved.
 */
import type { Member, Membership, Memberships } from '@ringledger/protocol'

/** The longest list, as JSON in UTF-8. Two of them fit into one record on disk. */
const MAX_LIST_BYTES = 1900
/** The JSON overhead of a configuration and of a replica, besides their strings. */
const LIST_BYTES = 80
const MEMBER_BYTES = 40
const WITNESS_BYTES = 15

/** JSON has these characters as they are. */
const PLAIN_TEXT = /^[^"\\\p{C}]*$/u

/** Whether the replicas' ids and addresses are short and plain enough to be saved. */
export function canBeSaved(members: readonly Member[]): boolean {
  let sizeBytes = LIST_BYTES
  for (const { id, address, witness } of members) {
    if (!PLAIN_TEXT.test(id) || !PLAIN_TEXT.test(address)) return false
    sizeBytes += MEMBER_BYTES + Buffer.byteLength(id) + Buffer.byteLength(address)
    if (witness) sizeBytes += WITNESS_BYTES
  }
  return sizeBytes <= MAX_LIST_BYTES
}

export function isMemberships(value: unknown): value is Memberships {
  if (typeof value !== 'object' || value === null) return false
  const { committed, latest } = value as Record<string, unknown>
  return isMembership(committed) && (latest === null || isMembership(latest))
}

export function isMembership(value: unknown): value is Membership {
  if (typeof value !== 'object' || value === null) return false
  const { firstPosition, term, members } = value as Record<string, unknown>
  if (!isWhole(firstPosition) || !isWhole(term) || !Array.isArray(members)) return false
  if (!members.every(isMember) || !canBeSaved(members)) return false
  return new Set(members.map(({ id }) => id)).size === members.length
}

function isWhole(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= -1
}

function isMember(value: unknown): value is Member {
  if (typeof value !== 'object' || value === null) return false
  const { id, address, votes, witness } = value as Record<string, unknown>
  if (typeof id !== 'string' || id === '' || typeof address !== 'string') return false
  return typeof votes === 'boolean' && (witness === undefined || witness === true)
}
