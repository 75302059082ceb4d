/**
 * Repairs this replica's corrupt entries, from memory if they are still there and otherwise from
 * peers, or with what its owner offers. It also serves intact entries to peers. Invariants:
 * - The store, not this class, decides whether a copy is correct.
 * - At most one request and one repair are in progress.
 * - An empty response means that the peer has no intact copy.
 * - There is a backoff before a request to the same peer is repeated.
 */
import { type LogSink, logEvent } from '@ringledger/base'
import { checkEntry, ENTRY_HEADER_BYTES, entrySize } from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { LogPiece } from './ports.ts'
import type { RepairMessage, RepairRequest, RepairResponse } from './repair-messages.ts'

/** After this time without a response, the next peer is tried. */
const RESPONSE_TICKS = 80
/** If no peer has the entry, all are tried again after this time. */
const PAUSE_TICKS = 80
/** The maximum number of concurrent reads for peers. */
const MAX_SERVED = 4

/** A corrupt entry whose position and length are known. */
export interface DamagedEntry {
  readonly position: number
  readonly endPosition: number
  readonly index: number
  readonly term: number
}

/** A corrupt entry that a whole round of requests has not repaired. */
export interface UnrepairedEntry extends DamagedEntry {
  /** The peers that may have a copy, because they have not responded. */
  readonly silentIds: readonly string[]
}

interface Offer {
  readonly position: number
  readonly bytes: Uint8Array
  done(rejection: string): void
}

export interface RepairStorage {
  /** Only one repair at a time. The result is passed to `onRepaired`. */
  repair(position: number, bytes: Uint8Array): void
  readonly repairing: boolean
  flush(): void
}

export interface RepairerOptions {
  readonly selfId: string
  /** The other replicas; a function if they may change. */
  readonly peerIds: readonly string[] | (() => readonly string[])
  send(to: string, message: RepairMessage, pieces?: readonly LogPiece[]): void
  /** Whether the peer is connected. */
  canAsk(id: string): boolean
  readonly arena: LogArena
  readonly storage: RepairStorage
  /** Reads [from, to) to the start of `target`. Rejects if the entry is corrupt or deleted. */
  readEntry(from: number, to: number, target: Buffer): Promise<void>
  log: LogSink
}

interface Wanted extends DamagedEntry {
  /** Peers that had no good copy. */
  readonly tried: Set<string>
  /** Those of them that have responded, since they last connected. */
  readonly lacking: Set<string>
  /** The tick from which peers may be tried again. */
  nextTick: number
  isLogged: boolean
}

export class Repairer {
  readonly #options: RepairerOptions
  readonly #wanted: Map<number, Wanted> = new Map()
  #ticks = 0
  #requested: { position: number; peer: string; untilTick: number } | undefined
  #served = 0
  readonly #offers: Offer[] = []
  /** The store is verifying it. */
  #offered: Offer | undefined

  constructor(options: RepairerOptions, corrupt: readonly DamagedEntry[] = []) {
    this.#options = options
    for (const entry of corrupt) this.damaged(entry)
  }

  /** The number of corrupt entries. */
  get count(): number {
    return this.#wanted.size
  }

  /** In log order. */
  get unrepaired(): UnrepairedEntry[] {
    return [...this.#wanted.values()]
      .filter(({ isLogged }) => isLogged)
      .sort((left, right) => left.position - right.position)
      .map(({ position, endPosition, index, term, lacking }) => {
        const silentIds = this.#peerIds.filter((id) => !lacking.has(id))
        return { position, endPosition, index, term, silentIds }
      })
  }

  isDamaged(index: number): boolean {
    return this.#wanted.values().some((wanted) => wanted.index === index)
  }

  /** Bytes from another source than a peer. `done` gets the store's rejection, or ''. */
  offer(position: number, bytes: Uint8Array, done: Offer['done']): void {
    this.#offers.push({ position, bytes, done })
    this.#next()
  }

  get #peerIds(): readonly string[] {
    const { peerIds } = this.#options
    return typeof peerIds === 'function' ? peerIds() : peerIds
  }

