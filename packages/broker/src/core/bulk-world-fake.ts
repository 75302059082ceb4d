/**
 * The core thread's fast path for tests, from socket bytes to responses: a real arena and entry
 * writer, or a plain log, with the WebAssembly module; no disk and no peers.
 */

import { assert, FakeClock } from '@ringledger/base'
import { EntryWriter, type LogEnd } from '@ringledger/consensus'
import {
  ARENA_AT,
  allocateWorkMemory,
  openWorkModule,
  SendMeters,
  SendWork,
  waitingSendArrays,
} from '@ringledger/hot-path'
import { PlainIoWords } from '@ringledger/plain-log'
import { PlainCore } from '@ringledger/plain-log/core'
import { ENTRY_HEADER_BYTES, encodeHost, SystemTopic, sendExtConstants } from '@ringledger/protocol'
import { Doorbell, LogArena, type LogArenaShared, SpscRing } from 'sharedarraybuffer-ringbuffer'
import { BrokerPort } from '../shared/broker-port.ts'
import { hostDigits, type PublishedTopic } from '../shared/core-port-api.ts'
import { GrantedSends } from '../shared/granted-sends.ts'
import type { ClientConnection, ConnectionFinder } from '../sockets/client-connection.ts'
import type { DeclinedFrames } from '../sockets/fast-sends.ts'
import { BulkSends } from './bulk-sends.ts'
import type { RunLog } from './core-log.ts'
import { type AppendableLog, LogAppender } from './log-appender.ts'
import { grantMirror, topicMirror } from './make-bulk-sends.ts'
import { PendingSends } from './pending-sends.ts'
import { SendResponses } from './send-responses.ts'
import { ThrottledSends } from './throttled-sends.ts'
import { TopicTable } from './topic-table.ts'

const STORE_HOST = encodeHost('127.0.0.1', 10911)
const BROKER_PROPERTIES = Buffer.from(
  'MSG_REGION\u0001DefaultRegion\u0002TRACE_ON\u0001true\u0002CLUSTER\u0001DefaultCluster\u0002',
)
export const SEGMENT_BYTES = 700_000
const ARENA_BYTES = 1 << 20
const MAX_ENTRY_BYTES = 65_536
const MAX_MESSAGE_BYTES = 16_384
const PENDING_SENDS = 32_768
const NO_LOG: LogEnd = { endPosition: 0, lastIndex: -1, lastTerm: -1, lastChainCrc: 0 }
export const TERM = 3
export const TOPICS: readonly string[] = ['orders', 'a', 'a-topic-of-more-than-sixteen-letters']
const WAITING_TOPICS = [SystemTopic.SCHEDULE, SystemTopic.TIMER, SystemTopic.TRANS_HALF]

/** The ids that a broker at 127.0.0.1 assigns to messages without a key. */
export const UNIQUE_ID: RegExp = /^7F000001.{24}$/

/** Ids that count from 0, the same for each world. */
class CountedIds {
  count = 0

  write(target: Buffer, offset: number): void {
    const digits = this.count.toString(16).toUpperCase().padStart(4, '0')
    target.write(`7F000001000018B4AAC2165ED2C1${digits}`, offset, 'latin1')
    this.count++
  }
}

/** The outbox of a connection, as one growing buffer. */
export class FakeOutbox {
  bytes: Buffer = Buffer.alloc(4 << 20)
  used = 0

  claim(): number {
    return this.used
  }

  commit(sizeBytes: number): void {
    this.used += sizeBytes
  }

  write(bytes: Uint8Array): void {
    this.bytes.set(bytes, this.used)
    this.used += bytes.length
  }
}

interface WorldOptions {
  readonly nowMs: number
  /** Receives the responses instead of `outboxes`. */
  readonly connections?: ConnectionFinder
  /** Sends need a signature, and a grant. */
  readonly isProtected?: boolean
  readonly isGrpc?: boolean
  readonly isPlain?: boolean
  readonly hasLightQueues?: boolean
  readonly storeHost?: Buffer
  readonly brokerName?: string
  readonly maxMessageBytes?: number
  /** Address of the client with this id. */
  hostOf?(connectionId: number): Buffer
}

