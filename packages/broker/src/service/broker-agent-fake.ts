/**
 * A complete broker agent for tests: the real agent and store, a fake core thread and a manual
 * clock. Nothing runs automatically; `run()` performs duties until the agent is idle.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FakeClock, failOnContained, hasSpaceFor, seededRandom } from '@ringledger/base'
import { NodeDisk, OpenMode, withFile } from '@ringledger/io/readers'
import { MemoryBudget } from '@ringledger/network'
import {
  encodeCommand,
  encodeHost,
  encodeMessage,
  type Language,
  type MessageInit,
  messageParts,
  messageSize,
  type RemotingCommand,
} from '@ringledger/protocol'
import { hasLightQueues, type NodeSettings } from '@ringledger/settings'
import { BrokerStore } from '@ringledger/store'
import { FakeRangeReader } from '@ringledger/store/range-reader-fake'
import type { RangeRead } from '@ringledger/store/shared'
import { Source } from '@ringledger/store/shared'
import { encodeStateMessage, parseDelayLevels, type StateRecord } from '@ringledger/store/state'
import { FakeWriterThread } from '@ringledger/store/writer-thread-fake'
import type { HistoryProgress } from '@ringledger/tier'
import type { LookupRequest } from '@ringledger/tier/history'
import { Histogram } from 'sharedarraybuffer-ringbuffer'
import { SEND_TIME_BOUNDS_MS } from '../metrics/bounds.ts'
import type { SamplePiece } from '../metrics/samples.ts'
import { testSettings } from '../settings/settings-fake.ts'
import type { BrokerGroupChange } from '../shared/broker-group-changes.ts'
import { allocateClientMemory } from '../shared/client-memory.ts'
import type { ClusterQuestions } from '../shared/cluster-questions.ts'
import { FORWARDED_FLAG } from '../shared/leader-requests.ts'
import { scannedPull } from '../shared/pull-header-fake.ts'
import type { ThreadRequest } from '../shared/wiring.ts'
import { BrokerAgent } from './broker-agent.ts'
import type { StoreWithHistory } from './common/context/context.ts'
import { FakeCorePort, type SentFrame } from './common/port/core-port-fake.ts'
import type { LogSegment, LogSegments } from './storage/retention/log-segments.ts'

const MAX_DUTIES = 10_000
const LOG_FILE = { path: 'log', position: 0, sizeBytes: 2 ** 40 }
const CACHE_BYTES = 16 * 1024 * 1024

export interface TestRequest {
  readonly code: number
  readonly ext?: Record<string, string>
  readonly body?: Buffer | string
  readonly connectionId?: number
  readonly oneWay?: boolean
  /** Further bits. */
  readonly flag?: number
  /** A follower forwarded the request for a client on this host. */
  readonly forwardedFrom?: string | undefined
  readonly version?: number
  readonly language?: Language
}

export class TestBroker {
  readonly clock: FakeClock = new FakeClock(1_795_407_239_000)
  readonly settings: NodeSettings
  readonly logLines: string[] = []
  readonly port: FakeCorePort
  store: BrokerStore & StoreWithHistory
  agent: BrokerAgent
  /** Pause it to keep reads from disk in flight. */
  disk!: FakeRangeReader
  readonly storeHost: Buffer
  topicReports = 0
  readonly historyProgress: (HistoryProgress | undefined)[] = []
  readonly metricPieces: SamplePiece[] = []
  metricsDone = 0
  readonly clusterQuestions: ClusterQuestions[] = []
  readonly groupChanges: { change: BrokerGroupChange; done(result: unknown): void }[] = []
  readonly lookups: { request: LookupRequest; done(result: unknown): void }[] = []
  /** The result of a probe of the bucket. Undefined: it hangs. */
  bucketProblem: string | undefined = ''
  segments: LogSegment[] = []
  pendingRemovals = 0
  usedRatios: { log: number; rest: number } = { log: 0.5, rest: 0.5 }
  /** With `hasWriter`; its user must run it. Otherwise the store writes on this thread. */
  writer: FakeWriterThread | undefined
  readonly #hasWriter: boolean
  readonly #directory: string
  #opaque = 100
  #others: SentFrame[] = []

  constructor(override: Partial<NodeSettings> = {}, logBytes?: number, hasWriter = false) {
    failOnContained()
    this.#hasWriter = hasWriter
    this.#directory = mkdtempSync(join(tmpdir(), 'broker-agent-'))
    const configFile = this.pathOf('broker.conf')
    writeFileSync(configFile, '')
    this.settings = testSettings({ listenPort: 20911, configFile, ...override })
    this.storeHost = encodeHost(this.settings.brokerIP1, this.settings.listenPort)
    this.port = new FakeCorePort(this.clock, logBytes)
    const opened = this.#open()
    this.store = opened.store
    this.agent = opened.agent
  }

