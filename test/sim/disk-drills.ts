/**
 * Scripted troubles with replaced disks and deleted logs. Each needs several steps in one order,
 * which chance brings about too seldom.
 */
import { type Random, randomBetween } from '@ringledger/base'
import { confirmMovedStore, forceNewGroup, openStore, readIdentity } from '@ringledger/io'
import { rotEntry } from './corruption.ts'
import { mayReplace } from './disk-faults.ts'
import { type Drill, ELECTION_TICKS, isSettled } from './drills.ts'
import { Ending } from './ending.ts'
import { ensure } from './failure.ts'
import type { Group } from './group.ts'
import { FOREIGN_GROUP_ID, type Machine } from './machine.ts'
import { ask, CHANGE_TICKS, separate } from './member-drills.ts'
import { awaitNewGroup, forceGroup, mostComplete } from './operator.ts'
import { TICK_SLOTS } from './scheduler.ts'

/** Enough to connect, also after a rejection. */
const CONNECT_TICKS = 60

export function diskDrillOf(random: Random, world: Group): Drill | undefined {
  const { machines, leader, settings } = world
  if (random() >= settings.diskDrillRate || leader === undefined) return undefined
  if (machines.some(({ up, process }) => !up || process?.diskFull)) return undefined
  const drills: Drill[] = [(group) => laggingFollower(group, random), unheardFollower]
  if (leader.process?.core.groupId !== '') {
    drills.push((group) => restoreAll(group, random), movedStore)
    if (settings.members < 3) drills.push(firstNodesEmptied)
    if (isSettled(world))
      drills.push(foreignStore, pausedLeader, pausedLeader, (group) =>
        corruptFollower(group, random),
      )
  }
  return drills[randomBetween(random, 0, drills.length)]
}

function followersOf({ machines, leader }: Group): Machine[] {
  return machines.filter((one) => one !== leader && leader?.voters.includes(one.name))
}

/** Has the leader commit at least this many more bytes. */
export async function fill(world: Group, leader: Machine, sizeBytes: number): Promise<void> {
  const end = world.history.endPosition + sizeBytes
  await world.pass(CHANGE_TICKS, () => {
    leader.process?.append(4, false, () => 900)
    leader.touch()
    return world.history.endPosition >= end || !leader.leads
  })
}

/**
 * The members change while a follower catches up, and the leader deletes its log up to behind that
 * change. Then the follower is to lead.
 */
async function laggingFollower(world: Group, random: Random): Promise<void> {
  const leader = world.leader as Machine
  const [follower] = followersOf(world)
  if (follower === undefined || leader.voters.length < 3) return
  const { arenaBytes, segmentBytes } = world.settings
  follower.stop(Ending.kill, false)
  await fill(world, leader, 2 * arenaBytes + 2 * segmentBytes)
  follower.start()
  const behind = follower.log.last
  await world.pass(CONNECT_TICKS, () => follower.log.last > behind)
  const isListed = leader.memberList.members.some(({ id }) => id === 'n9')
  ask(leader, isListed ? { kind: 'remove', id: 'n9' } : { kind: 'add', id: 'n9', address: '' })
  await world.pass(randomBetween(random, 1, 6))
  follower.slowDiskSlots = 4 * TICK_SLOTS
  await fill(world, leader, segmentBytes)
  leader.trimTo(leader.committedIndex)
  await world.pass(randomBetween(random, 1, 20))
  follower.slowDiskSlots = 0
  await world.pass(CHANGE_TICKS, () => world.history.holdsAll(follower))
  leader.process?.core.transfer(follower.name)
  await world.pass(CONNECT_TICKS, () => follower.leads)
}

/**
 * A follower has more than the leader knows, and forgets at a restart that it is committed. The
 * leader trims its log, and has it give up entries that it may have acknowledged.
 */
async function unheardFollower(world: Group): Promise<void> {
  const { network, settings } = world
  const leader = world.leader as Machine
  const [follower] = followersOf(world)
  if (follower === undefined || leader.voters.length < 3) return
  network.setBlocked(follower.number, leader.number, true)
  await fill(world, leader, settings.arenaBytes / 4)
  follower.stop(Ending.kill, false)
  network.setBlocked(follower.number, leader.number, false)
  network.setSlowSocket(follower.number, leader.number, true)
  follower.start()
  await world.pass(CONNECT_TICKS, () => network.isLinked(follower.number, leader.number))
  leader.trimTo(Math.min(leader.committedIndex, follower.log.last))
  await world.pass(CONNECT_TICKS)
}

/** A follower waits for the repair of an entry that the leader deletes. Its log is then reset. */
async function corruptFollower(world: Group, random: Random): Promise<void> {
  const [follower] = followersOf(world) as [Machine]
  const leader = world.leader as Machine
  const others = world.machines.filter((one) => one !== follower)
  if (!rotEntry(follower, random)) return
  world.counts.bitFlips++
  separate(world, follower, others, true)
  for (const { number } of others) world.network.breakLink(follower.number, number, false)
  follower.scrub()
  await fill(world, leader, 2 * world.settings.segmentBytes)
  leader.trimTo(leader.committedIndex)
  await world.pass(CONNECT_TICKS)
  separate(world, follower, [leader], false)
  await world.pass(CONNECT_TICKS)
}

/**
 * The leader is paused while the others elect another one and commit. It continues among learners
 * and a voter whose disk was emptied meanwhile, and none of these may confirm it.
 */
