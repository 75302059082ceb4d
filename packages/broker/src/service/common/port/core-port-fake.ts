/**
 * A single-threaded fake of the core thread's port. Appends go into a real log arena, and commit
 * immediately or on the test's command. Tests can inspect the responses and the commands sent to
 * the core thread.
 */

import {
  type Clock,
  DiskLevel,
  type ErrorCode,
  hasSpaceFor,
  type WriteKind,
} from '@ringledger/base'
import type { MembershipChange } from '@ringledger/consensus'
import type { RaftGroupView } from '@ringledger/engine/internal'
import {
  ARENA_AT,
  allocateWorkMemory,
  MessagePacker,
  openWorkModule,
  PACK_AREA_BYTES,
  type SharedMemory,
  type WorkModule,
} from '@ringledger/hot-path'
import {
  decodeCommand,
  encodeCommand,
  patchMessage,
  type RemotingCommand,
  sealEntry,
  writeEntryHeader,
} from '@ringledger/protocol'
import type { Pieces } from '@ringledger/store/shared'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import {
  type AppendBatch,
  type AppendResult,
  type CoreEvents,
  type CorePort,
  OWN_SLOTS,
  type PublishedTopic,
  type ResponseClaim,
  type RoleName,
  type SendGrant,
  slotOfMessage,
} from '../../../shared/core-port-api.ts'
import {
  type Delivery,
  maxDeliveryBytes,
  readDelivery,
  writeDelivery,
} from '../../../shared/delivery.ts'
import { writeDeliveryResponse } from '../../../shared/delivery-writer.ts'
import { opaqueOfResponse, RESPONSE_HEAD_BYTES } from '../../../shared/grpc/call-records.ts'
import type { ForwardedKinds } from '../../../shared/leader-requests.ts'
import { type PoppedFrame, readPoppedFrame } from '../../../shared/pop/popped-frames.ts'
import { type PoppedSink, writePoppedResponse } from '../../../shared/pop/popped-responses.ts'
import type { ConnectionSigner } from '../../../shared/pop/prepared-calls.ts'
import { RemotingPreparer } from '../../../shared/pop/remoting-preparer.ts'
import { OpenBatch } from './open-batch.ts'

const ENTRY_HEADER_BYTES = 48
/** The length at the start of a frame does not count itself. */
const LENGTH_BYTES = 4
const ARENA_BYTES = 32 * 1024 * 1024
const MAX_ENTRY_BYTES = 5 * 1024 * 1024

export interface SentFrame {
  readonly connectionId: number
  readonly command: RemotingCommand
  /** Only of a binary response to a gRPC call, whose equivalent `command` is. */
  readonly bytes?: Buffer
}

interface Uncommitted {
  readonly endPosition: number
  readonly result: AppendResult
  readonly onDone: (result: AppendResult) => void
}

/** All ports share it, because each memory reserves gigabytes of addresses. */
let packerWork: WorkModule | undefined

