/**
 * The requests of one relayed client that have no response yet, across all brokers that it is moved
 * to. It has no socket and no timer. Invariants: every broker gets them in the client's order; none
 * is repeated against its rule or after its client's timeout; each gets at most one response.
 */

import type { RequestInit } from '@ringledger/network'
import {
  ABANDONED_REQUEST_MS,
  FORGOTTEN_REQUEST_MS,
  LATE_POLL_MS,
  OUTAGE_MS,
} from '@ringledger/network'
import {
  encodeCommand,
  isOneway,
  LONG_POLL_CODES,
  ONEWAY_FLAG,
  REPEATED_FLAG,
  type RelayAction,
  type RemotingCommand,
  RequestCode,
  relayActionOf,
} from '@ringledger/protocol'
import { Urgency } from './dial-queue.ts'
import type { Frame } from './frame-intake.ts'
import { commitsOffset, failureOf, isSuspended, patienceMsOf } from './relay-rules.ts'

/** Walking the long polls of all clients more often would keep an idle relay busy. */
const SWEEP_MS = 500
/** Clients count upwards from 0, and the broker's fast path takes no negative opaque. */
const MAX_OPAQUE = 2 ** 31 - 1
const OWN_OPAQUES = 2 ** 24

export interface RelayCounts {
  requests: number
  repeated: number
  failed: number
}

export interface PendingOptions {
  readonly clientTimeoutMs: number
  readonly counts: RelayCounts
}

export interface PendingEvents {
  /** The relay's own response. */
  respond(request: RemotingCommand, response: RequestInit): void
  release(chargedBytes: number): void
}

interface Pending {
  command: RemotingCommand
  bytes: Buffer
  readonly chargedBytes: number
  readonly arrivedMs: number
  readonly action: RelayAction
  readonly sequence: number
  /** Undefined until a broker has got it. */
  sentMs: number | undefined
  /** The relay has responded, so the broker's response is dropped. */
  isEnded: boolean
  isCompact: boolean
  /** Of a commit: a later pull has committed the offset of its queue. */
  isStale: boolean
}

export class PendingRequests {
  readonly #options: PendingOptions
  readonly #events: PendingEvents
  /** By the opaque that the broker sees, in the client's order. */
  readonly #inFlight = new Map<number, Pending>()
  #waiting: Pending[] = []
  /** For each state, the latest request about it that has its response. */
  readonly #settled = new Map<RelayAction, number>()
  /** By queue, the commits that the current broker has got and has not responded to. */
  readonly #commits = new Map<string, Set<Pending>>()
  #sequence = 0
  #ownOpaques = 0
  #sweptMs = 0

  constructor(options: PendingOptions, events: PendingEvents) {
    this.#options = options
    this.#events = events
  }

  get waitingCount(): number {
    return this.#waiting.length
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#inFlight.size === 0
  }

  /** Whether the broker owes a response other than that of a long poll. */
  isBusy(nowMs: number, countsPops: boolean): boolean {
    for (const { command, action, sentMs = 0 } of this.#inFlight.values()) {
      const isPoll = LONG_POLL_CODES.has(command.code)
      if (isPoll && countsPops && action === 'end') return true
      if (!isPoll && !getsNoResponse(command) && sentMs > nowMs - ABANDONED_REQUEST_MS) return true
    }
    return false
  }

  /** How soon the waiting requests need a broker. */
  urgency(nowMs: number): Urgency {
    let urgency: Urgency = Urgency.IDLE
    for (const { command, arrivedMs } of this.#waiting) {
      if (!LONG_POLL_CODES.has(command.code)) return Urgency.REQUEST
      // The requests are in the order of their arrival.
      urgency = nowMs - arrivedMs < OUTAGE_MS ? Urgency.YOUNG_POLL : Urgency.OLD_POLL
    }
    return urgency
  }

