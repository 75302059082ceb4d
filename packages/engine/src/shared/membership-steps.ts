/**
 * How a change of members that somebody wants becomes the single steps that a leader takes. Owns
 * these invariants:
 * - A new member gets its vote only when it has caught up.
 * - Every step follows from the members as they are. So whoever asks again after a crash, of the
 *   caller or of the leader, goes on where it ended.
 */
import { LedgerError } from '@ringledger/base'
import type { MembershipChange } from '@ringledger/consensus'

export type { MembershipChange }

export interface ReplicaView {
  readonly id: string
  /** Where the other members reach it, as host:port. */
  readonly address: string
  /** False for a learner: it copies the log, and neither votes nor leads. */
  readonly votes: boolean
  /** Only a leader knows this and the next one. */
  readonly connected: boolean
  /** How much of the leader's log is not on its disk. */
  readonly behindBytes: number
}

/** What one member knows of its group. */
export interface RaftGroupView {
  /** Empty while it knows no leader. */
  readonly leaderId: string
  /** Whether it leads itself. */
  readonly leads: boolean
  /** Whether the newest change is not known to be committed. */
  readonly changing: boolean
  readonly members: readonly ReplicaView[]
  /** Only between the threads of a broker. */
  readonly standing?: ReplicaStanding
}

/** What a replica knows of its place in the group. */
export interface ReplicaStanding {
  /** Empty until the group has a committed id. */
  readonly groupId: string
  /** Why no leader can be elected; empty if no reason is known. */
  readonly blocked: string
  /** It is on an empty or copied disk, and no leader has admitted it yet. */
  readonly isRecovering: boolean
}

interface Place {
  readonly id: string
  readonly address: string
}

/** What somebody wants. */
export type MembershipGoal =
  /** `learns`: it stays a learner. */
  | ({ readonly kind: 'add'; readonly learns?: boolean } & Place)
  | { readonly kind: 'remove'; readonly id: string }
  | { readonly kind: 'replace'; readonly id: string; readonly by: Place }

export type MembershipStep =
  | { readonly kind: 'done' }
  | { readonly kind: 'change'; readonly change: MembershipChange }
  /** The leader is to be removed, so another member has to lead first. */
  | { readonly kind: 'handOver' }
  /** The new member is copying. */
  | { readonly kind: 'copies'; readonly member: ReplicaView }
  | { readonly kind: 'impossible'; readonly reason: string }

/** With less than this to copy, the leader is asked whether it is enough for a vote. */
const NEAR_BYTES: number = 1024 * 1024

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
    return impossible(`${goal.id} is not a member of this group: its members are ${names}`)
  }
  if (goal.kind === 'remove') return stepToRemove(goal.id, view)
  return stepToReplace(goal.id, goal.by, view)
}

function hasMember(view: RaftGroupView, place: Place): boolean {
  return view.members.some(({ id, address }) => id === place.id && address === place.address)
}

function impossible(reason: string): MembershipStep {
  return { kind: 'impossible', reason }
}

function stepToAdd({ id, address }: Place, learns: boolean, view: RaftGroupView): MembershipStep {
  const member = view.members.find((one) => one.id === id)
  if (member === undefined) return { kind: 'change', change: { kind: 'add', id, address } }
  if (member.address !== address) {
    return impossible(`${id} is a member already, at ${member.address}: remove or replace that one`)
  }
  if (member.votes || learns) return DONE
  if (!member.connected || member.behindBytes > NEAR_BYTES) return { kind: 'copies', member }
  return { kind: 'change', change: { kind: 'promote', id } }
}

function stepToRemove(id: string, { members, leaderId }: RaftGroupView): MembershipStep {
  if (!members.some((one) => one.id === id)) return DONE
  if (leaderId !== id) return { kind: 'change', change: { kind: 'remove', id } }
  const isLast = members.filter(({ votes }) => votes).length === 1
  return isLast ? impossible(`${id} is the last member with a vote`) : { kind: 'handOver' }
}

/** A member that is gone leaves first: it has nothing to add to a majority. */
function stepToReplace(id: string, by: Place, view: RaftGroupView): MembershipStep {
  const old = view.members.find((one) => one.id === id && (id !== by.id || !hasMember(view, by)))
  if (old === undefined) return stepToAdd(by, false, view)
  if (id === by.id && old.connected) {
    const how = 'switch it off first, or give the new server another id'
    return impossible(`${id} still runs at ${old.address}: ${how}`)
  }
  if (!old.connected) return stepToRemove(id, view)
  const step = stepToAdd(by, false, view)
  return step.kind === 'done' ? stepToRemove(id, view) : step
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

/** How the steps reach the leader. */
export interface MembershipControl {
  /** What the leader knows; undefined while there is none, or it does not answer. */
  view(): Promise<RaftGroupView | undefined>
  /** Resolves with the reason why not, or with '' when it is committed. */
  change(change: MembershipChange): Promise<string>
  /** Has the leader hand over. Resolves like `change`. */
  handOver(): Promise<string>
  /** A moment, after which a refusal may have passed. */
  pause(): Promise<void>
}

/** A refusal that stays for so long is the answer. Most others end with an election. */
const REJECTED_MS = 5_000
/** While no leader is found. */
const LEADERLESS_MS = 25_000

/**
 * Takes steps until the members are as wanted. `onStep` hears of each. It may be ended by throwing
 * from there, and be called again.
 * @throws LedgerError BAD_REQUEST with the reason of the refusal; TIMEOUT: there is no leader
 */
export async function reachGoal(
  goal: MembershipGoal,
  control: MembershipControl,
  onStep: (step: MembershipStep) => void,
): Promise<void> {
  let isFirst = true
  let rejectedMs: number | undefined
  let leaderMs = performance.now()
  for (;;) {
    const view = await control.view()
    if (view === undefined || !view.leads) {
      if (performance.now() - leaderMs > LEADERLESS_MS) {
        const what = 'a majority of the members must run, and all of them this release'
        throw new LedgerError('TIMEOUT', `no leader answers: ${what}`)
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
      // A node that has left does not hear how it goes on, so the last step is known beforehand.
      if (rejection === '' && isLast(goal, view, step.change)) return
    }
    if (step.kind === 'handOver') rejection = await control.handOver()
    isFirst = false
    const nowMs = performance.now()
    rejectedMs = rejection === '' ? undefined : (rejectedMs ?? nowMs)
    if (rejectedMs !== undefined && nowMs - rejectedMs > REJECTED_MS) {
      throw new LedgerError('BAD_REQUEST', rejection)
    }
    if (rejection !== '' || step.kind === 'copies') await control.pause()
  }
}