export class SendWorld implements DeclinedFrames {
  readonly arena: LogArena
  readonly log: AppendableLog & RunLog
  readonly appender: LogAppender
  readonly bulk: BulkSends
  readonly clock: FakeClock
  readonly meters: SendMeters
  readonly throttled: ThrottledSends
  readonly grants: GrantedSends | undefined
  /** The number of user and ACL changes. */
  readonly accessChanges: Int32Array = new Int32Array(new SharedArrayBuffer(4))
  readonly outboxes: Map<number, FakeOutbox> = new Map()
  /** Frames that the module has taken. */
  taken = 0
  /** Frames for the broker thread. */
  readonly left: Buffer[] = []
  readonly #options: WorldOptions
  readonly #plain: PlainCore | undefined
  readonly #connections = new Map<number, ClientConnection>()
  readonly #responses: SendResponses

  constructor(options: WorldOptions) {
    this.#options = options
    const isPlain = options.isPlain === true
    const { maxMessageBytes = MAX_MESSAGE_BYTES } = options
    const maxEntryBytes = Math.max(MAX_ENTRY_BYTES, 2 * maxMessageBytes)
    const memory = allocateWorkMemory(LogArena.dataBytes(ARENA_BYTES, maxEntryBytes))
    assert(memory !== undefined, 'the arena is small')
    const within = { buffer: memory.buffer, offset: ARENA_AT }
    const sizes = { sizeBytes: ARENA_BYTES, maxEntryBytes }
    const shared = LogArena.allocate({ ...sizes, within })
    const plain = isPlain ? plainCore(shared) : undefined
    this.#plain = plain
    this.arena = plain?.arena ?? new LogArena(shared)
    this.arena.reset(0)
    const ext = sendExtConstants('DefaultRegion', true)
    const work = SendWork.open(openWorkModule(memory), {
      storeHost: options.storeHost ?? STORE_HOST,
      maxMessageBytes,
      arenaBytes: ARENA_BYTES,
      maxEntryBytes,
      segmentBytes: SEGMENT_BYTES,
      isPlain,
      hasLightQueues: options.hasLightQueues === true,
      brokerProperties: BROKER_PROPERTIES,
      brokerName: options.brokerName ?? 'broker-a',
      answerTail: ext.last,
      uniqueIds: new CountedIds(),
    })
    assert(work !== undefined, 'the texts are short')
    const pending = new PendingSends(PENDING_SENDS, waitingSendArrays(memory))
    this.log = plain?.replica ?? entryLog(this.arena)
    const { log } = this
    this.clock = new FakeClock(options.nowMs)
    this.meters = new SendMeters(memory)
    this.throttled = new ThrottledSends({ clock: this.clock, ext, touch() {} })
    this.appender = new LogAppender({
      log,
      headerBytes: isPlain ? 0 : ENTRY_HEADER_BYTES,
      topics: new TopicTable(topicMirror(work, 6)),
      pending,
      clock: this.clock,
    })
    this.#publishTopics()
    const connections = options.connections ?? this.#connections
    this.grants = options.isProtected
      ? new GrantedSends(this.accessChanges, grantMirror(work))
      : undefined
    const { appender, grants, throttled } = this
    this.bulk = new BulkSends({ work, log, appender, connections, grants, throttled })
    const brokerPort = new BrokerPort({
      fromBroker: new SpscRing(SpscRing.allocate(4096)),
      toBroker: new SpscRing(SpscRing.allocate(1 << 20)),
      brokerBell: new Doorbell(Doorbell.allocate()),
    })
    const { bulk } = this
    this.#responses = new SendResponses({
      pending,
      brokerPort,
      bulk,
      connections,
      ext,
      onRejected() {},
    })
    this.appender.serving = true
    this.appender.beginTurn()
  }

  publish(topic: PublishedTopic): void {
    this.appender.topics.put(topic)
    this.throttled.setOwner(topic.meter, 'topic', topic.topic)
  }

  #publishTopics(): void {
    for (const [number, topic] of TOPICS.entries()) this.publish(topicOf(topic, number))
    for (const [number, topic] of WAITING_TOPICS.entries()) {
      const queues = { queueSlotBase: 1_000 + 18 * number, queueCount: 18 }
      const waitLimit = number === 0 ? 18 : 1e12
      this.publish({ ...topicOf(topic, 0), ...queues, fast: false, waitLimit })
    }
  }

  /** The broker thread lets clients of this connection send to these topics. */
  grant(
    connectionId: number,
    username: string,
    secretKey: string,
    topics: readonly string[] = TOPICS,
    meter = 0,
  ): void {
    const host = hostDigits(this.#hostOf(connectionId))
    const changes = this.accessChanges[0] ?? 0
    for (const topic of topics)
      this.grants?.put({ username, secretKey, topic, host, changes, meter })
    this.throttled.setOwner(meter, 'user', username)
  }

  /** Feeds one socket read of whole frames. */
  receive(connectionId: number, bytes: Buffer): void {
    const connection = this.#connection(connectionId)
    const before = this.left.length
    for (let start = 0; start < bytes.length;) {
      const next = this.bulk.take(connection, bytes, start, bytes.length, this)
      for (; start < next; start += 4 + bytes.readUInt32BE(start)) this.taken++
      assert(start === next, 'the module stops between frames')
      if (start === bytes.length) break
      const end = start + 4 + bytes.readUInt32BE(start)
      this.leave(connection, bytes, start, end)
      this.taken++
      start = end
    }
    this.taken -= this.left.length - before
  }

  hasCapacityFor(): boolean {
    return true
  }

  leave(_connection: ClientConnection, frame: Buffer, start: number, end: number): void {
    this.left.push(Buffer.from(frame.subarray(start, end)))
  }

  /** Commits the appended entries: they get their responses, and their arena space is freed. */
  commit(position: number = this.log.endPosition): void {
    this.arena.appended = this.log.endPosition
    this.arena.durable = this.log.endPosition
    this.#plain?.pollStorage()
    this.#responses.complete(position)
  }

  /** Loses leadership before the appended entries have committed. */
  lose(): void {
    this.#responses.failAll('LEADERSHIP_LOST')
  }

  #hostOf(connectionId: number): Buffer {
    return this.#options.hostOf?.(connectionId) ?? encodeHost(`10.1.2.${connectionId}`, 4711)
  }

  #connection(id: number): ClientConnection {
    const known = this.#connections.get(id)
    if (known !== undefined) return known
    const outbox = new FakeOutbox()
    this.outboxes.set(id, outbox)
    const remoteHost = this.#hostOf(id)
    const { isGrpc } = this.#options
    const connection = { id, outbox, remoteHost, isGrpc } as unknown as ClientConnection
    this.#connections.set(id, connection)
    return connection
  }
}

