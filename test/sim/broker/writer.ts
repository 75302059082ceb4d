/**
 * The writer thread, which runs independently of the broker thread: it takes a random number of
 * steps at a time, and is sometimes late. So reads, checkpoints and faults meet pending jobs.
 */
import { randomBetween } from '@ringledger/base'
import type { FakeDisk } from '@ringledger/io'
import type { WriterWorkerData } from '../../../packages/broker/src/shared/wiring.ts'
import { WriterThread } from '../../../packages/broker/src/writer/writer-thread.ts'
import { SLOT_MS } from '../scheduler.ts'
import { SimBell } from './bell.ts'
import type { ReplicaEnvironment } from './environment.ts'
import type { Thread } from './event-loop.ts'
import { chargeSyncs, type SlowSyncs } from './gray/slow-syncs.ts'

const MAX_STEPS = 60
/** Far below the delay at which a thread counts as stuck. */
const MAX_DELAY_MS = 60

interface WriterHost {
  readonly world: ReplicaEnvironment
  readonly disk: FakeDisk
  readonly slowSyncs: SlowSyncs | undefined
}

export function startWriter(node: WriterHost, data: WriterWorkerData, thread: Thread): void {
  const { loop, random } = node.world
  const bell = new SimBell(data.writer.bell, loop, thread)
  bell.delayMs = () => (random() < 0.8 ? 0 : randomBetween(random, SLOT_MS, MAX_DELAY_MS))
  const writer = new WriterThread(data, node.disk, bell)
  const steps = (): void => {
    let left = randomBetween(random, 1, MAX_STEPS)
    while (left-- > 0 && writer.step() && loop.blockedMs === 0);
  }
  bell.repeat(() => {
    const slow = node.slowSyncs
    if (slow?.includesStore) chargeSyncs(loop, node.disk, slow, steps)
    else steps()
  })
}
