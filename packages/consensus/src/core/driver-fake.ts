/**
 * A driver without sockets and files, for tests. It executes the effects of one state machine and
 * keeps two arrays of entries, one for its log and one for its disk. Disk work is queued until
 * `sync` is called. Invariant: after `crash`, only synced data remains (and, on request, part of
 * the rest, as a page cache may have written it).
 */

import {
  assert,
  DiskLevel,
  NO_IDENTITY,
  type Random,
  type ReplicaIdentity,
  randomBetween,
} from '@ringledger/base'
import type { HardState } from '@ringledger/protocol'
import type { Effects } from './effects.ts'
import { type Message, NO_TERM, type PeerMessage, type RecoveredLog } from './messages.ts'
import { Raft } from './raft.ts'

/** An entry in tests. `value` stands for its bytes. */
export interface FakeEntry {
  readonly term: number
  readonly index: number
  /** Position of the first byte. */
  readonly position: number
  readonly end: number
  readonly value: string
}

/** A message and the entries that are sent with it. */
export interface Letter {
  readonly message: PeerMessage
  readonly entries: readonly FakeEntry[]
}

/** The start of a trimmed log. */
export interface LogFirst {
  readonly position: number
  readonly index: number
}

type DiskWork =
  | { readonly kind: 'write'; readonly entries: readonly FakeEntry[] }
  | { readonly kind: 'truncate'; readonly position: number }
  | {
      readonly kind: 'reset'
      readonly first: LogFirst
      readonly lost: NonNullable<FakeDriver['lost']>
    }
  | { readonly kind: 'persist'; readonly id: number; readonly hardState: HardState }

export interface FakeDriverOptions {
  readonly selfId: string
  readonly peerIds: readonly string[]
  readonly random: Random
  readonly preferredLeaderIds?: readonly string[]
  readonly maxInflightBytes?: number
  readonly maxBatchBytes?: number
  /** The replica belongs to no Raft group until a leader adds it. */
  readonly joins?: boolean
  /** The identity on its disk at the start. If absent, it runs without disk and Raft group ids. */
  readonly identity?: ReplicaIdentity
  readonly foundingWaitTicks?: number
  readonly transferGraceTicks?: number
  /** Called after each batch of effects was carried out. */
  readonly onEffects?: (driver: FakeDriver, effects: Effects) => void
}

export type FakeBackup = Pick<FakeDriver, 'disk' | 'savedHardState' | 'lost' | 'first' | 'identity'>

export const BARRIER_BYTES = 50

export class FakeDriver {
  readonly id: string
  readonly options: FakeDriverOptions
  raft: Raft
  log: FakeEntry[] = []
  disk: FakeEntry[] = []
  savedHardState: HardState = { term: 0, votedFor: null }
  work: DiskWork[] = []
  /** Messages that may leave now. */
  outbox: Letter[] = []
  alive = true
  first: LogFirst = { position: 0, index: 0 }
  /** The position of a corrupt entry on the disk; -1 if there is none. */
  corruptAt = -1
  /** Set while acknowledged entries are missing. Stored on the disk. */
  lost: { readonly untilPosition: number; readonly term: number } | undefined
  /** Stored on the disk. */
  identity: ReplicaIdentity | undefined
  #disks = 0
  #inbound: readonly FakeEntry[] = []

  constructor(options: FakeDriverOptions, disk: FakeEntry[] = [], hardState?: HardState) {
    this.id = options.selfId
    this.options = options
    this.disk = disk
    this.identity = options.identity
    if (hardState !== undefined) this.savedHardState = hardState
    this.raft = this.#boot()
  }