export function topicOf(topic: string, number: number): PublishedTopic {
  const queues = { queueSlotBase: number * 8, queueCount: 4 + number }
  const counts = { readQueueNums: 4, writeQueueNums: 4 + number }
  return { topic, ...queues, ...counts, perm: number === 1 ? 4 : 6, fast: true }
}

function plainCore(arena: LogArenaShared): PlainCore {
  const nothing = (): void => {}
  return new PlainCore({
    selfId: 'n0',
    fileBytes: SEGMENT_BYTES,
    syncBeforeAck: true,
    arena,
    io: PlainIoWords.allocate(),
    endPosition: 0,
    hooks: {
      touch: nothing,
      onRole: nothing,
      onCommit: nothing,
      onDiskFull: nothing,
      onTransferred: nothing,
      log: nothing,
    },
  })
}

/** The log of a leader, without Raft. */
function entryLog(arena: LogArena): AppendableLog & RunLog {
  const writer = new EntryWriter(arena, SEGMENT_BYTES, NO_LOG)
  return {
    term: TERM,
    claim: (bodyBytes) => writer.claim(bodyBytes),
    claimRun: (sizeBytes, mayCross) => writer.claimRun(sizeBytes, mayCross),
    seal: () => writer.seal(TERM),
    sealRun: (end, lapEnd) => writer.sealRun(end, lapEnd),
    takeBack: (end) => writer.takeBack(end),
    get end() {
      return writer.end
    },
    get claimedPosition() {
      return writer.claimedPosition
    },
    get endPosition() {
      return writer.endPosition
    },
    bytes: arena.bytes,
    view: arena.view,
  }
}
