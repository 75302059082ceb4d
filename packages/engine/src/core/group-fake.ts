/**
 * A whole Raft group in one process, for tests: real log arenas, I/O threads, sockets and files,
 * without clients. The core of every replica runs on the calling thread's event loop.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { assert } from '@ringledger/base'
import { startIoWorker, storeLayout } from '@ringledger/io'
import { probePort, Turn } from '@ringledger/network'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { allocateLedgerShared } from '../shared/log-memory.ts'
import type { GroupMember, LedgerSettings } from '../shared/settings.ts'
import { LedgerCore } from './ledger-core.ts'

const KIB = 1024
const MIB = KIB * KIB

/**
 * Below Linux's ephemeral ports, one of which could take the port of a briefly stopped replica.
 * Concurrent test files use separate ports.
 */
const LOWEST_PORT = 12_000
const PORTS = 2_000
const FIRST_PORT: number = LOWEST_PORT + (Number(process.env.NODE_TEST_WORKER_ID ?? 0) % 4) * PORTS
let portsTaken = Math.floor(Math.random() * PORTS)

/** Ports that are free now, and that this process has not had before. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  for (let attempt = 0; attempt < PORTS && ports.length < count; attempt++) {
    const port = FIRST_PORT + (++portsTaken % PORTS)
    await probePort({ host: '127.0.0.1', port }).then(
      () => ports.push(port),
      () => {},
    )
  }
  assert(ports.length === count, 'there are free ports')
  return ports
}

export class TestMember {
  readonly id: string
  core: LedgerCore | undefined
  leading = false
  /** Nothing has happened for a while since its start. */
  rested = false
  term = 0
  leaderId = ''
  visible = 0
  readonly log: string[] = []
  readonly #group: TestGroup
  readonly #settings: LedgerSettings
  #worker: Worker | undefined
  #bell: { close(): void } | undefined
  #ended: Promise<void> = Promise.resolve()
  #onScrubbed: () => void = () => {}

  constructor(group: TestGroup, settings: LedgerSettings) {
    this.id = settings.selfId
    this.#group = group
    this.#settings = settings
  }

  async start(): Promise<void> {
    this.visible = 0
    this.rested = false
    const shared = allocateLedgerShared(this.#settings)
    const { worker, recovered } = await startIoWorker({
      config: this.#settings.store,
      arena: shared.arena,
      port: shared.ioPort,
      coreDoorbell: shared.coreBell,
    })
    this.#worker = worker
    this.#ended = new Promise((resolve) => worker.once('exit', () => resolve()))
    const turn = new Turn()
    const core = new LedgerCore(this.#settings, shared, recovered, turn, {
      touch: () => turn.schedule(),
      barrier: (term) => Buffer.from(`barrier of term ${term}`),
      patchBarrier: () => {},
      onRole: (role, term, leaderId) => {
        this.leading = role === 'leader'
        this.term = term
        this.leaderId = leaderId
        this.#group.changed()
      },
      onCommit: (position) => {
        this.visible = position
        this.#group.changed()
      },
      onFirstRest: () => {
        this.rested = true
        this.#group.changed()
      },
      onHalted: (reason) => this.log.push(`halted: ${reason}`),
      onDiskFull: (full) => this.log.push(`disk full: ${full}`),
      onTransferred: () => this.#group.changed(),
      onRepaired: () => this.#group.changed(),
      onTrimmed: () => this.#group.changed(),
      onScrubbed: () => this.#onScrubbed(),
      log: (_level, line) => {
        this.log.push(line)
        this.#group.changed()
      },
    })
    turn.onEnd(() => {
      core.pollStorage()
      core.endTurn()
    })
    this.core = core
    this.#bell = new Doorbell(shared.coreBell).listen(() => turn.schedule())
    await core.start()
  }

  /** Appends one entry on a leader; returns the position of its end. */
  append(body: Buffer): number {
    assert(this.core !== undefined, 'the replica is running')
    const { replica } = this.core
    const offset = replica.claim(body.length)
    assert(offset >= 0, 'the leader has capacity')
    body.copy(replica.bytes, offset)
    replica.seal()
    return replica.endPosition
  }

  /** Resolves when the whole store has been scrubbed. */
  scrub(): Promise<void> {
    return new Promise((resolve) => {
      this.#onScrubbed = resolve
      this.core?.scrub()
    })
  }

  async stop(): Promise<void> {
    await this.core?.close()
    this.#bell?.close()
    await this.#ended
    this.core = undefined
    this.leading = false
  }

  /** Stops like a killed process: nothing is closed properly. */
  async kill(): Promise<void> {
    await this.core?.abandon()
    this.#bell?.close()
    await this.#worker?.terminate()
    // The lock names this process, which is still alive, so the next start would be rejected.
    rmSync(storeLayout(this.#settings.store).lockPath, { force: true })
    this.core = undefined
    this.leading = false
  }
}

export class TestGroup {
  readonly members: TestMember[]
  #waiters: { holds: () => boolean; resolve: () => void }[] = []

  constructor(
    directory: string,
    ports: readonly number[],
    overrides: Partial<LedgerSettings> = {},
    store: Partial<LedgerSettings['store']> = {},
  ) {
    const peers: GroupMember[] = ports.map((port, at) => ({
      id: `n${at}`,
      host: '127.0.0.1',
      port,
    }))
    this.members = peers.map(({ id }) => {
      const segmentBytes = overrides.segmentBytes ?? MIB
      return new TestMember(this, {
        group: 'test',
        selfId: id,
        members: peers,
        bindAddress: '127.0.0.1',
        electionTimeoutMs: 600,
        heartbeatIntervalMs: 100,
        store: {
          rootDirectory: join(directory, id),
          selfId: id,
          segmentBytes,
          indexSegmentBytes: 32 * KIB * KIB,
          ...store,
        },
        segmentBytes,
        syncBeforeAck: true,
        arenaBytes: MIB,
        maxEntryBytes: 64 * KIB,
        ...overrides,
      })
    })
  }

  changed(): void {
    const met = this.#waiters.filter((waiter) => waiter.holds())
    this.#waiters = this.#waiters.filter((waiter) => !met.includes(waiter))
    for (const waiter of met) waiter.resolve()
  }

  /** Resolves once `holds` returns true. It is called whenever a replica reports a change. */
  until(holds: () => boolean): Promise<void> {
    if (holds()) return Promise.resolve()
    return new Promise((resolve) => this.#waiters.push({ holds, resolve }))
  }

  /** The serving leader, once all running replicas follow it. */
  async leader(): Promise<TestMember> {
    const running = () => this.members.filter((member) => member.core !== undefined)
    const found = () => {
      const leader = running().find((member) => member.leading && member.core?.replica.raft.serving)
      const agreed = running().every((member) => member.leaderId === leader?.id)
      return agreed ? leader : undefined
    }
    await this.until(() => found() !== undefined)
    const leader = found()
    assert(leader !== undefined, 'the wait ended with a leader')
    return leader
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.filter((m) => m.core !== undefined).map((m) => m.stop()))
  }
}
