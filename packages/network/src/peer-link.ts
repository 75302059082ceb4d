/**
 * One connection to another replica. Invariants:
 * - No message is accepted or sent before both HELLOs are verified.
 * - Only one write is in progress at a time, so that it is known which log bytes the kernel still
 *   has to read.
 * - The owner is notified exactly once that the link is down.
 */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { LedgerError } from '@ringledger/base'
import { FrameReader, ReadBudget } from './frame-reader.ts'
import { PeerBatch, type PeerPiece } from './peer-batch.ts'
import {
  decodePacked,
  decodePeerMessage,
  encodePacked,
  encodePeerMessage,
  type PeerMessage,
} from './peer-codec.ts'
import {
  AT_TYPE,
  helloFrameLength,
  MAX_PEER_FRAME_BYTES,
  PEER_HEADER_BYTES,
  PeerFrameType,
  peerFrameLength,
  peerPayloadStart,
  writePeerHeader,
} from './peer-frame.ts'
import type { ProofExchange } from './peer-proof.ts'
import { type ByteTaker, readByEvents } from './socket-reader.ts'
import { TLS_HANDSHAKE, type TlsAcceptor } from './tls/acceptor.ts'
import { ConnectionSniffer } from './tls/connection-sniffer.ts'
import type { Turn } from './turn.ts'

const READ_BUFFER_BYTES = 2 * 1024 * 1024
/** Each attempt to reach a peer has a link. Their full buffers would cause frequent collections. */
const FIRST_READ_BYTES = 16 * 1024
/**
 * The buffer for a large frame is doubled until the frame fits, so it may be twice as long as the
 * longest frame.
 */
const LARGE_FRAME_BUDGET_BYTES = 2 * MAX_PEER_FRAME_BYTES
const APACHE_JSON_FIRST_BYTE = 0x00

export interface PeerLinkOwner {
  readonly turn: Turn
  readonly selfId: string
  readonly maxQueuedBytes: number
  /** A frame before the link is up, not yet validated. The last one must set `up` or close it. */
  onHandshake(link: PeerLink, frame: unknown): void
  onMessage(from: string, message: PeerMessage, payload: Buffer, start: number, end: number): void
  /** A read has left a frame incomplete. */
  onReceiving(from: string, arrivedBytes: number): void
  /** The kernel has accepted pieces that were held. */
  onFlushed(link: PeerLink): void
  /** Called once, even if the link never was up. */
  onDown(link: PeerLink, reason: string): void
}

export class PeerLink implements ByteTaker {
  /**
   * The id of the other node. If this node has connected, it is known from the start, otherwise
   * from the HELLO.
   */
  peerId: string
  /** Whether both nodes have accepted each other. */
  up = false
  wasUp = false
  /** Set while the nodes prove their secret. */
  exchange: ProofExchange | undefined
  /** The id under which the other node has proven it. */
  provenId: string | undefined
  /** See the HELLO. */
  run: string | undefined
  release: string | undefined
  /** Ticks of the owner's clock since the last bytes arrived. */
  silentTicks = 0

  readonly #owner: PeerLinkOwner
  readonly #onTaken = (): void => this.#countTaken()
  readonly #reader: FrameReader
  #socket: Socket | undefined
  /** Set until the first bytes show whether the peer uses TLS. */
  #sniffer: ConnectionSniffer | undefined
  #collecting = new PeerBatch()
  #inFlight = new PeerBatch()
  #writing = false
  #writesStarted = 0
  #writesTaken = 0
  #flushRequested = false
  #sentInTick = false
  #closed = false
  #isDown = false
  #closeReason = ''
  #address = ''

