/**
 * Validates that a value decoded from a peer's bytes is a message of this protocol. The state
 * machine compares and adds its fields, so nothing may reach it unvalidated.
 */
import { isIdentifier, isReplicaIdentity } from '@ringledger/base'
import { isMembership, isMemberships } from './membership-format.ts'
import { type PeerMessage, VoteRefusal } from './messages.ts'

type Fields = Record<string, unknown>

const REJECTIONS: ReadonlySet<unknown> = new Set(Object.values(VoteRefusal))
/** More terms than a batch of entries can contain. This limits what a broken peer can send. */
const MAX_SPANS = 65_536

function isCount(value: unknown, low: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= low
}

function isSpan(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const span = value as Fields
  return isCount(span.term, 0) && isCount(span.firstPosition, 0) && isCount(span.firstIndex, 0)
}

function isVoteResponse({ granted, reason, hasLostPower }: Fields): boolean {
  if (hasLostPower !== undefined && typeof hasLostPower !== 'boolean') return false
  return typeof granted === 'boolean' && REJECTIONS.has(reason)
}

const CHECKS: Record<PeerMessage['type'], (fields: Fields) => boolean> = {
  preVote: (fields) =>
    isCount(fields.nextTerm, 1) &&
    isCount(fields.lastTerm, -1) &&
    isCount(fields.endPosition, 0) &&
    typeof fields.priority === 'number' &&
    fields.priority >= 0 &&
    fields.priority < 1 &&
    isCount(fields.askedTick, 0) &&
    (fields.founds === undefined || isIdentifier(fields.founds)),
  preVoteReply: (fields) =>
    isCount(fields.nextTerm, 1) && isCount(fields.askedTick, 0) && isVoteResponse(fields),
  vote: (fields) =>
    isCount(fields.lastTerm, -1) &&
    isCount(fields.endPosition, 0) &&
    typeof fields.transfer === 'boolean' &&
    (fields.founds === undefined || isIdentifier(fields.founds)),
  voteReply: isVoteResponse,
  append: (fields) =>
    isCount(fields.prevPosition, 0) &&
    isCount(fields.prevTerm, -1) &&
    isCount(fields.endPosition, 0) &&
    isCount(fields.lastIndex, -1) &&
    isCount(fields.commitPosition, 0) &&
    isCount(fields.round, 0) &&
    Array.isArray(fields.spans) &&
    fields.spans.length <= MAX_SPANS &&
    fields.spans.every(isSpan),
  appendReply: (fields) =>
    typeof fields.accepted === 'boolean' &&
    isCount(fields.matchPosition, 0) &&
    isCount(fields.endPosition, 0) &&
    isCount(fields.conflictTerm, -1) &&
    isCount(fields.round, -1) &&
    typeof fields.diskFull === 'boolean',
  install: (fields) =>
    isCount(fields.firstPosition, 0) &&
    isCount(fields.firstIndex, 0) &&
    isCount(fields.round, 0) &&
    (fields.committed === undefined || isMembership(fields.committed)),
  timeoutNow: () => true,
  members: (fields) => isMemberships(fields) && isCount(fields.round, 0),
  membersSaved: (fields) => isCount(fields.firstPosition, -1) && isCount(fields.listTerm, -1),
  removed: (fields) => isMembership(fields.committed),
  identity: ({ identity, leads, asks }) =>
    isReplicaIdentity(identity) && typeof leads === 'boolean' && typeof asks === 'boolean',
  admit: (fields) =>
    isIdentifier(fields.diskId) && isCount(fields.untilPosition, 1) && isCount(fields.round, 0),
  floor: (fields) => isCount(fields.position, 0) && isCount(fields.round, 0),
}

/** Whether every field is present, of the right type and within its range. */
export function isPeerMessage(value: unknown): value is PeerMessage {
  if (typeof value !== 'object' || value === null) return false
  const fields = value as Fields
  if (typeof fields.from !== 'string' || typeof fields.to !== 'string') return false
  if (!isCount(fields.term, 0) || typeof fields.type !== 'string') return false
  if (!Object.hasOwn(CHECKS, fields.type)) return false
  return CHECKS[fields.type as PeerMessage['type']](fields)
}
