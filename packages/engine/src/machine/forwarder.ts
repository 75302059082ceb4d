/**
 * Sends this replica's batches to the leader until it has applied them itself. Results come from
 * the local `apply`, so a leader only ever rejects. Invariants:
 * - A batch is sent again only when a check has shown that its earlier copies will not be applied.
 * - All copies of a batch have one sequence number.
 * - A failure denies `mayCommit` only if every copy was rejected.
 */
import { crc32 } from 'node:zlib'
import { AppendError } from '../importer/ledger-errors.ts'
import type { StateLink } from '../importer/state-owner.ts'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { Ledger } from '../shared/ledger.ts'
import { ForwardedAppends } from './forwarded-appends.ts'
import { type Batch, type Proposals, resultLost } from './proposals.ts'
import {
  type SessionHeader,
  type Sessions,
  sessionHeaderOf,
  withSessionHeader,
} from './sessions.ts'

export interface ForwarderDependencies<Result> {
  readonly selfId: string
  /** Random, so that it differs after a restart. */
  readonly sessionId: number
  readonly timeoutMs: number
  /** Without the session header. */
  readonly maxBodyBytes: number
  readonly ledger: Pick<Ledger, 'append'>
  readonly link: Pick<StateLink, 'tell'>
  readonly proposals: Pick<Proposals<Result>, 'remove' | 'reject'>
  readonly state: { readonly index: number; readonly sessions: Sessions }
  readonly progress: { readonly committedIndex: number }
  /** Resolves when the state has everything that the Raft group had committed at the call. */
  catchUp(signal: AbortSignal): Promise<unknown>
  nowMs(): number
}

interface Pending<Result> {
  readonly batch: Batch<Result>
  readonly deadlineMs: number
  unappliedIndex: number
  /** Those that were sent and not rejected. */
  copies: number
}

/**
 * Finds out whether the batches up to `sequence` are lost. A probe follows them to the leader,
 * which responds when each has an outcome. Those still pending after a `catchUp` are lost.
 */
interface Check {
  readonly id: number
  readonly sequence: number
  readonly ended: AbortController
  isCatchingUp: boolean
}

export const FORWARDER_TICK_MS = 50
/** Without progress for this long, a check begins. */
const QUIET_MS = 1_000
/** The leader's queues take this much from each of two followers. */
export const WINDOW_BYTES: number = 4 * 1024 ** 2
const MAX_BACKOFF_MS = 2_000
const GAP = 'an earlier proposal has not reached its log'

export class Forwarder<Result> {
  readonly #dependencies: ForwarderDependencies<Result>
  readonly #appends: ForwardedAppends
  /** By sequence number, in order. */
  readonly #pending = new Map<number, Pending<Result>>()
  #leaderId: string | undefined
  #lastSequence = 0
  /** The pending batches up to here are in flight. */
  #sentSequence = 0
  #flightBytes = 0
  /** A batch in flight may be lost. Later ones would be skipped, so they wait for the check. */
  #isInDoubt = false
  #check: Check | undefined
  #lastCheckId = 0
  #quietUntilMs = 0
  /** Above 0 from a loss until the next result. Only one batch is in flight then. */
  #backoffMs = 0
  #resumeMs = 0
  #rejection: string | undefined
  #seenCommittedIndex = -1

  constructor(dependencies: ForwarderDependencies<Result>) {
    this.#dependencies = dependencies
    this.#appends = new ForwardedAppends(dependencies.ledger)
  }

  deliver(batch: Batch<Result>): void {
    const { maxBodyBytes, proposals, state, nowMs, timeoutMs } = this.#dependencies
    if (batch.body.length > maxBodyBytes) {
      const text = `a command of ${batch.body.length} bytes is above the limit of ${maxBodyBytes}`
      proposals.reject(batch, new AppendError('TOO_LARGE', text, false))
      return
    }
    const pending = {
      batch,
      deadlineMs: nowMs() + timeoutMs,
      unappliedIndex: state.index,
      copies: 0,
    }
    this.#pending.set(++this.#lastSequence, pending)
    this.#sendMore()
  }

