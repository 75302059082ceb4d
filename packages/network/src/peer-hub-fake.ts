/**
 * In-memory peer hubs, for tests and the simulator. Invariant: they are deterministic. Messages
 * arrive only when the test advances the clock, in the order of their arrival times, and every loss
 * and delay comes from the seeded random numbers.
 */
import { NO_IDENTITY, type Random } from '@ringledger/base'
import type { PeerPiece } from './peer-batch.ts'
import type { PeerMessage } from './peer-codec.ts'
import type { PeerHubHandlers } from './peer-hub.ts'

export interface FakeLinkBehaviour {
  /** The share of messages that are lost, from 0 to 1. */
  lossRate: number
  /** The share of messages that arrive twice, from 0 to 1. */
  duplicateRate: number
  minDelayMs: number
  /**
   * If this is larger than `minDelayMs`, messages may arrive in another order, which never happens
   * on a real link.
   */
  maxDelayMs: number
}

interface Delivery {
  readonly atMs: number
  readonly order: number
  readonly epoch: number
  readonly from: string
  readonly to: string
  readonly message: PeerMessage
  readonly payload: Buffer
}

const NO_PIECES: readonly PeerPiece[] = []
const NO_PAYLOAD = Buffer.alloc(0)

/** The network between fake hubs. */
export class FakePeerNetwork {
  nowMs = 0
  readonly behaviour: FakeLinkBehaviour = {
    lossRate: 0,
    duplicateRate: 0,
    minDelayMs: 0,
    maxDelayMs: 0,
  }

  readonly #random: Random
  readonly #hubs = new Map<string, FakePeerHub>()
  readonly #cut = new Set<string>()
  /** The number of disconnections per link. Messages from before the last one are not delivered. */
  readonly #epochs = new Map<string, number>()
  readonly #joining: string[] = []
  #deliveries: Delivery[] = []
  #order = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Adds a hub. It is connected to all others from the next {@link advance} on. */
  join<Message extends PeerMessage>(
    selfId: string,
    handlers: PeerHubHandlers<Message>,
  ): FakePeerHub<Message> {
    const hub = new FakePeerHub<Message>(selfId, this, handlers)
    this.#hubs.set(selfId, hub as unknown as FakePeerHub)
    this.#joining.push(selfId)
    return hub
  }

