/**
 * Renews the invisible time of a push consumer's messages until the client acknowledges them or
 * disconnects, discards their response, or the connection that delivered them falls silent. Runs on
 * the replica that has the client's connection, so it also works on a follower. Invariants: a
 * renewal uses the client's receipt handle, which stays valid, also after a failover; it names the
 * client as the holder, for the next replica to adopt, only once that has read the response.
 */

import { proto } from '@ringledger/grpc'
import { type Link, LinkedList, unlink } from '../../shared/collections/linked-list.ts'
import {
  type AdoptedMessage,
  RENEWED_MS,
  type ReceivedMessages,
} from '../../shared/grpc/call-header.ts'
import { HandleMap, type InHandleMap } from './handle-map.ts'

/** A message that is not renewed is redelivered 10 s after it was received. */
const FIRST_AFTER_MS = 4_000
export const RENEW_AFTER_MS = 40_000
/** As in Apache's proxy. A listener may hang, or a load balancer may have lost the response. */
const RENEWAL_LIMIT_MS = 3 * 3_600_000
/** After a renewal that has failed, as while there is no leader. Also the wait for a PING. */
const RETRY_AFTER_MS = 500
const MAX_FAILURES = 20
/** Redelivery delay of a message whose client has disconnected. */
export const RETURN_MS = 1_000
/** Redelivery delay of a message that was never written to a client. */
export const AT_ONCE_MS = 1
const MAX_MESSAGES = 100_000

export interface DeliveredMessage {
  readonly group: string
  readonly topic: string
  readonly handle: string
  readonly liteTopic: string | undefined
}

/** The way that a response took to its client. */
export interface DeliveryPath {
  readonly callId: number
  /** Of the connection, by call id. A response is listed while one of its messages is renewed. */
  readonly deliveries: Map<number, Delivery>
  /** Calls back, perhaps at once, if the connection no longer responds. */
  probe(onSilent: () => void, isRead: boolean): void
  /** Calls back when the client has read the response. False: not all of it is written yet. */
  afterRead(onRead: () => void): boolean
}

export interface Delivery {
  /** The client has not read the response, so no listener has its messages. */
  onDiscarded(): void
  /** Renews its messages as soon as the client has read it, so that the log has their holder. */
  confirm(): void
  /** Its messages whose holder is not in the log. */
  readonly unrecordedCount: number
}

interface LeasedResponse extends Delivery {
  readonly path: DeliveryPath | undefined
  readonly sentMs: number
  leaseCount: number
  unrecordedCount: number
  state: 'sent' | 'confirming' | 'read'
}

interface Lease extends DeliveredMessage, InHandleMap<Lease> {
  readonly response: LeasedResponse
  dueMs: number
  failures: number
  state: 'new' | 'probed' | 'recorded'
  /** Its place in a queue. */
  link: Link<Lease> | undefined
}

/** `closed`: the client has settled the message at another replica. */
export type OnRenewed = (outcome: 'renewed' | 'closed' | 'failed') => void

/** The client has the message, and keeps it. `left`: this thread renews it for the last time. */
export type LeaseChange = 'continued' | 'left'

export interface RenewalsDependencies {
  nowMs(): number
  /** Requests a new invisible time for a message. */
  changeTime(request: Buffer, onDone: OnRenewed, change?: LeaseChange): void
}

export class Renewals {
  readonly #dependencies: RenewalsDependencies
  readonly #leases = new HandleMap<Lease>()
  /** By how long they wait, so that in each the one that is due first is in front. */
  readonly #queues = new Map<number, LinkedList<Lease>>()
  #timer: NodeJS.Timeout | undefined
  #timerMs: number = Number.POSITIVE_INFINITY

  constructor(dependencies: RenewalsDependencies) {
    this.#dependencies = dependencies
  }

  get size(): number {
    return this.#leases.size
  }

  add({ group, topic, handles, liteTopics }: ReceivedMessages, path?: DeliveryPath): void {
    const response: LeasedResponse = {
      path,
      sentMs: this.#dependencies.nowMs(),
      leaseCount: 0,
      unrecordedCount: 0,
      state: 'sent',
      onDiscarded: () => this.#onDiscarded(response, handles),
      confirm: () => this.#confirm(response, handles),
    }
    for (let at = 0; at < handles.length && this.#leases.size < MAX_MESSAGES; at++) {
      const handle = handles[at] as string
      const lease = this.#addLease({ group, topic, handle, liteTopic: liteTopics?.[at] }, response)
      this.#schedule(lease, FIRST_AFTER_MS, response.sentMs)
    }
    if (response.leaseCount > 0) path?.deliveries.set(path.callId, response)
  }

