/**
 * The core thread's work in each turn of its event loop. Sends and peer messages arrive as events.
 * Their effects are batched at the end of the turn: disk completions, frames from the broker
 * thread, entries to disk and peers, commits and their responses, one write per socket. Invariant:
 * entries go to disk and peers before responses are written.
 */

import { assert, DiskLevel, hasSpaceFor, type WriteKind } from '@ringledger/base'
import { ClaimRefusal, type MembershipChange, Role } from '@ringledger/consensus'
import type { RaftGroupView } from '@ringledger/engine/internal'
import type { Turn } from '@ringledger/network'
import type {
  BrokerPort,
  BrokerPortReceivers,
  ClientCommands,
  LogCommands,
} from '../shared/broker-port.ts'
import type { CountedGrant, PublishedTopic, RoleName } from '../shared/core-port-api.ts'
import type { AppendError } from '../shared/core-port-frames.ts'
import type { DispatchBackpressure } from '../shared/dispatch-backpressure.ts'
import type { GrantedSends } from '../shared/granted-sends.ts'
import type { SendHold } from '../sockets/send-hold.ts'
import type { CoreReplica } from './core-log.ts'
import type { LogAppender } from './log-appender.ts'
import type { LogBackpressure } from './log-backpressure.ts'
import type { SendResponses } from './send-responses.ts'
import type { SendTimes } from './send-times.ts'
import type { ThrottledSends } from './throttled-sends.ts'

/** The slot of state records. */
const NO_QUEUE = -1

/** Where clients' sends come from: sockets of this thread, or network workers. */
export interface CoreClients {
  /**
   * Appends the sends that wait, before the turn's entries go to disk and peers. Absent where
   * sends are appended as they come.
   */
  drain?(): void
  /** Ends the turn: writes its responses, and may schedule another turn. */
  flush(): void
}

export interface CoreAgentDependencies {
  replica: CoreReplica
  brokerPort: BrokerPort
  appender: LogAppender
  responses: SendResponses
  sendTimes: SendTimes
  throttled: Pick<ThrottledSends, 'release' | 'setOwner'>
  clients: CoreClients
  /** Undefined where sends need no signature. */
  grants: GrantedSends | undefined
  /** Undefined while network workers have the clients' sockets. */
  sockets: ClientCommands | undefined
  turn: Turn
  hold: SendHold
  backpressure: DispatchBackpressure
  logBackpressure: LogBackpressure
  /** The log rejected a message for a queue. */
  onRejected(reason: AppendError): void
  /**
   * Transfers leadership to the follower with this broker id, -1: to any. See `onTransferEnded`.
   */
  transfer(brokerId: number): void
  /** See `CorePort.askMembers`. */
  askMembers(question: number, change: MembershipChange | undefined): void
  /** Deletes whole segments below `position`, which the broker thread has applied. */
  trim(position: number): void
  /** Ends the log's turn: entries go to disk and peers, segments are deleted. */
  endLedgerTurn(): void
  /** Passes the IO thread's completions to the replica. */
  pollStorage(): void
  /** The broker thread is blocked on a full ring, or sends wait for the end of its nap. */
  wakeBroker(): void
}

export class CoreAgent implements LogCommands {
  readonly #dependencies: CoreAgentDependencies
  readonly #receivers: BrokerPortReceivers
  #commitAdvanced = false
  #inTurn = false
  #diskLevel: DiskLevel = DiskLevel.OK
  /** The latest term whose barrier the broker thread has applied. */
  #caughtUpTerm = -1

  constructor(dependencies: CoreAgentDependencies) {
    this.#dependencies = dependencies
    this.#receivers = { clients: dependencies.sockets, log: this }
    dependencies.turn.onEnd(() => this.endTurn())
  }

