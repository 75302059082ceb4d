/**
 * Fetches another replica's snapshot over the peer connections, by requesting its chunks.
 * Invariants: a fetch resolves only with a complete snapshot; all its chunks come from one source;
 * one source is held per requesting replica, and not for long after its last request.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError } from '@ringledger/base'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import { wrongBody } from './arguments.ts'
import { AppendError, abortError } from './ledger-errors.ts'
import { PART_BYTES, PartWindow } from './part-window.ts'

interface PartRequest extends ForeignMessage {
  readonly type: 'memberSnapshotAsk'
  readonly id: number
  readonly offset: number
  /** See `SnapshotSink`. Absent if the requester takes at most 1 GiB. */
  readonly minIndex?: number
}

interface Part extends ForeignMessage {
  readonly type: 'memberSnapshotPart'
  readonly id: number
  readonly offset: number
  readonly totalBytes: number
  /** Why there is no snapshot; empty if there is one. */
  readonly refusal: string
  /** The snapshot of this fetch is no longer held. */
  readonly isGone?: boolean
}

export interface SnapshotSource {
  readonly sizeBytes: number
  /** The bytes must have their own memory, all of which is copied to the consensus thread. */
  read(offset: number, maxBytes: number): Uint8Array | Promise<Uint8Array>
  close(): void
}

export type OpenSnapshot = (minIndex: number | undefined) => Promise<SnapshotSource>

export interface SnapshotSink {
  /** A state machine's snapshot must contain the log up to here. */
  readonly minIndex?: number
  /** Gets the parts in order. It starts again at offset 0 if the transfer does. */
  write(bytes: Uint8Array, offset: number, totalBytes: number): void | Promise<void>
}

export interface SnapshotExchangeDependencies {
  readonly selfId: string
  readonly electionTimeoutMs: number
  /** The program's newest snapshot. */
  readonly snapshot: (() => Uint8Array | Promise<Uint8Array>) | undefined
  /** Takes the place of `snapshot`. */
  readonly openSnapshot?: OpenSnapshot | undefined
  leaderId(): string | undefined
  /** Sends a message to a replica. It may be lost. */
  tell(message: ForeignMessage, bytes: Uint8Array): void
}

interface Arrived {
  readonly part: Part
  readonly bytes: Uint8Array
}

interface Served {
  readonly id: number
  readonly source: Promise<SnapshotSource>
  readonly expiry: NodeJS.Timeout
  /** One at a time, because a source verifies its checksum only if it is read in order. */
  reads: Promise<unknown>
}

const MAX_BUFFER_BYTES: number = 1024 ** 3
/** A part that takes longer counts as lost. The timeout doubles, because `snapshot` may be slow. */
const FIRST_TIMEOUT_MS = 1_000
const MAX_TIMEOUT_MS = 64_000
const RETRY_MS = 100
const PART_ATTEMPTS = 8
const SERVED_MS: number = 2 * MAX_TIMEOUT_MS
const GONE = 'the snapshot is no longer held, after a restart or a later fetch: fetch it again'
const NOTHING = new Uint8Array(0)

export class SnapshotExchange {
  readonly #dependencies: SnapshotExchangeDependencies
  readonly #waiting = new Map<number, (arrived: Arrived) => void>()
  readonly #served = new Map<string, Served>()
  /** Replicas with a fetch in progress. A second fetch would displace the snapshot of the first. */
  readonly #sources = new Set<string>()
  readonly #ended = new AbortController()
  #lastId = Date.now()

