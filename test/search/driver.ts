/**
 * One replica: the shipped `Raft`, a log in memory and a disk. Disk work is done in the order of
 * the effects, one item per `sync`, and a restart loses the rest. Invariant: between two inputs the
 * clock is at zero, so that a state says nothing about time and any timer may fire next.
 */
import { assert, NO_IDENTITY, type ReplicaIdentity } from '@ringledger/base'
import type { HardState } from '@ringledger/protocol'
import { type LogFirst, tailOf } from '../../packages/consensus/src/core/driver-fake.ts'
import type { Effects } from '../../packages/consensus/src/core/effects.ts'
import type { Message, PeerMessage } from '../../packages/consensus/src/core/messages.ts'
import { Raft } from '../../packages/consensus/src/core/raft.ts'
import type { RaftState } from '../../packages/consensus/src/core/state.ts'
import type { Entry } from './invariants.ts'

/** All entries have one size, so that positions of different logs coincide. */
const ENTRY_BYTES = 10
/** Rounds of a later term are higher, as they are within one process. */
const ROUNDS_PER_TERM = 1_000

export interface Options {
  readonly selfId: string
  readonly peerIds: readonly string[]
  readonly joins: boolean
  readonly witnessIds: readonly string[]
  /** Prefix of the disk ids. Replicas of another group have another one. */
  readonly site: string
}

interface Disk {
  readonly identity: ReplicaIdentity
  readonly hardState: HardState
  readonly lost: { readonly untilPosition: number; readonly term: number } | undefined
  readonly first: LogFirst
  readonly entries: readonly Entry[]
}

/** `kind` tells fingerprints apart, which have no field names. */
interface Work {
  readonly kind: string
  readonly change: Partial<Disk>
  readonly report: Message | undefined
}

/** What one input has caused outside of the replica. */
export interface Output {
  readonly sent: { readonly message: PeerMessage; readonly entries: readonly Entry[] }[]
  readonly effects: Effects[]
}

/** Without private members, which `copyOf` could not copy. */
export class Driver {
  readonly options: Options
  raft!: Raft
  log: readonly Entry[] = []
  disk!: Disk
  backup: Disk | undefined = undefined
  work: Work[] = []
  diskCount = 0
  /** Not part of the state. */
  output: Output = { sent: [], effects: [] }

  constructor(options: Options) {
    this.options = options
    this.replaceDisk(undefined)
  }

  /** Visible because of `openCore`. */
  get state(): RaftState {
    return this.raft.$state
  }

  restart(): void {
    const { selfId, peerIds, joins, witnessIds } = this.options
    const { identity, hardState, lost, first, entries } = this.disk
    const config = {
      selfId,
      peerIds,
      joins,
      witnessIds,
      random: () => 0.5,
      maxBatchBytes: ENTRY_BYTES,
      foundingWaitTicks: Number.POSITIVE_INFINITY,
      // On a replaced disk the time never runs out: a member is assumed to connect before.
      foundingListenTicks: this.diskCount > 1 ? Number.MAX_SAFE_INTEGER : 0,
    }
    const healing = lost && { soundPosition: Number.POSITIVE_INFINITY, ...lost }
    this.raft = new Raft(config, hardState, { ...tailOf(entries, first), identity, healing })
    this.log = entries
    this.work = []
  }

  /** Starts on an empty disk, or on a copy that the store has recognized as one. */
  replaceDisk(copy: Disk | undefined): void {
    const { site, selfId } = this.options
    const diskId = `${site}${selfId}-disk${++this.diskCount}`
    const identity = { ...(copy?.identity ?? NO_IDENTITY), diskId, standing: 'new' } as const
    const hardState = { term: 0, votedFor: null }
    const empty = { identity, hardState, lost: undefined, first: { position: 0, index: 0 } }
    this.disk = { ...empty, entries: [], ...copy, identity }
    this.restart()
  }

  step(message: Message, entries: readonly Entry[] = []): void {
    this.raft.step(message)
    this.act(entries)
  }

  sync(): void {
    const { change, report } = this.work.shift() as Work
    this.disk = { ...this.disk, ...change }
    if (report !== undefined) this.step(report)
  }

  /** A leader gives up for lack of a majority; on any other replica the election timer fires. */
  timeOut(): void {
    for (const progress of this.state.voters) progress.heardTick = Number.NEGATIVE_INFINITY
    this.state.elapsedTicks = this.state.timeoutTicks
    this.tick()
  }

  /** The tick in which everything periodic is due. */
  tick(): void {
    const { state } = this
    state.now = state.config.heartbeatTicks - 1
    state.heartbeatElapsed = state.config.heartbeatTicks
    this.raft.tick()
    this.act([])
  }

  append(what: string, list?: Entry['list']): void {
    const { term, endPosition: position, lastIndex } = this.raft
    const [index, end] = [lastIndex + 1, position + ENTRY_BYTES]
    const value = `${what} of ${this.disk.identity.diskId}`
    this.write([{ term, index, position, end, value, list }])
    this.step({ type: 'appended', endPosition: end, lastIndex: index })
  }