  /** Call it for every event: what the event causes is finished at the end of this turn. */
  touch(): void {
    if (this.#inTurn) return
    this.#inTurn = true
    this.#dependencies.appender.beginTurn()
    this.#dependencies.sendTimes.beginTurn()
    this.#dependencies.turn.schedule()
  }

  endTurn(): void {
    const { replica, brokerPort, appender, responses, sendTimes, clients } = this.#dependencies
    appender.beginTurn()
    this.#dependencies.pollStorage()
    this.drainBroker()
    this.#updateHolding()
    clients.drain?.()
    sendTimes.taken(appender.log.endPosition)
    this.#dependencies.endLedgerTurn()
    responses.complete(replica.committedPosition)
    sendTimes.responded(replica.committedPosition)
    this.#updateHolding()
    this.#dependencies.throttled.release(appender.serving && !replica.handingOver)
    brokerPort.flush(this.#commitAdvanced)
    this.#commitAdvanced = false
    this.#inTurn = false
    clients.flush()
  }

  drainBroker(): void {
    const { brokerPort } = this.#dependencies
    if (brokerPort.drain(this.#receivers) > 0 && brokerPort.brokerStarved())
      this.#dependencies.wakeBroker()
  }

  /** Decides which kinds of writes are rejected. */
  setDiskLevel(level: DiskLevel): void {
    this.#diskLevel = level
    this.#dependencies.appender.diskFull = !hasSpaceFor('message', level)
  }

  onCommit(): void {
    this.#commitAdvanced = true
  }

  onRole(
    role: Role,
    term: number,
    leaderId: string,
    barrierEnd: number,
    isUnplanned = false,
  ): void {
    const { appender, responses, sendTimes, brokerPort, hold } = this.#dependencies
    appender.serving = false
    hold.onRole()
    this.#updateHolding()
    if (role !== Role.leader) {
      responses.failAll('LEADERSHIP_LOST')
      sendTimes.forget()
    }
    brokerPort.role(roleName(role), term, leaderId, barrierEnd, isUnplanned)
    this.touch()
  }

  onAppend(
    sequence: number,
    queueSlot: number,
    bytes: Buffer,
    start: number,
    end: number,
    kind: WriteKind,
  ): void {
    const isAsOne = kind === 'copy'
    const rejection =
      this.#rejectionOf(queueSlot, kind) ??
      this.#appendAll(sequence, queueSlot, bytes, start, end, isAsOne)
    if (rejection === undefined) return
    if (queueSlot !== NO_QUEUE) this.#dependencies.onRejected(rejection)
    if (isAsOne) {
      this.#dependencies.brokerPort.appendFailed(sequence, rejection)
      return
    }
    let failed = sequence
    for (let at = start; at < end; at += bytes.readInt32BE(at)) {
      this.#dependencies.brokerPort.appendFailed(failed++, rejection)
    }
  }

  onTransfer(brokerId: number): void {
    this.#dependencies.transfer(brokerId)
  }

  onAskMembers(question: number, change: MembershipChange | undefined): void {
    this.#dependencies.askMembers(question, change)
  }

  /** The result of `onAskMembers`. */
  onMembers(question: number, rejection: string, view: RaftGroupView): void {
    this.#dependencies.brokerPort.members(question, rejection, view)
    this.touch()
  }

  onLeaderKnown(): void {
    this.#dependencies.hold.onLeaderKnown()
  }

  onTrim(position: number): void {
    this.#dependencies.trim(position)
  }

  onTopic(topic: PublishedTopic): void {
    this.#dependencies.appender.topics.put(topic)
    this.#dependencies.throttled.setOwner(topic.meter, 'topic', topic.topic)
  }

  onTopicRemoved(name: string): void {
    this.#dependencies.appender.topics.remove(name)
  }

  onGrant(grant: CountedGrant): void {
    this.#dependencies.grants?.put(grant)
    this.#dependencies.throttled.setOwner(grant.meter, 'user', grant.username)
  }

  onTransferEnded(done: boolean, reason: string): void {
    this.#dependencies.brokerPort.transferEnded(done, reason)
    this.touch()
  }

  onQueueOffset(queueSlot: number, nextOffset: number): void {
    assert(!this.#dependencies.appender.serving, 'queue offsets are set before a leader serves')
    this.#dependencies.appender.topics.setNextOffset(queueSlot, nextOffset)
  }

  onCaughtUp(term: number): void {
    this.#caughtUpTerm = term
  }

  onServing(term: number): void {
    const { replica, appender, hold } = this.#dependencies
    if (!replica.leading || replica.term !== term) return
    appender.serving = true
    hold.onServing()
  }

  #updateHolding(): void {
    const { appender, replica, hold, backpressure, wakeBroker } = this.#dependencies
    const awaitsDispatch = backpressure.update() && appender.serving
    if (awaitsDispatch) wakeBroker()
    const awaitsLog = this.#dependencies.logBackpressure.update() && appender.serving
    appender.holding = hold.holds || replica.handingOver || awaitsDispatch || awaitsLog
  }

  #rejectionOf(queueSlot: number, kind: WriteKind): AppendError | undefined {
    const { appender, replica } = this.#dependencies
    if (!replica.leading) return 'NOT_LEADER'
    // A record from an earlier term would overwrite what other leaders have committed since.
    if (this.#caughtUpTerm !== replica.term) return 'NOT_SERVING'
    if (queueSlot !== NO_QUEUE && !appender.serving) return 'NOT_SERVING'
    return hasSpaceFor(kind, this.#diskLevel) ? undefined : 'DISK_FULL'
  }

  #appendAll(
    sequence: number,
    queueSlot: number,
    bytes: Buffer,
    start: number,
    end: number,
    isAsOne: boolean,
  ): AppendError | undefined {
    const { appender, sendTimes } = this.#dependencies
    // The broker thread waited for a time that may have come within this turn.
    appender.beginTurn()
    const before = appender.pending.size
    const endPosition = appender.appendAll(sequence, queueSlot, bytes, start, end, isAsOne)
    sendTimes.skip(appender.pending.size - before)
    if (endPosition >= 0) return undefined
    if (endPosition === ClaimRefusal.TOO_LARGE) return 'TOO_LARGE'
    return endPosition === ClaimRefusal.HANDING_OVER ? 'NOT_SERVING' : 'BUSY'
  }
}

function roleName(role: Role): RoleName {
  if (role === Role.leader) return 'leader'
  return role === Role.follower ? 'follower' : 'candidate'
}
