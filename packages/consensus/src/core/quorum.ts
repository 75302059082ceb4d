/** Quorum arithmetic. Invariant: any two majorities intersect. */
import { assert } from '@ringledger/base'

export function majorityOf(memberCount: number): number {
  return Math.floor(memberCount / 2) + 1
}

/**
 * The highest value that a majority has reached. It sorts `values` in place, so that the caller can
 * always use the same array.
 */
export function majorityReached(values: Float64Array): number {
  assert(values.length > 0, 'a Raft group has at least one replica')
  values.sort()
  return values[values.length - majorityOf(values.length)] as number
}

/** The state of an election. */
export const Tally = {
  /** A majority has granted its votes. */
  won: 'won',
  /** So many voters have rejected the candidate that a majority is impossible. */
  lost: 'lost',
  /** More responses are needed. */
  open: 'open',
} as const
export type Tally = (typeof Tally)[keyof typeof Tally]

export const VoteResponse = {
  granted: 'granted',
  rejected: 'rejected',
} as const
export type VoteResponse = (typeof VoteResponse)[keyof typeof VoteResponse]

/** The state of an election among `memberCount` voters after the responses so far. */
export function tally(
  responses: Iterable<VoteResponse>,
  memberCount: number,
  needed: number = majorityOf(memberCount),
): Tally {
  const counts = { granted: 0, rejected: 0 }
  for (const response of responses) counts[response]++
  if (counts.granted >= needed) return Tally.won
  return memberCount - counts.rejected < needed ? Tally.lost : Tally.open
}
