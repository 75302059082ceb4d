/**
 * Linearizable reads on any replica. A follower queries the leader, which confirms its leadership
 * with a majority and responds with the commit position. Invariants: a read completes only after a
 * round that began after it arrived, and only once local readers see everything up to that
 * position. While there is no leader, or if a response is lost, the read waits and retries.
 */
import { randomInt } from 'node:crypto'
import { pushAll } from '@ringledger/base'
import type { ForeignMessage } from '../shared/foreign-message.ts'

interface ReadRequest extends ForeignMessage {
  readonly type: 'memberReadAsk'
  readonly id: number
}

interface ReadResponse extends ForeignMessage {
  readonly type: 'memberReadAnswer'
  readonly id: number
  /** -1: the queried replica is not the leader. */
  readonly position: number
}

export interface FollowerReadsDependencies {
  readonly selfId: string
  /** Empty while no leader is known. */
  leaderId(): string
  /** Whether the leader is connected. */
  canAsk(leaderId: string): boolean
  send(to: string, message: ForeignMessage): void
  /**
   * Confirms this replica's leadership with a majority, and calls `onConfirmed` with the same
   * token.
   */
  readHere(token: number): void
  /** Readers here see what the read must see. */
  confirm(token: number): void
}

interface PendingRead {
  readonly tokens: readonly number[]
  readonly leaderId: string
  ticks: number
}

/** A later response counts as lost. */
const RETRY_TICKS = 40
/**
 * The maximum number of peers' requests that a leader handles at a time; peers retry further ones.
 */
const MAX_PEER_REQUESTS = 1_024

export class FollowerReads {
  readonly #dependencies: FollowerReadsDependencies
  #gathered: number[] = []
  readonly #pending = new Map<number, PendingRead>()
  #confirmed: { readonly position: number; readonly tokens: readonly number[] }[] = []
  /** The peers' requests, by the negative token of their local read. */
  readonly #peerRequests = new Map<number, { readonly from: string; readonly id: number }>()
  /** Random, because a leader may still respond to a request of this replica's previous process. */
  #lastId = randomInt(2 ** 47)
  #lastPeerToken = 0

  constructor(dependencies: FollowerReadsDependencies) {
    this.#dependencies = dependencies
  }

  add(token: number): void {
    this.#gathered.push(token)
  }

  /** Once a turn: all reads that have come in are one question. */
  start(): void {
    if (this.#gathered.length === 0) return
    const { selfId, leaderId, canAsk, send, readHere } = this.#dependencies
    const leader = leaderId()
    if (leader === '') return
    const tokens = this.#gathered
    if (leader === selfId) {
      this.#gathered = []
      for (const token of tokens) readHere(token)
    } else if (canAsk(leader)) {
      this.#gathered = []
      const id = ++this.#lastId
      this.#pending.set(id, { tokens, leaderId: leader, ticks: 0 })
      send(leader, { type: 'memberReadAsk', from: selfId, to: leader, term: 0, id } as ReadRequest)
    }
  }

  /** Retries if no response arrives or the leader changes. */
  tick(): void {
    const leader = this.#dependencies.leaderId()
    for (const [id, asked] of this.#pending) {
      asked.ticks += 1
      if (asked.leaderId === leader && asked.ticks < RETRY_TICKS) continue
      this.#pending.delete(id)
      pushAll(this.#gathered, asked.tokens)
    }
  }

  /** Completes the reads whose part of the log is `visible` to local readers. */
  complete(visible: number): void {
    if (this.#confirmed.length === 0) return
    const done = this.#confirmed.filter(({ position }) => position <= visible)
    this.#confirmed = this.#confirmed.filter(({ position }) => position > visible)
    for (const { tokens } of done) for (const token of tokens) this.#dependencies.confirm(token)
  }

  onMessage(from: string, message: ForeignMessage): void {
    const { id, position } = message as Partial<ReadResponse>
    if (!Number.isSafeInteger(id) || id === undefined) return
    if (message.type === 'memberReadAsk') this.#onRequest(from, id)
    else if (message.type === 'memberReadAnswer' && Number.isSafeInteger(position)) {
      this.#onResponse(from, id, position as number)
    }
  }

  /** A peer's request was confirmed here at `position`, or rejected with -1. */
  onConfirmed(token: number, position: number): void {
    const question = this.#peerRequests.get(token)
    if (question === undefined) return
    this.#peerRequests.delete(token)
    this.#reply(question.from, question.id, position)
  }

  /** Removes and returns all pending reads, because none will complete. */
  takeAll(): number[] {
    const all = [...this.#pending.values(), ...this.#confirmed].flatMap(({ tokens }) => tokens)
    pushAll(all, this.#gathered)
    this.#pending.clear()
    this.#confirmed = []
    this.#gathered = []
    return all
  }

  #onRequest(from: string, id: number): void {
    if (this.#dependencies.leaderId() !== this.#dependencies.selfId) {
      this.#reply(from, id, -1)
      return
    }
    if (this.#peerRequests.size >= MAX_PEER_REQUESTS) return
    const token = -++this.#lastPeerToken
    this.#peerRequests.set(token, { from, id })
    this.#dependencies.readHere(token)
  }

  #onResponse(from: string, id: number, position: number): void {
    const asked = this.#pending.get(id)
    if (asked?.leaderId !== from) return
    if (position < 0) {
      asked.ticks = RETRY_TICKS
      return
    }
    this.#pending.delete(id)
    this.#confirmed.push({ position, tokens: asked.tokens })
  }

  #reply(to: string, id: number, position: number): void {
    const { selfId, send } = this.#dependencies
    const response = { type: 'memberReadAnswer', from: selfId, to, term: 0, id, position } as const
    send(to, response as ReadResponse)
  }
}
