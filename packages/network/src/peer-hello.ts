/**
 * The HELLO messages with which two nodes check that they belong together, before any log bytes are
 * sent. Owns the error messages for mismatches.
 */

import { isReplicaIdentity, type ReplicaIdentity } from '@ringledger/base'

export const PEER_PROTOCOL_VERSION = 2

export interface Hello {
  readonly version: number
  readonly group: string
  readonly selfId: string
  readonly targetId: string
  readonly segmentBytes: number
  /** The longest entry that the node accepts. It would refuse longer ones from its leader. */
  readonly maxEntryBytes: number
  /** Whether the node understands repair messages. Older releases do not send this field. */
  readonly repairs?: boolean
  /**
   * Whether the node answers questions about its old commit log. Older releases do not send this
   * field.
   */
  readonly oldLogs?: boolean
  /**
   * Whether the node can read the broker's records of users and rights. Older releases do not send
   * this field.
   */
  readonly users?: boolean
  /**
   * Whether the node, as the leader, confirms reads of another member. Older releases do not send
   * this field.
   */
  readonly reads?: boolean
  /**
   * Whether the node understands changes of the group's members. Older releases do not send this
   * field.
   */
  readonly members?: boolean
  /**
   * Whether the node goes by the members in the log, or waits to be added to them, and not by its
   * configuration. Sent only then.
   */
  readonly listed?: boolean
  /** Where the others are to reach a node that waits to be added, as host:port. Sent only then. */
  readonly joinsAt?: string
  /**
   * Differs between two starts, and so between two servers that were given the same id. Older
   * releases do not send this field.
   */
  readonly run?: string
  /** The group and the disk of the sender's store. Releases up to 3057885 do not send this field. */
  readonly identity?: ReplicaIdentity
  /** For the program above the log; see `PeerHubHandlers.greeting`. Not sent with a refusal. */
  readonly greeting?: string
  /** Why the node that accepted the connection refuses the other one; absent if it does not. */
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
  const { repairs, oldLogs, users, reads, members, listed, joinsAt, run } = value as Partial<Hello>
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
  const { identity, greeting } = value as Partial<Hello>
  if (identity !== undefined && !isReplicaIdentity(identity)) return undefined
  const known = { version, group, selfId, targetId, segmentBytes, maxEntryBytes }
  const hello = {
    ...known,
    ...(repairs === true ? { repairs } : {}),
    ...(oldLogs === true ? { oldLogs } : {}),
    ...(users === true ? { users } : {}),
    ...(reads === true ? { reads } : {}),
    ...(members === true ? { members } : {}),
    ...(listed === true ? { listed } : {}),
    ...(isName(joinsAt) ? { joinsAt } : {}),
    ...(isName(run) ? { run } : {}),
    ...(typeof greeting === 'string' && /^[ -~]{1,512}$/.test(greeting) ? { greeting } : {}),
    ...(identity === undefined ? {} : { identity }),
  }
  if (typeof refusal !== 'string') return hello
  return { ...hello, refusal: refusal.slice(0, MAX_REJECTION_CHARACTERS).replace(/\p{Cc}/gu, ' ') }
}

/** Why the nodes do not belong together, as text for an operator; undefined if they do. */
export function helloMismatch(ours: Hello, theirs: Hello): string | undefined {
  if (theirs.version !== ours.version) {
    return `it speaks version ${theirs.version} of the peer protocol, this node ${ours.version}: run the same release on all nodes`
  }
  if (theirs.group !== ours.group) {
    return `it belongs to group ${theirs.group}, this node to ${ours.group}: check dLegerGroup and dLegerPeers`
  }
  if (theirs.targetId !== ours.selfId) {
    return `it expects ${theirs.targetId} here, but this node is ${ours.selfId}: check dLegerPeers and dLegerSelfId`
  }
  if (ours.targetId !== '' && theirs.selfId !== ours.targetId) {
    return `it is ${theirs.selfId}, but ${ours.targetId} was expected there: check dLegerPeers and dLegerSelfId`
  }
  if (theirs.segmentBytes !== ours.segmentBytes) {
    return `its segments have ${theirs.segmentBytes} bytes, ours ${ours.segmentBytes}: set the same mappedFileSizeCommitLog on all nodes`
  }
  if (theirs.maxEntryBytes !== ours.maxEntryBytes) {
    return `its entries may have ${theirs.maxEntryBytes} bytes, ours ${ours.maxEntryBytes}: set the same maxMessageSize on all nodes`
  }
  return theirs.refusal === undefined ? undefined : `it refuses this node: ${theirs.refusal}`
}
