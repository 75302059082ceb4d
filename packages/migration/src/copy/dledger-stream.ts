/**
 * Reads the committed entries of a running Apache DLedger leader, and turns them into a plain
 * commit log. A plain log has no entry headers, so each message is lengthened by the 48 bytes of
 * the next one, as empty properties. Invariant: a message keeps its physical offset, unless it is
 * the first of its file or follows an empty entry; then it moves down to close the gap.
 */
import { LedgerError } from '@ringledger/base'
import { RemotingClient } from '@ringledger/network'
import {
  checkMessage,
  ENTRY_HEADER_BYTES,
  MAX_PROPERTIES_BYTES,
  msgPropertiesRange,
  PHYSICAL_OFFSET_AT,
  PLAIN_LOG_BLANK_BYTES,
  writePlainLogBlank,
} from '@ringledger/protocol'

/** DLedger's request for one entry. It has none for several. */
const GET = 50_002
const SUCCESS = 200
/** Beyond the end, and before the beginning. Apache 4.9 responds with the first to both. */
const NO_SUCH_INDEX: readonly number[] = [410, 419]
const TIMEOUT_MS = 10_000
/** The leader's replication shares threads and heap with these requests. */
const MAX_IN_FLIGHT = 256
const MAX_IN_FLIGHT_BYTES = 1024 * 1024
const MAX_PROBES = 1 << 16
const IDLE_MS = 1_000
const PROPERTY_END = 2
const SHAPE_ONLY = { verifyBodyCrc: false }

export interface DLedgerPeer {
  /** Its `host:port` in dLegerPeers. */
  readonly address: string
  readonly group: string
  readonly id: string
}

export interface DLedgerEntry {
  readonly position: number
  readonly endPosition: number
  readonly body: Buffer
}

/** Where the plain log ends that has the entries up to `position`. */
export function plainEndOf(position: number, fileBytes: number): number {
  const leftBytes = fileBytes - (position % fileBytes)
  if (leftBytes === fileBytes) return position
  return position + Math.min(ENTRY_HEADER_BYTES, leftBytes - PLAIN_LOG_BLANK_BYTES)
}

export class DLedgerClient {
  readonly #peer: DLedgerPeer
  readonly #client = new RemotingClient()
  #connected: Promise<void> | undefined

  constructor(peer: DLedgerPeer) {
    this.#peer = peer
  }

  /** Undefined if the log has no such index. @throws LedgerError */
  async get(index: number): Promise<DLedgerEntry | undefined> {
    const { address, group, id: remoteId } = this.#peer
    await (this.#connected ??= this.#client.connect(address))
    const body = Buffer.from(JSON.stringify({ group, remoteId, beginIndex: index }))
    const response = await this.#client.request({ code: GET, body }, TIMEOUT_MS)
    const { code = response.code, entries } = JSON.parse(response.body.toString('utf8') || '{}')
    if (NO_SUCH_INDEX.includes(code)) return undefined
    const { pos, size, index: given, body: text = '' } = entries?.[0] ?? {}
    const bytes = Buffer.from(typeof text === 'string' ? text : '', 'base64')
    const isEntry =
      Number.isSafeInteger(pos) && given === index && size === ENTRY_HEADER_BYTES + bytes.length
    if (code === SUCCESS && isEntry) return { position: pos, endPosition: pos + size, body: bytes }
    throw new LedgerError(
      'BAD_REQUEST',
      `${address} did not return its entry ${index} (code ${code})`,
    )
  }

  /**
   * The first index whose message lies at or above `position`, perhaps that of the next entry to
   * come. The log must have an entry, and ends at `endPosition`. @throws LedgerError
   */
  async indexAt(position: number, endPosition: number): Promise<number> {
    const limit = Math.ceil(endPosition / ENTRY_HEADER_BYTES)
    const known = await this.#anyIndex(limit)
    let [low, high] = [0, limit]
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      const entry = await this.get(middle)
      const isBelow = entry ? entry.position + ENTRY_HEADER_BYTES < position : middle < known
      if (isBelow) low = middle + 1
      else high = middle
    }
    return low
  }

  close(): void {
    void this.#client.close()
  }

  /** No request returns the range of the indexes, so they are probed on an ever finer grid. */
  async #anyIndex(limit: number): Promise<number> {
    if ((await this.get(0)) !== undefined) return 0
    for (let parts = 2; parts <= Math.min(MAX_PROBES, 2 * limit); parts *= 2) {
      for (let part = 1; part < parts; part += 2) {
        const index = Math.floor((limit * part) / parts)
        if ((await this.get(index)) !== undefined) return index
      }
    }
    throw new LedgerError('BAD_REQUEST', `found no entry at ${this.#peer.address}`)
  }
}

export interface DLedgerStreamOptions {
  readonly peer: DLedgerPeer
  readonly fileBytes: number
  /** Of the plain log: where a message begins, or the log ends. */
  readonly fromPosition: number
  bytesPerSecond(): number
  onBytes(position: number, bytes: Buffer): void
}