  /** Removes a node as if its process was killed: its links end at once. */
  leave(id: string): void {
    for (const other of this.#hubs.keys()) if (other !== id) this.#endLink(id, other)
    this.#hubs.delete(id)
    this.#deliveries = this.#deliveries.filter(({ from, to }) => from !== id && to !== id)
  }

  /**
   * Drops all messages between the two. With `silently`, neither is notified, as when a switch
   * fails.
   */
  partition(a: string, b: string, silently = false): void {
    if (this.#cut.has(linkName(a, b))) return
    this.#cut.add(linkName(a, b))
    if (!silently) this.#endLink(a, b)
  }

  /** Lets the two reach each other again, over a new connection. */
  heal(a: string, b: string): void {
    if (!this.#cut.delete(linkName(a, b))) return
    this.reconnect(a, b)
  }

  /** Closes the connection between the two and opens a new one. */
  reconnect(a: string, b: string): void {
    this.#endLink(a, b)
    const bothThere = this.#hubs.has(a) && this.#hubs.has(b)
    if (bothThere && !this.#cut.has(linkName(a, b))) this.#notifyConnected(a, b)
  }

  /**
   * Advances the clock and delivers all messages that are due, including those sent in the
   * meantime. Returns how many.
   */
  advance(byMs: number): number {
    const untilMs = this.nowMs + byMs
    for (const id of this.#joining.splice(0)) this.#connectAll(id)
    let delivered = 0
    for (;;) {
      const next = this.#takeNext(untilMs)
      if (!next) break
      this.nowMs = Math.max(this.nowMs, next.atMs)
      if (this.#deliver(next)) delivered++
    }
    this.nowMs = untilMs
    return delivered
  }

  /** The number of messages in flight. */
  get underWay(): number {
    return this.#deliveries.length
  }

  transmit(from: string, to: string, message: PeerMessage, payload: Buffer): void {
    const { lossRate, duplicateRate, minDelayMs, maxDelayMs } = this.behaviour
    if (this.#cut.has(linkName(from, to)) || this.#random() < lossRate) return
    const copies = this.#random() < duplicateRate ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      this.#deliveries.push({
        atMs: this.nowMs + minDelayMs + this.#random() * (maxDelayMs - minDelayMs),
        order: this.#order++,
        epoch: this.#epochs.get(linkName(from, to)) ?? 0,
        from,
        to,
        message: structuredClone(message),
        payload,
      })
    }
  }

  #takeNext(untilMs: number): Delivery | undefined {
    let best = -1
    for (let index = 0; index < this.#deliveries.length; index++) {
      const candidate = this.#deliveries[index]!
      if (candidate.atMs > untilMs) continue
      const current = this.#deliveries[best]
      if (!current || isEarlier(candidate, current)) best = index
    }
    return best < 0 ? undefined : this.#deliveries.splice(best, 1)[0]
  }

  #deliver({ from, to, message, payload, epoch }: Delivery): boolean {
    const name = linkName(from, to)
    const hub = this.#hubs.get(to)
    if (!hub || this.#cut.has(name) || epoch !== (this.#epochs.get(name) ?? 0)) return false
    hub.handlers.onMessage(from, message, payload, 0, payload.length)
    return true
  }

  #endLink(a: string, b: string): void {
    this.#epochs.set(linkName(a, b), (this.#epochs.get(linkName(a, b)) ?? 0) + 1)
    this.#hubs.get(a)?.lost(b)
    this.#hubs.get(b)?.lost(a)
  }

  #connectAll(id: string): void {
    for (const other of this.#hubs.keys()) {
      if (other !== id && !this.#cut.has(linkName(id, other))) this.#notifyConnected(id, other)
    }
  }

  #notifyConnected(a: string, b: string): void {
    this.#hubs.get(a)?.found(b)
    this.#hubs.get(b)?.found(a)
  }
}

/** Replaces `PeerHub`. */
export class FakePeerHub<Message extends PeerMessage = PeerMessage> {
  readonly selfId: string
  readonly handlers: PeerHubHandlers<Message>

  readonly #network: FakePeerNetwork
  readonly #connected = new Set<string>()

  constructor(selfId: string, network: FakePeerNetwork, handlers: PeerHubHandlers<Message>) {
    this.selfId = selfId
    this.handlers = handlers
    this.#network = network
  }

  send(to: string, message: Message, pieces: readonly PeerPiece[] = NO_PIECES): boolean {
    if (!this.#connected.has(to)) return false
    const payload =
      pieces.length === 0 ? NO_PAYLOAD : Buffer.concat(pieces.map((piece) => pieceBytes(piece)))
    this.#network.transmit(this.selfId, to, message, payload)
    return true
  }

  isConnected(id: string): boolean {
    return this.#connected.has(id)
  }

  /** `send` copies the bytes, so nothing is ever held. */
  unflushedPosition(_id?: string): number {
    return Number.POSITIVE_INFINITY
  }

  queuedBytes(_id: string): number {
    return 0
  }

  drop(id: string, _reason: string): void {
    if (this.#connected.has(id)) this.#network.reconnect(this.selfId, id)
  }

  found(id: string): void {
    if (this.#connected.has(id)) return
    this.#connected.add(id)
    this.handlers.onConnected(id, NO_IDENTITY)
  }

  lost(id: string): void {
    if (this.#connected.delete(id)) this.handlers.onDisconnected(id)
  }
}

function pieceBytes({ buffer, offset, sizeBytes }: PeerPiece): Buffer {
  return buffer.subarray(offset, offset + sizeBytes)
}

function linkName(a: string, b: string): string {
  return a < b ? `${a}|${b}` : `${b}|${a}`
}

function isEarlier(a: Delivery, b: Delivery): boolean {
  return a.atMs === b.atMs ? a.order < b.order : a.atMs < b.atMs
}
