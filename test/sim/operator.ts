/**
 * What an operator does when the group has stopped because it lost too many disks: he forces a new
 * group from the most complete store. Checked: the group stops only when it must, and the new one
 * never links with what is left of the old one.
 */
import type { Random } from '@ringledger/base'
import { forceNewGroup } from '@ringledger/io'
import { hasSynced } from './disk-record.ts'
import { ELECTION_TICKS } from './drills.ts'
import { Ending } from './ending.ts'
import { ensure } from './failure.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'

/** Enough for every pair to try to connect. */
const CONNECT_TICKS = 20

/** Whether a new disk leaves the most complete intact replica without a majority. */
export function hasLostMajority(world: Group): boolean {
  const { machines } = world
  const isUnadmitted = ({ process }: Machine): boolean =>
    process !== undefined && process.raft.identity.standing !== 'member'
  if (!machines.some((one) => one.isOnLaterDisk && isUnadmitted(one))) return false
  // The lost disk had the only other copy of an entry that is corrupt.
  if (machines.some((one) => one.isCorrupt && one.reports && isLastCopy(world, one))) return true
  const intact = machines.filter((one) => one.process?.raft.status().healing === null)
  const members = intact.filter((one) => one.process?.raft.identity.standing !== 'new')
  const best = mostComplete(members)
  if (best === undefined || !best.voters.includes(best.name)) return true
  const { voters } = best
  // docs/operate/witness.md: "A witness cannot continue a broker group"
  const reaches = ({ isWitness, name, log }: Machine): boolean =>
    !isWitness && voters.includes(name) && log.last >= best.firstIndex
  if (best.isWitness && !members.some(reaches)) return true
  return members.filter(({ name }) => voters.includes(name)).length * 2 <= voters.length
}

/** Whether no other member has an intact copy of the entry in which a bit flipped last. */
export function isLastCopy({ machines }: Group, machine: Machine): boolean {
  const peers = machines.filter(
    (one) => one !== machine && machine.memberList.members.some(({ id }) => id === one.name),
  )
  const { flippedIndex: index } = machine
  const chain = machine.log.chainOf(index)
  return !peers.some(
    (one) => one.firstIndex <= index && !one.isCorrupt && hasSynced(one, index, chain),
  )
}

export function mostComplete(machines: readonly Machine[]): Machine | undefined {
  const termOf = ({ log }: Machine): number => log.termOf(log.last)
  return machines.toSorted((a, b) => termOf(b) - termOf(a) || b.log.last - a.log.last)[0]
}

export async function forceGroup(world: Group, random: Random): Promise<void> {
  const { machines, trace } = world
  const usable = machines.filter(
    ({ isCorrupt, isWitness, log, firstIndex }) =>
      !isCorrupt && !isWitness && log.last >= firstIndex,
  )
  const survivor = mostComplete(usable) ?? emptied(machines[0] as Machine)
  const asConfigured = survivor.configuredVoters.length > 0 && random() < 0.5
  const voters = asConfigured ? survivor.configuredVoters : [survivor.name]
  trace.print && trace.line(survivor.number, `is forced to a new group of ${voters}`)
  world.counts.forcedGroups++
  survivor.stop(Ending.kill, false)
  const members = asConfigured ? undefined : [{ id: survivor.name, address: survivor.address }]
  forceNewGroup(survivor.storeConfig, members, survivor.disk)
  world.network.diskReplaced(survivor.number)
  const others = machines.filter((one) => one !== survivor)
  // A replica that waits on an empty disk takes part as it is.
  const outdated = others.filter((one) => !one.up || !holdsNothing(one))
  const founders = outdated.filter(({ name }) => voters.includes(name))
  for (const one of founders) empty(one)
  const left = outdated.filter((one) => !founders.includes(one))
  // So many of them could make the survivor halt, or found a group with the empty ones.
  const stopsAll = asConfigured || left.some(({ leads }) => leads)
  if (stopsAll) for (const one of left) one.stop(Ending.kill, false)
  for (const one of machines) one.isOutcast = left.includes(one)
  survivor.start()
  world.restartHistory(survivor)
  for (const one of founders) one.start()
  await awaitNewGroup(world, left)
}

function holdsNothing({ process, log, isCorrupt }: Machine): boolean {
  const hasConfiguration = (process?.raft.memberList.firstPosition ?? -1) >= 0
  return log.last < 0 && !isCorrupt && !hasConfiguration && process?.raft.identity.groupId === ''
}

/** No store has an entry that could be saved. */
function emptied(machine: Machine): Machine {
  empty(machine)
  machine.start()
  return machine
}

function empty(machine: Machine): void {
  machine.stop(Ending.kill, false)
  machine.replaceDisk()
}

/**
 * `outcasts` have stores of the former group. They are emptied one by one, once it has a leader.
 * Without `ifBlocked` it must elect one unaided.
 */
export async function awaitNewGroup(
  world: Group,
  outcasts: readonly Machine[],
  ifBlocked?: () => Promise<void>,
): Promise<void> {
  // The first leader may die while only its own disk has the whole log.
  await world.pass(2 * ELECTION_TICKS, () => world.machines.some(({ leads }) => leads))
  const first = world.machines.find(({ leads }) => leads)
  if (first !== undefined && world.counts.elections % 2 === 0) {
    first.stop(Ending.kill, false)
    await world.pass(ELECTION_TICKS / 2)
    first.start()
  }
  const isFounded = await world.pass(2 * ELECTION_TICKS, () => world.leader !== undefined)
  if (!isFounded && ifBlocked !== undefined) return await ifBlocked()
  ensure(isFounded, 'the new group elects no leader')
  await world.pass(CONNECT_TICKS)
  for (const one of outcasts) {
    const isOld = one.process?.raft.identity.groupCommitted === true
    const isLinked = world.network.isLinked(one.number, (world.leader ?? one).number)
    ensure(!isOld || !isLinked, `${one.name} of the former group is linked with the new one`)
    empty(one)
  }
  for (const one of outcasts) {
    one.start()
    await world.pass(CONNECT_TICKS)
  }
}
