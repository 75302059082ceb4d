/**
 * The claim of a Raft group to replace the one whose log it continues (docs/design/standby.md).
 * It is part of a store's identity, and travels in handshakes and registrations.
 */

export interface Succession {
  /** The superseded Raft group. */
  readonly groupId: string
  /** The fork: the successor has none of its entries after this position or of a later term. */
  readonly endPosition: number
  readonly lastTerm: number
  /** Shows that the claim was made with the cluster's credentials; empty if there are none. */
  readonly proof: string
}

/** A Raft group remembers this many predecessors, the newest first. */
export const MAX_SUCCESSIONS = 16

function isSuccession(value: unknown): value is Succession {
  const { groupId, endPosition, lastTerm, proof } = (value ?? {}) as Record<string, unknown>
  if (typeof groupId !== 'string' || !/^[\w-]{1,64}$/.test(groupId)) return false
  if (typeof proof !== 'string' || !/^[0-9a-f]{0,32}$/.test(proof)) return false
  if (!Number.isSafeInteger(endPosition) || !Number.isSafeInteger(lastTerm)) return false
  // Further fields would be saved with it, and might not fit.
  return (endPosition as number) >= 0 && Object.keys(value as object).length === 4
}

export function areSuccessions(value: unknown): value is readonly Succession[] {
  return Array.isArray(value) && value.length <= MAX_SUCCESSIONS && value.every(isSuccession)
}

/** Reads a JSON list. Empty if the text is absent or malformed. */
export function parseSuccessions(text: string | undefined): readonly Succession[] {
  try {
    const value: unknown = JSON.parse(text || '[]')
    return areSuccessions(value) ? value : []
  } catch {
    return []
  }
}

/** The same claim for a successor whose log may have forked earlier. */
export function withEarlierFork(
  succession: Succession,
  fork: Pick<Succession, 'endPosition' | 'lastTerm'>,
): Succession {
  const endPosition = Math.min(succession.endPosition, fork.endPosition)
  return { ...succession, endPosition, lastTerm: Math.min(succession.lastTerm, fork.lastTerm) }
}