  damaged(entry: DamagedEntry): void {
    if (this.#wanted.has(entry.position)) return
    this.#wanted.set(entry.position, {
      ...entry,
      tried: new Set(),
      lacking: new Set(),
      nextTick: 0,
      isLogged: false,
    })
    this.#next()
  }

  /** The store's result for the last copy: why it was rejected, or '' if the entry is repaired. */
  onRepaired(position: number, rejection: string): void {
    const wanted = this.#wanted.get(position)
    const offered = this.#offered
    this.#offered = undefined
    if (offered !== undefined) {
      if (rejection === '') this.#wanted.delete(position)
      offered.done(rejection)
    } else if (rejection === '') {
      this.#wanted.delete(position)
      if (wanted !== undefined) {
        this.#options.log('info', `repaired entry ${wanted.index} at position ${position}`)
      }
    } else if (wanted !== undefined) {
      const from = this.#requested?.peer ?? 'memory'
      logEvent(
        this.#options.log,
        `repair of entry ${wanted.index} failed: the copy from ${from} was rejected: ${rejection}`,
        'disk.repair_rejected',
        { peer: from, index: wanted.index, position },
      )
      wanted.tried.add(from)
      wanted.lacking.add(from)
    }
    this.#requested = undefined
    this.#next()
  }

  /** The log was truncated at `position`, or now starts at `first`. */
  forget(position: number, first = 0): void {
    for (const at of [...this.#wanted.keys()]) {
      if (at >= position || at < first) this.#wanted.delete(at)
    }
  }

  tick(): void {
    this.#ticks++
    if (this.#requested !== undefined && this.#ticks >= this.#requested.untilTick)
      this.#onNoResponse()
    this.#next()
  }

  onPeerConnected(id: string): void {
    // A request from before this connection gets no response.
    this.onPeerDisconnected(id)
    for (const wanted of this.#wanted.values()) {
      wanted.tried.delete(id)
      wanted.lacking.delete(id)
      wanted.nextTick = 0
    }
    this.#next()
  }

  onPeerDisconnected(id: string): void {
    if (this.#requested?.peer === id && !this.#options.storage.repairing) this.#onNoResponse()
  }

  /** `payload` contains the entry of a response. It is valid only during the call. */
  onMessage(
    from: string,
    message: RepairMessage,
    payload: Buffer,
    start: number,
    end: number,
  ): void {
    if (message.type === 'repairAsk') this.#serve(from, message)
    else this.#onResponse(from, message, payload.subarray(start, end))
  }

  #onNoResponse(): void {
    const asked = this.#requested
    this.#requested = undefined
    if (asked !== undefined) this.#wanted.get(asked.position)?.tried.add(asked.peer)
  }

  #next(): void {
    const { storage } = this.#options
    if (this.#requested !== undefined || storage.repairing) return
    this.#offered = this.#offers.shift()
    if (this.#offered !== undefined) {
      storage.repair(this.#offered.position, this.#offered.bytes)
      storage.flush()
      return
    }
    if (this.#wanted.size === 0) return
    for (const wanted of this.#wanted.values()) {
      if (this.#ticks < wanted.nextTick) continue
      if (this.#fromMemory(wanted) || this.#request(wanted)) return
      this.#backOff(wanted)
    }
  }

  /** The newest part of the log is still in memory, as it was written. */
  #fromMemory({ position, endPosition, index, tried }: Wanted): boolean {
    const { arena, storage } = this.#options
    if (tried.has('memory') || !arena.holds(position) || endPosition > arena.appended) return false
    const offset = arena.offsetOf(position)
    const sizeBytes = endPosition - position
    const found = checkEntry(arena.bytes, arena.view, offset, sizeBytes, { position, index })
    if (found !== 'ok') return false
    storage.repair(position, arena.bytes.subarray(offset, offset + sizeBytes))
    storage.flush()
    return true
  }

  #request({ position, endPosition, tried }: Wanted): boolean {
    const { selfId, canAsk } = this.#options
    const peer = this.#peerIds.find((id) => !tried.has(id) && canAsk(id))
    if (peer === undefined) return false
    this.#requested = { position, peer, untilTick: this.#ticks + RESPONSE_TICKS }
    this.#options.send(peer, {
      type: 'repairAsk',
      from: selfId,
      to: peer,
      term: 0,
      position,
      endPosition,
    })
    return true
  }

  #backOff(wanted: Wanted): void {
    const pauseTicks = wanted.tried.size > 0 ? PAUSE_TICKS : RESPONSE_TICKS
    wanted.nextTick = this.#ticks + pauseTicks
    wanted.tried.clear()
    // After a start it takes a moment until the peers are connected.
    if (wanted.isLogged || this.#ticks < RESPONSE_TICKS) return
    wanted.isLogged = true
    const { index, position } = wanted
    logEvent(
      this.#options.log,
      `entry ${index} at position ${position} is corrupt, and no connected replica has an intact copy; retrying. ` +
        'Keep this disk, and start the other replicas. For a broker, mqadmin doctor names further remedies',
      'disk.repair_unavailable',
      { index, position },
    )
  }

  #onResponse(from: string, message: RepairResponse, bytes: Buffer): void {
    const { storage } = this.#options
    const asked = this.#requested
    if (asked?.peer !== from || asked.position !== message.position || storage.repairing) return
    const wanted = this.#wanted.get(asked.position)
    const wantedBytes = wanted === undefined ? 0 : wanted.endPosition - wanted.position
    if (bytes.length === 0 || bytes.length !== wantedBytes) {
      wanted?.lacking.add(from)
      this.#onNoResponse()
      this.#next()
      return
    }
    asked.untilTick = Number.POSITIVE_INFINITY
    storage.repair(asked.position, bytes)
    storage.flush()
  }

  #serve(from: string, ask: RepairRequest): void {
    const { arena } = this.#options
    const { position, endPosition } = ask
    const sizeBytes = endPosition - position
    const isPossible =
      sizeBytes >= ENTRY_HEADER_BYTES &&
      sizeBytes <= arena.entryCapacityBytes &&
      endPosition <= arena.durable
    if (isPossible && this.#served >= MAX_SERVED) return
    if (!isPossible) {
      this.#respond(from, ask, undefined)
      return
    }
    this.#served++
    const buffer = Buffer.allocUnsafeSlow(sizeBytes)
    this.#read(position, endPosition, buffer).then(
      (isWhole) => {
        this.#served--
        this.#respond(from, ask, isWhole ? buffer : undefined)
      },
      () => {
        this.#served--
        this.#respond(from, ask, undefined)
      },
    )
  }

  /** Whether `buffer` now contains an intact entry of that position and length. */
  async #read(position: number, endPosition: number, buffer: Buffer): Promise<boolean> {
    const { arena, readEntry } = this.#options
    if (arena.holds(position)) {
      const offset = arena.offsetOf(position)
      arena.bytes.copy(buffer, 0, offset, offset + buffer.length)
    }
    if (!arena.holds(position)) await readEntry(position, endPosition, buffer)
    const view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
    const found = checkEntry(buffer, view, 0, buffer.length, { position })
    const isEntry = found === 'ok' || found === 'legacy'
    return isEntry && entrySize(view, 0) === buffer.length
  }

  #respond(to: string, { position, endPosition }: RepairRequest, buffer: Buffer | undefined): void {
    const { selfId } = this.#options
    const pieces: LogPiece[] = []
    if (buffer !== undefined) {
      pieces.push({ buffer, offset: 0, sizeBytes: buffer.length, position, pinned: false })
    }
    const message: RepairResponse = {
      type: 'repairAnswer',
      from: selfId,
      to,
      term: 0,
      position,
      endPosition,
    }
    this.#options.send(to, message, pieces)
  }
}