  add({ command, bytes, chargedBytes, arrivedMs }: Frame): void {
    this.#options.counts.requests++
    this.#waiting.push({
      command,
      bytes,
      chargedBytes,
      arrivedMs,
      action: relayActionOf(command.code),
      sequence: ++this.#sequence,
      sentMs: undefined,
      isEnded: false,
      isCompact: false,
      isStale: false,
    })
  }

  /** An opaque that no request in flight has. */
  ownOpaque(): number {
    for (;;) {
      const opaque = MAX_OPAQUE - (this.#ownOpaques++ % OWN_OPAQUES)
      if (!this.#inFlight.has(opaque)) return opaque
    }
  }

  /** Passes the frames of all waiting requests to `write`. `isTaken` names the caller's opaques. */
  send(nowMs: number, write: (bytes: Buffer) => void, isTaken: (opaque: number) => boolean): void {
    for (const pending of this.#waiting.splice(0)) {
      const { command } = pending
      // Its offset may be old by now, and the signature forbids taking it out.
      const mark = pending.sentMs !== undefined && commitsOffset(command) ? REPEATED_FLAG : 0
      if (pending.sentMs !== undefined) {
        if (this.#isOverdue(pending, nowMs)) {
          this.#fail(pending)
          continue
        }
        this.#options.counts.repeated++
      }
      pending.sentMs = nowMs
      // A one-way request goes as an ordinary one, because only a response shows that it is done.
      const { opaque: own, flag } = command
      const isChanged = isOneway(command) || this.#inFlight.has(own) || isTaken(own)
      const opaque = isChanged ? this.ownOpaque() : own
      if (isOneway(command) && getsNoResponse(command)) this.#events.release(pending.chargedBytes)
      else this.#inFlight.set(opaque, pending)
      if (pending.action === 'sets offsets') this.#noteCommit(pending)
      write(
        isChanged || mark !== 0
          ? encodeCommand({ ...command, opaque, flag: (flag & ~ONEWAY_FLAG) | mark })
          : pending.bytes,
      )
    }
  }

  /** The request that a broker's response completes. `forgotten`: the client may still await it. */
  complete(opaque: number): RemotingCommand | 'forgotten' | undefined {
    const pending = this.#inFlight.get(opaque)
    if (pending === undefined) return opaque > MAX_OPAQUE - OWN_OPAQUES ? undefined : 'forgotten'
    this.#forget(opaque, pending)
    const { action, sequence, command } = pending
    if (this.#commits.size > 0 && commitsOffset(command)) {
      for (const commit of this.#commits.get(queueOf(command)) ?? []) {
        commit.isStale ||= commit.sequence < sequence
      }
    }
    if (action.startsWith('sets') && !this.#isOvertaken(pending))
      this.#settled.set(action, sequence)
    return pending.isEnded ? undefined : pending.command
  }

  /** No response will come from the current broker. */
  onBrokerLost(): void {
    const lost = [...this.#inFlight.values()]
    this.#inFlight.clear()
    this.#commits.clear()
    const repeated = lost.filter((pending) => {
      const isRepeated = pending.action !== 'end' && pending.action !== 'fail'
      const isKept = isRepeated && !this.#isOvertaken(pending) && !pending.isEnded
      if (!isKept) this.#fail(pending)
      return isKept
    })
    this.#waiting = [...repeated, ...this.#waiting]
  }

  /** Call it regularly. `keepsNew`: a request that no broker has got may wait without a limit. */
  expire(nowMs: number, keepsNew: boolean): void {
    if (this.#waiting.length > 0) {
      this.#waiting = this.#waiting.filter((pending) => {
        const isHeld = keepsNew && pending.sentMs === undefined
        const isOver = !isHeld && this.#isOverdue(pending, nowMs)
        if (isOver) this.#fail(pending)
        else compact(pending)
        return !isOver
      })
    }
    if (nowMs - this.#sweptMs < SWEEP_MS) return
    this.#sweptMs = nowMs
    for (const [opaque, pending] of this.#inFlight) {
      const { sentMs = 0, arrivedMs, command } = pending
      if (nowMs - sentMs >= FORGOTTEN_REQUEST_MS) {
        this.#forget(opaque, pending)
        continue
      }
      compact(pending)
      // The broker counts a long poll's time from its repetition, and the client from its start.
      const isLate = sentMs - arrivedMs > LATE_POLL_MS && isSuspended(command)
      if (isLate && this.#isOverdue(pending, nowMs)) this.#end(pending)
    }
  }

  #noteCommit(commit: Pending): void {
    const queue = queueOf(commit.command)
    this.#commits.set(queue, (this.#commits.get(queue) ?? new Set<Pending>()).add(commit))
  }

  #forget(opaque: number, pending: Pending): void {
    this.#inFlight.delete(opaque)
    this.#events.release(pending.chargedBytes)
    if (pending.action !== 'sets offsets') return
    const queue = queueOf(pending.command)
    const commits = this.#commits.get(queue)
    if (commits?.delete(pending) && commits.size === 0) this.#commits.delete(queue)
  }

  #isOverdue({ command, arrivedMs }: Pending, nowMs: number): boolean {
    return nowMs - arrivedMs >= patienceMsOf(command, this.#options.clientTimeoutMs)
  }

  #fail(pending: Pending): void {
    if (!LONG_POLL_CODES.has(pending.command.code)) this.#options.counts.failed++
    this.#end(pending)
    this.#events.release(pending.chargedBytes)
  }

  #end(pending: Pending): void {
    if (pending.isEnded) return
    pending.isEnded = true
    const response = failureOf(pending.command, pending.sentMs !== undefined)
    if (response !== undefined) this.#events.respond(pending.command, response)
  }

  /** Whether a later request about the same state has its response. */
  #isOvertaken({ action, sequence, isStale }: Pending): boolean {
    return isStale || (this.#settled.get(action) ?? -1) > sequence
  }
}

/** A request that stays would keep the whole buffer of its socket read alive. */
function compact(pending: Pending): void {
  if (pending.isCompact) return
  pending.isCompact = true
  if (pending.bytes.length === pending.bytes.buffer.byteLength) return
  const bytes = Buffer.allocUnsafeSlow(pending.bytes.length)
  pending.bytes.copy(bytes)
  pending.bytes = bytes
  pending.command = {
    ...pending.command,
    body: bytes.subarray(bytes.length - pending.command.body.length),
  }
}

function queueOf({ ext }: RemotingCommand): string {
  return `${ext.consumerGroup} ${ext.topic} ${ext.queueId}`
}

/** Apache's broker does not respond to the end of a transaction whose outcome is unknown. */
function getsNoResponse({ code, ext }: RemotingCommand): boolean {
  return code === RequestCode.END_TRANSACTION && ext.commitOrRollback === '0'
}
