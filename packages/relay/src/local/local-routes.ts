/**
 * Decides which addresses the applications of a local relay get for a broker group. Invariants:
 * they are never worse off than with the name server's own; with TLS onward, none leads past the
 * relay.
 */
import type { RelayedReplica } from '@ringledger/protocol'

/** By broker id. */
export type Addresses = Readonly<Record<string, string>>

export interface RoutedGroup {
  /** The relay's own for this broker group. */
  readonly address: string
  readonly isDown: boolean
  readonly replicas: readonly RelayedReplica[]
  followerIdOf(address: string): number | undefined
}

export interface RouteContext {
  readonly encryptsEveryHop: boolean
  /** Another broker group in the route has a master, so producers can avoid this one. */
  readonly hasAlternative: boolean
}

export function localAddresses(
  listed: Addresses,
  group: RoutedGroup,
  { encryptsEveryHop, hasAlternative }: RouteContext,
): Addresses {
  const { 0: master, ...others } = listed
  const stateOf = (address: string): string | undefined =>
    group.replicas.find((one) => one.address === address)?.state
  const isAvoided = group.isDown && master === undefined && hasAlternative
  // Java fails on a broker without an address, and never sends to any other id than 0.
  if (encryptsEveryHop) return { [isAvoided ? 1 : 0]: group.address }
  const followers = Object.entries(others).filter(([, address]) => stateOf(address) !== 'foreign')
  const isOutOfReach = group.isDown && master !== undefined
  const mayGetOutOfReach = followers.some(([, address]) => stateOf(address) === 'unsupported')
  if (isAvoided || isOutOfReach || mayGetOutOfReach) return listed
  // As behind a group address: all replicas get heartbeats, and a drain can redirect C++'s pulls.
  const isOwn = master !== undefined && stateOf(master) !== 'foreign'
  const leaderId = isOwn ? group.followerIdOf(master) : undefined
  if (isOwn && leaderId !== undefined) followers.push([`${leaderId}`, master])
  return { ...Object.fromEntries(followers), 0: group.address }
}