  constructor(dependencies: SnapshotExchangeDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Fetches from the leader, or from the replica `from`.
   * @throws AppendError; LedgerError BAD_REQUEST
   */
  async fetch(from: string | undefined, signal: AbortSignal | undefined): Promise<Uint8Array> {
    let whole: Uint8Array = NOTHING
    const write = (bytes: Uint8Array, offset: number, totalBytes: number): void => {
      if (offset === 0) whole = Buffer.allocUnsafeSlow(totalBytes)
      whole.set(bytes, offset)
    }
    await this.download(from, { write }, signal)
    return whole
  }

  /** Like `fetch`, without holding the snapshot in memory. */
  async download(
    from: string | undefined,
    sink: SnapshotSink,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const timeoutsMs = new Map<string, number>()
    for (;;) {
      const member = from ?? this.#dependencies.leaderId()
      if (member === this.#dependencies.selfId) {
        throw new LedgerError(
          'BAD_REQUEST',
          'this replica is the leader: specify another one with `from`',
        )
      }
      if (member !== undefined && !this.#sources.has(member)) {
        this.#sources.add(member)
        const timeoutMs = timeoutsMs.get(member) ?? FIRST_TIMEOUT_MS
        timeoutsMs.set(member, Math.min(2 * timeoutMs, MAX_TIMEOUT_MS))
        const fetching = this.#fetchFrom(member, sink, timeoutMs, signal)
        if (await fetching.finally(() => this.#sources.delete(member))) return
      }
      this.#throwIfEnded(signal)
      await pause(RETRY_MS)
    }
  }

  close(): void {
    this.#ended.abort()
    for (const [to, served] of this.#served) this.#release(to, served)
  }

  onMessage(message: ForeignMessage, bytes: Uint8Array): void {
    const { id, offset } = message as Partial<Part>
    if (!isCount(id) || !isCount(offset)) return
    if (message.type === 'memberSnapshotAsk') void this.#respond(message as PartRequest)
    else this.#waiting.get(id as number)?.({ part: message as Part, bytes })
  }

  /** False if the replica does not respond. */
  async #fetchFrom(
    to: string,
    sink: SnapshotSink,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const { minIndex } = sink
    const head = {
      type: 'memberSnapshotAsk',
      from: this.#dependencies.selfId,
      to,
      term: 0,
    } as const
    const ask = { ...head, id: ++this.#lastId, ...(minIndex !== undefined && { minIndex }) }
    const window = new PartWindow<Arrived>(this.#dependencies.electionTimeoutMs, (offset) => {
      const request: PartRequest = { ...ask, offset }
      this.#dependencies.tell(request, NOTHING)
    })
    this.#waiting.set(ask.id, (arrived) => {
      const { totalBytes, offset, refusal } = arrived.part
      const isRight = isCount(totalBytes) && totalBytes <= limitOf(ask)
      if (isRight && typeof refusal === 'string') window.onPart(offset, arrived)
    })
    try {
      return await this.#receive(window, sink, timeoutMs, signal)
    } finally {
      this.#waiting.delete(ask.id)
    }
  }

  async #receive(
    window: PartWindow<Arrived>,
    sink: SnapshotSink,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const signals = [this.#ended.signal, ...(signal ? [signal] : [])]
    let totalBytes: number | undefined
    for (let offset = 0, attempts = 0; totalBytes === undefined || offset < totalBytes;) {
      this.#throwIfEnded(signal)
      const arrived = await window.take(offset, totalBytes ?? 0, timeoutMs, signals)
      // A lost part is requested again for longer, the more a new start would repeat.
      const patience = Math.min(offset / PART_BYTES, PART_ATTEMPTS)
      if (arrived === undefined && ++attempts < patience) continue
      if (arrived === undefined || arrived.part.isGone === true) return false
      const { part, bytes } = arrived
      if (part.refusal !== '') throw new LedgerError('BAD_REQUEST', `${part.from}: ${part.refusal}`)
      totalBytes ??= part.totalBytes
      // The replica has started over with another snapshot.
      if (part.totalBytes !== totalBytes) return false
      if (bytes.length !== Math.min(PART_BYTES, totalBytes - offset)) return false
      await sink.write(bytes, offset, totalBytes)
      offset += bytes.length
      attempts = 0
    }
    return true
  }

  async #respond(ask: PartRequest): Promise<void> {
    const { from: to, id, offset } = ask
    const { selfId: from, tell } = this.#dependencies
    const head = { type: 'memberSnapshotPart', from, to, term: 0, id, offset } as const
    let served = this.#served.get(to)
    if (served?.id !== id) {
      if (offset > 0 || this.#ended.signal.aborted) {
        // A new source would not match the parts that the asker already has.
        tell({ ...head, totalBytes: 0, refusal: GONE, isGone: true } as Part, NOTHING)
        return
      }
      if (served !== undefined) this.#release(to, served)
      served = this.#serve(ask)
    }
    served.expiry.refresh()
    try {
      const source = await served.source
      if (this.#served.get(to) !== served) return
      const totalBytes = source.sizeBytes
      if (totalBytes > limitOf(ask)) {
        throw new Error(`its snapshot has ${totalBytes} bytes, and this request takes only 1 GiB`)
      }
      const read = served.reads.then(() => source.read(offset, PART_BYTES))
      served.reads = read.then(
        () => {},
        () => {},
      )
      const part = await read
      tell({ ...head, totalBytes, refusal: '' } as Part, part)
      if (offset + part.length >= totalBytes) this.#release(to, served)
    } catch (error) {
      this.#release(to, served)
      tell({ ...head, totalBytes: 0, refusal: (error as Error).message } as Part, NOTHING)
    }
  }

  #serve({ from, id, minIndex }: PartRequest): Served {
    const { snapshot, openSnapshot } = this.#dependencies
    const served: Served = {
      id,
      source:
        openSnapshot?.(Number.isSafeInteger(minIndex) ? minIndex : undefined) ?? sourceOf(snapshot),
      reads: Promise.resolve(),
      expiry: setTimeout(() => this.#release(from, served), SERVED_MS).unref(),
    }
    this.#served.set(from, served)
    return served
  }

  #release(to: string, served: Served): void {
    if (this.#served.get(to) !== served) return
    this.#served.delete(to)
    clearTimeout(served.expiry)
    Promise.all([served.source, served.reads])
      .then(([source]) => source.close())
      .catch(() => {})
  }

  #throwIfEnded(signal: AbortSignal | undefined): void {
    if (this.#ended.signal.aborted) throw new AppendError('CLOSED', 'the ledger was closed', false)
    if (signal?.aborted) throw abortError('the fetch was aborted by its signal', signal)
  }
}

async function sourceOf(
  snapshot: SnapshotExchangeDependencies['snapshot'],
): Promise<SnapshotSource> {
  if (snapshot === undefined) throw new Error('it was opened without the option `snapshot`')
  const bytes = await snapshot()
  const wrong = wrongBody(bytes, 'the snapshot')
  if (wrong !== undefined) throw wrong
  return {
    sizeBytes: bytes.length,
    read: (offset, maxBytes) => Uint8Array.prototype.slice.call(bytes, offset, offset + maxBytes),
    close() {},
  }
}

function limitOf({ minIndex }: Pick<PartRequest, 'minIndex'>): number {
  return minIndex === undefined ? MAX_BUFFER_BYTES : Number.POSITIVE_INFINITY
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