  /** The last committed entry, if there are entries before it that retention may delete. */
  get trimTarget(): Entry | undefined {
    const { commitPosition, floorPosition } = this.raft
    const limit = this.state.config.isWitness
      ? Math.min(floorPosition, commitPosition)
      : commitPosition
    const entry = this.log.findLast(({ end }) => end <= limit)
    return this.work.length > 0 || entry === this.log[0] ? undefined : entry
  }

  trim(): void {
    const { position, index } = this.trimTarget as Entry
    this.log = this.log.filter((entry) => entry.index >= index)
    this.disk = { ...this.disk, first: { position, index }, entries: this.log }
    this.step({ type: 'trimmed', firstPosition: position, firstIndex: index })
  }

  /** Ends the turn after an input: entries and the commit position go to the peers. */
  endTurn(): void {
    const { raft } = this
    this.act([])
    for (const id of raft.peerIds) {
      for (let plan = raft.nextAppend(id); plan !== undefined; plan = raft.nextAppend(id)) {
        const entry = this.log.find(({ position }) => position === plan.prevPosition)
        assert(entry !== undefined, 'a plan begins at an entry')
        const message = raft.sendAppend(plan, entry.end, entry.index)
        assert(message !== undefined, 'a plan holds within its turn')
        this.output.sent.push({ message, entries: [entry] })
      }
    }
    raft.flushCommit()
    this.act([])
    this.forgetTime()
    this.forgetCounters()
  }

  forgetTime(): void {
    const { state } = this
    Object.assign(state, { now: 0, elapsedTicks: 0, timeoutTicks: 100, heartbeatElapsed: 0 })
    Object.assign(state, { attempts: 0, priority: 0.5, foundingTicks: 0 })
    // A follower never rejects a vote because it has heard its leader recently.
    state.leaderHeardTick = Number.NEGATIVE_INFINITY
    if (state.transfer !== null) state.transfer.elapsedTicks = 0
    for (const progress of state.everyone.values()) progress.heardTick = 0
  }

  /** Clears what is overwritten before its next use, and rebases what only counts up. */
  forgetCounters(): void {
    const { state } = this
    const { savedId } = state
    state.persistId -= savedId
    state.campaignPersistId = Math.max(0, state.campaignPersistId - savedId)
    state.savedId = 0
    this.work = this.work.map((work) => {
      if (savedId === 0 || work.report?.type !== 'hardStateSaved') return work
      return { ...work, report: { type: 'hardStateSaved', id: work.report.id - savedId } }
    })
    for (const progress of state.everyone.values()) {
      if (state.role !== 'leader') progress.resetForTerm(0, 0)
      if (state.role !== 'leader' || !progress.connected) {
        progress.probeFrom(progress.matchPosition)
        Object.assign(progress, { hasList: false, hasAnyList: false })
        Object.assign(progress, { probeRound: 0, sentCommitPosition: -1, sentFloorPosition: -1 })
      }
      // The next read needs a round that has not begun.
      if (state.reads.$round < 0) progress.ackedRound = -1
      progress.epoch = 0
    }
    if (state.role === 'follower') state.voteResponses.clear()
    if (state.role === 'leader') return
    state.round = state.term * ROUNDS_PER_TERM
    state.groupIdPosition = -1
  }

  write(entries: readonly Entry[]): void {
    this.log = [...this.log, ...entries]
    const report = { type: 'durable', position: (this.log.at(-1) as Entry).end } as const
    this.work.push({ kind: 'write', change: { entries: this.log }, report })
  }

  /** In the order of `Replica`. */
  act(inbound: readonly Entry[]): void {
    const effects = this.raft.takeEffects()
    const { truncate, learns, identity, healed, persist, reset, accept } = effects
    const queue = (kind: string, change: Partial<Disk>, report?: Message): void => {
      this.work.push({ kind, change, report })
    }
    this.output.effects.push(effects)
    if (truncate !== undefined) {
      this.log = this.log.filter(({ end }) => end <= truncate.position)
      queue('truncate', { entries: this.log }, { type: 'truncated' })
    }
    if (learns !== undefined) queue('recovering', { lost: learns })
    if (identity !== undefined) queue('identity', { identity })
    if (healed === true) queue('healed', { lost: undefined })
    if (persist !== undefined) {
      const { id, ...hardState } = persist
      queue('term and vote', { hardState }, { type: 'hardStateSaved', id })
    }
    if (reset !== undefined) {
      const { position, index, untilPosition, term } = reset
      this.log = []
      queue('loss', { lost: { untilPosition, term } })
      queue('reset', { first: { position, index }, entries: [] }, { type: 'truncated' })
    }
    if (accept !== undefined) {
      this.write(inbound.filter(({ position }) => position >= accept.fromPosition))
    }
    for (const message of effects.send) this.output.sent.push({ message, entries: [] })
    if (effects.becameLeader === undefined && effects.appendBarrier === undefined) return
    const { latest } = this.state.lists
    if (latest?.firstPosition === this.raft.endPosition) this.append('configuration', latest)
    else this.append('barrier')
  }
}
