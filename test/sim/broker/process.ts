/**
 * One process of a broker: the shipped IO, broker, core and network threads, joined by their real
 * rings, on a simulated disk and network. This file only starts, connects and stops them.
 */
import { getCallSites } from 'node:util'
import type { Succession } from '@ringledger/base'
import { type Clock, failOnContained, seededRandom } from '@ringledger/base'
import type { PeerMessage } from '@ringledger/consensus'
import type { FakeDisk, IoAgent, LogStore, Recovered } from '@ringledger/io'
import type { PeerHubHandlers } from '@ringledger/network'
import { ResponseCode } from '@ringledger/protocol'
import { Doorbell, LogArena } from 'sharedarraybuffer-ringbuffer'
import { CoreThread } from '../../../packages/broker/src/core/core-thread.ts'
import { NetworkThread } from '../../../packages/broker/src/network/network-thread.ts'
import { allocateShared } from '../../../packages/broker/src/process/allocate-shared.ts'
import { BrokerNameCheck } from '../../../packages/broker/src/process/broker-name-check.ts'
import { ReaderThread } from '../../../packages/broker/src/reader/reader-thread.ts'
import { BrokerThread } from '../../../packages/broker/src/service/broker-thread.ts'
import type {
  ChangeBrokerGroups,
  Promotion,
} from '../../../packages/broker/src/shared/broker-group-changes.ts'
import { isRepairReport } from '../../../packages/broker/src/shared/entry-repairs.ts'
import { startPulse } from '../../../packages/broker/src/shared/pulses.ts'
import type {
  BrokerCommand,
  BrokerNote,
  BrokerShared,
  ClientPortCommand,
  CoreNote,
  TierRequest,
} from '../../../packages/broker/src/shared/wiring.ts'
import { SEEN_COUNT } from '../../../packages/hot-path/src/layout.ts'
import { NO_LEGACY_LOG } from '../../../packages/plain-log/src/index.ts'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import { ensure } from '../failure.ts'
import { SLOT_MS } from '../scheduler.ts'
import { ApacheSuccessor } from './apache-successor.ts'
import { startTier } from './backup/tier.ts'
import { SimBell } from './bell.ts'
import type { ReplicaEnvironment } from './environment.ts'
import { type Host, Thread } from './event-loop.ts'
import type { SlowSyncs } from './gray/slow-syncs.ts'
import { QueueReader, type Unit } from './history.ts'
import { EAGER_QUEUES, SHIPPED_WINDOW, WINDOW } from './limits.ts'
import { hubOf, startAppend, startIo } from './log-threads.ts'
import { disturbPops, overwriteDeliveries } from './overwritten-deliveries.ts'
import { readerClock, readerDisk } from './reader-disk.ts'
import { Registration } from './registration.ts'
import { startWriter } from './writer.ts'

// For every simulation with brokers, and for its name servers too.
failOnContained()

/** A broken invariant of a table lasts, so checking every round would only slow a seed down. */
const ROUNDS_PER_CHECK = 16

const ANNOUNCE_STOP_MS = 100
const MAX_FLUSH_MS = 1_000
const BULK_FILES = /^\/store\/(dledger-[^/]+\/data|consumequeue|index)\//

/** What a process uses of its node, and what it reports to it. */
export interface ProcessHost {
  readonly world: ReplicaEnvironment
  readonly number: number
  readonly name: string
  readonly host: Host
  readonly settings: NodeSettings
  readonly disk: FakeDisk
  /** How often the machine has lost power. */
  readonly boots: number
  /** Additional time that a step of the IO thread takes. */
  readonly slowDiskMs: number
  readonly slowSyncs: SlowSyncs | undefined
  /** The share of the reader thread's reads that fail. */
  readonly readFailureRate: number
  readonly maxReadMs: number
  /** Their copies in the files of this node may be wrong until they are repaired. */
  readonly corruptUnits: ReadonlySet<Unit>
  /** Runs one event of any thread. */
  guard(run: () => void): void
  onHalted(reason: string): void
  readonly onRemoval?: () => Promise<void>
  readonly onAddition?: ChangeBrokerGroups
  onLog(level: string, line: string): void
  /** Only a replica of a site has these. */
  onSuperseded?(claim: Succession): void
  onPromotion?(promotion: Promotion): void
}

