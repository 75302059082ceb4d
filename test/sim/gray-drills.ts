/**
 * Slow faults that last, in whatever group the run has made by then. Unlike after random faults,
 * progress is checked before anything is healed.
 */
import { type Random, randomBetween } from '@ringledger/base'
import { TICK_MS } from '@ringledger/engine/internal'
import { type Drill, ELECTION_TICKS } from './drills.ts'
import { Ending } from './ending.ts'
import { ensure } from './failure.ts'
import {
  batchTicks,
  lagTicks,
  leaderStays,
  makesProgress,
  TRICKLE_BYTES_PER_SECOND,
  ticksOf,
  watch,
} from './gray-checks.ts'
import {
  announce,
  type GrayFault,
  HUNG_MS,
  injectGrayFault,
  logUniform,
  rateFor,
  severityMs,
  slowDisk,
  starve,
} from './gray-faults.ts'
import type { Group } from './group.ts'
import type { Machine } from './machine.ts'
import type { SimProcess } from './process.ts'
import { pick } from './settings.ts'

type GrayDrill = (world: Group, random: Random) => Promise<void>

/** Enough for earlier pauses and transfers to end, and for the clocks of an idle group to quiesce. */
const CALM_TICKS = 90
/** With the 3 s that a leader may lag, clients resume within 8 s. */
const RESUME_TICKS = ticksOf(5000)
const LONGEST_FAULT_TICKS = ticksOf(40_000)
const SLOWEST_VOTER_SYNC_MS = 2000
/**
 * The candidate and then the voter each finish a write, and save a term and a vote in two copies.
 * The first entry follows. All of it twice, for a split vote or a witness that wins first.
 */
const ELECTION_SYNCS = 2 * (2 * (1 + 2 + 2) + 2)
/** The longest that an unstable replica must wait, and the longest backoff of failed transfers. */
const PREFERENCE_TICKS = ticksOf(256_000 + 64_000)

export function grayDrillOf(random: Random, { settings }: Group): Drill | undefined {
  if (random() >= settings.grayDrillRate) return undefined
  return async (world) => {
    if (!(await calmDown(world, random))) return
    const voters = votersOf(world)
    const drills: GrayDrill[] = [largeEntries, equallySlowDisks]
    if (voters.length >= 3 && voters.filter(hasData).length >= 2) {
      drills.push(slowMinority, slowMinority, slowMinority, slowMinority, slowVoters, hungLeader)
      const { name, preferred } = world.leader as Machine
      if (name === preferred[0]) drills.push(unstablePreferred, nextPreferred)
    }
    world.counts.grayDrills++
    await pick(random, drills)(world, random)
  }
}

/** Returns false if something that began earlier could still change the leader or the voters. */
async function calmDown(world: Group, random: Random): Promise<boolean> {
  const term = world.leader?.process?.raft.term
  const wait = (): Promise<void> => watch(world, CALM_TICKS, [])
  await (random() < 0.3 ? world.withoutClients(wait) : wait())
  const status = world.leader?.process?.raft.status()
  if (status === undefined || status.term !== term || status.changing) return false
  const isWell = ({ process }: Machine): boolean => process?.closing === false && !process.diskFull
  return status.transferTarget === null && votersOf(world).every(isWell)
}

/** Any minority of the voters, and any learners, are slow in any way. One of two may be dead. */
async function slowMinority(world: Group, random: Random): Promise<void> {
  const leader = world.leader as Machine
  const voters = votersOf(world)
  const count = randomBetween(random, 1, Math.ceil(voters.length / 2))
  const victims = chooseVictims(
    voters,
    random() < 0.5 ? leader : pick(random, voters),
    count,
    random,
  )
  const others = world.machines.filter((one) => !voters.includes(one) && random() < 0.3)
  const checks = victims.includes(leader) ? [] : [leaderStays(world, 'with a healthy majority')]
  const dead = victims.length > 1 && random() < 0.3 ? pick(random, victims) : undefined
  const faults: GrayFault[] = []
  let boundTicks = RESUME_TICKS
  for (const one of [...victims, ...others]) {
    const fault = one === dead ? kill(one) : injectGrayFault(world, one, random)
    faults.push(fault)
    // A slow replica may hold up the others only while it leads.
    const mayLead = victims.includes(leader) || leader.morePreferred.includes(one.name)
    if (!mayLead || !victims.includes(one)) continue
    boundTicks += lagTicks(world, fault.isBusy)
    if (fault.bytesPerSecond !== undefined) boundTicks += batchTicks(world, fault.bytesPerSecond)
  }
  const ticks = Math.min(LONGEST_FAULT_TICKS, boundTicks + randomBetween(random, 150, 550))
  await watch(world, ticks, [...checks, makesProgress(world, boundTicks)])
  for (const fault of faults) fault.end()
  await watch(world, CALM_TICKS, checks)
}

/** A leader whose disk hangs serves what the others commit, until it loses power or is replaced. */
async function hungLeader(world: Group, random: Random): Promise<void> {
  const { history } = world
  const leader = world.leader as Machine
  const { dispatcher } = leader.process as SimProcess
  const fault = slowDisk(leader, HUNG_MS)
  const isReplaced = (): boolean => {
    const { process, leads, isCorrupt } = leader
    if (!leads || isCorrupt || dispatcher === undefined) return !leads
    const isServed = dispatcher.dispatch() >= (process as SimProcess).raft.commitPosition
    ensure(isServed, `committed entries wait for the disk of the leader ${leader.name}`)
    return false
  }
  if (random() < 0.5) {
    await world.pass(randomBetween(random, 0, lagTicks(world)), isReplaced)
    leader.stop(Ending.power, false)
    fault.end()
    leader.start()
  }
  const { last } = history
  const boundTicks = lagTicks(world) + RESUME_TICKS
  const hasLeft = await world.pass(boundTicks, isReplaced)
  ensure(hasLeft, `${leader.name} still leads ${boundTicks} ticks after its disk has hung`)
  const resumes = await world.pass(RESUME_TICKS, () => history.acknowledgedIndex > last)
  ensure(resumes, `no append is acknowledged after the disk of the leader ${leader.name} has hung`)
  fault.end()
}