  /**
   * The process starts again with the same log and files, after it was closed (`clean`) or killed.
   * No client is connected.
   */
  restart(clean: boolean): void {
    if (clean) this.#closeStore()
    const opened = this.#open()
    this.store = opened.store
    this.agent = opened.agent
    this.run()
  }

  #open(): { store: BrokerStore & StoreWithHistory; agent: BrokerAgent } {
    const { arena } = this.port
    let agent: BrokerAgent | undefined
    this.disk = new FakeRangeReader(
      (read, target) => this.#readRange(read, target),
      CACHE_BYTES,
      8,
      CACHE_BYTES,
    )
    this.port.sources[Source.CACHE] = this.disk.bytes
    if (this.#hasWriter) this.writer = new FakeWriterThread(new NodeDisk(), this.#directory)
    const store = BrokerStore.open(
      {
        writer: this.writer?.link,
        rootDirectory: this.#directory,
        arena,
        files: { read: (...args) => this.#readLog(...args) },
        rangeReader: this.disk,
        packer: this.port.packer,
        locate: () => LOG_FILE,
        logFirstPosition: 0,
        logEndPosition: arena.committed,
        indexSlots: 1024,
        indexEntries: 4096,
        consumeQueueFileBytes: 20_000,
        delayLevelsMs: parseDelayLevels(this.settings.messageDelayLevel),
        lightQueues: hasLightQueues(this.settings),
        clock: this.clock,
      },
      {
        onMessage: (queue, offset, tagsCode) => agent?.onMessage(queue, offset, tagsCode),
        onRecord: (record) => agent?.onRecord(record),
        onReplaced: (cause) => agent?.onReplaced(cause),
      },
    )
    agent = new BrokerAgent({
      settings: this.settings,
      clock: this.clock,
      random: seededRandom(7),
      port: this.port,
      store,
      processId: 4711,
      segments: this.#logSegments(),
      usedRatios: () => this.usedRatios,
      diskFull: (kind = 'message') => !hasSpaceFor(kind, this.port.diskLevel),
      damagedEntries: () => 0,
      budget: new MemoryBudget(allocateClientMemory(this.settings.clientMemorySizeBytes)),
      fastSendTimes: new Histogram(Histogram.allocate(SEND_TIME_BOUNDS_MS)),
      report: {
        topicsChanged: () => {
          this.topicReports += 1
        },
        serving: () => {},
        askCluster: (questions) => this.clusterQuestions.push(questions),
        ask: (kind, request, done) => this.#ask({ kind, request } as ThreadRequest, done as never),
        metrics: (piece, isLast) => this.#onMetrics(piece, isLast),
        history: (progress) => this.historyProgress.push(progress),
        log: (_level, line) => this.logLines.push(line),
      },
    })
    return { store: store as BrokerStore & StoreWithHistory, agent }
  }

  #onMetrics(piece: SamplePiece, isLast: boolean): void {
    this.metricPieces.push(piece)
    if (isLast) this.metricsDone += 1
  }

