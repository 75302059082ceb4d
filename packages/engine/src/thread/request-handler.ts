/**
 * The consensus thread's side of the rings to the application: appends entries, confirms reads and
 * responds to each request once. Invariants: a batch enters the log atomically; an append succeeds
 * only if it is committed in the term in which it entered the log; nothing here blocks, so without
 * capacity a request stays in the ring, as do those after it.
 */
import { assert } from '@ringledger/base'
import { ClaimRefusal, type Replica } from '@ringledger/consensus'
import type { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'
import {
  APPENDED_HEAD_BYTES,
  CONFIRMED_BYTES,
  MAX_TOKENS,
  OPEN_RESPONSE_BYTES,
  REJECTED_BYTES,
  REQUEST_HEAD_BYTES,
  Rejection,
  RequestFrame,
  ResponseFrame,
  requestHeadBytes,
} from '../shared/ledger-frames.ts'
import { FollowerReads, type FollowerReadsDependencies } from './follower-reads.ts'
import { PendingAppends } from './pending-appends.ts'
import { ReadRounds } from './read-rounds.ts'

export interface RequestHandlerDependencies {
  readonly requests: SpscRing
  readonly responses: SpscRing
  readonly bell: Doorbell
  readonly replica: Replica
  /** The leader's replica number; -1 while unknown. */
  leaderNumber(): number
  /** The end of the log that the application's readers see. */
  readonly committed: { readonly position: number; readonly index: number }
  /**
   * True: an append completes when local readers see the entry. False: when a majority has it in
   * memory.
   */
  readonly syncBeforeAck: boolean
  /** The access to the Raft group that `FollowerReads` needs. */
  readonly group: Pick<FollowerReadsDependencies, 'selfId' | 'leaderId' | 'canAsk' | 'send'>
}

/** Bounds a turn, so that a flood of appends does not delay messages to peers. */
const MAX_FRAMES_PER_TURN = 1_024

export class RequestHandler {
  diskFull = false
  witnessFull = false
  readonly #dependencies: RequestHandlerDependencies
  readonly #pending = new PendingAppends(MAX_TOKENS, OPEN_RESPONSE_BYTES / 8)
  readonly #reads: ReadRounds
  /** Reads that any replica accepts. Negative tokens are peers' requests. */
  readonly memberReads: FollowerReads
  /** The in-flight reads that any replica may serve. */
  readonly #anywhere = new Set<number>()
  #halted = false
  #freedCapacity = false
  #stalled = false

  constructor(dependencies: RequestHandlerDependencies) {
    this.#dependencies = dependencies
    this.#reads = new ReadRounds({
      replica: dependencies.replica,
      confirm: (token) => {
        if (token >= 0) this.#confirm(token)
        else this.memberReads.onConfirmed(token, dependencies.committed.position)
      },
      reject: (token) => {
        if (token < 0) this.memberReads.onConfirmed(token, -1)
        else if (this.#anywhere.has(token) && !this.#halted) this.memberReads.add(token)
        else this.#reject(token, this.#halted ? Rejection.HALTED : Rejection.NOT_LEADER)
      },
    })
    this.memberReads = new FollowerReads({
      ...dependencies.group,
      readHere: (token) => this.#reads.add(token),
      confirm: (token) => this.#confirm(token),
    })
  }

  /** Handles the application's requests. True if more can be handled immediately. */
  drain(): boolean {
    const { requests } = this.#dependencies
    this.#stalled = false
    const drained = requests.drain(this.#onRequest, MAX_FRAMES_PER_TURN)
    if (drained > 0 && requests.takeStarved()) this.#freedCapacity = true
    this.memberReads.start()
    this.#reads.start()
    return !this.#stalled && requests.pending
  }

  /** Responds to the completed requests; the last step before `flush`. */
  complete(): void {
    const { replica, committed, syncBeforeAck } = this.#dependencies
    const done = syncBeforeAck ? committed.position : replica.committedPosition
    while (this.#pending.oldestWithin(done)) this.#appended()
    this.#reads.complete(committed.position)
    this.memberReads.complete(committed.position)
  }

  /**
   * Publishes the turn's responses, and wakes the application if there are any or `wake` is set.
   */
  flush(wake: boolean): void {
    const responded = this.#dependencies.responses.publish()
    if (!responded && !this.#freedCapacity && !wake) return
    this.#freedCapacity = false
    this.#dependencies.bell.ring()
  }

  /** See `ReplicaHooks.onReadIndex`. */
  onReadIndex(id: number, position: number): void {
    this.#reads.onReadIndex(id, position)
  }

  /** The role or term changed: an entry that is not committed yet may or may not survive. */
  onRole(): void {
    this.#failBeyond(this.#dependencies.replica.committedPosition, Rejection.LEADERSHIP_LOST)
    if (!this.#dependencies.replica.leading) this.#reads.rejectAll()
  }

  onHalted(): void {
    this.#halted = true
    this.#failBeyond(-1, Rejection.HALTED_LATE)
    this.#reads.rejectAll()
    for (const token of this.memberReads.takeAll()) this.#reject(token, Rejection.HALTED)
  }

  readonly #onRequest = (type: number, offset: number, sizeBytes: number): boolean => {
    const { view } = this.#dependencies.requests
    const token = view.getInt32(offset, true)
    if (type === RequestFrame.CATCH_UP && !this.#halted) {
      this.#anywhere.add(token)
      this.memberReads.add(token)
      return true
    }
    if (type === RequestFrame.READ || type === RequestFrame.CATCH_UP) {
      if (this.#mayServe(token)) this.#reads.add(token)
      return true
    }
    if (!this.#mayServe(token)) return true
    if (this.diskFull || this.witnessFull) {
      this.#reject(token, Rejection.DISK_FULL)
      return true
    }
    if (type === RequestFrame.IF_LAST) {
      const expected = view.getFloat64(offset + REQUEST_HEAD_BYTES, true)
      if (this.#dependencies.replica.end.lastIndex !== expected) {
        this.#reject(token, Rejection.CONFLICT)
        return true
      }
    }
    const count = type === RequestFrame.BATCH ? view.getInt32(offset + 4, true) : 1
    const headBytes = requestHeadBytes(type)
    return this.#append(token, count, offset + headBytes, sizeBytes - headBytes)
  }

  #mayServe(token: number): boolean {
    if (this.#dependencies.replica.leading && !this.#halted) return true
    this.#reject(token, this.#halted ? Rejection.HALTED : Rejection.NOT_LEADER)
    return false
  }

  /**
   * Appends the entries; `offset` is the end of the request's header. Returns false, having added
   * none, if there is no capacity for all of them.
   */
  #append(token: number, count: number, offset: number, sizeBytes: number): boolean {
    const { requests, replica } = this.#dependencies
    const single = count === 1
    const start = replica.end
    let lengthAt = offset
    let bodyAt = single ? lengthAt : lengthAt + 4 * count
    for (let at = 0; at < count; at++, lengthAt += 4) {
      const bodyBytes = single ? sizeBytes : requests.view.getInt32(lengthAt, true)
      const target = replica.claim(bodyBytes)
      if (target < 0) {
        this.#pending.dropPositions()
        if (at > 0) replica.takeBack(start)
        return this.#onNoCapacity(token, target)
      }
      requests.bytes.copy(replica.bytes, target, bodyAt, bodyAt + bodyBytes)
      bodyAt += bodyBytes
      this.#pending.addPosition(replica.claimedPosition)
      replica.seal()
    }
    assert(bodyAt === offset + sizeBytes, 'a request is as long as its bodies')
    this.#pending.add(token, start.lastIndex + 1, replica.term, replica.endPosition)
    return true
  }

  #onNoCapacity(token: number, rejection: number): boolean {
    if (rejection === ClaimRefusal.BUSY) {
      this.#stalled = true
      return false
    }
    const tooLarge = rejection === ClaimRefusal.TOO_LARGE
    this.#reject(token, tooLarge ? Rejection.TOO_LARGE : Rejection.HANDING_OVER)
    return true
  }

  #failBeyond(position: number, rejection: Rejection): void {
    while (this.#pending.newestBeyond(position))
      this.#reject(this.#pending.removeNewest(), rejection)
  }

  #appended(): void {
    const pending = this.#pending
    const { count } = pending
    const offset = this.#claim(ResponseFrame.APPENDED, APPENDED_HEAD_BYTES + 8 * count)
    const { view } = this.#dependencies.responses
    view.setInt32(offset, pending.token, true)
    view.setInt32(offset + 4, count, true)
    view.setFloat64(offset + 8, pending.term, true)
    view.setFloat64(offset + 16, pending.firstIndex, true)
    for (let at = 0; at < count; at++) {
      view.setFloat64(offset + APPENDED_HEAD_BYTES + 8 * at, pending.position(at), true)
    }
    this.#dependencies.responses.commit()
    pending.removeOldest()
  }

  #confirm(token: number): void {
    const { responses, committed } = this.#dependencies
    this.#anywhere.delete(token)
    const offset = this.#claim(ResponseFrame.CONFIRMED, CONFIRMED_BYTES)
    responses.view.setInt32(offset, token, true)
    responses.view.setInt32(offset + 4, 0, true)
    responses.view.setFloat64(offset + 8, committed.index, true)
    responses.view.setFloat64(offset + 16, committed.position, true)
    responses.commit()
  }

  #reject(token: number, rejection: Rejection): void {
    this.#anywhere.delete(token)
    const offset = this.#claim(ResponseFrame.REJECTED, REJECTED_BYTES)
    const { view } = this.#dependencies.responses
    view.setInt32(offset, token, true)
    view.setInt32(offset + 4, rejection, true)
    view.setInt32(offset + 8, this.#dependencies.leaderNumber(), true)
    this.#dependencies.responses.commit()
  }

  #claim(type: number, sizeBytes: number): number {
    const offset = this.#dependencies.responses.claim(sizeBytes, type)
    assert(offset >= 0, 'the response ring has capacity for all requests in flight')
    return offset
  }
}