  constructor(owner: PeerLinkOwner, peerId: string) {
    this.#owner = owner
    this.peerId = peerId
    this.#reader = new FrameReader({
      keptBytes: READ_BUFFER_BYTES,
      firstBytes: FIRST_READ_BYTES,
      budget: new ReadBudget(LARGE_FRAME_BUDGET_BYTES),
      frameLength: (buffer, start, end) =>
        this.up ? peerFrameLength(buffer, start, end) : helloFrameLength(buffer, start, end),
      onFrame: (buffer, start, end) => this.#onFrame(buffer, start, end),
    })
  }

  /**
   * `acceptor` is for connections that the other node has opened; absent: they are in clear text.
   */
  attach(socket: Socket, acceptor?: TlsAcceptor): void {
    this.#socket = socket
    this.#sniffer =
      acceptor &&
      new ConnectionSniffer({ acceptor }, socket, {
        onSecure: (secure) => {
          this.attach(secure)
          readByEvents(secure, this)
        },
        onRejected: (reason) => this.close(reason),
      })
    this.#address = `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? '?'}`
    socket.setNoDelay(true)
    // If the other process was killed, 'end' comes first. Waiting for 'close' would delay an
    // election by one turn of the event loop.
    socket.on('end', () => this.#down('closed by the other side'))
    socket.on('error', (error) => this.#down(error.message))
    socket.on('close', () => this.#down('closed'))
  }

  /** `host:port` of the other node, for log lines. */
  get address(): string {
    return this.#address
  }

  set address(text: string) {
    this.#address = text
  }

  get isSecure(): boolean {
    return this.#socket instanceof TLSSocket
  }

  get closed(): boolean {
    return this.#closed
  }

  /** Bytes passed to {@link send} that the kernel has not accepted yet. */
  get queuedBytes(): number {
    return this.#closed ? 0 : this.#collecting.sizeBytes + this.#inFlight.sizeBytes
  }

  /**
   * The lowest log position of pinned pieces that the kernel has not accepted yet; Infinity if
   * there are none.
   */
  get unflushedPosition(): number {
    return this.#closed
      ? Number.POSITIVE_INFINITY
      : Math.min(this.#collecting.lowestPosition, this.#inFlight.lowestPosition)
  }

  /** A HELLO, or a step of the proof before it. */
  sendHandshake(frame: object): void {
    encodePacked(this.#collecting, PeerFrameType.hello, frame, 0)
    this.#flushSoon()
  }

  /**
   * Returns false if the link is down or its queue is full. Then nothing of the message is sent.
   */
  send(message: PeerMessage, pieces: readonly PeerPiece[]): boolean {
    if (!this.up || this.#closed) return false
    let payloadBytes = 0
    for (let index = 0; index < pieces.length; index++) payloadBytes += pieces[index]!.sizeBytes
    if (this.queuedBytes + payloadBytes > this.#owner.maxQueuedBytes) return false
    encodePeerMessage(this.#collecting, message, payloadBytes)
    for (let index = 0; index < pieces.length; index++) this.#collecting.add(pieces[index]!)
    this.#flushSoon()
    return true
  }

  /**
   * Destroys the socket, which releases all pieces at once. The event loop will call the owner's
   * `onDown`.
   */
  close(reason: string): void {
    if (this.#closed) return
    this.#closed = true
    this.up = false
    this.#closeReason = reason
    this.#reader.close()
    this.#socket?.destroy()
  }

  /** Sends everything that is waiting, then closes. */
  closeAfterFlush(reason: string): void {
    this.#closeReason = reason
    this.#reader.stop()
    this.flush()
    this.#socket?.end(() => this.close(reason))
  }

  /** One tick of the owner's clock. Sends a ping if the link would otherwise be silent. */
  tick(): void {
    this.silentTicks++
    if (this.up && !this.#sentInTick && this.queuedBytes === 0) {
      const offset = this.#collecting.claim(PEER_HEADER_BYTES)
      writePeerHeader(this.#collecting.head, offset, PeerFrameType.ping, 0, 0)
      this.#collecting.commit(PEER_HEADER_BYTES)
      this.#flushSoon()
    }
    this.#sentInTick = false
  }

  /** The turn calls this. */
  flush(): void {
    this.#flushRequested = false
    const socket = this.#socket
    if (this.#writing || !socket || socket.destroyed || this.#collecting.sizeBytes === 0) return
    const batch = this.#collecting
    this.#collecting = this.#inFlight
    this.#inFlight = batch
    this.#sentInTick = true
    this.#writesStarted++
    batch.writeTo(socket, this.#onTaken)
    if (socket.writableLength === 0) this.#release(batch)
    else this.#writing = true
  }

  place(): Buffer {
    return this.#reader.place()
  }

  received(sizeBytes: number): boolean {
    this.silentTicks = 0
    if (this.#sniffer !== undefined) {
      return this.#enter(this.#reader.place().subarray(0, sizeBytes))
    }
    return this.#reader.received(sizeBytes) ? this.#afterRead() : this.#afterFailure()
  }

  feed(chunk: Buffer): boolean {
    this.silentTicks = 0
    if (this.#sniffer !== undefined) return this.#enter(chunk)
    return this.#reader.feed(chunk) ? this.#afterRead() : this.#afterFailure()
  }

  #enter(bytes: Buffer): boolean {
    const clear = this.#sniffer!.take(bytes)
    if (clear === undefined) return true
    this.#sniffer = undefined
    return this.#reader.feed(clear) || this.#afterFailure()
  }

  #onFrame(buffer: Buffer, start: number, end: number): boolean {
    const type = buffer[start + AT_TYPE]
    if (type === PeerFrameType.hello) {
      this.#onHandshake(buffer, start)
    } else if (type !== PeerFrameType.ping) {
      const payloadStart = peerPayloadStart(buffer, start)
      const message = this.#decode(buffer, start, payloadStart)
      if (message) this.#owner.onMessage(this.peerId, message, buffer, payloadStart, end)
    }
    return true
  }

  #decode(buffer: Buffer, start: number, payloadStart: number): PeerMessage | undefined {
    try {
      return decodePeerMessage(buffer, start, payloadStart, this.peerId, this.#owner.selfId)
    } catch (error) {
      this.#closeIfCorrupt(error)
      return undefined
    }
  }

  #onHandshake(buffer: Buffer, start: number): void {
    const bodyBytes = peerPayloadStart(buffer, start) - start - PEER_HEADER_BYTES
    let frame: unknown
    try {
      frame = decodePacked(buffer, start, bodyBytes)
    } catch (error) {
      this.#closeIfCorrupt(error)
      return
    }
    if (this.up) this.close('it sent a second HELLO')
    else this.#owner.onHandshake(this, frame)
  }

  #closeIfCorrupt(error: unknown): void {
    if (!(error instanceof LedgerError) || error.code !== 'CORRUPT') throw error
    this.close(error.message)
  }

  #flushSoon(): void {
    if (this.#flushRequested) return
    this.#flushRequested = true
    this.#owner.turn.flushAtEnd(this)
  }

  #countTaken(): void {
    this.#writesTaken++
    if (!this.#writing || this.#writesTaken !== this.#writesStarted) return
    this.#writing = false
    this.#release(this.#inFlight)
    this.flush()
  }

  #release(batch: PeerBatch): void {
    const heldPieces = batch.lowestPosition < Number.POSITIVE_INFINITY
    batch.clear()
    if (heldPieces && !this.#closed) this.#owner.onFlushed(this)
  }

  #afterRead(): true {
    const { pendingBytes } = this.#reader
    if (pendingBytes > 0 && this.up) this.#owner.onReceiving(this.peerId, pendingBytes)
    return true
  }

  #afterFailure(): false {
    const { failure, firstByte } = this.#reader
    if (failure === 'not-a-frame') this.close(notAFrame(firstByte, this.up))
    else if (failure === 'no-memory') this.close('a frame is too large')
    return false
  }

  #down(reason: string): void {
    if (this.#isDown) return
    this.#isDown = true
    this.close(reason)
    this.#owner.onDown(this, this.#closeReason)
  }
}

function notAFrame(firstByte: number, up: boolean): string {
  if (!up && firstByte === APACHE_JSON_FIRST_BYTE) {
    return "it uses Apache DLedger's JSON protocol: a Raft group cannot mix RingLedger and Apache replicas"
  }
  if (!up && firstByte === TLS_HANDSHAKE) return 'it uses TLS, but the peer port does not'
  return 'it sent bytes that are not a peer frame'
}