  /** Continues the renewals of another connection or replica, each when it would have been due. */
  adopt(messages: readonly AdoptedMessage[], probe: DeliveryPath['probe']): void {
    const nowMs = this.#dependencies.nowMs()
    const path = { callId: 0, deliveries: new Map(), probe, afterRead: () => true }
    const ignore = (): void => {}
    for (const message of messages) {
      if (this.#leases.size >= MAX_MESSAGES) return
      if (message.ageMs >= RENEWAL_LIMIT_MS) continue
      const waitMs = Math.min(RENEW_AFTER_MS, message.leftMs - (RENEWED_MS - RENEW_AFTER_MS))
      // Each delay needs its own queue.
      const delayMs = Math.max(0, waitMs - (waitMs % FIRST_AFTER_MS))
      const known = this.#leases.get(message.handle)
      if (known !== undefined) {
        if (delayMs === 0 && known.dueMs > nowMs) this.#schedule(known, 0, nowMs)
        continue
      }
      const lease = this.#addLease(message, {
        ...{ path, sentMs: nowMs - message.ageMs, leaseCount: 0, unrecordedCount: 0 },
        ...{ state: 'read', onDiscarded: ignore, confirm: ignore },
      })
      markRecorded(lease)
      this.#schedule(lease, delayMs, nowMs)
    }
  }

  #addLease(
    { group, topic, handle, liteTopic }: DeliveredMessage,
    response: LeasedResponse,
  ): Lease {
    const lease: Lease = {
      group,
      topic,
      handle,
      liteTopic,
      response,
      dueMs: 0,
      failures: 0,
      state: 'new',
      link: undefined,
      hash: -1,
      sameHash: undefined,
    }
    // A repeated ordered receive can return the same receipt.
    const replaced = this.#leases.add(lease)
    response.leaseCount += 1
    response.unrecordedCount += 1
    if (replaced !== undefined) this.#forget(replaced)
    return lease
  }

  /** The client is done with the message. */
  done(handle: string): void {
    const lease = this.#leases.get(handle)
    if (lease !== undefined) this.#forget(lease)
  }

  /** The client has disconnected: all of its messages are redelivered. */
  close(returnMs: number = RETURN_MS): void {
    clearTimeout(this.#timer)
    for (const lease of this.#leases.values()) this.#release(lease, changeRequest(lease, returnMs))
  }

  /** The client has gone elsewhere. Its messages time out soon, unless they are adopted there. */
  abandon(): void {
    clearTimeout(this.#timer)
    for (const lease of this.#leases.values()) {
      this.#forget(lease)
      if (lease.response.state !== 'read') continue
      this.#dependencies.changeTime(changeRequest(lease, RENEWED_MS), () => {}, 'left')
    }
  }

  #confirm(response: LeasedResponse, handles: readonly string[]): void {
    if (response.state !== 'sent') return
    response.state = 'confirming'
    const onRead = (): void => {
      response.state = 'read'
      for (const handle of handles) {
        const lease = this.#leases.get(handle)
        if (lease?.response === response) this.#schedule(lease, 0)
      }
    }
    if (!response.path?.afterRead(onRead)) response.state = 'sent'
  }

  /**
   * A late response is not the fault of its messages. One that the client rejects at once, as for
   * its size, must count as an attempt, or it would be repeated forever.
   */
  #onDiscarded(response: LeasedResponse, handles: readonly string[]): void {
    const wasLate = this.#dependencies.nowMs() - response.sentMs >= FIRST_AFTER_MS
    for (const handle of handles) {
      const lease = this.#leases.get(handle)
      if (lease?.response !== response) continue
      this.#release(lease, wasLate ? undeliveredRequest(lease) : redeliveryRequest(lease))
    }
  }

  #release(lease: Lease, request: Buffer): void {
    this.#forget(lease)
    this.#dependencies.changeTime(request, () => {})
  }

  #schedule(lease: Lease, delayMs: number, nowMs = this.#dependencies.nowMs()): void {
    lease.dueMs = nowMs + delayMs
    unlink(lease.link)
    if (!this.#queues.has(delayMs)) this.#queues.set(delayMs, new LinkedList())
    lease.link = this.#queues.get(delayMs)?.push(lease)
    if (lease.dueMs >= this.#timerMs) return
    clearTimeout(this.#timer)
    this.#timerMs = lease.dueMs
    this.#timer = setTimeout(() => this.#renewDue(), delayMs).unref()
  }

  #renewDue(): void {
    this.#timerMs = Number.POSITIVE_INFINITY
    const nowMs = this.#dependencies.nowMs()
    let nextMs = Number.POSITIVE_INFINITY
    for (const queue of this.#queues.values()) {
      while (queue.first !== undefined) {
        const lease = queue.first.item
        if (lease.dueMs > nowMs) {
          nextMs = Math.min(nextMs, lease.dueMs)
          break
        }
        unlink(lease.link)
        this.#renew(lease)
      }
    }
    if (nextMs >= this.#timerMs) return
    clearTimeout(this.#timer)
    this.#timerMs = nextMs
    this.#timer = setTimeout(() => this.#renewDue(), nextMs - nowMs).unref()
  }

  #redeliver(lease: Lease): void {
    if (this.#leases.get(lease.handle) === lease) this.#release(lease, redeliveryRequest(lease))
  }

  #renew(lease: Lease): void {
    const { response } = lease
    const { path, sentMs } = response
    // The client may be alive on another connection. But it has missed the message, or, like
    // Java's, keeps sending the acknowledgement to the endpoint that it came from.
    const probe = (): void => path?.probe(() => this.#redeliver(lease), response.state === 'read')
    if (lease.state === 'new' && response.state !== 'read' && path !== undefined) {
      // It waits briefly for the confirmation, so that one record has the renewal and the holder.
      lease.state = 'probed'
      this.#schedule(lease, RETRY_AFTER_MS)
      response.confirm()
      probe()
      return
    }
    response.confirm()
    if (lease.state === 'recorded' || response.state !== 'read') probe()
    if (this.#leases.get(lease.handle) !== lease) return
    const isHeld = response.state === 'read'
    const onDone: OnRenewed = (outcome) => {
      if (this.#leases.get(lease.handle) !== lease) return
      if (outcome === 'renewed' && isHeld) markRecorded(lease)
      const isOutdated = response.state === 'read' && lease.state !== 'recorded'
      lease.failures = outcome === 'renewed' ? 0 : lease.failures + 1
      const isOver = lease.failures >= MAX_FAILURES || lease.dueMs >= sentMs + RENEWAL_LIMIT_MS
      if (outcome === 'closed' || isOver) this.#forget(lease)
      else if (outcome === 'failed') this.#schedule(lease, RETRY_AFTER_MS)
      else this.#schedule(lease, isOutdated ? 0 : RENEW_AFTER_MS)
    }
    const change = isHeld ? 'continued' : undefined
    this.#dependencies.changeTime(changeRequest(lease, RENEWED_MS), onDone, change)
  }

  #forget(lease: Lease): void {
    this.#leases.delete(lease)
    unlink(lease.link)
    const { response } = lease
    response.leaseCount -= 1
    markRecorded(lease)
    if (response.leaseCount === 0) response.path?.deliveries.delete(response.path.callId)
  }
}

function markRecorded(lease: Lease): void {
  if (lease.state !== 'recorded') lease.response.unrecordedCount -= 1
  lease.state = 'recorded'
}

/** Makes a message that no listener has seen visible again, without counting an attempt. */
export function undeliveredRequest(message: DeliveredMessage, afterMs: number = RETURN_MS): Buffer {
  return changeRequest(message, afterMs, true)
}

function redeliveryRequest(message: DeliveredMessage): Buffer {
  return changeRequest(message, RETURN_MS)
}

function changeRequest(
  message: DeliveredMessage,
  invisibleDuration: number,
  suspend = false,
): Buffer {
  const { group, topic, handle: receiptHandle, liteTopic } = message
  const names = { group: { name: group }, topic: { name: topic }, liteTopic }
  return proto.encode('ChangeInvisibleDurationRequest', {
    ...names,
    receiptHandle,
    invisibleDuration,
    suspend,
  })
}