export class FakeCorePort implements CorePort {
  readonly arena: LogArena
  readonly published: Map<string, PublishedTopic> = new Map()
  /** Sends that other threads may take now. */
  grants: SendGrant[] = []
  readonly closed: number[] = []
  /** The connections whose long polls were reported as ended. */
  readonly drained: number[] = []
  caughtUpTerm = -1
  servingTerm = -1
  /** The forwarding targets that were set, with the kinds of requests to forward. */
  readonly forwardingTargets: [address: string, kinds: ForwardedKinds][] = []
  /** Broker ids of the wanted leaders. */
  readonly transfers: number[] = []
  readonly memberChanges: MembershipChange[] = []
  /** The rejection text for membership changes; empty: they succeed. */
  membershipRejection = ''
  group: RaftGroupView = { leaderId: 'n0', leads: true, changing: false, members: [] }
  /** Positions below which the log was to be deleted. */
  readonly trims: number[] = []
  flushes = 0
  returnedSends = 0
  takesDeliveries = true
  /** The memory that a client may take for the plain bodies of a delivery. */
  allowedPlainBytes: number = Number.POSITIVE_INFINITY
  /** The memory of pieces, by `Source`. */
  readonly sources: [arena: Buffer, recent: Buffer, cache: Buffer]
  readonly packer: MessagePacker
  /** Called between the broker thread's decision and the copy. */
  beforeDelivery: (sources: readonly Buffer[], pieces: Pieces) => void = () => {}
  /** The same for a pop. */
  beforePopped: (popped: PoppedFrame) => void = () => {}
  readonly preparer: RemotingPreparer = new RemotingPreparer()
  readonly deliveries = { sent: 0, returned: 0 }
  /** All responses as they were written. Absent: they are not kept. */
  responseBytes: Buffer[] | undefined
  /** False: appends wait for `commit()`. */
  autoCommit = true
  /** Every append is rejected immediately. */
  rejects = false
  diskLevel: DiskLevel = DiskLevel.OK
  /** Called for each append; if it returns a code, the append fails later with that. */
  failWith: () => ErrorCode | undefined = () => undefined
  /** Only so many messages of each batch reach the log, as when the leader fails in between. */
  storedOfBatch: number = Number.POSITIVE_INFINITY
  readonly #clock: Clock
  readonly #frames: SentFrame[] = []
  readonly #nextOffsets: number[] = []
  readonly #batch = new OpenBatch((messages, { onDone }) =>
    this.#writeAll(OWN_SLOTS, messages, onDone, !hasSpaceFor('copy', this.diskLevel)),
  )
  #events: ((events: CoreEvents) => void)[] = []
  #uncommitted: Uncommitted[] = []
  #position = 0
  #index = 0
  #chainCrc = 0
  #term = 0
  #claimed: { connectionId: number; bytes: Buffer } | undefined

  constructor(clock: Clock, sizeBytes: number = ARENA_BYTES) {
    this.#clock = clock
    this.arena = new LogArena(LogArena.allocate({ sizeBytes, maxEntryBytes: MAX_ENTRY_BYTES }))
    this.arena.reset(0)
    this.sources = [this.arena.bytes, Buffer.alloc(0), Buffer.alloc(0)]
    packerWork ??= openWorkModule(allocateWorkMemory(PACK_AREA_BYTES) as SharedMemory)
    this.packer = new MessagePacker(packerWork, ARENA_AT, this.sources)
  }

  get pending(): boolean {
    return this.#events.length > 0
  }

  get endPosition(): number {
    return this.#position
  }

  poll(events: CoreEvents): number {
    const arrived = this.#events
    this.#events = []
    for (const deliver of arrived) deliver(events)
    return arrived.length
  }

  claimResponse(connectionId: number, sizeBytes: number): ResponseClaim {
    const bytes = Buffer.alloc(sizeBytes + 16, 0xee)
    this.#claimed = { connectionId, bytes: bytes.subarray(8, 8 + sizeBytes) }
    return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 8 }
  }

  commitResponse(): void {
    const claimed = this.#claimed
    if (claimed === undefined) throw new Error('nothing is claimed')
    this.#claimed = undefined
    const { connectionId, bytes } = claimed
    for (let at = 0; at < bytes.length;) {
      const end = at + LENGTH_BYTES + bytes.readInt32BE(at)
      this.send(connectionId, bytes.subarray(at, end))
      at = end
    }
  }

  sendDelivery(delivery: Delivery, pieces: Pieces): void {
    const bytes = Buffer.alloc(maxDeliveryBytes(delivery, pieces))
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const frame = bytes.subarray(0, writeDelivery(bytes, view, 0, delivery, pieces))
    const outbox = this.#outboxOf(delivery.connectionId)
    this.beforeDelivery(this.sources, pieces)
    const isSent = writeDeliveryResponse({ bytes, view }, 0, this.packer, outbox) > 0
    this.deliveries[isSent ? 'sent' : 'returned'] += 1
    if (!isSent) this.#events.push((events) => events.onDeliveryReturned(readDelivery(frame)))
  }

  sendPopped(connectionId: number, frame: Buffer, sizeBytes: number): void {
    const popped = readPoppedFrame(Buffer.from(frame.subarray(0, sizeBytes)), 0)
    this.beforePopped(popped)
    const sink = { outbox: this.#outboxOf(connectionId) }
    const isSent = writePoppedResponse(popped, this.packer, sink, this.allowedPlainBytes) > 0
    this.deliveries[isSent ? 'sent' : 'returned'] += 1
    if (!isSent) this.#events.push((events) => events.onPoppedReturned(connectionId, popped))
  }

  #outboxOf(connectionId: number): PoppedSink['outbox'] {
    const outbox = {
      bytes: Buffer.alloc(0),
      claim(sizeBytes: number): number {
        this.bytes = Buffer.alloc(sizeBytes, 0xee)
        return 0
      },
      commit: (sizeBytes: number): void =>
        this.send(connectionId, outbox.bytes.subarray(0, sizeBytes)),
    }
    return outbox
  }

  setSigner(signer: ConnectionSigner): void {
    this.preparer.onConnected(signer.connectionId)
    this.preparer.setSigner(signer)
  }

  send(connectionId: number, frame: Buffer): void {
    if (this.#claimed !== undefined) throw new Error('a claim is open')
    this.responseBytes?.push(Buffer.from(frame))
    const bytes = Buffer.from(frame)
    const opaque = opaqueOfResponse(bytes, 0)
    if (opaque === undefined) this.#frames.push({ connectionId, command: decodeCommand(bytes) })
    else {
      const response = { code: 0, flag: 1, opaque, body: bytes.subarray(RESPONSE_HEAD_BYTES) }
      this.#frames.push({ connectionId, command: decodeCommand(encodeCommand(response)), bytes })
    }
  }

  /** As a socket's thread does that knows no other leader. */
  returnSend(connectionId: number, frame: Buffer): void {
    this.returnedSends += 1
    this.#events.push((events) => events.onRequest(connectionId, frame, 0, frame.length))
  }

  longPollsEnded(connectionId: number): void {
    this.drained.push(connectionId)
  }

  close(connectionId: number): void {
    this.closed.push(connectionId)
    this.#events.push((events) => events.onClosed(connectionId))
  }

  append(
    queueSlot: number,
    message: Buffer,
    onDone: (result: AppendResult) => void,
    kind: WriteKind = 'message',
  ): boolean {
    return this.#append(queueSlot, message, onDone, !hasSpaceFor(kind, this.diskLevel))
  }

  appendForRetention(
    queueSlot: number,
    message: Buffer,
    onDone: (result: AppendResult) => void,
  ): boolean {
    return this.#append(queueSlot, message, onDone, false)
  }

  #append(
    queueSlot: number,
    message: Buffer,
    onDone: (result: AppendResult) => void,
    isDiskFull: boolean,
  ): boolean {
    this.#batch.close()
    if (!this.rejects) this.#writeAll(queueSlot, message, onDone, isDiskFull)
    return !this.rejects
  }

  appendInBatch(batch: AppendBatch, queueSlot: number, message: Buffer): boolean {
    if (this.rejects && !this.#batch.isOf(batch)) return false
    this.#batch.add(batch, queueSlot, message)
    return true
  }

  #writeAll(
    queueSlot: number,
    messages: Buffer,
    onDone: (result: AppendResult) => void,
    isDiskFull: boolean,
  ): void {
    const failure = isDiskFull ? 'DISK_FULL' : this.failWith()
    if (failure !== undefined) {
      this.#events.push(() => onDone({ ok: false, code: failure }))
      return
    }
    for (let at = 0, end = 0, count = 0; at < messages.length; at = end) {
      if (count++ === this.storedOfBatch) {
        this.#events.push(() => onDone({ ok: false, code: 'LEADERSHIP_LOST' }))
        break
      }
      end = queueSlot === OWN_SLOTS ? at + messages.readInt32BE(at) : messages.length
      const written = this.#write(
        slotOfMessage(queueSlot, messages, at),
        messages.subarray(at, end),
      )
      this.#uncommitted.push({ ...written, onDone: end === messages.length ? onDone : () => {} })
    }
    if (this.autoCommit) this.commit()
  }

  appendBatch(
    queueSlot: number,
    messages: Buffer,
    onDone: (results: readonly AppendResult[]) => void,
    kind: WriteKind = 'message',
  ): boolean {
    if (this.rejects) return false
    const ends: number[] = []
    for (let at = 0; at < messages.length;) ends.push((at += messages.readInt32BE(at)))
    const results: AppendResult[] = []
    let start = 0
    for (const end of ends) {
      this.append(
        queueSlot,
        messages.subarray(start, end),
        (result) => {
          results.push(result)
          if (results.length === ends.length) onDone(results)
        },
        kind,
      )
      start = end
    }
    return true
  }

  appendAsOne(
    queueSlot: number,
    messages: Buffer,
    onDone: (result: AppendResult) => void,
  ): boolean {
    return this.appendBatch(
      queueSlot,
      messages,
      (results) => {
        onDone(results.find(({ ok }) => !ok) ?? (results.at(-1) as AppendResult))
      },
      'copy',
    )
  }

  publishTopic(topic: PublishedTopic): void {
    this.#batch.close()
    const known = this.published.get(topic.topic)
    for (let queueId = 0; queueId < topic.queueCount; queueId++) {
      const slot = topic.queueSlotBase + queueId
      if (known?.queueSlotBase === topic.queueSlotBase) continue
      const kept =
        known !== undefined && queueId < known.queueCount
          ? (this.#nextOffsets[known.queueSlotBase + queueId] ?? 0)
          : 0
      this.#nextOffsets[slot] = Math.max(kept, topic.nextOffsets?.[queueId] ?? 0)
    }
    this.published.set(topic.topic, topic)
  }

  removeTopic(topic: string): void {
    this.published.delete(topic)
  }

  grantSend(grant: SendGrant): void {
    this.grants.push(grant)
  }

  withdrawGrants(): void {
    this.grants = []
  }

  caughtUp(term: number): void {
    this.caughtUpTerm = term
  }

  serving(term: number, nextOffsets: Iterable<readonly [slot: number, next: number]>): void {
    for (const [slot, next] of nextOffsets) this.#nextOffsets[slot] = next
    this.servingTerm = term
  }

  forwardTo(address: string, forwarded: ForwardedKinds): void {
    this.forwardingTargets.push([address, forwarded])
  }

  transfer(brokerId: number): void {
    this.transfers.push(brokerId)
  }

  askMembers(question: number, change?: MembershipChange): void {
    if (change !== undefined) this.memberChanges.push(change)
    const rejection = change === undefined ? '' : this.membershipRejection
    this.#events.push((events) => events.onMembers(question, rejection, this.group))
  }

  trim(position: number): void {
    this.trims.push(position)
  }

  endTransfer(done: boolean, reason: string): void {
    this.#events.push((events) => events.onTransferEnded(done, reason))
  }

  flush(): void {
    this.#batch.close()
    this.flushes += 1
  }

  // For tests, which play the core thread.

  deliver(event: (events: CoreEvents) => void): void {
    this.#events.push(event)
  }

  role(role: RoleName, term: number, barrierEnd: number = this.#position): void {
    this.#term = term
    this.#events.push((events) => events.onRole(role, term, 'n0', barrierEnd))
  }

  /** Everything appended so far commits. */
  commit(): void {
    const committed = this.#uncommitted
    this.#uncommitted = []
    this.arena.committed = this.#position
    for (const { result, onDone } of committed) this.#events.push(() => onDone(result))
  }

  /** All appends that have not committed fail, and are removed from the log. */
  abort(code: ErrorCode): void {
    const lost = this.#uncommitted
    this.#uncommitted = []
    this.#position = this.arena.committed
    this.arena.truncate(this.#position)
    for (const { onDone } of lost) this.#events.push(() => onDone({ ok: false, code }))
  }

  /** Writes an entry as the core thread or another leader would. `commit()` commits it. */
  write(queueSlot: number, message: Buffer): AppendResult {
    return this.#write(queueSlot, message).result
  }

  /** Frames sent since the last call. */
  takeFrames(): SentFrame[] {
    return this.#frames.splice(0)
  }

  #write(queueSlot: number, message: Buffer): { endPosition: number; result: AppendResult } {
    const { arena } = this
    const position = this.#position
    const offset = arena.claim(position, ENTRY_HEADER_BYTES + message.length)
    if (offset < 0) throw new Error('the fake arena is full')
    writeEntryHeader(arena.view, offset, {
      index: this.#index++,
      term: this.#term,
      position,
      bodyBytes: message.length,
    })
    const bodyAt = offset + ENTRY_HEADER_BYTES
    message.copy(arena.bytes, bodyAt)
    const queueOffset = queueSlot < 0 ? 0 : (this.#nextOffsets[queueSlot] ?? 0)
    if (queueSlot >= 0) this.#nextOffsets[queueSlot] = queueOffset + 1
    const physicalOffset = position + ENTRY_HEADER_BYTES
    const storeTimestampMs = this.#clock.wallMs()
    patchMessage(arena.view, bodyAt, queueOffset, physicalOffset, storeTimestampMs)
    this.#chainCrc = sealEntry(arena.bytes, arena.view, offset, this.#chainCrc)
    const endPosition = position + ENTRY_HEADER_BYTES + message.length
    this.#position = endPosition
    arena.appended = endPosition
    arena.durable = endPosition
    return {
      endPosition,
      result: { ok: true, physicalOffset, queueOffset, storeTimestampMs, endPosition },
    }
  }
}