  /** Call it for every new term too. */
  onLeader(leaderId: string | undefined): void {
    this.#leaderId = leaderId
    this.#rejection = undefined
    this.#backoffMs = 0
    this.#resumeMs = 0
    this.#endCheck()
    this.#isInDoubt = true
    if (this.#hasCopies) this.#probe()
    else this.#rewind()
  }

  /** Call it every `FORWARDER_TICK_MS`. */
  tick(): void {
    const { state, progress, nowMs, proposals, timeoutMs } = this.#dependencies
    // The batches may be among the entries that a lagging replica has yet to apply.
    const isCurrent = state.index >= this.#seenCommittedIndex
    if (isCurrent) this.#seenCommittedIndex = progress.committedIndex
    for (const [sequence, { batch, deadlineMs, copies }] of this.#pending) {
      // An aborted batch that is in flight still occupies the link, and so the window.
      const isUnwanted =
        sequence > this.#sentSequence && batch.proposals.every(({ signal }) => signal?.aborted)
      if (nowMs() < deadlineMs && !isUnwanted) continue
      const cause = this.#leaderId === undefined ? 'no leader is known' : this.#rejection
      const why = isCurrent ? (cause ?? 'it is not committed') : 'this replica is behind its log'
      const text = `the proposal has no result after ${timeoutMs} ms: ${why}`
      this.#forget(sequence)
      proposals.reject(batch, new AppendError('TIMEOUT', text, copies > 0))
    }
    if (this.#isInDoubt && !this.#hasCopies) this.#rewind()
    else if (this.#flightBytes > 0 && nowMs() >= this.#quietUntilMs) this.#probe()
    this.#sendMore()
  }

  /** The state has passed a batch of some session. `results` is undefined if it was skipped. */
  onEntry({ sessionId, sequence }: SessionHeader, results: unknown[] | undefined): void {
    if (sessionId !== this.#dependencies.sessionId || !this.#pending.has(sequence)) return
    if (results === undefined) this.#doubt(sequence)
    else this.#resolve(sequence, results)
    this.#sendMore()
  }

  /** The state has skipped entries, among which the batches may be. */
  onRestored(): void {
    const { sessionId, state, proposals } = this.#dependencies
    for (const [sequence, { batch, unappliedIndex, copies }] of this.#pending) {
      const outcome = state.sessions.outcomeOf({ sessionId, sequence, unappliedIndex })
      if (outcome === 'unapplied' || copies === 0) continue
      const results = state.sessions.resultsOf(sessionId, sequence)
      if (results !== undefined) this.#resolve(sequence, results)
      else proposals.reject(batch, outcome === 'applied' ? resultLost() : sessionExpired())
      this.#forget(sequence)
    }
  }

  onMessage(message: ForeignMessage, bytes: Uint8Array): void {
    const { link, sessionId: ownId } = this.#dependencies
    const { from, type } = message
    const fields: Record<string, unknown> = { ...message }
    const { sessionId, sequence, checksum, reason, mayCommit, isBehindGap, checkId = 0 } = fields
    if (type === 'memberMachineProbe') {
      const respond = (): void => link.tell(from, { type: 'memberMachineProbeReply', checkId })
      void this.#appends.settled(from).then(respond)
    } else if (type === 'memberMachineProbeReply' && from === this.#leaderId) {
      this.#onSettled(checkId)
    } else if (type === 'memberMachinePropose' && checksum === crc32(bytes)) {
      const header = headerIfValid(bytes)
      if (header === undefined) return
      this.#appends.append(from, header, bytes, (why, mayCommit) => {
        const rejection = { reason: why ?? GAP, mayCommit, isBehindGap: why === undefined }
        link.tell(from, { type: 'memberMachineReject', sessionId, sequence, ...rejection })
      })
    } else if (type === 'memberMachineReject' && sessionId === ownId) {
      const why = isBehindGap === true ? undefined : `${from}: ${reason}`
      this.#onRejected(sequence as number, why, mayCommit !== false)
    }
  }

  /** The proposals have failed. */
  stop(): void {
    this.#pending.clear()
    this.#flightBytes = 0
    this.#endCheck()
  }

  /** The lowest sequence number that is pending. */
  get #floor(): number {
    return this.#pending.keys().next().value ?? this.#lastSequence + 1
  }

  get #hasCopies(): boolean {
    for (const { copies } of this.#pending.values()) if (copies > 0) return true
    return false
  }

  /** Behind a batch that was given up unsent, the next one waits until it is the oldest. */
  #sendMore(): void {
    if (this.#isInDoubt || this.#sentSequence === this.#lastSequence) return
    const { selfId, nowMs } = this.#dependencies
    if (nowMs() < this.#resumeMs || this.#leaderId === undefined) return
    const linkBytes = this.#leaderId === selfId ? Number.POSITIVE_INFINITY : WINDOW_BYTES
    const windowBytes = this.#backoffMs > 0 ? 0 : linkBytes
    const floor = this.#floor
    for (let sequence = Math.max(floor, this.#sentSequence + 1); !this.#isInDoubt; sequence++) {
      const pending = this.#pending.get(sequence)
      if (pending === undefined) return
      if (this.#flightBytes === 0) this.#quietUntilMs = nowMs() + QUIET_MS
      else if (this.#flightBytes + pending.batch.sizeBytes > windowBytes) return
      this.#send(sequence, floor, pending)
    }
  }

  #send(sequence: number, floor: number, pending: Pending<Result>): void {
    const leaderId = this.#leaderId as string
    const { selfId, sessionId, state, link } = this.#dependencies
    const unappliedIndex = state.index
    const header = { sessionId, sequence, floor, unappliedIndex }
    const body = withSessionHeader(header, pending.batch.body)
    pending.unappliedIndex = unappliedIndex
    pending.copies += 1
    this.#sentSequence = sequence
    this.#flightBytes += pending.batch.sizeBytes
    if (leaderId === selfId) {
      this.#appends.append(selfId, header, body, (reason, mayCommit) =>
        this.#onRejected(sequence, reason, mayCommit),
      )
    } else {
      const checksum = crc32(body)
      link.tell(leaderId, { type: 'memberMachinePropose', sessionId, sequence, checksum }, body)
    }
  }

  #onRejected(sequence: number, reason: string | undefined, mayCommit: boolean): void {
    const pending = this.#pending.get(sequence)
    if (pending === undefined) return
    if (!mayCommit) pending.copies -= 1
    this.#rejection = reason ?? this.#rejection
    this.#doubt(sequence)
  }

  #doubt(sequence: number): void {
    if (this.#isInDoubt || sequence > this.#sentSequence) return
    this.#isInDoubt = true
    this.#backOff()
    this.#endCheck()
    if (this.#hasCopies) this.#probe()
  }

  #backOff(): void {
    this.#resumeMs = this.#dependencies.nowMs() + this.#backoffMs
    this.#backoffMs = Math.min(2 * this.#backoffMs || FORWARDER_TICK_MS, MAX_BACKOFF_MS)
  }

  /** Begins a check, or repeats its probe, which may be lost too. */
  #probe(): void {
    const { selfId, link, nowMs } = this.#dependencies
    const leaderId = this.#leaderId
    this.#quietUntilMs = nowMs() + QUIET_MS
    if (leaderId === undefined || this.#check?.isCatchingUp) return
    const { id } = this.#check ?? this.#newCheck()
    if (leaderId === selfId) void this.#appends.settled(selfId).then(() => this.#onSettled(id))
    else link.tell(leaderId, { type: 'memberMachineProbe', checkId: id })
  }

  #newCheck(): Check {
    const [id, sequence] = [++this.#lastCheckId, this.#sentSequence]
    this.#check = { id, sequence, ended: new AbortController(), isCatchingUp: false }
    return this.#check
  }

  #endCheck(): void {
    this.#check?.ended.abort()
    this.#check = undefined
  }

  #onSettled(checkId: unknown): void {
    const check = this.#check
    if (check === undefined || check.id !== checkId || check.isCatchingUp) return
    check.isCatchingUp = true
    const onCaughtUp = (): void => {
      if (this.#check !== check) return
      this.#check = undefined
      const isLost = this.#floor <= check.sequence
      if (isLost && check.sequence < this.#sentSequence) this.#doubt(check.sequence)
      else if (isLost || this.#isInDoubt) {
        if (!this.#isInDoubt) this.#backOff()
        this.#rewind()
      }
    }
    const onFailed = (): void => {
      if (this.#check === check) this.#check = undefined
    }
    this.#dependencies.catchUp(check.ended.signal).then(onCaughtUp, onFailed)
  }

  /** Nothing is in flight any more. */
  #rewind(): void {
    this.#endCheck()
    this.#isInDoubt = false
    this.#sentSequence = 0
    this.#flightBytes = 0
    this.#sendMore()
  }

  #resolve(sequence: number, results: readonly unknown[]): void {
    const { proposals, nowMs } = this.#dependencies
    const { batch } = this.#pending.get(sequence) as Pending<Result>
    for (const [at, { resolve }] of batch.proposals.entries()) resolve(results[at] as Result)
    this.#forget(sequence)
    proposals.remove(batch)
    this.#quietUntilMs = nowMs() + QUIET_MS
    this.#backoffMs = 0
    this.#rejection = undefined
  }

  #forget(sequence: number): void {
    const sizeBytes = this.#pending.get(sequence)?.batch.sizeBytes ?? 0
    this.#pending.delete(sequence)
    if (sequence <= this.#sentSequence) this.#flightBytes -= sizeBytes
  }
}

function headerIfValid(body: Uint8Array): SessionHeader | undefined {
  try {
    return sessionHeaderOf(body)
  } catch {
    return undefined
  }
}

function sessionExpired(): AppendError {
  const text = 'the command may have been applied: this replica was away until its session expired'
  return new AppendError('TIMEOUT', text, true)
}
