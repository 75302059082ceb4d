/**
 * Transactions on the leader: END_TRANSACTION (37) completes one, and those that stay open are
 * checked back. All state belongs to one leader term; the next leader rebuilds it from the log.
 * Invariant: no transaction is completed before all earlier outcomes are known.
 */

import { assert } from '@ringledger/base'
import {
  extBool,
  extInt,
  extLong,
  HeaderScanner,
  type MessageCopy,
  MessageSysFlag,
  type MessageView,
  PropertyName,
  RequestCode,
  ResponseCode,
  requireExt,
  SystemTopic,
  type UncheckedTransactions,
} from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import { afterReads } from '../../common/context/after-reads.ts'
import { authorize, type RequestOrigin, topicNeed } from '../../common/context/authorize.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { failureResponse } from '../../common/context/failures.ts'
import {
  type BrokerRequest,
  RequestError,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { unitOf } from '../../common/context/store-view.ts'
import { TermOwner, type TermScope } from '../../common/context/term.ts'
import { hasId } from '../../common/messages/message-id.ts'
import { firstStoredMs, isMoved } from '../../common/messages/moved-messages.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { realQueueOf } from '../../common/messages/real-queue.ts'
import { StatName } from '../../common/stats/stats.ts'
import type { AnyHandler, ProducingContext } from '../context.ts'
import { discardAbandoned, listAbandoned, resumeCheck } from './abandoned.ts'
import { abandonTransactions } from './abandonment-request.ts'
import { CheckBack } from './check-back.ts'
import { TransactionCompletions } from './completions.ts'
import { currentHalf, survivingHalf } from './current-half.ts'
import { deletedTopic, ownImmunityMs, readHalf, toCommitted } from './half-message.ts'
import { OutcomeLog } from './outcome-log.ts'

const COMMIT = MessageSysFlag.TRANSACTION_COMMIT_TYPE
const ROLLBACK = MessageSysFlag.TRANSACTION_ROLLBACK_TYPE
/** Requests that wait for the outcomes, for their half messages, or for earlier writes. */
const MAX_WAITING = 65_536
const RESUMED_PER_DUTY = 512
const IPV6_HOST_BYTES = 20
const ONE_WAY_FLAG = 2
const END_FIELDS = [
  'commitOrRollback',
  'producerGroup',
  'tranStateTableOffset',
  'commitLogOffset',
  'fromTransactionCheck',
  'msgId',
] as const

export interface LeaderState {
  readonly outcomes: OutcomeLog
  readonly completions: TransactionCompletions
  readonly checkBack: CheckBack
  readonly waiting: EndRequest[]
  /** The last half messages that were moved, and where their copies end in the log. */
  moved: { readonly lastOffset: number; readonly endPosition: number }
}

/**
 * The Go client reads the physical offset from the digits that it has in an IPv4 offset message id.
 * On IPv6 they are part of the address, so queue offset and unique key identify the message.
 */
interface Fallback {
  readonly uniqueKey: string | undefined
  /** The end of the log when the request arrived. The half message is before it. */
  readonly endPosition: number
}

export interface EndRequest {
  readonly origin: RequestOrigin
  readonly producerGroup: string
  readonly halfOffset: number
  readonly physicalOffset: number
  /** Offsets alone could fit a transaction of another broker group. Absent: not compared. */
  readonly uniqueKey?: string
  /** After a restore, the offsets of a lost half message could fit a new one. */
  readonly messageId?: string | undefined
  /** The message's id, by which its copy is found if the half message is gone. */
  readonly key?: string | undefined
  readonly fallback?: Fallback | undefined
  readonly isCommit: boolean
  /** The request is the producer's reply to a check-back. */
  readonly fromCheck: boolean
}

export class Transactions extends TermOwner<LeaderState> implements BrokerService {
  readonly runsOn = 'leader'
  readonly checksGrants = true
  readonly handlers: ReadonlyMap<number, AnyHandler>
  readonly #context: ProducingContext
  readonly #header = new HeaderScanner(RequestCode.END_TRANSACTION, END_FIELDS)
  #resumedPosition = 0
  #resumptions = 0

  constructor(context: ProducingContext) {
    super()
    this.#context = context
    const onResumed = (): void => {
      this.#resumedPosition = context.store.appendedPosition
    }
    const resume = (request: BrokerRequest): Response | undefined => {
      this.#resumptions += 1
      return resumeCheck(request, context, onResumed)
    }
    this.handlers = new Map<number, AnyHandler>([
      [RequestCode.END_TRANSACTION, (request: BrokerRequest) => this.#onEnd(request)],
      [RequestCode.RESUME_CHECK_HALF_MESSAGE, resume],
      [RequestCode.ABANDON_TRANSACTIONS, this.#abandon.bind(this)],
      [RequestCode.GET_ABANDONED_TRANSACTIONS, listAbandoned],
      [RequestCode.DISCARD_ABANDONED_TRANSACTIONS, discardAbandoned],
    ])
  }

  protected begin(scope: TermScope): LeaderState {
    this.#resumedPosition = 0
    const outcomes = new OutcomeLog(this.#context)
    // The last leader may not have saved its progress.
    if (outcomes.ownFrom > 0) outcomes.saveLater(this.#context.settings.transactionCheckInterval)
    const completions = new TransactionCompletions(this.#context, outcomes, scope)
    const checkBack = new CheckBack(this.#context, outcomes, completions)
    return {
      outcomes,
      completions,
      checkBack,
      waiting: [],
      moved: { lastOffset: -1, endPosition: 0 },
    }
  }

  protected override end({ completions, waiting }: LeaderState): void {
    completions.close()
    for (const end of waiting) this.endTransaction(end)
  }

  duty(nowMs: number): boolean {
    const { outcomes, completions, checkBack, waiting } = this.state
    let hasWorked = outcomes.duty(nowMs)
    if (!outcomes.isRead) return hasWorked
    if (waiting.length > 0 && this.#resume(waiting)) hasWorked = true
    if (completions.duty(nowMs)) hasWorked = true
    if (this.#context.settings.pauseConsumption) return hasWorked
    return checkBack.duty(nowMs) || hasWorked
  }

  get nextMs(): number {
    const { outcomes, completions, checkBack } = this.state
    if (!outcomes.isRead) return outcomes.nextMs
    const nextMs = Math.min(outcomes.nextMs, completions.nextMs)
    return this.#context.settings.pauseConsumption ? nextMs : Math.min(nextMs, checkBack.nextMs)
  }

  checkInvariants(): void {
    const { role, store } = this.#context
    assert((this.leading !== undefined) === role.serving, 'only the leader tracks transactions')
    if (this.leading === undefined) return
    const { outcomes, completions, waiting } = this.leading
    outcomes.table.checkInvariants()
    completions.checkInvariants()
    const end = store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    assert(outcomes.table.floor <= end, 'only stored transactions have ended')
    assert(waiting.length <= MAX_WAITING, 'waiting outcomes are bounded')
  }

  get openCount(): number | undefined {
    const end = this.#context.store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    return this.leading?.outcomes.table.countOpen(end)
  }

  get unchecked(): readonly UncheckedTransactions[] {
    const hasOpen = (this.openCount ?? 0) > 0
    return hasOpen ? this.state.checkBack.unchecked.reported : []
  }

  /** The end of the log when this leader last resumed or committed an abandoned transaction. */
  get resolvedPosition(): number {
    return Math.max(this.#resumedPosition, this.leading?.completions.lateCommitPosition ?? 0)
  }

  /** Grows as soon as an abandoned transaction may be resumed or committed. */
  get resolutions(): number {
    return this.#resumptions + (this.leading?.completions.lateCommits ?? 0)
  }

  isOpen(halfOffset: number): boolean | undefined {
    const outcomes = this.leading?.outcomes
    return outcomes?.isRead ? !outcomes.table.hasEnded(halfOffset) : undefined
  }

  get isChecking(): boolean {
    return this.leading?.checkBack.isChecking ?? false
  }

  /** Brings the next round of check-backs forward. */
  skipTime(durationMs: number): void {
    this.leading?.checkBack.skipTime(durationMs)
  }

  /** Ends an open transaction without its producer, as a rollback does. */
  discard(halfOffset: number): void {
    this.leading?.completions.endLost(halfOffset)
  }

  /** Restarts if an administrator deletes the half topic or the op topic. */
  onRecord(record: StateRecord): void {
    if (this.leading === undefined || record.kind !== 'deleteTopic') return
    const isOurs =
      record.topic === SystemTopic.TRANS_HALF || record.topic === SystemTopic.TRANS_OP_HALF
    if (isOurs) this.start()
  }

  /** Nearly every transaction is committed by a request of the same form. */
  takeFrame(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const header = this.#header
    if (!header.scan(frame, start, end) || (header.flag & ~ONE_WAY_FLAG) !== 0) return false
    const halfOffset = header.number('tranStateTableOffset')
    const physicalOffset = header.number('commitLogOffset')
    const producerGroup = header.text('producerGroup')
    const fromCheck = header.text('fromTransactionCheck') ?? 'false'
    if (header.number('commitOrRollback') !== COMMIT || fromCheck !== 'false') return false
    if (halfOffset < 0 || physicalOffset < 0 || !producerGroup) return false
    const { access, clock, requestTimes } = this.#context
    const code = RequestCode.END_TRANSACTION
    const caller = access?.grants.admit(connectionId, code, frame, start, end)
    if (access !== undefined && caller === undefined) return false
    const { opaque, flag } = header
    const ticket = {
      connectionId,
      opaque,
      oneWay: flag !== 0,
      code,
      receivedMs: clock.monotonicMs(),
    }
    const origin = { code, ticket, caller }
    requestTimes.handling(ticket)
    this.endTransaction({
      origin,
      producerGroup,
      halfOffset,
      physicalOffset,
      messageId: this.#context.offsets.stale.isRecent ? header.text('msgId') : undefined,
      key:
        halfOffset < (this.leading?.outcomes.table.floor ?? 0) ? header.text('msgId') : undefined,
      fallback: this.#isIpv6 ? this.#fallbackTo(header.text('msgId')) : undefined,
      isCommit: true,
      fromCheck: false,
    })
    requestTimes.handled()
    return true
  }

  #onEnd({ code, ext, ticket, caller }: BrokerRequest): Response | undefined {
    const outcome = extInt(ext, 'commitOrRollback')
    const end: EndRequest = {
      origin: { code, ticket, caller },
      producerGroup: requireExt(ext, 'producerGroup'),
      halfOffset: extLong(ext, 'tranStateTableOffset'),
      physicalOffset: extLong(ext, 'commitLogOffset'),
      messageId: this.#context.offsets.stale.isRecent ? ext.msgId : undefined,
      key: ext.msgId,
      fallback: this.#isIpv6 ? this.#fallbackTo(ext.msgId) : undefined,
      isCommit: outcome === COMMIT,
      fromCheck: extBool(ext, 'fromTransactionCheck', false),
    }
    // The outcome is still unknown, and will be checked back.
    if (outcome !== COMMIT && outcome !== ROLLBACK) return SUCCESS
    this.endTransaction(end)
    return undefined
  }

  *#abandon(request: BrokerRequest): Steps<Response> {
    return yield* abandonTransactions(request, this.#context, this.leading)
  }

  get #isIpv6(): boolean {
    return this.#context.storeHost.length === IPV6_HOST_BYTES
  }

  #fallbackTo(uniqueKey: string | undefined): Fallback {
    return { uniqueKey, endPosition: this.#context.store.appendedPosition }
  }

  #halfOf(end: EndRequest, { outcomes }: LeaderState): MessageView | undefined {
    const named = this.#namedHalf(end)
    if (named?.queueOffset === end.halfOffset) return currentHalf(this.#context, outcomes, named)
    const key = end.uniqueKey ?? end.key
    return named ?? (key ? survivingHalf(this.#context, outcomes, end.halfOffset, key) : undefined)
  }

  #namedHalf({ physicalOffset, halfOffset, fallback }: EndRequest): MessageView | undefined {
    const { queues } = this.#context.store
    const unit = fallback?.uniqueKey && unitOf(queues.find(SystemTopic.TRANS_HALF, 0), halfOffset)
    if (!unit || unit.physicalOffset === physicalOffset)
      return readHalf(this.#context, physicalOffset)
    const half = readHalf(this.#context, unit.physicalOffset)
    return half?.properties.get(PropertyName.UNIQ_KEY) === fallback.uniqueKey ? half : undefined
  }

  /** Authorizes the topic of the half message. The result goes to the ticket. */
  endTransaction(end: EndRequest): void {
    const { ticket } = end.origin
    const read = (): MessageView | undefined => {
      if (this.leading === undefined || this.#mustWait(end)) return undefined
      const half = this.#halfOf(end, this.leading)
      if (half !== undefined) this.leading.completions.preload(half)
      return half
    }
    const use = (half: MessageView | undefined): undefined => {
      if (half === undefined && this.#mustWait(end)) this.#wait(end)
      else this.#end(end, half)
    }
    try {
      afterReads(this.#context, ticket, read, use)
    } catch (error) {
      this.#context.respond(ticket, failureResponse(this.#context, error))
    }
  }

  /**
   * A half message may be acknowledged, because other replicas have synced it, before this replica
   * has dispatched it. Most requests are one-way, so a rejection would leave them to a check-back.
   */
  #mustWait({ physicalOffset, halfOffset, fallback }: EndRequest): boolean {
    if (this.leading === undefined) return false
    if (!this.leading.outcomes.isRead || !this.leading.completions.hasCapacity) return true
    const { store } = this.#context
    const { lastOffset, endPosition } = this.leading.moved
    if (halfOffset <= lastOffset && store.dispatchedPosition < endPosition) return true
    if (fallback !== undefined && halfOffset >= store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)) {
      return store.dispatchedPosition < fallback.endPosition
    }
    return physicalOffset >= store.dispatchedPosition && physicalOffset < store.appendedPosition
  }

  #wait(end: EndRequest): void {
    const waiting = this.leading?.waiting ?? []
    if (waiting.length >= MAX_WAITING) throw appendFailure('BUSY')
    waiting.push(end)
  }

  /** In their order. Returns whether any could proceed. */
  #resume(waiting: EndRequest[]): boolean {
    const most = Math.min(waiting.length, RESUMED_PER_DUTY)
    let count = 0
    for (; count < most && !this.#mustWait(waiting[count] as EndRequest); count++) {
      this.endTransaction(waiting[count] as EndRequest)
    }
    waiting.splice(0, count)
    return count > 0
  }

  #end(end: EndRequest, found: MessageView | undefined): void {
    const leading = this.leading
    if (leading === undefined) {
      throw new RequestError(
        ResponseCode.SLAVE_NOT_AVAILABLE,
        'only the leader of the broker group can end a transaction, and this replica is not the leader',
      )
    }
    const half = this.#checkHalf(end, found)
    const result = end.isCommit ? this.#committed(half) : undefined
    const topic = result?.topic ?? half.properties.get(PropertyName.REAL_TOPIC) ?? ''
    const name = end.isCommit ? StatName.COMMITTED_NUMS : StatName.ROLLED_BACK_NUMS
    const isFirst = !leading.outcomes.table.hasEnded(half.queueOffset)
    const storedMs = firstStoredMs(half)
    const { ticket } = end.origin
    leading.completions.end(half, result, (failure) => {
      const context = this.#context
      if (failure === undefined && isFirst) this.#count(name, topic, storedMs)
      context.respond(ticket, failure === undefined ? SUCCESS : failureResponse(context, failure))
    })
  }

  #count(name: StatName, topic: string, storedMs: number): void {
    const { clock, stats } = this.#context
    stats.add(name, topic, 1)
    if (name !== StatName.COMMITTED_NUMS) return
    stats.transactionTimes.add(topic, Math.max(0, clock.wallMs() - storedMs) / 1000)
  }

  #checkHalf(end: EndRequest, half: MessageView | undefined): MessageView {
    if (half === undefined) throw rejected('Find prepared transaction message failed')
    if (this.#context.access !== undefined) {
      const topic = half.properties.get(PropertyName.REAL_TOPIC) ?? ''
      authorize(end.origin, topicNeed(topic, ['Pub']), this.#context)
    }
    if (half.properties.get(PropertyName.PRODUCER_GROUP) !== end.producerGroup) {
      throw rejected('The producer group wrong')
    }
    const isCopy = isMoved(half) && half.physicalOffset !== end.physicalOffset
    if (half.queueOffset !== end.halfOffset && !isCopy) {
      throw rejected('The transaction state table offset wrong')
    }
    const { uniqueKey } = end
    if (uniqueKey !== undefined && uniqueKey !== half.properties.get(PropertyName.UNIQ_KEY)) {
      throw rejected('the transaction id belongs to another message')
    }
    if (end.messageId && !hasId(half, end.messageId)) {
      throw rejected(
        `the half message ${end.messageId} was lost when this broker group was restored or lost power`,
      )
    }
    if (!end.fromCheck && this.#isLate(half)) {
      throw new RequestError(
        ResponseCode.ILLEGAL_OPERATION,
        'the transaction is older than its CHECK_IMMUNITY_TIME_IN_SECONDS; only a check-back can end it',
      )
    }
    return half
  }

  /**
   * With its own immunity time, a transaction may be ended without a check-back only within that
   * time. It counts from the store time, because the born time is from the producer's clock.
   */
  #isLate(half: MessageView): boolean {
    const immunityMs = ownImmunityMs(half)
    if (immunityMs === undefined) return false
    const { clock, settings, skipped } = this.#context
    const ageMs = clock.wallMs() - firstStoredMs(half) + skipped.sinceStoredMs(half.physicalOffset)
    return ageMs > Math.max(immunityMs, settings.transactionTimeOut)
  }

  #committed(half: MessageView): MessageCopy {
    const { changes, store } = this.#context
    const target = realQueueOf(half, SystemTopic.TRANS_HALF, this.#context)
    if (target === undefined) throw deletedTopic(half)
    const { topic, queueId } = target
    if (store.state.deletions.covers(topic, half.physicalOffset) || changes.isBeingDeleted(topic)) {
      throw deletedTopic(half)
    }
    return toCommitted(half, topic, queueId)
  }
}

function rejected(remark: string): RequestError {
  return new RequestError(ResponseCode.SYSTEM_ERROR, remark)
}