export class SimProcess {
  readonly threads: Readonly<Record<'main' | 'io' | 'broker' | 'core' | 'writer', Thread>>
  readonly allThreads: Thread[] = []
  appendThread: Thread | undefined
  registration: Registration | undefined
  log: LogStore | undefined
  broker: BrokerThread | undefined
  core: CoreThread | undefined
  /** Set while peers can connect. */
  handlers: PeerHubHandlers<PeerMessage> | undefined
  isStarted = false
  isClosing = false
  /** Of the history, which the broker thread has asked of the tier thread. */
  lookupCount = 0
  readonly #node: ProcessHost
  readonly #settings: NodeSettings
  readonly #shared: BrokerShared
  readonly #clock: Clock
  readonly #networks: { readonly thread: Thread; readonly network: NetworkThread }[] = []
  readonly #commands: BrokerCommand[] = []
  #nameCheck: BrokerNameCheck | undefined
  #io: IoAgent | undefined
  /** The rest of a duty that a stall has interrupted. */
  #restOfDuty: (() => void) | undefined
  #isBrokerClosed = false
  #areOffsetsFlushed = false
  #isTransferring = false
  #tellTier: ((request: TierRequest) => void) | undefined

  constructor(node: ProcessHost) {
    this.#node = node
    this.#settings = { ...node.settings, memberCount: new SharedArrayBuffer(4) }
    this.#shared = allocateShared(node.settings)
    this.#clock = node.world.loop.clockOf(node.host)
    const thread = (): Thread => this.#newThread()
    this.threads = {
      main: thread(),
      io: thread(),
      broker: thread(),
      core: thread(),
      writer: thread(),
    }
    node.world.loop.spawn(this.threads.main, () => this.#start())
  }

  end(): void {
    const { sleepers } = this.#node.world.loop
    const { ioPort, brokerBell, coreBell, networkWorkers, reader, writer } = this.#shared
    for (const thread of this.allThreads) thread.isDead = true
    for (const bell of [ioPort.doorbell, brokerBell, coreBell, reader.bell, writer.bell])
      sleepers.delete(bell)
    for (const { bell } of networkWorkers) sleepers.delete(bell)
    sleepers.delete(ioPort.append!.doorbell)
  }

  /** An orderly stop, in the steps of the shipped main thread. Call it on the main thread. */
  async close(): Promise<void> {
    const { loop } = this.#node.world
    const core = this.core as CoreThread
    this.isClosing = true
    if (this.registration?.role === 'leader') {
      this.#tell({ kind: 'flushOffsets' })
      for (let ms = 0; ms < MAX_FLUSH_MS && !this.#areOffsetsFlushed; ms += 10) await loop.pass(10)
      this.#isTransferring = true
      await loop.call(this.threads.core, () => core.transfer())
      do await loop.pass(100)
      while (this.#isTransferring)
    }
    await this.registration?.close()
    await this.#leaveGroupAddress()
    this.#tell({ kind: 'drain' })
    await loop.pass(10)
    for (const { thread, network } of this.#networks) await loop.call(thread, () => network.close())
    await loop.call(this.threads.core, () => core.close())
    this.#tell({ kind: 'close' })
    while (!this.#isBrokerClosed || !this.#io?.closed) await loop.pass(10)
  }

  /**
   * Stalls the broker thread in its next duty that has work: after it has decided something, and
   * before it publishes that.
   */
  stallInDuty(stallMs: number): void {
    const { port, store } = this.broker as BrokerThread
    const { loop } = this.#node.world
    const { append } = port
    port.append = (...values) => {
      Reflect.deleteProperty(port, 'append')
      port.flush = () => {}
      this.threads.broker.stalledUntilMs = loop.nowMs + stallMs
      this.#restOfDuty = () => {
        Reflect.deleteProperty(port, 'flush')
        port.flush()
        // As after a stall that begins between applying the log and reading requests.
        store.duty = () => Reflect.deleteProperty(store, 'duty')
      }
      return append.apply(port, values)
    }
  }

  /** Empty if the core thread owns the sockets. */
  get networkThreads(): Thread[] {
    return this.#networks.map(({ thread }) => thread)
  }

  scrape(): void {
    this.#tell({ kind: 'metrics', maxSeries: 1_000 })
  }

  /** A follower appends nothing, so its stall would wait until it becomes the leader. */
  cancelStallInDuty(): void {
    if (this.broker !== undefined) Reflect.deleteProperty(this.broker.port, 'append')
  }

  async #leaveGroupAddress(): Promise<void> {
    const { loop } = this.#node.world
    const core = this.core as CoreThread
    if (!this.#settings.forwardingKey || this.registration?.role === 'leader') return
    const announce = () => loop.plan(this.threads.core, 0, () => core.announceStop())
    const timer = setInterval(announce, ANNOUNCE_STOP_MS)
    announce()
    await Promise.all(
      this.#portOwners.map(({ thread, owner }) =>
        loop.call(thread, () => owner.leaveGroupAddress()),
      ),
    )
    clearInterval(timer)
  }

  get #portOwners(): { thread: Thread; owner: CoreThread | NetworkThread }[] {
    const networks = this.#networks.map(({ thread, network }) => ({ thread, owner: network }))
    return [{ thread: this.threads.core, owner: this.core as CoreThread }, ...networks]
  }

  #tellPorts(command: ClientPortCommand): void {
    for (const { thread, owner } of this.#portOwners) {
      this.#node.world.loop.plan(thread, 0, () => owner.onClientCommand(command))
    }
  }

  #newThread(): Thread {
    const thread = new Thread(this.#node.host)
    thread.guard = (run) => this.#node.guard(run)
    this.allThreads.push(thread)
    return thread
  }

  /** The work of a step of the start runs inside its event, where the node sees its errors. */
  #startStep(thread: Thread, work: () => Promise<void> | undefined): Promise<void> {
    const { loop } = this.#node.world
    return new Promise((resolve) => {
      loop.plan(thread, SLOT_MS, () => {
        const started = work() ?? Promise.resolve()
        started.then(
          () => loop.plan(this.threads.main, 0, resolve),
          (error) => loop.fail(error),
        )
      })
    })
  }

