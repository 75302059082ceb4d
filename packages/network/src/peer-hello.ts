/**
 * The HELLO handshake, in which two replicas verify that they are compatible and in the same Raft
 * group before any log bytes are sent, and the error messages for mismatches.
 */

import { isReplicaIdentity, type ReplicaIdentity } from '@ringledger/base'
import { type CapabilityFields, capabilityFields, capabilityMask } from './capabilities.ts'

export const PEER_PROTOCOL_VERSION = 2

export interface Hello extends CapabilityFields {
  readonly version: number
  readonly group: string
  readonly selfId: string
  readonly targetId: string
  readonly segmentBytes: number
  /** The largest new entry that the replica accepts from a client. */
  readonly maxEntryBytes: number
  /** The largest that it accepts from its leader. Releases up to 0.5.0 omit this field. */
  readonly entryCapacityBytes?: number | undefined
  /**
   * Sent only if the replica uses the membership configuration in the log, or is waiting to be
   * added to it, instead of its settings.
   */
  readonly listed?: boolean
  /** The witnesses that the sender knows, itself included. Releases up to 0.3.0 omit this field. */
  readonly witnesses?: readonly string[]
  /** What the entries are: a broker halts at a library's. Releases up to 0.3.0 omit this field. */
  readonly program?: string
  /** For operators only, such as `0.4.0+a89bdad`. Releases up to 0.3.0 omit this field. */
  readonly release?: string
  /** The host:port of a replica that is waiting to be added. Sent only by such a replica. */
  readonly joinsAt?: string
  /**
   * Unique to each start, which distinguishes two processes with the same replica id. Older
   * releases omit this field.
   */
  readonly run?: string
  /** The Raft group and the disk of the sender's store. Releases up to 3057885 omit this field. */
  readonly identity?: ReplicaIdentity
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
  const { listed, joinsAt, run, entryCapacityBytes } = value as Partial<Hello>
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
  const { identity, greeting, witnesses, program, release } = value as Partial<Hello>
  if (witnesses !== undefined && !(Array.isArray(witnesses) && witnesses.every(isName)))
    return undefined
  if (identity !== undefined && !isReplicaIdentity(identity)) return undefined
  const known = { version, group, selfId, targetId, segmentBytes, maxEntryBytes }
  const hello = {
    ...known,
    ...capabilityFields(capabilityMask(value)),
    ...(typeof entryCapacityBytes === 'number' ? { entryCapacityBytes } : {}),
    ...(listed === true ? { listed } : {}),
    ...(isName(joinsAt) ? { joinsAt } : {}),
    ...(witnesses === undefined ? {} : { witnesses }),
    ...(isName(program) ? { program } : {}),
    ...(isName(release) ? { release } : {}),
    ...(isName(run) ? { run } : {}),
    ...(typeof greeting === 'string' && /^[ -~]{1,512}$/.test(greeting) ? { greeting } : {}),
    ...(identity === undefined ? {} : { identity }),
  }
  if (typeof refusal !== 'string') return hello
  return { ...hello, refusal: refusal.slice(0, MAX_REJECTION_CHARACTERS).replace(/\p{Cc}/gu, ' ') }
}

function takesEntriesOf(follower: Hello, { maxEntryBytes }: Hello): boolean {
  return (
    maxEntryBytes === follower.maxEntryBytes || maxEntryBytes <= (follower.entryCapacityBytes ?? 0)
  )
}

/** Why the nodes do not belong together, as text for an operator; undefined if they do. */
export function helloMismatch(ours: Hello, theirs: Hello): string | undefined {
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
  const [own = [], other] = [ours.witnesses, theirs.witnesses]
  if (other === undefined) {
    if (own.length === 0) return undefined
    return `the Raft group has a witness, which the release of ${theirs.selfId} does not support: upgrade it`
  }
  // A leader corrects an outdated membership configuration, but no settings.
  if (ours.listed) return undefined
  const compared = theirs.listed ? [theirs.selfId] : [...own, ...other]
  if (compared.every((id) => own.includes(id) === other.includes(id))) return undefined
  const named = (ids: readonly string[]): string => ids.join(', ') || 'none'
  return `its witnesses are ${named(other)}, ours ${named(own)}: set the same dLegerWitnesses on all replicas`
}
