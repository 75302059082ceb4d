/**
 * Decides on the main thread where this replica's clients belong: here, at the leader, or, once the
 * replica has been without a leader for longer than an election takes, anywhere else. A follower
 * that is too slow to serve counts as leaderless too, but still forwards the group address.
 * Invariant: every change is published.
 */

import { parseHostPort } from '@ringledger/base'
import type { GroupRouting } from '@ringledger/network'
import { LEADERLESS_MS } from '@ringledger/network'

export interface Leadership {
  /** Empty while no leader is known. */
  readonly leaderId: string
  readonly leads: boolean
  readonly serving: boolean
  readonly term?: number
  readonly isMember: boolean
  /** This follower is far slower than a peer, and its leader is not slow. */
  readonly isSlow?: boolean
}

export interface ClientRoutingDependencies {
  readonly electionTimeoutMs: number
  publish(routing: GroupRouting, isLeaderless: boolean): void
  onLeaderless(isLeaderless: boolean): void
  /** The requests on this replica's connections may never get a response. */
  resetClients?(): void
}

export class ClientRouting {
  readonly #dependencies: ClientRoutingDependencies
  /** By replica id: `host:port key`, from the replicas that accept forwarded connections. */
  readonly #greetings = new Map<string, string>()
  #memberIds: readonly string[] | undefined
  #leadership: Leadership | undefined
  #timer: NodeJS.Timeout | undefined
  #isLeaderless = false
  /** False: this replica is about to join, and has nobody to forward requests to. */
  #hasKnownLeader = false
  #published = ''

  constructor(dependencies: ClientRoutingDependencies) {
    this.#dependencies = dependencies
  }

  get isLeaderless(): boolean {
    return this.#isLeaderless
  }

  onGreeting(id: string, greeting: string | undefined): void {
    if (greeting === undefined) this.#greetings.delete(id)
    else this.#greetings.set(id, greeting)
    this.#publish()
  }

  onMembers(ids: readonly string[]): void {
    this.#memberIds = ids
    this.#publish()
  }

  update(leadership: Leadership): void {
    const isSlow = leadership.isSlow === true
    // Before any drain: Java waits 30 s for long polls on a connection that it has replaced.
    if (isSlow && !this.#leadership?.isSlow) this.#dependencies.resetClients?.()
    this.#leadership = leadership
    this.#hasKnownLeader ||= leadership.leaderId !== ''
    // A removed replica forwards its clients' requests until their routes have expired.
    if (leadership.leaderId !== '' || !leadership.isMember) {
      this.close()
      this.#setLeaderless(isSlow)
    } else {
      const limitMs = Math.max(LEADERLESS_MS, 2 * this.#dependencies.electionTimeoutMs)
      this.#timer ??= setTimeout(() => this.#setLeaderless(true), limitMs).unref()
      this.#publish()
    }
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #setLeaderless(isLeaderless: boolean): void {
    const hasChanged = isLeaderless !== this.#isLeaderless
    this.#isLeaderless = isLeaderless
    this.#publish()
    if (hasChanged) this.#dependencies.onLeaderless(isLeaderless)
  }

  #publish(): void {
    if (this.#leadership === undefined) return
    const { leaderId, leads, isMember, serving, term } = this.#leadership
    const action = this.#actionOf(this.#leadership)
    const isRemoved = action === 'reject' && !isMember && this.#hasKnownLeader
    const memberIds = this.#memberIds
    const routing = {
      leaderId,
      leads,
      action,
      ...(isRemoved && { isRemoved }),
      ...(leads && serving && term !== undefined && { term }),
      ...(leads && memberIds !== undefined && { memberIds }),
    }
    const text = JSON.stringify([routing, this.#isLeaderless])
    if (text === this.#published) return
    this.#published = text
    this.#dependencies.publish(routing, this.#isLeaderless)
  }

  #actionOf({ leaderId, leads, serving, isMember }: Leadership): GroupRouting['action'] {
    if (leads) return serving ? 'serve' : 'hold'
    if (leaderId === '') return this.#isLeaderless || !isMember ? 'reject' : 'hold'
    const [address = '', key] = this.#greetings.get(leaderId)?.split(' ') ?? []
    const target = parseHostPort(address)
    // A leader without the setting would take the client for this replica, and grant it this
    // replica's permissions. So the client is served here, where its requests are forwarded singly.
    return typeof target === 'string' || key === undefined ? 'serve' : { ...target, key }
  }
}
