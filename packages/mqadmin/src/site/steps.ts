/**
 * The membership changes that make a site the standby or the primary of one broker group.
 * Invariants:
 * - Every step is derived from the leader's current view, so a repeated command resumes.
 * - No replica gets a vote while another one of its site is still catching up, because commits
 *   cross the sites for as long as both have voters.
 * - A standby site's witness is no member: it would only keep entries that nobody needs.
 */
import { witnessProblem } from '@ringledger/base'
import {
  type MembershipChange,
  NEAR_BYTES,
  type RaftGroupView,
  type ReplicaView,
} from '@ringledger/engine/membership-steps'
import { followerBrokerId } from '@ringledger/settings'
import type { OnDone } from '../client/change.ts'
import { AdminError } from '../client/errors.ts'
import { sizeText } from '../client/text.ts'
import type { TextSink } from '../client/view.ts'
import type { BrokerGroupControl } from '../queries/broker-group-control.ts'
import { PATIENCE_MS } from '../scaling/patience.ts'
import { reporter } from '../scaling/progress.ts'
import { isIn, type Site } from './survey.ts'

/** A leadership transfer must pass on the rest within an election timeout. */
const NEAR_MS = 250
const IN_FLIGHT_BYTES = 8 * 1024 * 1024

interface CatchUp {
  readonly kind: 'catchUp'
  readonly id: string
  readonly behindBytes: number
}

export type Step =
  | MembershipChange
  | { readonly kind: 'transfer'; readonly id: string }
  | CatchUp
  | { readonly kind: 'blocked'; readonly reason: string }

/** Undefined once the site's data replicas are members, and have caught up. */
export function stepToStandby(site: Pick<Site, 'replicas'>, view: RaftGroupView): Step | undefined {
  return stepToAdd(site, view) ?? waitFor(view.members.filter(({ id }) => isIn(site, id)))
}

export function stepToAdd(
  site: Pick<Site, 'replicas'>,
  { members }: RaftGroupView,
): Step | undefined {
  const absent = site.replicas.find(
    ({ id, witness }) => !witness && !members.some((one) => one.id === id),
  )
  return absent && { kind: 'add', id: absent.id, address: absent.address }
}

/** Undefined once the site has all votes. Its missing replicas keep their roles. */
export function stepToPrimary(site: Site, view: RaftGroupView): Step | undefined {
  const { members, leaderId } = view
  const own = members.filter(({ id }) => site.running.some((one) => one.site.selfId === id))
  const learners = own.filter(({ votes }) => !votes)
  if (learners[0] !== undefined) return waitFor(learners) ?? { kind: 'promote', id: learners[0].id }
  if (!isIn(site, leaderId)) return stepToTransfer(site, own)
  const others = members.filter(({ id, votes, witness }) => (votes || witness) && !isIn(site, id))
  // Data replicas must outnumber witnesses, and a majority must remain after every step.
  const next =
    others.find(({ witness }) => witness) ?? others.find(({ connected }) => !connected) ?? others[0]
  if (next !== undefined) return { kind: next.witness ? 'remove' : 'demote', id: next.id }
  return stepToWitness(site, view)
}

/** Like `stepToPrimary`, but stops when disks have filled up whose votes every send would need. */
export function stepOfSwitchover(site: Site, view: RaftGroupView): Step | undefined {
  const step = stepToPrimary(site, view)
  const fullIds = view.members
    .filter(({ id, degraded }) => degraded === 'disk_full' && isIn(site, id))
    .map(({ id }) => id)
  if (step === undefined || 2 * fullIds.length < site.running.length) return step
  return { kind: 'blocked', reason: `disks in ${site.name} are full: ${fullIds.join(', ')}` }
}

/** Takes back the votes that former learners have got, unless their site has the leader by now. */
export function stepBack(
  site: Site,
  learnerIds: readonly string[],
  { leaderId, members }: RaftGroupView,
): Step | undefined {
  if (isIn(site, leaderId)) return undefined
  const voters = members.filter(({ id, votes }) => votes && learnerIds.includes(id))
  const next = voters.find(({ connected }) => !connected) ?? voters[0]
  return next && { kind: 'demote', id: next.id }
}

/** Any other successor would transfer leadership again, to the preferred one. */
function stepToTransfer(site: Site, voters: readonly ReplicaView[]): Step {
  const ids = voters.filter(({ connected, degraded }) => connected && !degraded).map(({ id }) => id)
  const id = site.running[0]?.site.preferredLeaderIds.find((one) => ids.includes(one)) ?? ids[0]
  if (id !== undefined) return { kind: 'transfer', id }
  return { kind: 'blocked', reason: `every replica in ${site.name} is disconnected or degraded` }
}

