/**
 * Lets receives wait at several broker groups. A pop at each would take more messages than the
 * client wants, and use up their attempts. So one notification per queue and broker group waits
 * instead, and wakes one receive. Invariant: a receive takes from one broker group at a time.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { Guard } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { BrokerGroup } from '../cluster/broker-group.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Queue } from '../cluster/queues.ts'
import { SqsError } from '../wire/errors.ts'

interface Waiter {
  readonly endMs: number
  isTaking: boolean
  /** Resolves with whether it got messages, and never rejects. */
  take(group: BrokerGroup): Promise<boolean>
}

const RESPONSE_LIMIT_MS = 3_000
/** While a broker keeps announcing messages that no receive gets, the pause doubles between these. */
const FIRST_PAUSE_MS = 2
const LAST_PAUSE_MS = 64

export class Notices {
  readonly #cluster: Cluster
  readonly #guard: Guard
  /** By broker group and queue, the oldest first. */
  readonly #waiters = new Map<string, Set<Waiter>>()

  constructor(cluster: Cluster, guard: Guard) {
    this.#cluster = cluster
    this.#guard = guard
  }

  /** Resolves with the first messages that `take` gets, or with none after `waitMs`. */
  wait<Message>(
    queue: Queue,
    waitMs: number,
    caller: { onGone?: (() => void) | undefined },
    take: (group: BrokerGroup) => Promise<Message[]>,
  ): Promise<Message[]> {
    const { promise, resolve, reject } = Promise.withResolvers<Message[]>()
    let isOver = false
    const leave = (): void => {
      clearTimeout(timer)
      for (const waiters of places) waiters.delete(waiter)
    }
    const end = (): void => {
      isOver = true
      leave()
      if (!waiter.isTaking) resolve([])
    }
    const waiter: Waiter = {
      endMs: performance.now() + waitMs,
      isTaking: false,
      take: async (group) => {
        waiter.isTaking = true
        const messages = await take(group).catch(reject)
        waiter.isTaking = false
        if (messages?.length === 0 && !isOver) return false
        leave()
        resolve(messages ?? [])
        return true
      },
    }
    const timer = setTimeout(end, waitMs)
    const places = queue.sources.map((group) => this.#join(queue, group, waiter))
    caller.onGone = end
    return promise
  }

  #join(queue: Queue, group: BrokerGroup, waiter: Waiter): Set<Waiter> {
    const key = `${group.name} ${queue.name} ${queue.topic}`
    const known = this.#waiters.get(key)
    if (known !== undefined) return known.add(waiter)
    const waiters = new Set([waiter])
    this.#waiters.set(key, waiters)
    void this.#watch(key, queue, group, waiters)
    return waiters
  }

  async #watch(key: string, queue: Queue, group: BrokerGroup, waiters: Set<Waiter>): Promise<void> {
    let pauseMs = 0
    while (waiters.size > 0) {
      const askedMs = performance.now()
      const hasMessage = await this.#notice(queue, group, waiters)
      const free = hasMessage ? waiters.values().find(({ isTaking }) => !isTaking) : undefined
      const hasWaited = performance.now() - askedMs > LAST_PAUSE_MS
      // A message behind a blocked message group is announced once, until a pop has looked at it.
      // A pause after that would delay the message that the next delete frees.
      const isSettled = async (): Promise<boolean> =>
        hasMessage && !(await this.#notice(queue, group, []))
      if ((await free?.take(group)) || hasWaited || (await isSettled())) pauseMs = 0
      else {
        pauseMs = Math.min(Math.max(FIRST_PAUSE_MS, 2 * pauseMs), LAST_PAUSE_MS)
        await delay(pauseMs)
      }
    }
    this.#waiters.delete(key)
  }

  async #notice(queue: Queue, group: BrokerGroup, waiters: Iterable<Waiter>): Promise<boolean> {
    let endMs = 0
    for (const waiter of waiters) endMs = Math.max(endMs, waiter.endMs)
    const pollTime = Math.max(0, Math.ceil(endMs - performance.now()))
    const { consumerGroup, topic, isFifo: order } = queue
    const ext = { consumerGroup, topic, queueId: -1, order, pollTime, requiresQueue: true }
    const request = { code: RequestCode.NOTIFICATION, ext, timeoutMs: pollTime + RESPONSE_LIMIT_MS }
    try {
      return (await this.#cluster.read(group, request)).ext.hasMsg === 'true'
    } catch (error) {
      if (!(error instanceof SqsError)) this.#guard.contain(error, 'a notification')
      // A pop tells the client the cause, unless another broker group can serve it.
      return error instanceof SqsError && error.type !== 'ServiceUnavailable'
    }
  }
}
