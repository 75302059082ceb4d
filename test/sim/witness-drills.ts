/** Scripted failures in which only a witness has the newest entries. */
import { type Random, randomBetween } from '@ringledger/base'
import { fill } from './disk-drills.ts'
import { type Drill, ELECTION_TICKS, isSettled } from './drills.ts'
import { Ending } from './ending.ts'
import { ensure } from './failure.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'
import { ask, CHANGE_TICKS } from './member-drills.ts'

export function witnessDrillOf(random: Random, world: Group): Drill | undefined {
  if (world.settings.witnesses.length === 0 || !isSettled(world) || random() < 0.4) return undefined
  const { witnesses, followers } = votersOf(world)
  if (witnesses.length === 0 || followers.length === 0) return undefined
  const drills: Drill[] = [(group) => followerReturns(group, random)]
  if (witnesses.length === 1 && followers.length === 1) drills.push(witnessFillsUp)
  if (followers.length >= 2) drills.push(followerOutOfReach)
  return drills[randomBetween(random, 0, drills.length)]
}

function votersOf({ machines, leader }: Group): { witnesses: Machine[]; followers: Machine[] } {
  const others = machines.filter((one) => one !== leader && leader?.voters.includes(one.name))
  const witnesses = others.filter(({ isWitness }) => isWitness)
  return { witnesses, followers: others.filter(({ isWitness }) => !isWitness) }
}

/** Followers fail, the leader commits with the witnesses and fails, and the followers return. */
async function followerReturns(world: Group, random: Random): Promise<void> {
  const leader = world.leader as Machine
  const { witnesses, followers } = votersOf(world)
  const down = followers.slice(0, Math.floor((leader.voters.length - 1) / 2))
  for (const one of down) one.stop(Ending.kill, false)
  await fill(world, leader, randomBetween(random, 1, 4 * world.settings.arenaBytes))
  if (!leader.leads) return
  leader.stop(Ending.kill, false)
  const areEnough = 2 * (down.length + witnesses.length) > leader.voters.length
  for (const one of areEnough ? followers.slice(down.length) : []) one.stop(Ending.kill, false)
  for (const one of down) one.start()
  // The kill may have come before a fresh admission was synced.
  // docs/guarantees.md: "the replica catches up, and counts as failed until it is"
  if (down.some(({ process }) => process?.raft.identity.standing === 'recovering')) return
  const leads = await world.pass(2 * ELECTION_TICKS, () => world.leader !== undefined)
  ensure(leads, `no data replica leads ${2 * ELECTION_TICKS} ticks after ${down[0]?.name} returned`)
}

/** The follower stays down until the witness is full, and an operator removes it by force. */
async function witnessFillsUp(world: Group): Promise<void> {
  const leader = world.leader as Machine
  const { witnesses, followers } = votersOf(world)
  const [witness, follower] = [witnesses[0] as Machine, followers[0] as Machine]
  const { segmentBytes } = world.settings
  follower.stop(Ending.kill, false)
  await fill(world, leader, 4 * segmentBytes)
  // If the nemesis has restarted it, the witness has trimmed, and its disk would become too small.
  // docs/operate/witness.md: "It normally holds up to 3 segments"
  if (follower.up) return
  witness.disk.capacityBytes = 1
  witness.disk.capacityBytes = witness.disk.usedBytes + 1
  await fill(world, leader, 2 * segmentBytes)
  if (!leader.leads || witness.process?.diskFull !== true) return
  // The operator acts on the leader's report. Until then, the witness only seems to lag.
  const isReported = (): boolean => leader.process?.raft.fullWitnessId !== undefined
  const isDue = isReported() || (await world.pass(CHANGE_TICKS, isReported))
  if (!leader.leads || (follower.up && !isDue)) return
  ensure(isDue, `${leader.name} does not report that ${witness.name} is full`)
  world.witnessChecks.isForced = true
  const before = world.history.endPosition
  ask(leader, { kind: 'remove', id: follower.name, force: true })
  const resumes = await world.pass(2 * CHANGE_TICKS, () => world.history.endPosition > before)
  ensure(resumes, `nothing is committed after the removal of ${follower.name}`)
}

/**
 * A follower is behind the leader's log, at which a new witness starts. The witness then leads, and
 * must leave the reset of that follower to a data replica.
 */
async function followerOutOfReach(world: Group): Promise<void> {
  const leader = world.leader as Machine
  const { witnesses, followers } = votersOf(world)
  const [witness, behind, other] = [witnesses[0], ...followers] as [Machine, Machine, Machine]
  const { segmentBytes } = world.settings
  if (leader.voters.length !== 5) return
  for (const one of [behind, witness]) one.stop(Ending.kill, false)
  const { life } = behind
  await fill(world, leader, 3 * segmentBytes)
  leader.trimTo(leader.committedIndex)
  await world.pass(CHANGE_TICKS / 4)
  witness.start()
  const hasCaughtUp = (): boolean =>
    world.history.holdsAll(witness) && !witness.process?.raft.isHealing
  if (!(await world.pass(CHANGE_TICKS, hasCaughtUp))) return
  other.stop(Ending.kill, false)
  await fill(world, leader, 1)
  await world.pass(CHANGE_TICKS / 4, hasCaughtUp)
  // If the nemesis has restarted it, the leader may have begun to reset it.
  // docs/simulation.md: "A replica that lost entries votes only after it has recovered all"
  if (!leader.leads || behind.life !== life) return
  const rest = world.machines.filter((one) => ![witness, behind, other].includes(one))
  for (const one of rest) one.stop(Ending.kill, false)
  for (const one of [behind, other]) one.start()
  const leads = await world.pass(2 * ELECTION_TICKS, () => world.leader !== undefined)
  ensure(leads, `${other.name} does not lead, although ${witness.name} has what it lacks`)
}
