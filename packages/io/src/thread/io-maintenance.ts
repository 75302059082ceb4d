/**
 * Store maintenance on the I/O thread: throttled scrub passes while idle, checks requested by other
 * threads, and repairs with entries from peers. Corruption events are queued while the event ring
 * is full.
 */
import { assert } from '@ringledger/base'
import {
  type FrameShape,
  type FrameValues,
  readFrame,
  type SpscRing,
} from 'sharedarraybuffer-ringbuffer'
import type { Finding } from '../repair/repair-dependencies.ts'
import type { LogStore } from '../store/log-store.ts'
import { IoCommand, IoEvent, type IoPort, MAX_EVENT_TEXT_LENGTH } from './io-port.ts'

/** The bytes that a scrub verifies in one step, between two batches. */
const STEP_BYTES: number = 128 * 1024
/** The same for a scrub that was requested. */
const DEMANDED_STEP_BYTES: number = 1024 * 1024
/** The first pass starts this long after the start of the node. */
const FIRST_PASS_MS = 60_000
/** Beyond this many queued events, further corruption events are dropped. */
const MAX_WAITING_EVENTS = 256

/** Access to the event ring. */
export interface MaintenanceEvents {
  hasCapacity(): boolean
  report<Shape extends FrameShape>(event: Shape, values: FrameValues<Shape>): void
}

export class IoMaintenance {
  readonly #store: LogStore
  readonly #events: MaintenanceEvents
  readonly #suspect: BigInt64Array
  readonly #repairBytes: Buffer
  readonly #waiting: (() => void)[] = []
  #nextStepMs: number
  #passBegunMs: number
  #demanded = false

  constructor(store: LogStore, port: IoPort, events: MaintenanceEvents, nowMs: number) {
    this.#store = store
    this.#events = events
    this.#suspect = new BigInt64Array(port.suspect)
    this.#repairBytes = Buffer.from(port.repair)
    this.#nextStepMs = nowMs + FIRST_PASS_MS
    this.#passBegunMs = nowMs
    store.onFinding = (finding) => this.#found(finding)
  }

  /** Whether a reader on any thread has reported corrupt bytes. */
  get suspects(): boolean {
    return Atomics.load(this.#suspect, 0) !== 0n
  }

  /** Returns whether the command was one for this class. */
  carryOut(type: number, commands: SpscRing, offset: number): boolean {
    if (type === IoCommand.CHECK.type)
      this.#check(readFrame(commands, IoCommand.CHECK, offset).position)
    else if (type === IoCommand.SCRUB.type) this.#demand()
    else if (type === IoCommand.HEALED.type) this.#store.healed()
    else if (type === IoCommand.CAUGHT_UP.type) this.#store.markers?.removeEarlier()
    else if (type === IoCommand.LEARNS.type) {
      const { lostUntil, lostTerm } = readFrame(commands, IoCommand.LEARNS, offset)
      this.#store.learns({ untilPosition: lostUntil, term: lostTerm })
    } else if (type === IoCommand.REPAIR.type) {
      const { position, sizeBytes } = readFrame(commands, IoCommand.REPAIR, offset)
      this.#repair(position, sizeBytes)
    } else return false
    return true
  }

  /** Does a piece of work if one is due. `busy` means that the disk has other work. */
  step(nowMs: number, busy: boolean): boolean {
    this.#sendWaiting()
    if (this.suspects) {
      this.#check(Number(Atomics.exchange(this.#suspect, 0, 0n)) - 1)
      return true
    }
    if (busy || (!this.#demanded && nowMs < this.#nextStepMs)) return false
    const { scrub, layout } = this.#store
    if (scrub.done) {
      if (layout.scrubBytesPerSecond === 0) {
        this.#nextStepMs = Number.POSITIVE_INFINITY
        return false
      }
      scrub.begin()
      this.#passBegunMs = nowMs
    }
    const sizeBytes = scrub.step(this.#demanded ? DEMANDED_STEP_BYTES : STEP_BYTES)
    const rate = layout.scrubBytesPerSecond
    this.#nextStepMs = rate === 0 ? nowMs : nowMs + (sizeBytes / rate) * 1000
    if (scrub.done) this.#endPass()
    return true
  }

  /** The maximum sleep that maintenance allows the thread. */
  sleepMs(nowMs: number): number {
    if (this.#demanded || this.#waiting.length > 0) return 1
    return Math.max(1, this.#nextStepMs - nowMs)
  }

  #endPass(): void {
    if (this.#demanded) this.#queue(IoEvent.SCRUBBED, {})
    this.#demanded = false
    const { scrubIntervalMs, scrubBytesPerSecond } = this.#store.layout
    const next = this.#passBegunMs + scrubIntervalMs
    this.#nextStepMs = scrubBytesPerSecond === 0 ? Number.POSITIVE_INFINITY : next
  }

  #demand(): void {
    this.#demanded = true
    this.#store.scrub.begin()
  }

  #check(position: number): void {
    if (this.#store.scrub.check(position)) this.#queue(IoEvent.CHECKED, { position })
    else if (!this.#demanded) this.#demand()
  }

  #repair(position: number, sizeBytes: number): void {
    assert(sizeBytes <= this.#repairBytes.length, 'the copy from a peer fits')
    const bytes = Buffer.from(this.#repairBytes.subarray(0, sizeBytes))
    const rejection = this.#store.repair(position, bytes)
    const { end, holes } = this.#store
    const { soundPosition } = holes
    this.#queue(IoEvent.REPAIRED, {
      position,
      soundPosition,
      lastChainCrc: end.chainCrc,
      refusal: rejection,
    })
  }

  #found(finding: Finding): void {
    const path = finding.path.slice(0, MAX_EVENT_TEXT_LENGTH)
    const reason = finding.reason.slice(0, MAX_EVENT_TEXT_LENGTH)
    if (this.#waiting.length < MAX_WAITING_EVENTS) {
      this.#queue(IoEvent.FOUND, { ...finding, path, reason })
    }
    const hole = this.#store.holes.at(finding.position)
    if (!finding.repaired && hole !== undefined) this.#queue(IoEvent.HOLE, hole)
  }

  #queue<Shape extends FrameShape>(event: Shape, values: FrameValues<Shape>): void {
    this.#waiting.push(() => this.#events.report(event, values))
    this.#sendWaiting()
  }

  #sendWaiting(): void {
    while (this.#waiting.length > 0 && this.#events.hasCapacity()) this.#waiting.shift()!()
  }
}
