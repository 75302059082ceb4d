/**
 * The HELLO handshake, in which two replicas verify that they are compatible and in the same Raft
 * group before any log bytes are sent, and the error messages for mismatches.
 */

import { isReplicaIdentity, NO_IDENTITY, type ReplicaIdentity } from '@ringledger/base'

export const PEER_PROTOCOL_VERSION = 2

/**
 * Every HELLO has these fields, because a replica of 0.7.0 uses a feature only with peers that name
 * it. `sqsQueues` also shows that the sender runs 0.7.0 or later, so it must outlive the others.
 */
export const FEATURE_FIELDS = {
  repairs: true,
  oldLogs: true,
  users: true,
  tiered: true,
  keyOrder: true,
  pops: true,
  reads: true,
  members: true,
  derivedGroups: true,
  sqsQueues: true,
} as const

export interface Hello {
  /** False for a release before 0.7.0, which is rejected. */
  readonly sqsQueues: boolean
  readonly version: number
  readonly group: string
  readonly selfId: string
  readonly targetId: string
  readonly segmentBytes: number
  /** The largest new entry that the replica accepts from a client. */
  readonly maxEntryBytes: number
  /** The largest that it accepts from its leader. Absent: `maxEntryBytes`. */
  readonly entryCapacityBytes?: number | undefined
  /**
   * Sent only if the replica uses the membership configuration in the log, or is waiting to be
   * added to it, instead of its settings.
   */
  readonly listed?: boolean
  /** The witnesses that the sender knows, itself included. */
  readonly witnesses: readonly string[]
  /** What the entries are: a broker halts at a library's. */
  readonly program?: string
  /** For operators only, such as `0.7.0+049c646`. */
  readonly release?: string
  /** The host:port of a replica that is waiting to be added. Sent only by such a replica. */
  readonly joinsAt?: string
  /** Unique to each start, which distinguishes two processes with the same replica id. */
  readonly run?: string
  /** The Raft group and the disk of the sender's store. */
  readonly identity: ReplicaIdentity
  /** For the application; see `PeerHubHandlers.greeting`. Not sent with a rejection. */
  readonly greeting?: string
  /** Why the accepting replica rejects the connecting one; absent if it does not. */
  readonly refusal?: string
}

const MAX_NAME_CHARACTERS = 255
const MAX_REJECTION_CHARACTERS = 300

/** Names are used in log lines, so they must be short and without line breaks. */
function isName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= MAX_NAME_CHARACTERS && !/\p{Cc}/u.test(value)
}

/** The received HELLO if all its fields have the right types, else undefined. */
export function asHello(value: unknown): Hello | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { version, group, selfId, targetId, segmentBytes, maxEntryBytes, refusal } =
    value as Partial<Hello>
  const { listed, joinsAt, run, entryCapacityBytes, sqsQueues } = value as Partial<Hello>
  if (
    typeof version !== 'number' ||
    !isName(group) ||
    !isName(selfId) ||
    !isName(targetId) ||
    typeof segmentBytes !== 'number' ||
    typeof maxEntryBytes !== 'number'
  ) {
    return undefined
  }
  // The defaults let the HELLO of any release get as far as the rejection that names the remedy.
  const { identity = NO_IDENTITY, witnesses = [] } = value as Partial<Hello>
  const { greeting, program, release } = value as Partial<Hello>
  if (!Array.isArray(witnesses) || !witnesses.every(isName)) return undefined
  if (!isReplicaIdentity(identity)) return undefined
  const known = { version, group, selfId, targetId, segmentBytes, maxEntryBytes }
  const hello = {
    ...known,
    sqsQueues: sqsQueues === true,
    witnesses,
    identity,
    ...(typeof entryCapacityBytes === 'number' ? { entryCapacityBytes } : {}),
    ...(listed === true ? { listed } : {}),
    ...(isName(joinsAt) ? { joinsAt } : {}),
    ...(isName(program) ? { program } : {}),
    ...(isName(release) ? { release } : {}),
    ...(isName(run) ? { run } : {}),
    ...(typeof greeting === 'string' && /^[ -~]{1,512}$/.test(greeting) ? { greeting } : {}),
  }
  if (typeof refusal !== 'string') return hello
  return { ...hello, refusal: refusal.slice(0, MAX_REJECTION_CHARACTERS).replace(/\p{Cc}/gu, ' ') }
}

function takesEntriesOf(follower: Hello, { maxEntryBytes }: Hello): boolean {
  return (
    maxEntryBytes === follower.maxEntryBytes || maxEntryBytes <= (follower.entryCapacityBytes ?? 0)
  )
}

/** Why the sender did not mean this replica, or is not the expected one; else undefined. */
export function namesMismatch(ours: Hello, theirs: Hello): string | undefined {
  if (theirs.version !== ours.version) {
    return `it uses version ${theirs.version} of the peer protocol, this replica ${ours.version}: run the same release on all replicas`
  }
  if (theirs.group !== ours.group) {
    return `it belongs to Raft group ${theirs.group}, this replica to ${ours.group}: check dLegerGroup and dLegerPeers`
  }
  if (theirs.targetId !== ours.selfId) {
    return `it expects ${theirs.targetId} here, but this replica is ${ours.selfId}: check dLegerPeers and dLegerSelfId`
  }
  if (ours.targetId !== '' && theirs.selfId !== ours.targetId) {
    return `it is ${theirs.selfId}, but ${ours.targetId} was expected there: check dLegerPeers and dLegerSelfId`
  }
  return undefined
}

/** Why the nodes do not belong together, as text for an operator; undefined if they do. */
export function helloMismatch(ours: Hello, theirs: Hello): string | undefined {
  const mismatch = namesMismatch(ours, theirs)
  if (mismatch !== undefined) return mismatch
  if (!theirs.sqsQueues) {
    return `${theirs.selfId} runs a release before 0.7.0, which ${ours.selfId} cannot work with: upgrade all replicas to 0.7.0 first, or stop them all and upgrade them together`
  }
  if (theirs.segmentBytes !== ours.segmentBytes) {
    return `its segments have ${theirs.segmentBytes} bytes, ours ${ours.segmentBytes}: set the same mappedFileSizeCommitLog on all replicas`
  }
  if (!takesEntriesOf(ours, theirs) || !takesEntriesOf(theirs, ours)) {
    return `its entries may have ${theirs.maxEntryBytes} bytes, ours ${ours.maxEntryBytes}: set the same maxMessageSize on all replicas`
  }
  if (ours.program && theirs.program && theirs.program !== ours.program) {
    return `it is a ${theirs.program}, this replica a ${ours.program}: they cannot share a Raft group`
  }
  return theirs.refusal === undefined ? undefined : `it rejects this replica: ${theirs.refusal}`
}

/**
 * Why the replicas disagree about witnesses; undefined if they do not. The sender is a known peer.
 */
export function witnessMismatch(ours: Hello, theirs: Hello): string | undefined {
  const [own, other] = [ours.witnesses, theirs.witnesses]
  // A leader corrects an outdated membership configuration, but no settings.
  if (ours.listed) return undefined
  const compared = theirs.listed ? [theirs.selfId] : [...own, ...other]
  if (compared.every((id) => own.includes(id) === other.includes(id))) return undefined
  const named = (ids: readonly string[]): string => ids.join(', ') || 'none'
  return `its witnesses are ${named(other)}, ours ${named(own)}: set the same dLegerWitnesses on all replicas`
}
