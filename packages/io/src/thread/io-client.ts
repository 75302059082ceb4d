/**
 * The core thread's client of the I/O thread. Invariants: commands keep their order, and a durable
 * position from before a truncation is not reported after it. Consecutive writes are coalesced.
 * Nothing is sent before `flush`.
 */

import { assert, type DiskLevel, type ReplicaIdentity } from '@ringledger/base'
import type { HardState } from '@ringledger/protocol'
import {
  Doorbell,
  type FrameShape,
  type FrameValues,
  type LogArena,
  readFrame,
  SpscRing,
  writeFrame,
} from 'sharedarraybuffer-ringbuffer'
import { MAX_VOTE_BYTES } from '../files/hard-state.ts'
import type { Hole, LostLog } from '../files/recovered.ts'
import type { Finding } from '../repair/repair-dependencies.ts'
import type { AppendPort } from './append-port.ts'
import { appendPortOf, IoCommand, IoEvent, type IoPort } from './io-port.ts'

/** The end of the log after a truncation. */
export interface Truncated {
  readonly id: number
  readonly endPosition: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly lastChainCrc: number
}

/** The result of a repair. */
export interface Repaired {
  readonly position: number
  /** The end of the last entry before the first remaining hole; Infinity if there is none. */
  readonly soundPosition: number
  /** `chainCrc` of the last entry of the log; -1 if it is not known yet. */
  readonly lastChainCrc: number
  /** Why the copy was rejected; '' if the entry is repaired. */
  readonly refusal: string
}

export interface IoEventHandlers {
  /** Everything before `position` is on this node's disk. */
  onDurable(position: number): void
  /** With `asyncFlush`: the kernel has everything before `position`. */
  onWritten?(position: number): void
  onTruncated(truncated: Truncated): void
  onHardStateSaved(id: number): void
  /**
   * The first failed write or sync. Nothing more is written, and the replica must stop
   * participating in its Raft group.
   */
  onFailed(file: string, error: string): void
  /** Accept no new writes. Those already accepted will still be written. */
  onDiskFull(): void
  onDiskOk(): void
  /** Corruption was detected, and may already be repaired. */
  onFound?(found: Finding): void
  /** A corrupt entry was detected that only a peer can replace. */
  onHole?(hole: Omit<Hole, 'reason' | 'previousEndPosition'>): void
  /** The response to `repair`. */
  onRepaired?(repaired: Repaired): void
  /** The response to `check`. Any corruption found there has already been reported. */
  onChecked?(position: number): void
  /** The response to `scrub`. */
  onScrubbed?(): void
  /**
   * Segments were deleted, along with their holes, and the log now starts here. For
   * `soundPosition`, see `Repaired`.
   */
  onRemoved?(
    firstPosition: number,
    firstIndex: number,
    soundPosition: number,
    isDone?: boolean,
  ): void
  onClosed?(): void
}

/**
 * The maximum number of commands, excluding coalesced writes, that wait for ring capacity. Raft
 * never has this many in flight.
 */
const MAX_WAITING = 1024
/** A lazy client sends a write before the next tick once it has this size. */
const LAZY_BYTES = 256 * 1024
/** The same for a small arena, which must not fill up between two ticks. */
const LAZY_ARENA_SHARE = 1 / 16

export class IoClient {
  /** Counts hard states, truncations, resets and probes, so that their wait can be measured. */
  readonly syncs = { requested: 0, completed: 0 }
  readonly #arena: LogArena
  readonly #commands: SpscRing
  readonly #events: SpscRing
  readonly #doorbell: Doorbell
  readonly #repairBytes: Buffer
  readonly #writesWake: Int32Array
  readonly #fullLevel: Int32Array
  readonly #removeBelow: BigInt64Array
  readonly #append: AppendPort | undefined
  #writtenSeen = 0
  #isClosing = false
  #repairing = false
  #writeTo = -1
  readonly #lazyBytes: number
  /** A write that ends below this position waits for a tick, or for another command. */
  #lazyUntilPosition = 0
  #truncationsInFlight = 0
  #durableSeen: number
  #handlers: IoEventHandlers | undefined
  /** Each function writes its command, or returns false if the ring is still full. */
  readonly #waiting: (() => boolean)[] = []

