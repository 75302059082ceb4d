/**
 * A group of Raft state machines on an unreliable network with unreliable disks. After every step
 * it checks Raft's guarantees (figure 3 of the Raft paper). Invariant: a run is deterministic for a
 * given seed.
 */
import {
  assert,
  DiskLevel,
  NO_IDENTITY,
  type Random,
  randomBetween,
  seededRandom,
} from '@ringledger/base'
import { FakeDriver, type FakeEntry, type Letter, ownDiskHealth } from './driver-fake.ts'
import type { Effects } from './effects.ts'
import type { MembershipChange } from './messages.ts'
import { Role } from './status.ts'

/** The probability of each kind of fault in one step. */
export interface FaultRates {
  readonly loss: number
  readonly duplicate: number
  readonly reorder: number
  readonly partition: number
  readonly crash: number
  readonly disconnect: number
  readonly transfer: number
  /** A sync takes a long time. */
  readonly slowDisk: number
  /** A disk becomes full, or has space again. A full disk still stores what was accepted before. */
  readonly fullDisk: number
  /**
   * A process is stopped (SIGSTOP): it keeps its state and its sockets, and does nothing for a
   * while.
   */
  readonly stall: number
  /** A replica is added, promoted or removed. Two extra replicas are available to join. */
  readonly change: number
  /** A replica loses its disk; at most one at a time, and never the only one with an entry. */
  readonly emptyDisk: number
}

export const NO_FAULTS: FaultRates = {
  loss: 0,
  duplicate: 0,
  reorder: 0,
  partition: 0,
  crash: 0,
  disconnect: 0,
  transfer: 0,
  slowDisk: 0,
  fullDisk: 0,
  stall: 0,
  change: 0,
  emptyDisk: 0,
}

/** The probability in one step that a crashed or stopped node runs again. */
const RECOVERY = 0.02

export const NO_COUNTS = {
  reads: 0,
  elections: 0,
  truncations: 0,
  crashes: 0,
  transfers: 0,
  changes: 0,
  emptied: 0,
}
type Counts = typeof NO_COUNTS

export class FakeCluster {
  readonly random: Random
  readonly nodes: FakeDriver[]
  faultRates: FaultRates = NO_FAULTS
  /** Whether clients write. */
  writing = true
  wire: Letter[] = []
  /** Every committed entry in order, as it was first seen on any node. */
  readonly committed: FakeEntry[] = []
  /** Counts events, so that a test can check that its runs did enough. */
  readonly counts: Counts = { ...NO_COUNTS }
  readonly #leaders = new Map<number, string>()
  readonly #commitOf = new Map<string, number>()
  readonly #readFloor = new Map<number, number>()
  #cut = new Set<string>()
  readonly #stalled = new Set<string>()
  #values = 0
  #readId = 0

  constructor(seed: number, size: number, joining = 0) {
    this.random = seededRandom(seed)
    const ids = Array.from({ length: size + joining }, (_, at) => `n${at}`)
    this.nodes = ids.map((selfId, at) => {
      const joins = at >= size
      const peerIds = joins ? [] : ids.slice(0, size).filter((id) => id !== selfId)
      return new FakeDriver({
        selfId,
        peerIds,
        joins,
        random: seededRandom(randomBetween(this.random, 1, 2 ** 31)),
        identity: { ...NO_IDENTITY, diskId: selfId },
        foundingWaitTicks: Number.POSITIVE_INFINITY,
        maxBatchBytes: 400,
        maxInflightBytes: 1600,
        onEffects: (driver, effects) => this.#check(driver, effects),
      })
    })
    for (const [at, node] of this.nodes.entries()) {
      for (const other of this.nodes.slice(0, at)) connect(node, other)
    }
  }

