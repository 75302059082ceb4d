/**
 * Applies quotas to the requests of the broker thread (docs/design/quotas.md). Invariants: a send
 * is decided as `assembly/quota.ts` would decide it; a delayed response is sent before this replica
 * stops serving, because its message is committed.
 */
import type { Clock, Random } from '@ringledger/base'
import { MAX_QUOTA_DELAY_MS, QUOTA_STEP_MS } from '@ringledger/hot-path'
import { isRetryTopic, ResponseCode } from '@ringledger/protocol'
import type { StateRecord, TopicConfig } from '@ringledger/store/state'
import { DelayedResponses, overQuotaRemark } from '../../../shared/throttling.ts'
import type { BrokerService } from '../context/broker-service.ts'
import { type Caller, RequestError, type Ticket } from '../context/request.ts'
import type { RoleView } from '../context/role.ts'
import type { Meter } from './meter.ts'
import type { Meters } from './meters.ts'

export interface QuotasDependencies {
  readonly meters: Meters
  readonly topics: ReadonlyMap<string, TopicConfig>
  readonly clock: Clock
  readonly random: Random
  readonly role: RoleView
}

/** Who sends or receives. */
export interface Sender {
  readonly caller?: Caller | undefined
  readonly ticket: Pick<Ticket, 'oneWay'>
}

export interface Receiver {
  readonly group: string
  readonly caller?: Caller | undefined
}

export interface SendCharge {
  /** The monotonic time before which the send gets no success; 0: no delay. */
  readonly dueMs: number
  /** Call it when the send is stored. */
  readonly addUsage: () => void
  /** Call it when the send has failed. Absent if no quota applies. */
  readonly refund?: () => void
}

interface ResponseLimits {
  readonly maxMessages: number
  readonly maxBytes: number
}

/** So that the queues of a consumer group that waits do not always resume in the same order. */
export const MAX_JITTER_MS = 10
/** One response takes at most this part of a second's quota, so that all queues get a turn. */
const RESPONSE_SHARE = 1 / 10

export class Quotas implements BrokerService {
  readonly runsOn = 'every node'
  readonly meters: Meters
  readonly #dependencies: QuotasDependencies
  readonly #delayed = new DelayedResponses()

  constructor(dependencies: QuotasDependencies) {
    this.#dependencies = dependencies
    this.meters = dependencies.meters
  }

  /** Once per request, before any of its messages is stored. @throws RequestError SYSTEM_BUSY */
  checkSend(topic: string, { caller, ticket }: Sender): void {
    const { clock, role } = this.#dependencies
    if (!role.serving) return
    for (const meter of this.#sendMeters(topic, caller)) {
      if (!meter?.isLimited || meter.spentUntilMs <= clock.monotonicMs() + MAX_QUOTA_DELAY_MS)
        continue
      meter.count(ticket.oneWay ? 'dropped' : 'rejected')
      throw new RequestError(ResponseCode.SYSTEM_BUSY, overQuotaRemark(meter.kind, meter.name))
    }
  }

  /** Charges before the outcome is known, so that sends in flight count against the next one. */
  chargeSend(
    topic: string,
    { caller, ticket }: Sender,
    messages: number,
    bodyBytes: number,
  ): SendCharge {
    const { clock } = this.#dependencies
    const meters = this.#sendMeters(topic, caller)
    const addUsage = (): void => {
      for (const meter of meters) meter?.addUsage(messages, bodyBytes)
    }
    if (!meters.some((meter) => meter?.isLimited)) return { dueMs: 0, addUsage }
    const nowMs = clock.monotonicMs()
    const delaying: (Meter | undefined)[] = []
    let dueMs = 0
    for (const meter of meters) {
      const spentUntilMs = meter?.charge(messages, bodyBytes, nowMs) ?? nowMs
      if (spentUntilMs <= nowMs || ticket.oneWay) continue
      delaying.push(meter)
      dueMs = Math.max(dueMs, Math.ceil(spentUntilMs / QUOTA_STEP_MS) * QUOTA_STEP_MS)
    }
    const limits = meters.map((meter) => meter?.limits)
    return {
      dueMs: Math.min(dueMs, nowMs + MAX_QUOTA_DELAY_MS),
      addUsage: () => {
        addUsage()
        for (const meter of delaying) meter?.count('delayed')
      },
      refund: () => {
        for (const [at, meter] of meters.entries()) {
          // A change of the limits has forgiven the debt already.
          if (meter?.limits === limits[at])
            meter?.charge(messages, bodyBytes, clock.monotonicMs(), -1)
        }
      },
    }
  }

  respondAt(dueMs: number, responseBytes: number, respond: () => void): void {
    if (this.#mayDelay) this.#delayed.add(dueMs, responseBytes, respond)
    else respond()
  }

  /** How long the receiver must wait. `isFirst`: the request has not waited yet, so it is counted. */
  receiveDelayMs(receiver: Receiver, isFirst: boolean): number {
    const { clock, random } = this.#dependencies
    let delayMs = 0
    for (const meter of this.#receiveMeters(receiver)) {
      const ownMs = meter?.isLimited ? meter.spentUntilMs - clock.monotonicMs() : 0
      if (ownMs > 0 && isFirst) meter?.count('delayed')
      delayMs = Math.max(delayMs, ownMs)
    }
    return delayMs > 0 ? delayMs + random() * MAX_JITTER_MS : 0
  }

  /** Lowers the limits of one response. */
  capped(receiver: Receiver, wanted: ResponseLimits): ResponseLimits {
    let limits = wanted
    for (const meter of this.#receiveMeters(receiver)) {
      if (!meter?.isLimited) continue
      limits = {
        maxMessages: Math.min(
          limits.maxMessages,
          Math.ceil(meter.limits.messages * RESPONSE_SHARE),
        ),
        maxBytes: Math.min(limits.maxBytes, Math.ceil(meter.limits.bytes * RESPONSE_SHARE)),
      }
    }
    return limits
  }

  chargeReceive(receiver: Receiver, messages: number, sizeBytes: number): void {
    for (const meter of this.#receiveMeters(receiver)) {
      meter?.addUsage(messages, sizeBytes)
      if (meter?.isLimited)
        meter.charge(messages, sizeBytes, this.#dependencies.clock.monotonicMs())
    }
  }

  get nextMs(): number {
    return this.#delayed.nextMs
  }

  duty(nowMs: number): boolean {
    return this.#delayed.release(this.#mayDelay ? nowMs : undefined)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteGroup') this.meters.dropGroup(record.group)
    else if (record.kind === 'deleteUser') this.meters.dropUser(record.username)
  }

  onReplaced(): void {
    this.meters.dropGroupsAndUsers()
  }

  get #mayDelay(): boolean {
    const { serving, isDraining } = this.#dependencies.role
    return serving && !isDraining
  }

  #sendMeters(topic: string, caller: Caller | undefined): (Meter | undefined)[] {
    if (isRetryTopic(topic)) return []
    const { meters, topics } = this.#dependencies
    return [meters.ofTopic(topics.get(topic)), meters.ofUser(caller, 'send')]
  }

  #receiveMeters({ group, caller }: Receiver): (Meter | undefined)[] {
    return [this.meters.ofGroup(group), this.meters.ofUser(caller, 'receive')]
  }
}