async function pausedLeader(world: Group): Promise<void> {
  const { machines, history, scheduler } = world
  const old = world.leader as Machine
  const followers = followersOf(world)
  const learners = machines.filter((one) => one !== old && !followers.includes(one))
  for (const { place } of learners) {
    ask(old, { kind: 'add', ...place })
    await world.pass(CHANGE_TICKS, () => old.process?.raft.status().changing !== true)
  }
  await world.pass(CHANGE_TICKS, () => learners.every((one) => history.holdsAll(one)))
  if (!old.leads) return
  for (const one of [old, ...learners]) separate(world, one, followers, true)
  const term = old.process?.raft.term as number
  const pausedTicks = ELECTION_TICKS / 2
  old.pausedUntil = scheduler.now + pausedTicks * TICK_SLOTS
  await world.pass(pausedTicks - 1)
  const emptied = followers.slice(0, Math.floor((followers.length + 1) / 2))
  const isDeposed = followers.some((one) => one.leads && (one.process?.raft.term as number) > term)
  for (const one of isDeposed ? emptied : []) {
    if (!mayReplace(world, one)) continue
    one.stop(Ending.kill, false)
    one.replaceDisk()
    separate(world, one, followers, true)
    separate(world, one, [old], false)
    one.start()
  }
  await world.pass(CONNECT_TICKS, () => {
    if (!old.paused) old.read()
    return !old.leads
  })
}

/** The group has grown, and its first replicas lose their disks. They must not found it again. */
async function firstNodesEmptied(world: Group): Promise<void> {
  const first = world.machines.slice(0, world.settings.members)
  const later = world.machines.slice(first.length)
  if (!later.some(({ name }) => world.leader?.voters.includes(name))) return
  for (const one of first) one.stop(Ending.kill, false)
  for (const one of first) one.replaceDisk()
  for (const one of first) one.start()
  await world.pass(ELECTION_TICKS, () => first.every(({ isNew }) => !isNew))
}

/** The store of another group starts in the place of a follower's. */
async function foreignStore(world: Group): Promise<void> {
  const [follower] = followersOf(world) as [Machine]
  follower.stop(Ending.kill, false)
  const own = follower.backUp()
  const { disk } = follower
  follower.replaceDisk(own)
  const { store, recovered } = openStore(follower.storeConfig, follower.disk)
  const identity = recovered.identity as NonNullable<typeof recovered.identity>
  store.saveIdentity({
    ...identity,
    standing: 'member',
    groupId: FOREIGN_GROUP_ID,
    groupCommitted: true,
  })
  store.abandon()
  follower.isOutcast = true
  world.counts.foreignStores++
  follower.start()
  await world.pass(CONNECT_TICKS)
  ensure(follower.process?.raft.role === 'halted', `${follower.name} runs in another group`)
  ensure(follower.log.last <= own.log.last, `${follower.name} took entries of another group`)
  follower.stop(Ending.kill, false)
  follower.replaceDisk(own, disk)
}

/** An operator moves a store and says so. It keeps its vote. */
async function movedStore(world: Group): Promise<void> {
  const machine = world.leader as Machine
  machine.stop(Ending.kill, false)
  const before = readIdentity(machine.storeConfig, machine.disk)
  const backup = machine.backUp()
  machine.replaceDisk(backup)
  confirmMovedStore(machine.storeConfig, machine.disk)
  machine.replaceDisk(backup, machine.disk)
  machine.start()
  const { diskId, standing } = machine.process?.raft.identity ?? {}
  ensure(diskId === before?.diskId && standing === 'member', `${machine.name} lost its standing`)
  await world.pass(1)
}

/**
 * All voters go back to backups of different ages, by hand or with the command, or they start at
 * other addresses. They must continue the most complete log, as a new group.
 */
async function restoreAll(world: Group, random: Random): Promise<void> {
  const leader = world.leader as Machine
  const { memberList } = leader
  const groupId = leader.process?.core.groupId
  const voters = world.machines.filter(({ name }) => leader.voters.includes(name))
  const relocates = memberList.firstPosition >= 0 && random() < 0.3
  const backups = []
  for (const one of voters) {
    backups.push(one.backUp())
    await world.pass(randomBetween(random, 1, 30))
  }
  const isStable = ({ memberList: list, process }: Machine): boolean =>
    list.firstPosition === memberList.firstPosition && process?.raft.status().healing === null
  if (!voters.every(isStable)) return
  for (const one of world.machines) one.stop(Ending.kill, false)
  const forces = !relocates && random() < 0.5
  const members = voters.map(({ place }) => place)
  for (const [at, one] of voters.entries()) {
    // docs/operate/witness.md: "A witness cannot continue a broker group, and starts with an
    // empty store"
    if (one.isWitness) one.replaceDisk()
    else if (relocates) one.relocate()
    else one.replaceDisk(backups[at])
    if (forces && !one.isWitness) forceNewGroup(one.storeConfig, members, one.disk)
  }
  world.counts.restoredGroups++
  for (const one of voters) one.start()
  world.restartHistory(mostComplete(voters) as Machine)
  const others = world.machines.filter((one) => !voters.includes(one))
  for (const one of others) one.isOutcast = true
  // A store that was copied before its admission was durable does not vote. The replicas then ask
  // for force-new-group.
  const isOneUnadmitted = voters.some((one) => one.process?.raft.identity.standing === 'recovering')
  const needsForce = isOneUnadmitted && !forces && !relocates
  await awaitNewGroup(world, others, needsForce ? () => forceGroup(world, random) : undefined)
  ensure(world.leader?.process?.core.groupId !== groupId, 'a restored group has kept its id')
}