  /** One random event. */
  step(): void {
    const { random, faultRates } = this
    const node = this.nodes[randomBetween(random, 0, this.nodes.length)] as FakeDriver
    const dice = random()
    if (dice < 0.05) this.#tickAll()
    else if (dice < 0.65) for (let letters = 4; letters > 0; letters--) this.#deliver()
    else if (dice < 0.93) this.#sync(node)
    else if (dice < 0.98) this.#write(node)
    else this.#read(node)
    if (!node.alive && random() < RECOVERY) this.#restart(node)
    if (faultRates.emptyDisk > 0 && random() < faultRates.emptyDisk) this.#loseDisk(node)
    if (node.alive && random() < faultRates.crash) this.#crash(node)
    if (random() < faultRates.partition) this.#repartition()
    if (random() < faultRates.disconnect) this.#flap(node)
    if (this.#stalled.has(node.id) && random() < RECOVERY) this.#stalled.delete(node.id)
    if (random() < faultRates.stall) this.#stalled.add(node.id)
    if (random() < faultRates.transfer && node.alive) {
      const target = this.nodes[randomBetween(random, 0, this.nodes.length)] as FakeDriver
      node.raft.step({ type: 'transfer', target: target.id })
      node.act()
    }
    if (random() < faultRates.fullDisk) this.#setFull(node, random() < 0.6)
    if (random() < faultRates.change) this.#change(node)
    this.#collect()
  }

  /** Clears all faults: every replica runs and is connected to every other. */
  heal(): void {
    this.faultRates = NO_FAULTS
    this.#cut = new Set()
    this.#stalled.clear()
    for (const node of this.nodes) {
      if (!node.alive) this.#restart(node)
      this.#setFull(node, false)
    }
  }

  /** Whether all replicas have the same committed log and one of them is the leader. */
  get agreed(): boolean {
    const leader = this.nodes.find((node) => node.raft.serving)
    if (leader === undefined) return false
    const { endPosition } = leader.raft
    const members = new Set(leader.raft.status().members.map(({ id }) => id))
    return this.nodes.every(
      ({ id, raft }) =>
        !members.has(id) ||
        (raft.commitPosition === endPosition && raft.endPosition === endPosition),
    )
  }

  #runs(node: FakeDriver): boolean {
    return node.alive && !this.#stalled.has(node.id)
  }