  async #start(): Promise<void> {
    const { io, broker, core } = this.threads
    const data = { settings: this.#settings, shared: this.#shared }
    const { loop, scenario } = this.#node.world
    let recovered!: Recovered
    this.registration = new Registration(data.settings, {
      routesClients:
        (data.settings.forwardingKey ?? scenario.gray ?? scenario.standby) !== undefined,
      onSuperseded: (claim) => this.#node.onSuperseded?.(claim),
      tell: (command) => this.#tell(command),
      tellPorts: (command) => this.#tellPorts(command),
      onUnregistered: (isUnregistered) => {
        loop.plan(core, 0, () => this.core?.setUnregistered(isUnregistered))
      },
    })
    await this.#startStep(io, () => {
      recovered = this.#startIo()
    })
    if (scenario.standby) this.#checkName(recovered)
    this.#startTier()
    await this.#startStep(broker, () => void this.#startBroker(recovered))
    await this.#startStep(core, () => {
      this.core = new CoreThread({ ...data, recovered }, (note) => this.#onNote(note), {
        clock: this.#clock,
        disk: this.#node.disk,
        random: seededRandom(Math.floor(this.#node.world.random() * 2 ** 31)),
        makeHub: (handlers) => hubOf(this.#node, this, handlers),
      })
      this.core.vetoFounding(this.#nameCheck?.veto ?? '')
      startPulse(data.shared.pulses, 'core')
      return this.core.start()
    })
    for (const number of data.shared.networkWorkers.keys()) {
      const thread = this.#newThread()
      await this.#startStep(thread, () => {
        const port = data.settings.listenPort
        const network = new NetworkThread({ ...data, number, port, vipPort: 0 }, () => {})
        this.#networks.push({ thread, network })
        startPulse(data.shared.pulses, 'network', number)
        return network.start()
      })
    }
    this.registration.onPortsOpen(data.shared.pulses)
    this.isStarted = true
  }

  #checkName({ tail }: Recovered): void {
    this.#nameCheck = new BrokerNameCheck(this.#settings, (veto) => {
      this.#node.world.loop.plan(this.threads.core, 0, () => this.core?.vetoFounding(veto))
    })
    this.#nameCheck.start(tail.endPosition)
  }

  #startIo(): Recovered {
    const { store, agent, recovered } = startIo(
      this.#node,
      this.#settings,
      this.#shared,
      this.threads.io,
    )
    this.log = store
    this.#io = agent
    if (store.layout.asyncFlush) {
      this.appendThread = this.#newThread()
      startAppend(this.#node, this.#settings, this.#shared, this.appendThread)
    }
    return recovered
  }

  #startBroker({ tail }: Recovered): void {
    const { world, name, disk } = this.#node
    const bell = new SimBell(this.#shared.brokerBell, world.loop, this.threads.broker)
    const data = { settings: this.#settings, shared: this.#shared, legacyLog: NO_LEGACY_LOG }
    const broker = new BrokerThread(
      {
        ...data,
        logFirstPosition: tail.firstPosition,
        logEndPosition: tail.endPosition,
        logSpans: tail.spans,
      },
      {
        clock: this.#clock,
        random: world.random,
        processId: 1,
        disk,
        bootId: `boot ${this.#node.boots}`,
        bell,
        receive: () => this.#commands.shift(),
        note: (note) => this.#onNote(note),
      },
    )
    // After a promotion, two sites have different messages at the same offsets.
    const history = world.scenario.standby ? undefined : world.history
    const reader = history && new QueueReader(name, broker.store, history, this.#node.corruptUnits)
    const narrowWindow = this.#windowNarrower()
    const arena = new LogArena(this.#shared.arena)
    if (world.scenario.limits[EAGER_QUEUES] !== 1_000) reader?.skipKnown()
    this.broker = broker
    overwriteDeliveries(broker.port, world)
    disturbPops(broker, world)
    const apacheSuccessor = history && new ApacheSuccessor(broker)
    let rounds = 0
    bell.repeat(() => {
      const rest = this.#restOfDuty
      this.#restOfDuty = undefined
      rest?.()
      if (broker.takeCommand()) {
        if (!broker.close()) return
        this.#isBrokerClosed = this.threads.broker.isDead = this.threads.writer.isDead = true
        return
      }
      narrowWindow()
      try {
        this.#stepWithoutBlocking(broker)
      } finally {
        // A duty that ends the process may have saved a record that it has just applied.
        const { dispatchedPosition, logFirstPosition } = broker.store
        world.committedLog?.follow(this.#node, arena, dispatchedPosition, logFirstPosition)
      }
      reader?.readNew()
      if (++rounds % ROUNDS_PER_CHECK !== 0) return
      broker.agent.checkInvariants()
      apacheSuccessor?.checkOffsets()
    })
  }

  /**
   * The broker thread may read the log, the queues and the index only for a declared reason. It
   * changes files only to check a queue that the start has left unopened.
   */
  #stepWithoutBlocking(broker: BrokerThread): void {
    const { disk, name, world } = this.#node
    let undeclared: string | undefined
    disk.trace = (operation, path) => {
      const reason = broker.store.reads.blockingReason
      const isChange = operation !== 'read' && operation !== 'open'
      if (isChange && reason !== 'start') undeclared ??= `${operation} of ${path}\n${callers()}`
      if (operation !== 'read' || !BULK_FILES.test(path)) return
      if (reason === undefined) undeclared ??= `${path}\n${callers()}`
      if (reason === 'oversized') world.count('oversizedReads')
    }
    try {
      broker.step()
    } finally {
      disk.trace = () => {}
    }
    ensure(undeclared === undefined, `the broker thread of ${name} waits for ${undeclared}`)
  }

  #startTier(): void {
    const { bucket, loop } = this.#node.world
    if (bucket === undefined) return
    const data = { settings: this.#settings, shared: this.#shared, raftFirstPosition: 0 }
    this.#tellTier = startTier(this.#node, bucket, this.#newThread(), data, {
      groupId: () => this.broker?.agent.context.role.standing?.groupId ?? '',
      report: (report) => void loop.plan(this.threads.main, 0, () => this.#tell(report)),
    })
  }

  #startReader(): void {
    const thread = this.#newThread()
    const disk = readerDisk(this.#node, thread, true)
    const clock = readerClock(this.#node.world.scenario, this.#clock)
    this.#node.world.loop.plan(thread, SLOT_MS, () => {
      new ReaderThread(this.#shared.reader, disk, clock)
      startPulse(this.#shared.pulses, 'reader')
    })
  }

  #startWriter(): void {
    const thread = this.threads.writer
    const data = { ...this.#shared, rootDirectory: this.#settings.storePathRootDir }
    this.#node.world.loop.plan(thread, SLOT_MS, () => startWriter(this.#node, data, thread))
  }

  /**
   * The WebAssembly module has the deduplication window compiled in. The returned function counts
   * all but the seed's window as used, whenever the module has begun a new table of keys.
   */
  #windowNarrower(): () => void {
    const unusedKeys = SHIPPED_WINDOW - (this.#node.world.scenario.limits[WINDOW] as number)
    const memory = this.#shared.workMemory
    if (memory === undefined || unusedKeys === 0) return () => {}
    const count = new Uint32Array(memory.buffer, SEEN_COUNT, 1)
    return () => {
      const keys = count[0] as number
      if (keys < unusedKeys) count[0] = Math.min(keys + unusedKeys, SHIPPED_WINDOW - 1)
    }
  }

  #tell(command: BrokerCommand): void {
    this.#commands.push(command)
    new Doorbell(this.#shared.brokerBell).ring()
  }

  #onNote(note: CoreNote | BrokerNote): void {
    const node = this.#node
    if (note.kind === 'log') node.onLog(note.level, note.line)
    if (note.kind === 'role')
      node.onLog('info', `${note.role} in term ${note.term}: ${note.reason}`)
    if (note.kind === 'role' && note.leaderId !== '') this.#nameCheck?.close()
    if (note.kind === 'offsetsFlushed') this.#areOffsetsFlushed = true
    if (note.kind === 'transferred') this.#isTransferring = false
    if (note.kind === 'startReader') this.#startReader()
    if (note.kind === 'startWriter') this.#startWriter()
    if (note.kind === 'backup' || note.kind === 'history' || note.kind === 'lookup')
      this.#tellTier?.(note)
    if (note.kind === 'probeBucket' || note.kind === 'findEntry') this.#tellTier?.(note)
    if (isRepairReport(note)) this.#tell(note)
    if (note.kind === 'replaceEntry')
      node.world.loop.plan(this.threads.core, 0, () => this.core?.replaceEntry(note))
    if (note.kind === 'changeGroups' && note.request.kind === 'promote' && node.onPromotion) {
      this.#tell({ kind: 'response', id: note.id, result: { code: ResponseCode.SUCCESS } })
      node.onPromotion(note.request)
    }
    if (note.kind === 'changeGroups' && note.request.kind === 'remove' && node.onRemoval) {
      this.#tell({ kind: 'response', id: note.id, result: { code: ResponseCode.SUCCESS } })
      node.world.loop.spawn(this.threads.main, node.onRemoval)
    }
    if (note.kind === 'changeGroups' && note.request.kind === 'add' && node.onAddition) {
      const { onAddition } = node
      node.world.loop.spawn(this.threads.main, async () =>
        this.#tell({ kind: 'response', id: note.id, result: await onAddition(note.request) }),
      )
    }
    if (note.kind === 'lookup') this.lookupCount++
    if (note.kind === 'serving') {
      node.world.history?.onLeader()
      node.world.count('leaders')
    }
    node.world.loop.plan(this.threads.main, 0, () => {
      if (note.kind === 'halted') node.onHalted(note.reason)
      else if (!this.isClosing || this.#settings.forwardingKey !== undefined)
        this.registration?.onNote(note)
    })
  }
}

function callers(): string {
  const sites = getCallSites(24).slice(2)
  return sites.map((site) => `  ${site.scriptName}:${site.lineNumber}`).join('\n')
}
