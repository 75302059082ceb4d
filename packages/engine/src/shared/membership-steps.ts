/**
 * Breaks a requested membership change into the single steps that a leader executes. Invariants:
 * - A new replica becomes a voter only after it has caught up.
 * - Every step is derived from the current configuration, so repeating the request after a crash of
 *   the caller or the leader resumes the change.
 */
import { type Degradation, type DiskLevel, LedgerError, witnessProblem } from '@ringledger/base'
import type { MembershipChange } from '@ringledger/consensus'

export type { MembershipChange }

export interface ReplicaView {
  readonly id: string
  /** Its peer address, as host:port. */
  readonly address: string
  /** False for a learner, which replicates the log but neither votes nor becomes the leader. */
  readonly votes: boolean
  /** This field and the next are valid only on the leader. */
  readonly connected: boolean
  /** The bytes of the leader's log that are not on its disk. */
  readonly behindBytes: number
  readonly witness?: true
  /** Of a connected witness, which tools cannot ask themselves. */
  readonly release?: string
  /** It is on a new disk that is not admitted yet. Only on the leader, like the next. */
  readonly recovering?: true
  readonly disk?: WitnessDisk
  /** As it last reported; absent while it is healthy or disconnected. Valid on every replica. */
  readonly degraded?: Degradation
  /** Likewise, while a broker's disk is full. */
  readonly diskLevel?: DiskLevel
  /**
   * It responds, and has stored what was committed a few seconds ago. Only on the leader, for its
   * peers, like the next.
   */
  readonly replicating?: boolean
  /** Of the last heartbeat, including its wait behind entries; absent while it is disconnected. */
  readonly roundTripMs?: number
  /** Of a learner: the age of the oldest commit that it lacks, counted from this leader's election. */
  readonly behindMs?: number
}

export interface WitnessDisk {
  /** The space for further entries. */
  readonly freeBytes: number
  /** At the rate of the last minute; -1 while its log does not grow. */
  readonly fullInMs: number
}

/** Leader: the running data replicas that have the entries which the witnesses have deleted. */
export function copiesOf(members: readonly ReplicaView[]): number {
  return members.filter((one) => one.votes && one.connected && !one.witness && !one.recovering)
    .length
}

/** One replica's view of its Raft group. */
export interface RaftGroupView {
  /** Empty while no leader is known. */
  readonly leaderId: string
  /** Whether this replica is the leader. */
  readonly leads: boolean
  /** Whether the newest change is not known to be committed. */
  readonly changing: boolean
  readonly members: readonly ReplicaView[]
  /** The tools of 0.7.0 add a witness only if the leader reports this. */
  readonly supportsWitnesses?: true
  /** Only between the threads of a broker. */
  readonly standing?: ReplicaStanding
  /** Likewise, on a replica of a standby site. */
  readonly standbySite?: StandbyProgress | undefined
  /** Likewise: how often a peer has connected to this process. */
  readonly peerConnects?: number
}

export interface StandbyProgress {
  /** The replica has everything that was acknowledged before this wall time; 0 if unknown. */
  readonly completeUntilMs: number
  readonly hearsLeader: boolean
}

/** A replica's own status in the Raft group. */
export interface ReplicaStanding {
  /** Empty until the Raft group has a committed id. */
  readonly groupId: string
  /** Why no leader can be elected; empty if no reason is known. */
  readonly blocked: string
  /** It is on an empty or copied disk, and no leader has admitted it yet. */
  readonly isRecovering: boolean
  /** It has a secret, but admits peers without one. */
  readonly admitsWithoutSecret?: boolean | undefined
  /** The peers that it cannot connect to because of the secret. */
  readonly secretMismatchIds?: readonly string[] | undefined
}

interface Place {
  readonly id: string
  readonly address: string
  readonly witness?: true
}

/** The requested change. */
export type MembershipGoal =
  /** `learns`: it stays a learner. */
  | ({ readonly kind: 'add'; readonly learns?: boolean } & Place)
  | Extract<MembershipChange, { kind: 'remove' }>
  | { readonly kind: 'replace'; readonly id: string; readonly by: Place }

