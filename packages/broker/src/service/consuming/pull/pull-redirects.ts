/**
 * Takes the pulls of a draining connection away from its reset, for a client that repeats a failed
 * pull at once, and waits 30 s for one that has crossed the reset. Each queue is redirected to this
 * replica's own address, waits there until the connection is gone, and is redirected back.
 * Invariant: only consumers that are known to reach the replicas' own addresses are sent there,
 * because a client stays with a suggested replica that it cannot reach.
 */
import { followerBrokerId } from '@ringledger/settings'
import { needsWorkaround } from '../../../shared/client-workarounds.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Needs, PullCall } from '../context.ts'
import { POLL_AGAIN } from '../scan/drained-polls.ts'
import { redirectResponse } from './pull-response.ts'
import { LEADER } from './suggested-broker.ts'

/** The client must have noticed the reset before it pulls from the group address again. */
const NOTICE_MS = 100
/** Longer than a drain, and than a slow client needs to follow a suggestion. */
const REDIRECT_MS = 5_000
const REMARK = 'the connection to the group address is being moved'

/** Of one consumer group. */
interface Redirect {
  /** The draining connections that have redirected it. */
  openCount: number
}

interface Draining {
  readonly redirects: Set<Redirect>
  /** A queue that comes back at once has no such replica in its client's route. */
  readonly queues: Set<string>
}

type Context = Needs<
  | 'clock'
  | 'connections'
  | 'consumers'
  | 'pullLongPolls'
  | 'respond'
  | 'role'
  | 'settings'
  | 'store'
>

export class PullRedirects implements BrokerService {
  readonly runsOn = 'every node'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  /** By connection. */
  readonly #draining = new Map<number, Draining>()
  readonly #byGroup = new Map<string, Redirect>()

  constructor(context: Context) {
    this.#context = context
  }

  onEndLongPolls(connectionId: number): void {
    if (this.#draining.has(connectionId)) return
    this.#draining.set(connectionId, { redirects: new Set(), queues: new Set() })
  }

  onClosed(connectionId: number): void {
    for (const redirect of this.#draining.get(connectionId)?.redirects ?? []) {
      redirect.openCount -= 1
      this.nextMs = this.#context.clock.monotonicMs() + REDIRECT_MS
    }
    this.#draining.delete(connectionId)
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.nextMs = Number.POSITIVE_INFINITY
    for (const [group, { openCount }] of this.#byGroup)
      if (openCount === 0) this.#byGroup.delete(group)
    return false
  }

  /** True: the pull gets its response from here. */
  takes(call: PullCall): boolean {
    if (this.#draining.size + this.#byGroup.size === 0) return false
    if (!needsWorkaround(call, 'redirectPulls')) return false
    const { connectionId } = call.ticket
    const draining = this.#draining.get(connectionId)
    if (draining !== undefined) {
      this.#sendAway(call, draining)
      return true
    }
    const redirect = this.#byGroup.get(call.pull.group)
    if (redirect === undefined || this.#context.connections.isForGroup(connectionId)) return false
    this.#sendBack(call, redirect)
    return true
  }

  #sendAway({ ticket, pull }: PullCall, { redirects, queues }: Draining): void {
    const { clock, consumers, pullLongPolls, respond, settings } = this.#context
    const { group, topic, queueId } = pull
    const queue = `${group} ${topic} ${queueId}`
    if (queues.has(queue) || !consumers.of(group).reachesReplicas) {
      // The drain fails it directly before the reset, so that the next pull seldom crosses that.
      const fail = (): void => respond(ticket, POLL_AGAIN)
      if (!pullLongPolls.suspendUntil(ticket, clock.monotonicMs() + REDIRECT_MS, fail)) fail()
      return
    }
    const redirect = this.#byGroup.get(group) ?? { openCount: 0 }
    this.#byGroup.set(group, redirect)
    if (!redirects.has(redirect)) redirect.openCount += 1
    redirects.add(redirect)
    queues.add(queue)
    const ownId = followerBrokerId(settings.dLegerSelfId)
    respond(ticket, redirectResponse(pull, ownId, REMARK, this.#context))
  }

  #sendBack(call: PullCall, redirect: Redirect): void {
    const { clock, pullLongPolls, respond, role } = this.#context
    const { ticket, pull } = call
    const now = (): void => respond(ticket, redirectResponse(pull, LEADER, REMARK, this.#context))
    const resume = redirect.openCount === 0 ? now : (): void => this.#sendBack(call, redirect)
    if (
      role.isStopping ||
      !pullLongPolls.suspendUntil(ticket, clock.monotonicMs() + NOTICE_MS, resume)
    )
      now()
  }
}
