/**
 * Counters of the core thread and the network workers, in shared memory. Each block has one writer;
 * any thread may read it.
 */
import { Counters, type CountersShared } from 'sharedarraybuffer-ringbuffer'

/** Why the log rejected a send; the values of a metric label. */
export const REJECTION_NAMES = [
  'busy',
  'illegal',
  'disk_full',
  'handing_over',
  'not_serving',
  'topic_changed',
  'leadership_lost',
] as const

const CORRUPTION_FOUND = 'corruptionFound'
const CORRUPTION_REPAIRED = 'corruptionRepaired'

export function allocateRejections(): CountersShared {
  return Counters.allocate(REJECTION_NAMES)
}

export function allocateCoreCounters(): CountersShared {
  return Counters.allocate([CORRUPTION_FOUND, CORRUPTION_REPAIRED])
}

export class CoreCounters {
  readonly #counters: Counters

  constructor(shared: CountersShared) {
    this.#counters = new Counters(shared)
  }

  /** Only the core thread calls this. */
  countCorruption(isFound: boolean, isRepaired: boolean): void {
    const counters = this.#counters
    if (isFound) counters.add(counters.slot(CORRUPTION_FOUND))
    if (isRepaired) counters.add(counters.slot(CORRUPTION_REPAIRED))
  }

  get corruptionFound(): number {
    return this.#counters.get(this.#counters.slot(CORRUPTION_FOUND))
  }

  get corruptionRepaired(): number {
    return this.#counters.get(this.#counters.slot(CORRUPTION_REPAIRED))
  }
}