function stepToWitness({ replicas }: Site, { members }: RaftGroupView): Step | undefined {
  const voters = members.filter(({ votes }) => votes)
  const next = replicas.find(({ id, witness }) => witness && !voters.some((one) => one.id === id))
  const witnessCount = voters.filter(({ witness }) => witness).length
  if (next === undefined || witnessProblem(voters.length + 1, witnessCount + 1) !== '')
    return undefined
  const { id, address } = next
  const member = members.find((one) => one.id === id)
  if (member === undefined) return { kind: 'add', id, address, witness: true }
  return waitFor([member]) ?? { kind: 'promote', id }
}

/** Under load, a distant replica always lacks the entries of one round trip. */
function keepsUp({ behindBytes, behindMs = Number.POSITIVE_INFINITY }: ReplicaView): boolean {
  return behindBytes <= (behindMs <= NEAR_MS ? IN_FLIGHT_BYTES : NEAR_BYTES)
}

function waitFor(replicas: readonly ReplicaView[]): Step | undefined {
  const down = replicas.find(({ connected }) => !connected)
  if (down !== undefined) {
    return { kind: 'blocked', reason: `the leader cannot reach ${down.id} at ${down.address}` }
  }
  const behind = replicas.find((one) => one.recovering || !keepsUp(one))
  return behind && { kind: 'catchUp', id: behind.id, behindBytes: behind.behindBytes }
}

export interface Output {
  readonly progress: TextSink | undefined
  readonly done: OnDone
}

export function announce({ progress, done }: Output, step: string): void {
  progress?.write(`${step}\n`)
  done(step)
}

/**
 * Executes steps until `plan` returns none, and returns the leader's last view.
 * @throws AdminError when the steps have been blocked or rejected for too long
 */
export async function runSteps(
  brokerName: string,
  control: BrokerGroupControl,
  plan: (view: RaftGroupView) => Step | undefined,
  output: Output,
): Promise<RaftGroupView> {
  const showWait = reporter(output.progress)
  const describeGap = gapDescriber()
  let advancedMs = performance.now()
  for (;;) {
    const view = await control.view()
    const step = settledStep(view, plan)
    if (step === undefined) {
      showWait('')
      return view as RaftGroupView
    }
    const obstacle = step.kind === 'catchUp' ? describeGap(step) : await execute(step, control)
    if (obstacle === '' || step.kind === 'catchUp') advancedMs = performance.now()
    if (obstacle === '' && 'id' in step) {
      showWait('')
      announce(output, `${brokerName}: ${step.id} ${RESULTS[step.kind]}`)
    } else if (performance.now() - advancedMs > PATIENCE_MS) {
      showWait('')
      throw new AdminError(`${brokerName}: ${obstacle}`, 'diagnose it with: mqadmin doctor')
    } else {
      showWait(`${brokerName}: waiting, because ${obstacle}`)
      await control.pause()
    }
  }
}

const RESULTS: Readonly<Record<string, string>> = {
  add: 'was added as a learner',
  promote: 'is now a voter',
  transfer: 'is now the leader',
  demote: 'is now a learner',
  remove: 'was removed, because a standby site needs no witness',
}

function gapDescriber(): (step: CatchUp) => string {
  const leastBytes = new Map<string, number>()
  return ({ id, behindBytes }) => {
    const least = Math.min(behindBytes, leastBytes.get(id) ?? behindBytes)
    leastBytes.set(id, least)
    const gap = `${id} is ${sizeText(behindBytes)} behind`
    return behindBytes > least + NEAR_BYTES
      ? `${gap}, and the gap grows: reduce the sends, or check the link`
      : gap
  }
}

/** A change that is not committed may still be undone. */
function settledStep(
  view: RaftGroupView | undefined,
  plan: (view: RaftGroupView) => Step | undefined,
): Step | undefined {
  if (view === undefined) return { kind: 'blocked', reason: 'no leader responds' }
  if (view.changing) return { kind: 'blocked', reason: 'a membership change is not committed yet' }
  return plan(view)
}

/** Returns why the step is not complete, or ''. */
async function execute(step: Exclude<Step, CatchUp>, control: BrokerGroupControl): Promise<string> {
  if (step.kind === 'blocked') return step.reason
  if (step.kind === 'transfer') return await control.transferLeadership(followerBrokerId(step.id))
  return await control.change(step.kind === 'add' ? step : { ...step, distant: true })
}
