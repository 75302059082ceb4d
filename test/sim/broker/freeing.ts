/**
 * The cost of freeing space. A simulated segment stands for 1 GiB, whose removal would hold every
 * commit for a second, so the I/O thread must leave it to the background, where it takes time.
 */
import type { FakeDisk } from '@ringledger/io'
import type { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { ensure } from '../failure.ts'
import type { ReplicaEnvironment } from './environment.ts'
import type { Thread } from './event-loop.ts'

const FREEING_MS = 50
const SEGMENT = /\/\d{20}$/

/** Wraps the duty of the I/O thread. */
export function watchFreeing(
  { world, disk }: { readonly world: ReplicaEnvironment; readonly disk: FakeDisk },
  thread: Thread,
  bell: Doorbell,
  duty: () => boolean,
): () => boolean {
  let waitedFor: string | undefined
  const ofOtherThreads = { chargeFreeing: disk.chargeFreeing, planFreeing: disk.planFreeing }
  const ofThisThread: typeof ofOtherThreads = {
    chargeFreeing(operation, path, sizeBytes) {
      if (operation === 'remove' && sizeBytes > 0 && SEGMENT.test(path)) waitedFor = path
    },
    planFreeing(free) {
      world.loop.plan(thread, disk.pendingRemovals() * FREEING_MS, () => {
        free()
        bell.ring()
      })
    },
  }
  return () => {
    Object.assign(disk, ofThisThread)
    try {
      const hasWorked = duty()
      ensure(waitedFor === undefined, `commits wait while the I/O thread frees ${waitedFor}`)
      return hasWorked
    } finally {
      Object.assign(disk, ofOtherThreads)
    }
  }
}
