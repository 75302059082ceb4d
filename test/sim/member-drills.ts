/**
 * Scripted troubles of a group that changes its members: leaders that know nothing of each other,
 * or not enough. Chance brings these about too seldom.
 */
import type { Random } from '@ringledger/base'
import type { MembershipChange } from '@ringledger/consensus'
import { type Drill, ELECTION_TICKS, isSettled, loseLeader } from './drills.ts'
import { Ending } from './ending.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'

/** Enough for a new member to copy the log, and for an entry to be committed. */
export const CHANGE_TICKS = 200
const CONTEST_TICKS = 150

export function memberDrillOf(random: Random, world: Group): Drill | undefined {
  if (!isSettled(world)) return undefined
  const isFour = world.leader?.voters.length === 4 && world.machines.length > 4
  if (isFour && random() < 0.7) return contestedMembers
  const dice = random()
  if (dice < 0.1) return greedyLeader
  const isThree = world.leader?.voters.length === 3
  return dice < 0.3 && isThree ? emptyMember : undefined
}

export function ask(machine: Machine, change: MembershipChange): void {
  machine.process?.changeMembers(change)
  machine.touch()
}

/** A leader that is cut off is to remove all others. If it could, it would lead on all alone. */
async function greedyLeader(world: Group): Promise<void> {
  const leader = world.leader as Machine
  const others = leader.voters.filter((name) => name !== leader.name)
  await loseLeader(world, true, true, () => {
    for (const id of others) ask(leader, { kind: 'remove', id })
  })
}

/**
 * In a group of four, the first leader gives a fifth node a vote, and only that one hears of it.
 * The second leader is to remove the first one at once, while a voter hears only the first one.
 */
async function contestedMembers(world: Group): Promise<void> {
  const first = world.leader as Machine
  const { voters } = first
  const fifth = world.machines.find(({ name }) => !voters.includes(name)) as Machine
  ask(first, { kind: 'add', ...fifth.place })
  const isReady = (): boolean =>
    world.history.holdsAll(fifth) && fifth.process?.raft.status().healing === null
  const joined = await world.pass(CHANGE_TICKS, isReady)
  await world.pass(2)
  if (!joined || !first.leads) return
  const rest = world.machines.filter((one) => one !== first && voters.includes(one.name))
  for (const one of rest) separate(world, one, [first, fifth], true)
  ask(first, { kind: 'promote', id: fifth.name })
  const term = first.process?.raft.term as number
  let torn: Machine | undefined
  const second = (): Machine | undefined =>
    rest.find((one) => one.leads && (one.process?.raft.term as number) > term)
  await world.pass(ELECTION_TICKS, () => {
    torn ??= rest.find((one) => hasVotedForAnother(one, term))
    if (torn !== undefined) {
      const others = rest.filter((one) => one !== torn)
      for (const one of others) world.network.setBlocked(one.number, torn.number, true)
    }
    return second() !== undefined
  })
  const leader = second()
  if (torn === undefined || leader === undefined) return
  ask(leader, { kind: 'remove', id: first.name })
  separate(world, torn, [first, fifth], false)
  await world.pass(CONTEST_TICKS)
}

/**
 * Only the leader and one more member have an entry. Then that one loses its disk, and the leader
 * its power. The third one must not lead with the help of the empty one.
 */
async function emptyMember(world: Group): Promise<void> {
  const leader = world.leader as Machine
  const others = world.machines.filter((one) => one !== leader && leader.voters.includes(one.name))
  const [behind, empty] = others as [Machine, Machine]
  const before = world.history.acknowledgedIndex
  separate(world, behind, [leader, empty], true)
  const committed = await world.pass(CHANGE_TICKS, () => world.history.acknowledgedIndex > before)
  if (!committed || !leader.leads || !empty.up) return
  for (const one of [empty, leader]) one.stop(Ending.kill, false)
  empty.replaceDisk()
  separate(world, behind, [leader, empty], false)
  empty.start()
  await world.pass(ELECTION_TICKS)
  // The leader returns, and knows only of an old commit while the empty one catches up.
  leader.start()
  await world.pass(ELECTION_TICKS, () => leader.leads)
  world.network.setBlocked(behind.number, leader.number, true)
  await world.pass(CONTEST_TICKS, () => !leader.leads)
}

function hasVotedForAnother({ name, process }: Machine, term: number): boolean {
  const status = process?.raft.status()
  if (status === undefined || status.term <= term) return false
  return status.votedFor !== null && status.votedFor !== name
}

export function separate(
  world: Group,
  one: Machine,
  others: readonly Machine[],
  blocked: boolean,
): void {
  for (const other of others) {
    world.network.setBlocked(one.number, other.number, blocked)
    world.network.setBlocked(other.number, one.number, blocked)
  }
}
