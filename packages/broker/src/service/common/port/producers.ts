/**
 * The connections of each producer group and client, from heartbeats. The table is local to this
 * replica and not persisted. Invariants: a closed connection has no entry; a client id is reserved
 * for its user while that user is connected, and for a while after the last heartbeat; the number
 * of entries is bounded.
 */

import { hash } from 'node:crypto'
import { assert, LIMITS } from '@ringledger/base'
import type { Caller } from '../context/request.ts'
import type { Member } from './connections.ts'

const MAX_PRODUCERS = LIMITS.producers.capacity
/** Outlasts a reconnect or a restart, and lets a client that keeps its id change its user. */
export const ID_RESERVATION_MS: number = 10 * 60_000

export interface Producer extends Member {
  /** The user who signed its newest heartbeat. */
  readonly caller?: Caller | undefined
}

/** What one connection has registered. */
interface Client {
  id: string
  username: string | undefined
  readonly groups: Set<string>
}

interface Reservation {
  readonly username: string
  readonly untilMs: number
}

export class Producers {
  readonly #groups = new Map<string, Map<number, Producer>>()
  readonly #clients = new Map<number, Client>()
  /** By client id: the connection of the client's newest heartbeat. */
  readonly #connectionOfClient = new Map<string, number>()
  /** By the hash of a client id, which may be long. The first one expires first. */
  readonly #reservations = new Map<string, Reservation>()
  /** By client id: the connection of a client that has sent a request before its first heartbeat. */
  readonly #requesters = new Map<string, number>()
  readonly #requesterAt = new Map<number, string>()
  #count = 0

  get size(): number {
    return this.#count
  }

  all(): Iterable<readonly [group: string, producers: ReadonlyMap<number, Producer>]> {
    return this.#groups
  }

  of(group: string): ReadonlyMap<number, Producer> | undefined {
    return this.#groups.get(group)
  }

  /** False if the producer limit is reached. */
  register(group: string, member: Producer): boolean {
    const known = this.#groups.get(group)?.get(member.connectionId)
    if (known !== undefined) {
      Object.assign(known, member)
      this.#joinClient(group, member)
      return true
    }
    if (this.#count >= MAX_PRODUCERS) return false
    this.#count += 1
    const producers = this.#groups.get(group)
    if (producers === undefined) this.#groups.set(group, new Map([[member.connectionId, member]]))
    else producers.set(member.connectionId, member)
    this.#joinClient(group, member)
    return true
  }

  unregister(connectionId: number, group: string): void {
    const producers = this.#groups.get(group)
    if (!producers?.delete(connectionId)) return
    this.#count -= 1
    if (producers.size === 0) this.#groups.delete(group)
    const client = this.#clients.get(connectionId)
    if (!client?.groups.delete(group) || client.groups.size > 0) return
    this.#clients.delete(connectionId)
    this.#forgetId(client.id, connectionId)
  }

  dropConnection(connectionId: number): void {
    this.#forgetRequester(connectionId)
    for (const group of [...(this.#clients.get(connectionId)?.groups ?? [])]) {
      this.unregister(connectionId, group)
    }
  }

  checkInvariants(isOpen: (connectionId: number) => boolean): void {
    let count = 0
    for (const [group, producers] of this.#groups) {
      count += producers.size
      for (const id of producers.keys()) {
        assert(isOpen(id), 'a closed connection has no producer')
        assert(this.#clients.get(id)?.groups.has(group) === true, 'its client lists a producer')
      }
    }
    assert(count === this.#count, 'every producer counts against the limit')
  }

  /** Connections without a heartbeat since `beforeMs` for one of their groups. */
  silentSince(beforeMs: number): number[] {
    const silent = new Set<number>()
    for (const producers of this.#groups.values()) {
      for (const producer of producers.values()) {
        if (producer.lastUpdateMs < beforeMs) silent.add(producer.connectionId)
      }
    }
    return [...silent]
  }

  /** The connection of the client with this id. */
  connectionOf(clientId: string): number | undefined {
    return this.#connectionOfClient.get(clientId) ?? this.#requesters.get(clientId)
  }

  /**
   * A request names its sender, whose next heartbeat may be 30 s away after a failover. That counts
   * only until a heartbeat names the connection or the id, and not against a reservation.
   */
  noteRequester(
    connectionId: number,
    clientId: string,
    caller: Caller | undefined,
    nowMs: number,
  ): void {
    if (this.#clients.has(connectionId) || this.#requesterAt.has(connectionId)) return
    if (this.connectionOf(clientId) !== undefined) return
    const reserved = this.#reservations.get(hash('sha256', clientId, 'base64'))
    if (reserved && reserved.untilMs > nowMs && reserved.username !== caller?.username) return
    // A copy: a piece of the properties' text would keep all of it.
    const id = Buffer.from(clientId).toString()
    this.#requesters.set(id, connectionId)
    this.#requesterAt.set(connectionId, id)
  }

  #forgetRequester(connectionId: number | undefined): void {
    const id = connectionId === undefined ? undefined : this.#requesterAt.get(connectionId)
    if (connectionId === undefined || id === undefined) return
    this.#requesterAt.delete(connectionId)
    this.#requesters.delete(id)
  }

  #joinClient(group: string, { connectionId, clientId, caller, lastUpdateMs }: Producer): void {
    const username = caller?.username
    const client = this.#clients.get(connectionId)
    if (client === undefined) {
      this.#clients.set(connectionId, { id: clientId, username, groups: new Set([group]) })
    } else {
      client.groups.add(group)
      if (client.id !== clientId) this.#forgetId(client.id, connectionId)
      client.id = clientId
      client.username = username
    }
    this.#forgetRequester(connectionId)
    // Replies are addressed by client id, which every consumer of the request can read.
    const holder = this.#connectionOfClient.get(clientId)
    if (holder !== undefined && this.#clients.get(holder)?.username !== username) return
    if (username !== undefined && !this.#reserve(clientId, username, lastUpdateMs)) return
    this.#connectionOfClient.set(clientId, connectionId)
    this.#forgetRequester(this.#requesters.get(clientId))
  }

  /** False: the id is reserved for another user. */
  #reserve(clientId: string, username: string, nowMs: number): boolean {
    const reservations = this.#reservations
    for (const [key, { untilMs }] of reservations) {
      if (untilMs > nowMs) break
      reservations.delete(key)
    }
    const key = hash('sha256', clientId, 'base64')
    if ((reservations.get(key)?.username ?? username) !== username) return false
    // A full table keeps its entries, so that a flood of ids evicts no reservation.
    if (reservations.delete(key) || reservations.size < MAX_PRODUCERS) {
      reservations.set(key, { username, untilMs: nowMs + ID_RESERVATION_MS })
    }
    return true
  }

  #forgetId(clientId: string, connectionId: number): void {
    if (this.#connectionOfClient.get(clientId) !== connectionId) return
    this.#connectionOfClient.delete(clientId)
  }
}
