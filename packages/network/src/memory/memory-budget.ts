/**
 * The memory that a server holds for its clients, counted in shared memory by all of its threads
 * (docs/design/client-memory.md). Invariant: the more a client holds or asks for, the more of a
 * share it must leave free, so large holders are held back first.
 */

/** Shares are separate, so that requests and responses never wait for each other. */
export const Share = {
  /** Requests that are being read, or wait for the log or for another replica. */
  REQUESTS: 0,
  /** From the moment that messages are fetched until the kernel has them. */
  RESPONSES: 1,
  /** Requests that wait for something else, and are rejected if they do not fit. */
  DEFERRED: 2,
} as const
export type Share = (typeof Share)[keyof typeof Share]

/** Each connection may hold this many bytes of responses, even if their share is used up. */
export const GUARANTEED_BYTES: number = 16 * 1024
/** Enough for one connection to use a fast link. */
const MAX_CONNECTION_BYTES = 32 * 1024 * 1024
/** The counters have 32 bits, and a share can be exceeded. */
const MAX_SHARE_BYTES = 768 * 1024 * 1024
/** A client leaves this multiple of its own bytes to the others. */
const MARGIN = 3
/** After leaving responses unread for this long, a client gets no messages until it has read all. */
const BEHIND_SECONDS = 2
const MAX_SECONDS = 255

/** Connections are found by the low bits of their id. */
const SLOTS = 2 ** 17
const SLOT_MASK = SLOTS - 1
/** One cache line for each share. */
const SHARE_WORDS = 16
const USED = 0
const CAPACITY = 1
const SHORTAGES = 2
const HEAD_BYTES = 3 * SHARE_WORDS * 4

export class MemoryBudget {
  readonly #words: Int32Array
  readonly #responseBytes: Int32Array
  readonly #unreadSeconds: Uint8Array
  readonly #connections: Uint8Array

  static allocate(
    requestBytes: number,
    responseBytes: number,
    deferredBytes = 0,
  ): SharedArrayBuffer {
    const shared = new SharedArrayBuffer(HEAD_BYTES + 6 * SLOTS)
    const words = new Int32Array(shared)
    for (const [share, sizeBytes] of [requestBytes, responseBytes, deferredBytes].entries()) {
      words[share * SHARE_WORDS + CAPACITY] = Math.min(sizeBytes, MAX_SHARE_BYTES)
    }
    return shared
  }

  constructor(shared: SharedArrayBuffer) {
    this.#words = new Int32Array(shared, 0, HEAD_BYTES / 4)
    this.#responseBytes = new Int32Array(shared, HEAD_BYTES, SLOTS)
    this.#unreadSeconds = new Uint8Array(shared, HEAD_BYTES + 4 * SLOTS, SLOTS)
    this.#connections = new Uint8Array(shared, HEAD_BYTES + 5 * SLOTS, SLOTS)
  }

  capacityBytes(share: Share): number {
    return this.#words[share * SHARE_WORDS + CAPACITY] as number
  }

  usedBytes(share: Share): number {
    return Atomics.load(this.#words, share * SHARE_WORDS + USED)
  }

  /** Counts bytes whether they fit or not. A negative change releases them. */
  add(share: Share, connectionId: number, changeBytes: number): void {
    Atomics.add(this.#words, share * SHARE_WORDS + USED, changeBytes)
    if (share !== Share.RESPONSES) return
    Atomics.add(this.#responseBytes, connectionId & SLOT_MASK, changeBytes)
  }

  /** Counts a deferred request if it fits into this `ratio` of its share. */
  defer(sizeBytes: number, ratio = 1): boolean {
    const fits =
      this.usedBytes(Share.DEFERRED) + sizeBytes <= this.capacityBytes(Share.DEFERRED) * ratio
    if (fits) this.add(Share.DEFERRED, 0, sizeBytes)
    return fits
  }

  releaseDeferred(sizeBytes: number): void {
    this.add(Share.DEFERRED, 0, -sizeBytes)
  }

  /** How much more a client that holds `heldBytes` of this share may take now. */
  allowanceBytes(share: Share, heldBytes: number): number {
    const capacityBytes = this.capacityBytes(share)
    const usedBytes = this.usedBytes(share)
    // Whatever its size, one frame can always make progress.
    if (usedBytes === 0) return MAX_CONNECTION_BYTES
    const freeBytes = capacityBytes - usedBytes - MARGIN * heldBytes
    // The margin for the new bytes is at most a quarter of the share, so that the largest fit.
    const mostBytes = Math.floor(Math.max(freeBytes / (MARGIN + 1), freeBytes - capacityBytes / 4))
    return Math.max(0, Math.min(mostBytes, MAX_CONNECTION_BYTES - heldBytes))
  }

  /** How many bytes of messages may be fetched for this connection now. */
  responseAllowanceBytes(connectionId: number): number {
    if (this.isBehind(connectionId)) return 0
    const heldBytes = this.responseBytesOf(connectionId)
    return Math.max(GUARANTEED_BYTES - heldBytes, this.allowanceBytes(Share.RESPONSES, heldBytes))
  }

  responseBytesOf(connectionId: number): number {
    return Atomics.load(this.#responseBytes, connectionId & SLOT_MASK)
  }

  /** For how long the connection has had unread responses without a break; at most 255. */
  unreadSecondsOf(connectionId: number): number {
    return this.#unreadSeconds[connectionId & SLOT_MASK] as number
  }

  isBehind(connectionId: number): boolean {
    return this.unreadSecondsOf(connectionId) >= BEHIND_SECONDS
  }

  setUnreadSeconds(connectionId: number, seconds: number): void {
    this.#unreadSeconds[connectionId & SLOT_MASK] = Math.min(seconds, MAX_SECONDS)
  }

  /** A client has to wait because of what other clients hold. */
  noteShortage(share: Share): void {
    Atomics.add(this.#words, share * SHARE_WORDS + SHORTAGES, 1)
  }

  /** Changes with every `noteShortage`, in any thread. */
  shortageMark(share: Share): number {
    return Atomics.load(this.#words, share * SHARE_WORDS + SHORTAGES)
  }

  /** Whether a new connection with this id would share its counters with an open one. */
  isIdTaken(connectionId: number): boolean {
    return Atomics.load(this.#connections, connectionId & SLOT_MASK) > 0
  }

  countConnection(connectionId: number, change: 1 | -1): void {
    Atomics.add(this.#connections, connectionId & SLOT_MASK, change)
  }
}
