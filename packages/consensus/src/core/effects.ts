/**
 * What the machine asks its driver to do. The driver takes the effects after each `step` or `tick`
 * and carries them out in the order of the fields below. It may send all of `send` at once: the
 * machine holds back every message that has to wait for a sync until the driver has reported that
 * sync.
 *
 * In each turn of its event loop, the driver
 * - passes every message received to `step` (an Append only after its entries were checked) and
 *   takes the effects after each one;
 * - reports entries of its own with `appended` before it passes on any other message;
 * - if `replicate` was set, sends entries at the end of the turn to each peer whose socket has
 *   room:
 *     while ((plan = raft.nextAppend(peer))) send(raft.sendAppend(plan, end, lastIndex), bytes)
 *   and takes the effects once more;
 * - calls `flushCommit()` with each tick, or more often, for peers that get no entries.
 *
 * It passes disk work on, and reports it as done, in the order of the effects.
 */
import type { ReplicaIdentity } from '@ringledger/base'
import type { Memberships } from '@ringledger/protocol'
import type { NodeId } from './config.ts'
import type { MembershipChange, PeerMessage } from './messages.ts'
import type { Role } from './status.ts'

export interface Persist {
  /** Returned in `hardStateSaved`. */
  readonly id: number
  readonly term: number
  readonly votedFor: NodeId | null
  /**
   * Absent while the members have never changed. Save it before any entry that is written later.
   */
  readonly lists?: Memberships
}

export interface RoleChange {
  readonly role: Role
  readonly term: number
  readonly leaderId: NodeId | null
  readonly reason: string
}

export interface ReadResult {
  readonly id: number
  /**
   * Reading the log up to here gives a linearizable result. -1: refused, because this node does not
   * lead or does not serve yet.
   */
  readonly position: number
}

export interface TransferEnded {
  readonly target: NodeId
  /** Whether this node has given up leadership. */
  readonly done: boolean
  readonly reason: string
}

export interface ChangeEnded {
  readonly change: MembershipChange
  /** False: refused, or this node has stopped leading and does not know the end. */
  readonly done: boolean
  readonly reason: string
}

export interface Effects {
  /**
   * The node has left the group for good, because its disk failed or an invariant is broken. Report
   * the reason and exit.
   */
  halted: string | undefined
  /** Cut the log here before any later write, then report `truncated`. */
  truncate: { readonly position: number } | undefined
  /**
   * The disk is new, and the group exists: save durably that an unknown part of the log is lost
   * here, before anything that comes later (see admission.ts).
   */
  learns: { readonly untilPosition: number; readonly term: number } | undefined
  /** Save this durably, before anything that comes later. */
  identity: ReplicaIdentity | undefined
  /** The node has recovered, durably, everything that it once acknowledged: see healing.ts. */
  healed: true | undefined
  /** Copy this part of the entries that came with the last Append, and write it. */
  accept:
    | {
        readonly fromPosition: number
        readonly toPosition: number
        readonly lastIndex: number
      }
    | undefined
  /** Save and sync this, then report `hardStateSaved`. A later one replaces an earlier one. */
  persist: Persist | undefined
  /**
   * Delete the whole log and start an empty one here. Before that, save durably what is lost by it
   * (see healing.ts). Then report `truncated`.
   */
  reset:
    | {
        readonly position: number
        readonly index: number
        readonly untilPosition: number
        readonly term: number
      }
    | undefined
  send: PeerMessage[]
  /** Close the connections to these peers, and report `peerDisconnected`. */
  close: readonly { readonly id: NodeId; readonly reason: string }[] | undefined
  roleChange: RoleChange | undefined
  /** This node leads now: append the barrier entry, then report `appended`. */
  becameLeader: { readonly term: number } | undefined
  /** The members change with the next entry: append another barrier entry, then report it. */
  appendBarrier: { readonly term: number } | undefined
  /** The new commit position. It may lie beyond this node's own durable position. */
  commitPosition: number | undefined
  reads: ReadResult[]
  transferEnded: TransferEnded | undefined
  changeEnded: ChangeEnded | undefined
  /** There may be entries to send: call `nextAppend` for each peer at the end of the turn. */
  replicate: boolean
}

/**
 * With every field, so that all effects have one shape: reading them is then several times faster.
 */
export function noEffects(): Effects {
  return {
    halted: undefined,
    truncate: undefined,
    reset: undefined,
    learns: undefined,
    identity: undefined,
    close: undefined,
    accept: undefined,
    persist: undefined,
    roleChange: undefined,
    becameLeader: undefined,
    appendBarrier: undefined,
    commitPosition: undefined,
    transferEnded: undefined,
    changeEnded: undefined,
    healed: undefined,
    send: [],
    reads: [],
    replicate: false,
  }
}

/**
 * The result when there are no effects. It is shared, so that this common case allocates nothing.
 */
export const NOTHING: Effects = Object.freeze(noEffects())

export function isEmpty(effects: Effects): boolean {
  return (
    effects.send.length === 0 &&
    effects.reads.length === 0 &&
    !effects.replicate &&
    effects.persist === undefined &&
    effects.accept === undefined &&
    effects.truncate === undefined &&
    effects.commitPosition === undefined &&
    effects.roleChange === undefined &&
    effects.transferEnded === undefined &&
    effects.changeEnded === undefined &&
    effects.appendBarrier === undefined &&
    effects.healed === undefined &&
    effects.learns === undefined &&
    effects.identity === undefined &&
    effects.close === undefined &&
    effects.reset === undefined &&
    effects.halted === undefined
  )
}