export class DLedgerStream {
  /** Resolves with the cause. */
  readonly whenEnded: Promise<Error>
  readonly #options: DLedgerStreamOptions
  readonly #client: DLedgerClient
  #position: number
  #index: number | undefined
  /** The end of the last entry that was read. */
  #readPosition = -1
  /** Of the last entries. It sizes a round, because the leader logs each request beyond its end. */
  #meanBytes = MAX_IN_FLIGHT_BYTES
  #isClosed = false
  #wake: () => void = () => {}
  #committedPosition = 0

  constructor(options: DLedgerStreamOptions) {
    this.#options = options
    this.#client = new DLedgerClient(options.peer)
    this.#position = options.fromPosition
    this.whenEnded = this.#run()
      .catch((error: Error) => error)
      .finally(() => this.#client.close())
  }

  /** The leader has committed the entries up to this end of the plain log. */
  advanceTo(position: number): void {
    this.#committedPosition = Math.max(this.#committedPosition, position)
    this.#wake()
  }

  close(): void {
    this.#isClosed = true
    this.#wake()
  }

  async #run(): Promise<Error> {
    while (!this.#isClosed) {
      const beganMs = performance.now()
      const before = this.#position
      const end = this.#committedPosition
      const hasRead = end > Math.max(before, this.#readPosition) && (await this.#readSome(end))
      const costMs = (1_000 * (this.#position - before)) / this.#options.bytesPerSecond()
      const isIdle = !hasRead && end === this.#committedPosition
      await this.#pause(isIdle ? IDLE_MS : beganMs + costMs - performance.now())
    }
    return new LedgerError('CLOSED', 'the stream was closed')
  }

  /** One round trip. False if it brought nothing. */
  async #readSome(committedPosition: number): Promise<boolean> {
    const first = (this.#index ??= await this.#client.indexAt(this.#position, committedPosition))
    const leftBytes = Math.min(MAX_IN_FLIGHT_BYTES, committedPosition - this.#position)
    const length = Math.min(MAX_IN_FLIGHT, Math.ceil(leftBytes / this.#meanBytes))
    const entries = await Promise.all(
      Array.from({ length }, (_, at) => this.#client.get(first + at)),
    )
    let [count, sizeBytes] = [0, 0]
    for (const entry of entries) {
      if (entry === undefined || this.#isClosed) break
      const end = plainEndOf(entry.endPosition, this.#options.fileBytes)
      // An entry that is not committed may be replaced.
      if (end > committedPosition) break
      if (entry.body.length > 0) this.#take(entry)
      this.#readPosition = end
      sizeBytes += entry.endPosition - entry.position
      count += 1
    }
    this.#index = first + count
    if (count > 0) this.#meanBytes = sizeBytes / count
    return count > 0
  }

  #take(entry: DLedgerEntry): void {
    const { fileBytes, onBytes } = this.#options
    const gapBytes = entry.position - (entry.position % fileBytes) - this.#position
    if (gapBytes >= fileBytes) {
      throw new LedgerError('CORRUPT', `the leader has no entries at position ${this.#position}`)
    }
    if (gapBytes > 0) {
      const padding = Buffer.alloc(gapBytes)
      writePlainLogBlank(padding, 0, gapBytes)
      onBytes(this.#position, padding)
      this.#position += gapBytes
    }
    const end = plainEndOf(entry.endPosition, fileBytes)
    onBytes(this.#position, lengthened(entry, this.#position, end - this.#position))
    this.#position = end
  }

  async #pause(delayMs: number): Promise<void> {
    if (delayMs < 1 || this.#isClosed) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, delayMs)
    this.#wake = resolve
    await promise
    clearTimeout(timer)
  }
}

/** Every client skips a property without a name, and the checksum covers only the body. */
function lengthened(
  { body, position }: DLedgerEntry,
  physicalOffset: number,
  sizeBytes: number,
): Buffer {
  const found = checkMessage(body, 0, body.length, SHAPE_ONLY)
  if (found !== 'ok' || body.readInt32BE(0) !== body.length || sizeBytes < body.length) {
    throw new LedgerError(
      'CORRUPT',
      `the leader's entry at ${position} is not one message (${found})`,
    )
  }
  const { start } = msgPropertiesRange(body, 0)
  if (sizeBytes - start > MAX_PROPERTIES_BYTES) {
    throw new LedgerError(
      'CORRUPT',
      `the properties of the message at ${position} are too long for a live migration`,
    )
  }
  const message = Buffer.alloc(sizeBytes, PROPERTY_END)
  body.copy(message)
  message.writeInt32BE(sizeBytes, 0)
  message.writeBigInt64BE(BigInt(physicalOffset), PHYSICAL_OFFSET_AT)
  message.writeInt16BE(sizeBytes - start, start - 2)
  return message
}