/** All links are narrow, and an entry may take many election timeouts. */
async function largeEntries(world: Group, random: Random): Promise<void> {
  const { machines, network } = world
  const linkRate = Math.max(
    1.1 * TRICKLE_BYTES_PER_SECOND,
    rateFor(world, logUniform(random, 100, 8000)),
  )
  const hostRate = linkRate * Math.max(1, machines.length - 1)
  const isShared = random() < 0.5
  announce(world.leader as Machine, `${linkRate} bytes/s on all links${isShared ? ', shared' : ''}`)
  for (const { number } of machines) {
    if (isShared) network.bandwidth.limitHost(number, hostRate)
    else for (const peer of machines) network.bandwidth.limitLink(number, peer.number, linkRate)
  }
  const boundTicks = ELECTION_TICKS + batchTicks(world, hostRate)
  const stays = leaderStays(world, 'to large entries on narrow links')
  await watch(world, boundTicks + 100, [stays, makesProgress(world, boundTicks)])
}

/** No replica would be a better leader, neither at the onset nor when the disks recover. */
async function equallySlowDisks(world: Group, random: Random): Promise<void> {
  const syncMs = severityMs(random)
  const stays = leaderStays(world, 'although all disks were equally slow')
  // An entry waits for the sync in progress and for its own, and may have to be sent again.
  const syncs = world.leader?.morePreferred.length === 0 ? 4 : ELECTION_SYNCS
  const progress = makesProgress(world, ELECTION_TICKS + ticksOf(syncs * syncMs))
  const faults = world.machines.map((one) => slowDisk(one, syncMs))
  await watch(world, randomBetween(random, 100, 900), [stays, progress])
  while (faults.length > 0) {
    faults.splice(randomBetween(random, 0, faults.length), 1)[0]?.end()
    await watch(world, randomBetween(random, 0, 8), [stays])
  }
  await watch(world, CALM_TICKS, [stays])
}

/** The leader dies and leaves a bare majority, of which at least one has a slow disk. */
async function slowVoters(world: Group, random: Random): Promise<void> {
  const voters = votersOf(world)
  const dead = chooseVictims(
    voters,
    world.leader as Machine,
    Math.ceil(voters.length / 2) - 1,
    random,
  )
  const survivors = voters.filter((one) => !dead.includes(one))
  const syncMs = Math.round(logUniform(random, 100, SLOWEST_VOTER_SYNC_MS))
  const slowest = pick(random, survivors)
  const faults = survivors
    .filter((one) => one === slowest || random() < 0.3)
    .map((one) =>
      slowDisk(one, one === slowest || random() < 0.5 ? syncMs : severityMs(random, syncMs)),
    )
  await world.pass(randomBetween(random, 0, 200))
  for (const one of dead) kill(one)
  const { last } = world.history
  const boundTicks = 2 * ELECTION_TICKS + ticksOf(ELECTION_SYNCS * syncMs)
  ensure(
    await world.pass(boundTicks, () => world.history.acknowledgedIndex > last),
    `no leader serves within ${boundTicks} ticks while a voter's syncs take ${syncMs} ms`,
  )
  for (const fault of faults) fault.end()
}

/** The preferred leader stalls every few seconds, each time for long enough to be replaced. */
async function unstablePreferred(world: Group, random: Random): Promise<void> {
  const unstable = world.leader as Machine
  const stallMs = randomBetween(random, 3, 5) * world.settings.electionTicksMin * TICK_MS
  const terms = new Set<number | undefined>()
  const settles = (): void => {
    if (unstable.leads) terms.add(unstable.process?.raft.term)
    // Its first term, and two returns before its failures count as repeated.
    ensure(terms.size <= 3, `the unstable ${unstable.name} keeps taking the leadership back`)
  }
  const fault = starve(unstable, stallMs, randomBetween(random, 2000, 5000))
  await watch(world, ticksOf(30_000), [
    settles,
    makesProgress(world, lagTicks(world) + ELECTION_TICKS),
  ])
  fault.end()
}

/** Without the first replica of the preferred list, the next one leads. */
async function nextPreferred(world: Group): Promise<void> {
  const first = world.leader as Machine
  const next = first.preferred.slice(1).find((name) => first.voters.includes(name))
  if (next === undefined) return
  kill(first)
  // A restart that the nemesis planned earlier may bring the first one back.
  const leads = await world.pass(PREFERENCE_TICKS, () => first.up || world.leader?.name === next)
  ensure(leads, `${next} is next in the preferred list and does not become the leader`)
}

/** `count` voters, beginning with `first`. A data replica is always spared. */
function chooseVictims(
  voters: Machine[],
  first: Machine,
  count: number,
  random: Random,
): Machine[] {
  const spared = pick(
    random,
    voters.filter((one) => one !== first && hasData(one)),
  )
  const victims = [first]
  while (victims.length < count) {
    victims.push(
      pick(
        random,
        voters.filter((one) => one !== spared && !victims.includes(one)),
      ),
    )
  }
  return victims
}

function kill(machine: Machine): GrayFault {
  machine.stop(Ending.kill, false)
  return { end: () => machine.start() }
}

function votersOf({ machines, leader }: Group): Machine[] {
  return machines.filter(({ name }) => leader?.voters.includes(name))
}

function hasData({ isWitness }: Machine): boolean {
  return !isWitness
}