  /** `isLazy`: nobody waits for the syncs, so writes are collected. It needs calls of `tick`. */
  constructor(port: IoPort, arena: LogArena, isLazy = false) {
    this.#arena = arena
    this.#lazyBytes = isLazy ? Math.min(LAZY_BYTES, arena.sizeBytes * LAZY_ARENA_SHARE) : 0
    if (isLazy) this.#append = appendPortOf(port)
    this.#commands = new SpscRing(port.commands)
    this.#events = new SpscRing(port.events)
    this.#doorbell = new Doorbell(port.doorbell)
    this.#durableSeen = arena.durable
    this.#repairBytes = Buffer.from(port.repair)
    this.#writesWake = new Int32Array(port.writesWake)
    this.#fullLevel = new Int32Array(port.fullLevel)
    this.#removeBelow = new BigInt64Array(port.removeBelow)
    this.writesWake = true
  }

  /** Valid between `onDiskFull` and `onDiskOk`. */
  get fullLevel(): DiskLevel {
    return Atomics.load(this.#fullLevel, 0) as DiskLevel
  }

  /**
   * Writes and syncs the arena up to `toPosition`, the end of an entry. Completes with `onDurable`.
   */
  write(toPosition: number): void {
    assert(toPosition >= this.#writeTo, 'writes are contiguous')
    this.#writeTo = toPosition
    if (this.#append === undefined || this.#isClosing) return
    this.#append.requested = toPosition
    this.#append.doorbell.ring()
  }

  /**
   * Whether `onDurable` is urgent, so that a write wakes this thread. Otherwise a later `poll` that
   * has another reason reports it. Set it right before `poll`, which then sees every write that has
   * not woken anyone.
   */
  set writesWake(isUrgent: boolean) {
    Atomics.store(this.#writesWake, 0, isUrgent ? 1 : 0)
  }

  /**
   * Truncates the log files at `position`, the end of an entry. Completes with `onTruncated`. Until
   * then, the arena's bytes after `position` must not change, because earlier writes may be in
   * progress.
   */
  truncate(position: number, id: number): void {
    this.#beginTruncation()
    this.syncs.requested++
    this.#queue(IoCommand.TRUNCATE, { position, id })
  }

  /**
   * Deletes the whole log and starts an empty one at `position`. A record of the lost range is kept
   * until `healed` is called. Completes with `onTruncated`.
   */
  reset(position: number, index: number, lost: LostLog, id: number): void {
    this.#beginTruncation()
    // The waiting write no longer matters.
    this.#writeTo = -1
    const { untilPosition: lostUntil, term: lostTerm } = lost
    this.syncs.requested++
    this.#queue(IoCommand.RESET, { position, index, lostUntil, lostTerm, id })
  }

  /**
   * Records, until `healed` is called, that this replica started with an empty disk in a Raft group
   * that already has a log.
   */
  learns({ untilPosition, term }: LostLog): void {
    this.#queue(IoCommand.LEARNS, { lostUntil: untilPosition, lostTerm: term })
  }

  /** The identity is durable before any later command. There is no response. */
  saveIdentity(identity: ReplicaIdentity): void {
    const successions = identity.supersedes ? JSON.stringify(identity.supersedes) : ''
    this.#queue(IoCommand.IDENTITY, { ...identity, successions })
  }

  /** This node has everything again that it had lost. */
  healed(): void {
    this.#queue(IoCommand.HEALED, {})
  }

  /** Ends `Recovered.hasLostPower`. */
  caughtUp(): void {
    this.#queue(IoCommand.CAUGHT_UP, {})
  }

  /**
   * Checks for corruption around `position`. Completes with `onChecked`, or with `onScrubbed` if a
   * full pass was necessary.
   */
  check(position: number): void {
    this.#queue(IoCommand.CHECK, { position })
  }

  /** Has an idle disk sync a small write. Its completion shows in `syncs`. */
  probe(): void {
    this.syncs.requested++
    this.#queue(IoCommand.PROBE, {})
  }

  /** Scrubs the whole store immediately. Completes with `onScrubbed`. */
  scrub(): void {
    this.#queue(IoCommand.SCRUB, {})
  }

  /** Whether a `repair` is in progress. There can be only one. */
  get repairing(): boolean {
    return this.#repairing
  }

  /**
   * Replaces the corrupt entry at `position` with a copy of these bytes from a peer. Completes with
   * `onRepaired`.
   */
  repair(position: number, bytes: Uint8Array): void {
    assert(!this.#repairing, 'one repair at a time')
    assert(bytes.length <= this.#repairBytes.length, 'an entry fits')
    this.#repairing = true
    this.#repairBytes.set(bytes)
    this.#queue(IoCommand.REPAIR, { position, sizeBytes: bytes.length })
  }

  /** Completes with `onHardStateSaved` once the state is synced. */
  saveHardState(state: HardState, id: number): void {
    const votedFor = state.votedFor ?? ''
    assert(votedFor !== '' || state.votedFor === null, 'a replica id is not empty')
    assert(Buffer.byteLength(votedFor) <= MAX_VOTE_BYTES, 'a replica id is within the length limit')
    const lists = state.lists === undefined ? '' : JSON.stringify(state.lists)
    this.syncs.requested++
    this.#queue(IoCommand.HARD_STATE, { term: state.term, id, votedFor, lists })
  }

  /**
   * Records the commit position for the next start. There is no response. About once a second is
   * enough.
   */
  checkpoint(commitPosition: number, commitIndex: number): void {
    // If the disk hangs, checkpoints would accumulate. The next one replaces this one anyway.
    if (this.#waiting.length > 0) return
    this.#queue(IoCommand.CHECKPOINT, { position: commitPosition, index: commitIndex })
  }

  /**
   * Deletes whole segments before `position`, which must be committed. Queued calls are merged.
   * `onRemoved` follows each few segments, and with `isDone` the last ones.
   */
  removeBelow(position: number): void {
    Atomics.store(this.#removeBelow, 0, BigInt(Math.floor(position)))
    this.#queue(IoCommand.REMOVE_BELOW, { position })
  }

  /**
   * Completes all earlier commands, closes the store cleanly and stops the I/O thread. Completes
   * with `onClosed`.
   */
  close(): void {
    this.#isClosing = true
    this.#queue(IoCommand.CLOSE, {})
  }

  /** Whether commands are waiting for ring capacity. `poll` sends them later. */
  get waits(): boolean {
    return this.#waiting.length > 0
  }

  /** The next write is sent at its `flush`, however small it is. */
  tick(): void {
    this.#lazyUntilPosition = 0
  }

  /** Sends everything requested since the last flush but a lazy write, and wakes the I/O thread. */
  flush(): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!()) this.#waiting.shift()
    if (this.#waiting.length === 0 && this.#writeTo >= this.#lazyUntilPosition) this.#sendWrite()
    if (this.#commands.publish()) this.#doorbell.ring()
  }

  /**
   * Calls the handlers for what has happened since the last poll, and returns whether anything has.
   * Call it when the core thread's doorbell rings.
   */
  poll(handlers: IoEventHandlers): boolean {
    this.#handlers = handlers
    const events = this.#events.drain(this.#onEvent)
    if (this.#events.takeStarved()) this.#doorbell.ring()
    if (this.#waiting.length > 0 || this.#writeTo >= 0) this.flush()
    if (this.#truncationsInFlight > 0) return events > 0
    const hasWritten = this.#pollWritten(handlers)
    const durable = this.#arena.durable
    if (durable === this.#durableSeen) return events > 0 || hasWritten
    this.#durableSeen = durable
    handlers.onDurable(durable)
    return true
  }

  #pollWritten(handlers: IoEventHandlers): boolean {
    const written = this.#append?.written ?? 0
    if (written === this.#writtenSeen) return false
    this.#writtenSeen = written
    handlers.onWritten?.(written)
    return true
  }

  #beginTruncation(): void {
    this.#truncationsInFlight++
    this.#writtenSeen = 0
    if (this.#append !== undefined) this.#append.requested = 0
  }

  #queue<Shape extends FrameShape>(command: Shape, values: FrameValues<Shape>): void {
    this.#sendOrKeepWrite()
    const write = (): boolean => writeFrame(this.#commands, command, values)
    if (this.#waiting.length > 0 || !write()) this.#wait(write)
  }

  /** A write that cannot be sent stays ahead of later commands. */
  #sendOrKeepWrite(): void {
    if (this.#writeTo < 0 || (this.#waiting.length === 0 && this.#sendWrite())) return
    const toPosition = this.#writeTo
    this.#writeTo = -1
    this.#wait(() => writeFrame(this.#commands, IoCommand.WRITE, { toPosition }))
  }

  #wait(write: () => boolean): void {
    assert(this.#waiting.length < MAX_WAITING, 'the command backlog is bounded')
    this.#waiting.push(write)
  }

  #sendWrite(): boolean {
    if (this.#writeTo < 0) return true
    const offset = this.#commands.claim(8, IoCommand.WRITE.type)
    if (offset < 0) return false
    this.#commands.view.setFloat64(offset, this.#writeTo, true)
    this.#commands.commit()
    if (this.#lazyBytes > 0) this.#lazyUntilPosition = this.#writeTo + this.#lazyBytes
    this.#writeTo = -1
    return true
  }

  readonly #onEvent = (type: number, offset: number): void => {
    const handlers = this.#handlers
    assert(handlers !== undefined, 'events are drained by poll')
    const events = this.#events
    switch (type) {
      case IoEvent.TRUNCATED.type: {
        const truncated = readFrame(events, IoEvent.TRUNCATED, offset)
        this.#truncationsInFlight--
        this.syncs.completed++
        this.#durableSeen = truncated.endPosition
        handlers.onTruncated(truncated)
        break
      }
      case IoEvent.PROBED.type:
        this.syncs.completed++
        break
      case IoEvent.HARD_STATE_SAVED.type:
        this.syncs.completed++
        handlers.onHardStateSaved(readFrame(events, IoEvent.HARD_STATE_SAVED, offset).id)
        break
      case IoEvent.FAILED.type: {
        const { file, error } = readFrame(events, IoEvent.FAILED, offset)
        handlers.onFailed(file, error)
        break
      }
      case IoEvent.DISK_FULL.type:
        handlers.onDiskFull()
        break
      case IoEvent.DISK_OK.type:
        handlers.onDiskOk()
        break
      case IoEvent.REMOVED.type: {
        const { firstPosition, firstIndex, soundPosition, isDone } = readFrame(
          events,
          IoEvent.REMOVED,
          offset,
        )
        handlers.onRemoved?.(firstPosition, firstIndex, soundPosition, isDone)
        break
      }
      case IoEvent.CLOSED.type:
        handlers.onClosed?.()
        break
      case IoEvent.FOUND.type:
        handlers.onFound?.(readFrame(events, IoEvent.FOUND, offset))
        break
      case IoEvent.HOLE.type:
        handlers.onHole?.(readFrame(events, IoEvent.HOLE, offset))
        break
      case IoEvent.REPAIRED.type:
        this.#repairing = false
        handlers.onRepaired?.(readFrame(events, IoEvent.REPAIRED, offset))
        break
      case IoEvent.CHECKED.type:
        handlers.onChecked?.(readFrame(events, IoEvent.CHECKED, offset).position)
        break
      default:
        assert(type === IoEvent.SCRUBBED.type, 'events are of the known types')
        handlers.onScrubbed?.()
    }
  }
}