  #ask({ kind, request }: ThreadRequest, done: (result: unknown) => void): void {
    if (kind === 'changeGroups') this.groupChanges.push({ change: request, done })
    if (kind === 'lookup') this.lookups.push({ request, done })
    if (kind === 'probeBucket' && this.bucketProblem !== undefined) done(this.bucketProblem)
  }

  /** The fake arena never fills, so it also replaces the segment files. */
  #readLog(position: number, target: Buffer, offset: number, maxBytes: number): number {
    const { arena } = this.port
    const end = Math.min(arena.appended, position + maxBytes)
    if (position >= end) return 0
    return arena.bytes.copy(target, offset, position, end)
  }

  #readRange({ path, position, sizeBytes }: RangeRead, target: Buffer): number {
    if (path === LOG_FILE.path) return this.#readLog(position, target, 0, sizeBytes)
    const disk = new NodeDisk()
    if (!disk.exists(path)) return 0
    return withFile(disk, path, OpenMode.READ, (file) =>
      file.readAt(target, 0, sizeBytes, position),
    )
  }

  /** From now on, the log so far must be read from disk. */
  makeCold(): void {
    this.port.arena.durable = this.port.arena.committed
    this.port.arena.oldest = this.port.arena.committed
  }

  #logSegments(): LogSegments {
    return {
      list: () => {
        const first = Math.max(0, ...this.port.trims)
        return this.segments.filter(({ endPosition }) => endPosition > first)
      },
      endAtOrBelow: (position) =>
        this.segments.findLast(({ endPosition }) => endPosition <= position)?.endPosition ?? 0,
      removeBelow: (position) => this.port.trim(position),
      pendingRemovals: () => this.pendingRemovals,
    }
  }

  /** A file of the store, by its path there. */
  removeFile(path: string): void {
    rmSync(this.pathOf(path))
  }

  pathOf(path: string): string {
    return join(this.#directory, path)
  }

  close(): void {
    this.#closeStore()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #closeStore(): void {
    while (!this.store.close() && this.writer !== undefined) this.writer.run()
  }

  /** Runs duties until the agent would sleep. */
  run(): void {
    for (let duty = 0; duty < MAX_DUTIES; duty++) {
      const { agent, port } = this
      if (agent.duty() || this.disk.hasCompleted) continue
      if (!agent.hasUnwritten && !port.pending && agent.waitMs() > 0) return
    }
    throw new Error('the agent never comes to rest')
  }

  advance(byMs: number): void {
    this.clock.advance(byMs)
    this.run()
  }

  /** Becomes the leader of `term` and serves, with system topics and a client connection 1. */
  lead(term = 1): this {
    this.writeBarrier(term)
    this.port.role('leader', term)
    this.port.commit()
    this.run()
    if (!this.agent.context.connections.has(1)) this.connect(1)
    return this
  }

  follow(term: number): void {
    this.port.role('follower', term, 0)
    this.run()
  }

  writeBarrier(term: number): void {
    this.writeRecord({ kind: 'barrier', term, nodeId: 'n0' })
  }

  /** Appends a state record as another leader would. */
  writeRecord(record: StateRecord): void {
    this.port.write(-1, encodeStateMessage(record, this.storeHost, this.clock.wallMs()))
  }

  /** Commits a message as another broker has stored it, without the checks of a send. */
  commitMessage(init: MessageInit & { readonly topic: string }): void {
    const parts = messageParts({ storeHost: this.storeHost, ...init })
    const bytes = Buffer.alloc(messageSize(parts))
    encodeMessage(bytes, 0, parts)
    this.port.write(this.agent.context.topics.slotOf(init.topic, parts.queueId), bytes)
    this.port.commit()
    this.run()
  }

  connect(id: number, address = '127.0.0.1', isForGroup = false, isMovedByRelay = false): void {
    const host = encodeHost(address, 40_000 + id)
    this.port.deliver((events) =>
      events.onConnected(id, `${address}:${40_000 + id}`, host, isForGroup, isMovedByRelay),
    )
    this.run()
  }

  disconnect(id: number): void {
    this.port.preparer.onClosed(id)
    this.port.deliver((events) => events.onClosed(id))
    this.run()
  }

  /** Sends any bytes as a frame. */
  deliver(frame: Buffer, connectionId = 1): void {
    const padded = Buffer.concat([Buffer.alloc(4, 0xaa), frame, Buffer.alloc(4, 0xbb)])
    this.port.deliver((events) => {
      const end = 4 + frame.length
      const call = this.port.preparer.scan(connectionId, padded, 4, end)
      if (call !== undefined) events.onPreparedCall(connectionId, padded, 4, end, call)
      else events.onRequest(connectionId, padded, 4, end, scannedPull(padded, 4, end))
      // The ring is reused as soon as the call is over.
      padded.fill(0xcc)
    })
  }

  /** Sends a request and returns its response, if there is one yet. `frames()` has other frames. */
  request(request: TestRequest): RemotingCommand | undefined {
    const opaque = this.post(request)
    this.run()
    return this.responseFor(opaque)
  }

  /** Sends a request and returns its opaque. */
  post(request: TestRequest): number {
    const opaque = this.#opaque++
    const frame = encodeCommand({
      code: request.code,
      opaque,
      flag:
        (request.flag ?? 0) |
        (request.oneWay ? 2 : 0) |
        (request.forwardedFrom === undefined ? 0 : FORWARDED_FLAG),
      remark: request.forwardedFrom,
      ext: request.ext,
      body: typeof request.body === 'string' ? Buffer.from(request.body) : request.body,
      language: request.language ?? 'JAVA',
      version: request.version ?? 493,
    })
    this.deliver(frame, request.connectionId)
    return opaque
  }

  /** Delivers a client's response to a request of the broker. */
  respondToCall(connectionId: number, opaque: number, body: Buffer): void {
    this.deliver(encodeCommand({ code: 0, opaque, flag: 1, body }), connectionId)
    this.run()
  }

  responseFor(opaque: number): RemotingCommand | undefined {
    this.#others.push(...this.port.takeFrames())
    const index = this.#others.findIndex(
      ({ command }) => command.opaque === opaque && (command.flag & 1) === 1,
    )
    return index < 0 ? undefined : this.#others.splice(index, 1)[0]?.command
  }

  /** Responses that `request` did not return, and the broker's own requests. */
  frames(): SentFrame[] {
    this.#others.push(...this.port.takeFrames())
    return this.#others.splice(0)
  }
}
