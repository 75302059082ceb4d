/** A store with its agent and its client, on one thread and on any disk, for tests. */
import assert from 'node:assert/strict'
import { FakeClock } from '@ringledger/base'
import { Doorbell, LogArena } from 'sharedarraybuffer-ringbuffer'
import type { Disk } from '../disk/disk.ts'
import type { StoreConfig } from '../files/config.ts'
import type { Recovered } from '../files/recovered.ts'
import type { LogStore } from '../store/log-store.ts'
import { openStore } from '../store/recovery.ts'
import { AppendAgent } from './append-agent.ts'
import { CoreFake } from './core-fake.ts'
import { IoAgent } from './io-agent.ts'
import { IoClient, type Truncated } from './io-client.ts'
import { allocateIoPort } from './io-port.ts'

const SMALL_ARENA = { sizeBytes: 128 * 1024, maxEntryBytes: 8192 }

/** The events that the client has reported, in order. */
export type ReportedEvent =
  | { readonly kind: 'durable'; readonly position: number }
  | { readonly kind: 'truncated'; readonly end: Truncated }
  | { readonly kind: 'saved'; readonly id: number }
  | { readonly kind: 'failed'; readonly file: string; readonly error: string }
  | { readonly kind: 'full' | 'ok' | 'closed' }
  | { readonly kind: 'repaired'; readonly soundPosition: number; readonly refusal: string }
  | {
      readonly kind: 'removed'
      readonly firstPosition: number
      readonly firstIndex: number
      readonly soundPosition: number
    }

export class StoreFake {
  readonly clock: FakeClock = new FakeClock()
  readonly store: LogStore
  readonly recovered: Recovered
  readonly core: CoreFake
  readonly client: IoClient
  readonly agent: IoAgent
  readonly appendAgent: AppendAgent
  readonly heard: ReportedEvent[] = []
  /** Rung when the client should poll. */
  readonly coreBell: SharedArrayBuffer = Doorbell.allocate()

  constructor(
    config: StoreConfig,
    disk: Disk,
    arena: { sizeBytes: number; maxEntryBytes: number } = SMALL_ARENA,
  ) {
    const { store, recovered } = openStore(config, disk)
    this.store = store
    this.recovered = recovered
    const shared = LogArena.allocate(arena)
    const port = allocateIoPort()
    this.core = new CoreFake(shared, store.layout.segmentBytes, store.end)
    this.client = new IoClient(port, this.core.arena, config.asyncFlush)
    const data = { config, arena: shared, port, coreDoorbell: this.coreBell }
    this.appendAgent = new AppendAgent(data, disk)
    this.agent = new IoAgent({
      store,
      port,
      arena: new LogArena(shared),
      coreDoorbell: this.coreBell,
      clock: this.clock,
    })
  }

  /** Appends `count` entries and requests their write. `settle` carries it out. */
  append(count: number, term = 1, bodyBytes = 500): void {
    for (let i = 0; i < count; i++) {
      assert.ok(
        this.core.append(term, bodyBytes, this.core.end.index + 1),
        'the arena has capacity',
      )
    }
    this.client.write(this.core.end.position)
  }

  /**
   * Lets the agent work until there is nothing left to do. Returns what the client has reported.
   */
  settle(): ReportedEvent[] {
    const before = this.heard.length
    this.client.tick()
    this.client.flush()
    while (this.agent.duty()) this.#poll()
    this.#poll()
    return this.heard.slice(before)
  }

  /** Closes the store properly. */
  close(): void {
    this.client.close()
    this.settle()
    assert.ok(this.agent.closed, 'the store is closed')
  }

  #poll(): void {
    this.client.poll({
      onDurable: (position) => this.heard.push({ kind: 'durable', position }),
      onTruncated: (end) => this.heard.push({ kind: 'truncated', end }),
      onHardStateSaved: (id) => this.heard.push({ kind: 'saved', id }),
      onFailed: (file, error) => this.heard.push({ kind: 'failed', file, error }),
      onDiskFull: () => this.heard.push({ kind: 'full' }),
      onDiskOk: () => this.heard.push({ kind: 'ok' }),
      onRepaired: ({ soundPosition, refusal }) =>
        this.heard.push({ kind: 'repaired', soundPosition, refusal }),
      onRemoved: (firstPosition, firstIndex, soundPosition) =>
        this.heard.push({ kind: 'removed', firstPosition, firstIndex, soundPosition }),
      onClosed: () => this.heard.push({ kind: 'closed' }),
    })
  }
}