export type MembershipStep =
  | { readonly kind: 'done' }
  | { readonly kind: 'change'; readonly change: MembershipChange }
  /** The leader is to be removed, so it must transfer leadership first. */
  | { readonly kind: 'handOver' }
  /** The new replica is catching up. */
  | { readonly kind: 'copies'; readonly member: ReplicaView }
  | { readonly kind: 'impossible'; readonly reason: string }

/**
 * Below this lag, promotion is attempted, and the leader decides whether the replica has caught up.
 */
export const NEAR_BYTES: number = 1024 * 1024

const DONE: MembershipStep = { kind: 'done' }

/** `isFirst`: nothing was done for this goal yet. */
export function nextStep(
  goal: MembershipGoal,
  view: RaftGroupView,
  isFirst: boolean,
): MembershipStep {
  const names = view.members.map(({ id }) => id).join(', ')
  const isMember = view.members.some(({ id }) => id === goal.id)
  if (goal.kind === 'add') return stepToAdd(goal, goal.learns === true, view)
  const isDone = !isMember && (goal.kind === 'remove' || !hasMember(view, goal.by))
  if (isFirst && isDone) {
    return impossible(`${goal.id} is not a replica of this Raft group: its replicas are ${names}`)
  }
  if (goal.kind === 'remove') return stepToRemove(goal, view)
  return stepToReplace(goal.id, goal.by, view)
}

function hasMember(view: RaftGroupView, place: Place): boolean {
  return view.members.some(({ id, address, witness }) => {
    return id === place.id && address === place.address && witness === place.witness
  })
}

function impossible(reason: string): MembershipStep {
  return { kind: 'impossible', reason }
}

function stepToAdd(
  { id, address, witness }: Place,
  learns: boolean,
  view: RaftGroupView,
): MembershipStep {
  const member = view.members.find((one) => one.id === id)
  if (member === undefined)
    return { kind: 'change', change: { kind: 'add', id, address, ...(witness && { witness }) } }
  if (member.address !== address) {
    return impossible(`${id} is already a replica, at ${member.address}: remove or replace it`)
  }
  if (member.witness !== witness) {
    const role = member.witness ? 'witness' : 'data replica'
    return impossible(`${id} is already a ${role}, and a role never changes in place: replace it`)
  }
  if (member.votes || learns) return DONE
  const isBehind = member.behindBytes > NEAR_BYTES || member.degraded === 'restoring'
  if (!member.connected || isBehind) return { kind: 'copies', member }
  return { kind: 'change', change: { kind: 'promote', id } }
}

type Removal = Omit<Extract<MembershipGoal, { kind: 'remove' }>, 'kind'>

function stepToRemove(
  { id, force }: Removal,
  { members, leaderId }: RaftGroupView,
): MembershipStep {
  if (!members.some((one) => one.id === id)) return DONE
  if (leaderId !== id)
    return { kind: 'change', change: { kind: 'remove', id, ...(force && { force }) } }
  const isLast = members.filter(({ votes, witness }) => votes && !witness).length === 1
  const what = members.some(({ witness }) => witness) ? 'data replica' : 'voter'
  return isLast ? impossible(`${id} is the last ${what}`) : { kind: 'handOver' }
}

/**
 * A replica that is down is removed first, because it contributes nothing to a majority, unless
 * the witnesses need it to keep the entries for its successor.
 */
function stepToReplace(id: string, by: Place, view: RaftGroupView): MembershipStep {
  const old = view.members.find((one) => one.id === id && (id !== by.id || !hasMember(view, by)))
  if (old === undefined) return stepToAdd(by, false, view)
  if (id === by.id && old.connected) {
    const how = 'stop it first, or give the new replica another id'
    return impossible(`${id} is still running at ${old.address}: ${how}`)
  }
  const rest = view.members.filter((one) => one.votes && one !== old)
  const problem = witnessProblem(
    rest.length + 1,
    rest.filter(({ witness }) => witness).length + Number(by.witness === true),
  )
  if (by.witness && problem !== '' && !hasMember(view, by)) return impossible(problem)
  const leavesTooFew = 2 * rest.filter(({ witness }) => witness).length >= rest.length
  if (id === by.id && leavesTooFew) {
    const how = `give the new replica another id, or first remove ${id} by force`
    return impossible(`too few data replicas would remain beside the witness: ${how}`)
  }
  if (!old.connected && !leavesTooFew) return stepToRemove({ id }, view)
  const step = stepToAdd(by, false, view)
  return step.kind === 'done' ? stepToRemove({ id }, view) : step
}