  #tickAll(): void {
    for (const each of this.nodes) this.#tick(each)
  }

  #loseDisk(node: FakeDriver): void {
    const isWhole = this.nodes.every(
      ({ identity, lost }) => identity?.standing === 'member' && !lost,
    )
    // A Raft group of two needs both disks.
    const hasSpare = this.nodes.every(({ raft }) => raft.memberList.members.length > 2)
    if (!isWhole || !hasSpare) return
    if (node.alive) this.#crash(node)
    // Its messages in flight are lost with its sockets.
    this.wire = this.wire.filter(({ message }) => message.from !== node.id)
    node.loseDisk()
    this.counts.emptied++
  }

  #tick(node: FakeDriver): void {
    if (this.#runs(node)) node.tick()
  }

  #sync(node: FakeDriver): void {
    if (!this.#runs(node) || this.random() < this.faultRates.slowDisk) return
    for (let times = randomBetween(this.random, 1, 4); times > 0 && node.sync(); times--);
  }

  #write(node: FakeDriver): void {
    if (!this.writing) return
    const leader = this.nodes.find((each) => this.#runs(each) && each.raft.acceptsAppends) ?? node
    if (!this.#runs(leader) || !leader.raft.acceptsAppends) return
    // The real driver has such a limit, too.
    if (leader.raft.endPosition - leader.raft.commitPosition > 4000) return
    leader.append(`value ${this.#values++}`, randomBetween(this.random, 50, 300))
  }

  #read(node: FakeDriver): void {
    if (!this.#runs(node)) return
    const id = this.#readId++
    this.#readFloor.set(id, this.committed.at(-1)?.end ?? 0)
    node.raft.step({ type: 'readIndex', id })
    node.act()
  }

  #deliver(): void {
    const { random, faultRates, wire } = this
    if (wire.length === 0) return
    const at = random() < faultRates.reorder ? randomBetween(random, 0, wire.length) : 0
    const letter = wire[at] as Letter
    const target = this.nodes.find((node) => node.id === letter.message.to) as FakeDriver
    if (random() >= faultRates.duplicate) wire.splice(at, 1)
    if (this.#stalled.has(target.id)) return
    const cut = this.#cut.has(letter.message.from) !== this.#cut.has(letter.message.to)
    if (!target.alive || cut || random() < faultRates.loss) return
    target.receive(letter)
  }

  /** Ends the turn of every node: its messages go onto the network. */
  #collect(): void {
    for (const node of this.nodes) {
      if (!this.#runs(node)) continue
      node.flush()
      this.wire.push(...node.outbox)
      node.outbox = []
    }
  }

  #crash(node: FakeDriver): void {
    node.crash(this.random)
    this.counts.crashes++
    this.#commitOf.delete(node.id)
    // Messages that it sent before may still arrive. Those sent to it are lost with its sockets.
    this.wire = this.wire.filter((letter) => letter.message.to !== node.id)
    for (const other of this.nodes) if (other.alive && other !== node) other.disconnected(node.id)
  }

  #restart(node: FakeDriver): void {
    node.restart()
    // Nothing is sent to a process that is down.
    this.wire = this.wire.filter(({ message }) => message.to !== node.id)
    for (const other of this.nodes) {
      if (!other.alive || other === node) continue
      connect(other, node)
    }
  }

  #repartition(): void {
    const size = randomBetween(this.random, 0, this.nodes.length)
    this.#cut = new Set(
      Array.from({ length: size }, () => {
        const node = this.nodes[randomBetween(this.random, 0, this.nodes.length)] as FakeDriver
        return node.id
      }),
    )
  }

  #setFull(node: FakeDriver, full: boolean): void {
    if (!node.alive) return
    node.raft.step(ownDiskHealth(node.id, full ? DiskLevel.FULL : DiskLevel.OK))
    node.act()
  }

  /** Any leader may receive a change, including one that is unaware that it was deposed. */
  #change({ id }: FakeDriver): void {
    const leaders = this.nodes.filter((node) => this.#runs(node) && node.raft.role === Role.leader)
    const leader = leaders[randomBetween(this.random, 0, Math.max(1, leaders.length))]
    if (leader === undefined) return
    const member = leader.raft.status().members.find((one) => one.id === id)
    const loss = member?.votes && leader.raft.term % 2 === 0 ? 'demote' : 'remove'
    const change: MembershipChange =
      member === undefined
        ? { kind: 'add', id, address: '' }
        : { kind: member.votes || this.random() < 0.1 ? loss : 'promote', id }
    leader.raft.step({ type: 'changeMembers', change })
    leader.act()
  }

  #flap(node: FakeDriver): void {
    const other = this.nodes[randomBetween(this.random, 0, this.nodes.length)] as FakeDriver
    if (other === node || !node.alive || !other.alive) return
    node.disconnected(other.id)
    other.disconnected(node.id)
    connect(node, other)
  }

  #check(driver: FakeDriver, effects: Effects): void {
    assert(effects.halted === undefined, `${driver.id} halted: ${effects.halted}`)
    if (effects.becameLeader !== undefined) this.#checkLeader(driver, effects.becameLeader.term)
    if (effects.commitPosition !== undefined) this.#checkCommit(driver, effects.commitPosition)
    if (effects.truncate !== undefined) this.counts.truncations++
    if (effects.transferEnded?.done) this.counts.transfers++
    if (effects.changeEnded?.done) this.counts.changes++
    for (const read of effects.reads) {
      const floor = this.#readFloor.get(read.id)
      this.#readFloor.delete(read.id)
      if (read.position < 0) continue
      this.counts.reads++
      assert(floor !== undefined && read.position >= floor, 'a read missed a committed entry')
    }
  }

  #checkLeader(driver: FakeDriver, term: number): void {
    const known = this.#leaders.get(term)
    assert(known === undefined, `election safety: ${known} and ${driver.id} lead term ${term}`)
    this.#leaders.set(term, driver.id)
    this.counts.elections++
    for (const entry of this.committed) {
      const own = driver.log[entry.index]
      assert(own?.value === entry.value, `leader completeness: ${driver.id} lacks ${entry.index}`)
    }
  }

  #checkCommit(driver: FakeDriver, position: number): void {
    const before = this.#commitOf.get(driver.id) ?? 0
    assert(position > before, 'the commit position goes forward')
    this.#commitOf.set(driver.id, position)
    let seen = 0
    for (const entry of driver.log) {
      if (entry.end > position) break
      const known = this.committed[entry.index]
      if (known === undefined) this.committed.push(entry)
      else assert(known.value === entry.value, `state machine safety at index ${entry.index}`)
      seen = entry.end
    }
    assert(seen === position, 'committed up to an entry end inside the own log')
  }

  /**
   * Checks log matching: logs with an entry of the same term that ends at the same position are
   * equal up to there.
   */
  checkLogs(): void {
    for (const left of this.nodes) {
      for (const right of this.nodes) if (left !== right) checkMatching(left.log, right.log)
      if (left.alive && left.raft.role !== Role.halted) {
        const last = left.log.at(-1)
        assert((last?.end ?? 0) === left.raft.endPosition, 'machine and log agree on the end')
        assert((last?.index ?? -1) === left.raft.lastIndex, 'machine and log agree on the index')
        const status = left.raft.status()
        assert(status.lastTerm === (last?.term ?? -1), 'machine and log agree on the term')
      }
    }
  }
}

function connect(one: FakeDriver, other: FakeDriver): void {
  const [ofOne, ofOther] = [one.shownIdentity, other.shownIdentity]
  one.connected(other.id, ofOther)
  other.connected(one.id, ofOne)
}

function checkMatching(left: readonly FakeEntry[], right: readonly FakeEntry[]): void {
  let at = Math.min(left.length, right.length) - 1
  while (at >= 0 && !(left[at]?.term === right[at]?.term && left[at]?.end === right[at]?.end)) at--
  for (; at >= 0; at--) {
    assert(left[at]?.value === right[at]?.value, `log matching broken at index ${at}`)
    assert(left[at]?.end === right[at]?.end, `log matching broken at index ${at}`)
  }
}
