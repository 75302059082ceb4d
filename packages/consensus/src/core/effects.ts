/**
 * The effects that the state machine requests from its driver. The driver takes them after each
 * `step` or `tick` and executes them in the order of the fields below. It may send all of `send`
 * immediately: the state machine withholds every message that depends on a sync until the driver
 * has reported that sync.
 *
 * In each turn of its event loop, the driver
 * - passes every received message to `step` (an Append only after verifying its entries) and takes
 *   the effects after each one;
 * - reports its own entries with `appended` before it passes any other message;
 * - if `replicate` was set, sends entries at the end of the turn to each peer whose socket has
 *   capacity:
 *     while ((plan = raft.nextAppend(peer))) send(raft.sendAppend(plan, end, lastIndex), bytes)
 *   and takes the effects once more;
 * - calls `flushCommit()` with each tick, or more often, for peers that get no entries.
 *
 * It submits disk work, and reports its completion, in the order of the effects.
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
  /** Absent if membership has never changed. Save it before any entry that is written later. */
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
   * Reading the log up to here is linearizable. -1: rejected, because this replica is not the
   * serving leader.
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
  /** False if rejected, or if this replica lost leadership and the outcome is unknown. */
  readonly done: boolean
  readonly reason: string
}

export interface Effects {
  /**
   * The replica has halted permanently, because its disk failed or an invariant is broken. Report
   * the reason and exit.
   */
  halted: string | undefined
  /** Truncate the log here before any later write, then report `truncated`. */
  truncate: { readonly position: number } | undefined
  /**
   * The disk is new and the Raft group exists: durably record, before any later work, that an
   * unknown part of the log is lost (see admission.ts).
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
  /** This replica is now the leader: append the barrier entry, then report `appended`. */
  becameLeader: { readonly term: number } | undefined
  /** Membership changes with the next entry: append another barrier entry, then report it. */
  appendBarrier: { readonly term: number } | undefined
  /** The new commit position. It may exceed this replica's own durable position. */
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