function isLast(goal: MembershipGoal, view: RaftGroupView, change: MembershipChange): boolean {
  const { id, kind } = change
  const others = view.members.filter((member) => member.id !== id)
  const member = { id, address: '', connected: false, behindBytes: 0, votes: kind === 'promote' }
  const before = view.members.find((one) => one.id === id)
  const now = { ...member, ...before, ...change, votes: member.votes }
  const members = kind === 'remove' ? others : [...others, now]
  return nextStep(goal, { ...view, members }, false).kind === 'done'
}

/** Infinite for every other step. */
function behindBytesOfPromoted(step: MembershipStep, { members }: RaftGroupView): number {
  const id = step.kind === 'change' && step.change.kind === 'promote' ? step.change.id : undefined
  return members.find((one) => one.id === id)?.behindBytes ?? Number.POSITIVE_INFINITY
}

/** The interface through which steps are sent to the leader. */
export interface MembershipControl {
  /** The leader's view; undefined while there is no leader or it does not respond. */
  view(): Promise<RaftGroupView | undefined>
  /** Resolves with the reason why not, or with '' when it is committed. */
  change(change: MembershipChange): Promise<string>
  /** Makes the leader transfer leadership. Resolves like `change`. */
  transferLeadership(): Promise<string>
  /** A short delay, after which a rejection may no longer apply. */
  pause(): Promise<void>
}

/** A rejection that persists this long is final. Most transient ones end with an election. */
const REJECTED_MS = 5_000
/** While no leader is found. */
const LEADERLESS_MS = 25_000

/**
 * Executes steps until the goal is reached, and calls `onStep` for each. Throwing from `onStep`
 * aborts it; calling it again resumes.
 * @throws LedgerError BAD_REQUEST with the reason for the rejection; TIMEOUT if there is no leader
 */
export async function reachGoal(
  goal: MembershipGoal,
  control: MembershipControl,
  onStep: (step: MembershipStep) => void,
): Promise<void> {
  let isFirst = true
  let rejectedMs: number | undefined
  let leaderMs = performance.now()
  let leastBehindBytes = Number.POSITIVE_INFINITY
  for (;;) {
    const view = await control.view()
    if (view === undefined || !view.leads) {
      if (performance.now() - leaderMs > LEADERLESS_MS) {
        const what =
          'a majority of the replicas must be running, and all replicas must support membership changes'
        throw new LedgerError('TIMEOUT', `no leader responds: ${what}`)
      }
      await control.pause()
      continue
    }
    leaderMs = performance.now()
    const step = nextStep(goal, view, isFirst)
    onStep(step)
    if (step.kind === 'done') return
    if (step.kind === 'impossible') throw new LedgerError('BAD_REQUEST', step.reason)
    let rejection = ''
    if (step.kind === 'change') {
      rejection = await control.change(step.change)
      // A removed replica gets no further updates, so the last step is recognized in advance.
      if (rejection === '' && isLast(goal, view, step.change)) return
    }
    if (step.kind === 'handOver') rejection = await control.transferLeadership()
    isFirst = false
    const nowMs = performance.now()
    // On a slow link, a learner may need longer for its last bytes than a rejection is tolerated.
    const behindBytes = behindBytesOfPromoted(step, view)
    if (behindBytes < leastBehindBytes) rejectedMs = undefined
    leastBehindBytes = Math.min(leastBehindBytes, behindBytes)
    rejectedMs = rejection === '' ? undefined : (rejectedMs ?? nowMs)
    if (rejectedMs !== undefined && nowMs - rejectedMs > REJECTED_MS) {
      throw new LedgerError('BAD_REQUEST', rejection)
    }
    if (rejection !== '' || step.kind === 'copies') await control.pause()
  }
}