  #boot(): Raft {
    const { selfId, peerIds, random, preferredLeaderIds, maxInflightBytes, maxBatchBytes, joins } =
      this.options
    this.log = [...this.disk]
    const config = {
      selfId,
      peerIds,
      random,
      joins: joins === true,
      foundingWaitTicks: this.options.foundingWaitTicks ?? 0,
      transferGraceTicks: this.options.transferGraceTicks ?? 0,
      ...(preferredLeaderIds && { preferredLeaderIds }),
      ...(maxInflightBytes === undefined ? {} : { maxInflightBytes }),
      ...(maxBatchBytes === undefined ? {} : { maxBatchBytes }),
    }
    return new Raft(config, this.savedHardState, {
      ...tailOf(this.log, this.first),
      ...this.#healing(),
      ...(this.identity === undefined ? {} : { identity: this.identity }),
    })
  }

  #healing(): Pick<RecoveredLog, 'healing'> {
    if (this.corruptAt < 0 && this.lost === undefined) return {}
    const soundPosition = this.corruptAt < 0 ? Number.POSITIVE_INFINITY : this.corruptAt
    const { untilPosition = 0, term = this.savedHardState.term } = this.lost ?? {}
    return { healing: { soundPosition, untilPosition, term } }
  }

  /** Retention deletes the entries before `index`. */
  trim(index: number): void {
    const entry = this.disk.find((each) => each.index === index)
    assert(entry !== undefined, 'the first kept entry is there')
    this.first = { position: entry.position, index }
    this.disk = this.disk.filter((each) => each.index >= index)
    this.log = this.log.filter((each) => each.index >= index)
    this.raft.step({ type: 'trimmed', firstPosition: entry.position, firstIndex: index })
    this.act()
  }

  /** The corrupt entry was replaced with a peer's copy. */
  mend(): void {
    this.corruptAt = -1
    this.raft.step({ type: 'mended', soundPosition: Number.POSITIVE_INFINITY })
    this.act()
  }

  tick(): void {
    this.raft.tick()
    this.act()
  }

  receive(letter: Letter): void {
    this.#inbound = letter.entries
    this.raft.step(letter.message)
    this.act()
    this.#inbound = []
  }

  /** The identity in its HELLO. */
  get shownIdentity(): ReplicaIdentity | undefined {
    return this.identity && this.raft.identity
  }

  connected(id: string, identity?: ReplicaIdentity): void {
    this.raft.step({ type: 'peerConnected', id, identity })
    this.act()
  }

  disconnected(id: string): void {
    this.raft.step({ type: 'peerDisconnected', id })
    this.act()
  }

  /** Leader: appends one entry. `flush` sends it to the peers at the end of the turn. */
  append(value: string, sizeBytes: number): void {
    assert(this.raft.acceptsAppends, 'only a leader appends entries')
    this.#appendEntry(value, sizeBytes)
    this.act()
  }

  #appendEntry(value: string, sizeBytes: number): void {
    const position = this.raft.endPosition
    const end = position + sizeBytes
    const index = this.raft.lastIndex + 1
    const entry = { term: this.raft.term, index, position, end, value }
    this.log.push(entry)
    this.work.push({ kind: 'write', entries: [entry] })
    this.raft.step({ type: 'appended', endPosition: end, lastIndex: index })
  }

  /** Ends a turn: sends each peer the entries that it may get, as whole entries. */
  flush(): void {
    for (const id of this.raft.peerIds) {
      for (let plan = this.raft.nextAppend(id); plan !== undefined;) {
        const { prevPosition, limitPosition, maxBytes } = plan
        const entries: FakeEntry[] = []
        for (const entry of this.log) {
          if (entry.position < prevPosition || entry.end > limitPosition) continue
          if (entries.length > 0 && entry.end - prevPosition > maxBytes) break
          entries.push(entry)
        }
        const last = entries.at(-1)
        assert(last !== undefined, 'a plan covers at least one entry')
        const message = this.raft.sendAppend(plan, last.end, last.index)
        assert(message !== undefined, 'a plan sent in the same turn holds')
        this.outbox.push({ message, entries })
        plan = this.raft.nextAppend(id)
      }
    }
    this.raft.flushCommit()
    this.act()
  }

  /** Does the oldest work in the queue and reports it. Returns false if there is none. */
  sync(): boolean {
    const work = this.work.shift()
    if (work === undefined) return false
    if (work.kind === 'persist') {
      this.savedHardState = work.hardState
      this.raft.step({ type: 'hardStateSaved', id: work.id })
    } else if (work.kind === 'reset') {
      this.disk = []
      this.first = work.first
      this.lost = work.lost
      this.raft.step({ type: 'truncated' })
    } else if (work.kind === 'truncate') {
      this.disk = this.disk.filter((entry) => entry.end <= work.position)
      if (this.corruptAt >= work.position) this.corruptAt = -1
      this.raft.step({ type: 'truncated' })
    } else {
      this.disk.push(...work.entries)
      this.raft.step({ type: 'durable', position: this.disk.at(-1)?.end ?? 0 })
    }
    this.act()
    return true
  }

  /**
   * Loses everything in memory. With `random`, some unsynced writes reach the disk nevertheless, in
   * order.
   */
  crash(random?: Random): void {
    this.alive = false
    const done = random === undefined ? 0 : randomBetween(random, 0, this.work.length + 1)
    for (const work of this.work.slice(0, done)) {
      if (work.kind === 'persist') this.savedHardState = work.hardState
      else if (work.kind === 'write') this.disk.push(...work.entries)
      else if (work.kind === 'reset') {
        this.disk = []
        this.first = work.first
        this.lost = work.lost
      } else this.disk = this.disk.filter((entry) => entry.end <= work.position)
    }
    this.work = []
    this.outbox = []
  }

  /** While it is down, its disk is replaced by an empty one. */
  loseDisk(): void {
    this.disk = []
    this.savedHardState = { term: 0, votedFor: null }
    this.lost = undefined
    this.first = { position: 0, index: 0 }
    this.identity &&= { ...NO_IDENTITY, diskId: this.#nextDiskId() }
  }

  /** The contents of a backup of its disk. */
  backUp(): FakeBackup {
    const { savedHardState, lost, first, identity } = this
    return { disk: [...this.disk], savedHardState, lost, first, identity }
  }

  /** While it is down, its disk is replaced by a copy, which the next start recognizes as one. */
  restore(backup: FakeBackup): void {
    Object.assign(this, backup, { disk: [...backup.disk] })
    this.identity &&= { ...this.identity, diskId: this.#nextDiskId(), standing: 'new' }
  }

  /** While it is down, an operator detaches it from its Raft group. */
  forceNewGroup(): void {
    const { term, votedFor } = this.savedHardState
    this.savedHardState = { term, votedFor }
    this.lost = undefined
    this.identity = { ...NO_IDENTITY, diskId: this.#nextDiskId(), restored: true }
  }

  #nextDiskId(): string {
    return `${this.id}-${++this.#disks}`
  }

  restart(): void {
    this.alive = true
    this.raft = this.#boot()
    this.act()
  }

  /** Carries out effects until there are none. */
  act(): void {
    for (let effects = this.raft.takeEffects(); ; effects = this.raft.takeEffects()) {
      const again = this.#obey(effects)
      this.options.onEffects?.(this, effects)
      if (!again) return
    }
  }

  /** Carries out effects. Returns whether this may have caused more of them. */
  #obey(effects: Effects): boolean {
    if (effects.learns !== undefined) this.lost = effects.learns
    if (effects.identity !== undefined && this.identity !== undefined) {
      this.identity = effects.identity
    }
    if (effects.healed === true) this.lost = undefined
    if (effects.truncate !== undefined) {
      const { position } = effects.truncate
      this.log = this.log.filter((entry) => entry.end <= position)
      this.work.push({ kind: 'truncate', position })
    }
    if (effects.accept !== undefined) {
      const { fromPosition, toPosition } = effects.accept
      const entries = this.#inbound.filter((entry) => entry.position >= fromPosition)
      assert(entries[0]?.position === fromPosition, 'accepted from an entry start')
      assert(entries.at(-1)?.end === toPosition, 'accepted to an entry end')
      this.log.push(...entries)
      this.work.push({ kind: 'write', entries })
    }
    if (effects.persist !== undefined) {
      const { id, ...hardState } = effects.persist
      this.work.push({ kind: 'persist', id, hardState })
    }
    if (effects.reset !== undefined) {
      const { position, index, untilPosition, term } = effects.reset
      this.log = []
      this.work.push({
        kind: 'reset',
        first: { position, index },
        lost: { untilPosition, term },
      })
    }
    for (const message of effects.send) this.outbox.push({ message, entries: [] })
    if (effects.becameLeader !== undefined && this.raft.role === 'leader') {
      this.#appendEntry(`barrier of ${this.id}`, BARRIER_BYTES)
      return true
    }
    if (effects.appendBarrier !== undefined) {
      this.#appendEntry(`members by ${this.id}`, BARRIER_BYTES)
      return true
    }
    return false
  }
}

/** The recovery result for a log with these entries. */
export function tailOf(
  log: readonly FakeEntry[],
  first: LogFirst = { position: 0, index: 0 },
): RecoveredLog {
  const spans: { term: number; firstPosition: number; firstIndex: number }[] = []
  for (const entry of log) {
    if (spans.at(-1)?.term === entry.term) continue
    spans.push({ term: entry.term, firstPosition: entry.position, firstIndex: entry.index })
  }
  const last = log.at(-1)
  return {
    firstPosition: first.position,
    firstIndex: first.index,
    endPosition: last?.end ?? first.position,
    lastIndex: last?.index ?? first.index - 1,
    lastTerm: last?.term ?? NO_TERM,
    spans,
  }
}

/** A log whose entries have the given terms and 100 bytes each. */
export function logOfTerms(terms: readonly number[]): FakeEntry[] {
  return terms.map((term, index) => ({
    term,
    index,
    position: index * 100,
    end: index * 100 + 100,
    value: `${term}.${index}`,
  }))
}

export function ownDiskHealth(id: string, diskLevel: DiskLevel): Message {
  const cause = diskLevel === DiskLevel.OK ? undefined : 'disk_full'
  return { type: 'health', id, health: { cause, lagMs: 0, diskLevel } }
}
