/** What a broker and a witness have in common: the I/O thread, and the core thread's peer links. */
import type { PeerMessage } from '@ringledger/consensus'
import type { LedgerHub, LedgerShared } from '@ringledger/engine/internal'
import { type FakeDisk, IoAgent, type LogStore, openStore, type Recovered } from '@ringledger/io'
import type { PeerHubHandlers } from '@ringledger/network'
import { Doorbell, LogArena } from 'sharedarraybuffer-ringbuffer'
import { ledgerSettingsOf } from '../../../packages/broker/src/settings/ledger-settings.ts'
import { AppendAgent } from '../../../packages/io/src/thread/append-agent.ts'
import type { NodeSettings } from '../../../packages/settings/src/node-settings.ts'
import { SLOT_MS } from '../scheduler.ts'
import { SimBell } from './bell.ts'
import type { ReplicaEnvironment } from './environment.ts'
import type { Host, Thread } from './event-loop.ts'
import { watchFreeing } from './freeing.ts'
import { chargeSyncs, type SlowSyncs, withholdResults } from './gray/slow-syncs.ts'

interface LogHost {
  readonly world: ReplicaEnvironment
  readonly number: number
  readonly host: Host
  readonly disk: FakeDisk
  readonly slowDiskMs: number
  readonly slowSyncs: SlowSyncs | undefined
  onLog(level: string, line: string): void
}

export interface Linked {
  /** Set while peers can connect. */
  handlers: PeerHubHandlers<PeerMessage> | undefined
  readonly threads: { readonly core: Thread }
}

export function startIo(
  node: LogHost,
  settings: NodeSettings,
  { arena: memory, ioPort: port, coreBell: coreDoorbell }: LedgerShared,
  thread: Thread,
): { store: LogStore; agent: IoAgent; recovered: Recovered } {
  const { loop, random } = node.world
  const { store, recovered } = openStore(ledgerSettingsOf(settings).store, node.disk)
  const clock = loop.clockOf(node.host)
  const arena = new LogArena(memory)
  const agent = new IoAgent({ store, port, arena, coreDoorbell, clock })
  const bell = new SimBell(port.doorbell, loop, thread)
  bell.delayMs = () => (random() < 0.5 ? 0 : SLOT_MS + node.slowDiskMs)
  const watchedDuty = watchFreeing(node, thread, new Doorbell(port.doorbell), () => agent.duty())
  const duty = (): void => {
    if (!watchedDuty()) bell.wait(agent.sleepMs, agent.hasWork)
  }
  const slowDuty = (slow: SlowSyncs): void => {
    const publish = withholdResults(arena, () => chargeSyncs(loop, node.disk, slow, duty))
    // It is the first event after the stall.
    loop.plan(thread, 0, () => {
      publish()
      new Doorbell(coreDoorbell).ring()
    })
  }
  bell.repeat(() => {
    if (agent.closed) thread.isDead = true
    else if (node.slowSyncs === undefined) duty()
    else slowDuty(node.slowSyncs)
  })
  for (const line of recovered.report) node.onLog('info', line)
  return { store, agent, recovered }
}

/** Only with ASYNC_FLUSH. */
export function startAppend(
  { world, disk }: LogHost,
  settings: NodeSettings,
  { arena, ioPort: port, coreBell: coreDoorbell }: LedgerShared,
  thread: Thread,
): void {
  const config = ledgerSettingsOf(settings).store
  const agent = new AppendAgent({ config, arena, port, coreDoorbell }, disk)
  const bell = new SimBell(agent.port.doorbell.shared, world.loop, thread)
  bell.repeat(() => {
    agent.duty()
    bell.wait(Number.POSITIVE_INFINITY, agent.hasWork)
  })
}

export function hubOf(
  { world, number }: LogHost,
  process: Linked,
  handlers: PeerHubHandlers<PeerMessage>,
): LedgerHub {
  const { network } = world
  const { core } = process.threads
  const peer = (id = ''): number => Number(id.slice(1))
  return {
    port: 1,
    listen: async () => {
      process.handlers = handlers
    },
    close: async () => {
      process.handlers = undefined
      network.nodeGone(number, false)
    },
    send: (to, message, pieces) => !core.isDead && network.send(number, peer(to), message, pieces),
    queuedBytes: (id) => network.queuedBytes(number, peer(id)),
    unflushedPosition: (id) => network.unflushedPosition(number, peer(id)),
    drop: (id) => {
      if (!core.isDead) network.drop(number, peer(id))
    },
  }
}
