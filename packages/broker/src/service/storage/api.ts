/** What the other areas may use of retention, tiered storage and repair. */

import type { Retention } from './retention/retention.ts'
import type { BucketProbe } from './tier/bucket-probe.ts'

export type { Holder, Mover, OnHold } from './retention/holds.ts'
export type { BlockedSegments } from './retention/retention.ts'

export interface StorageApi {
  readonly retention: Pick<
    Retention,
    | 'addMover'
    | 'blocked'
    | 'diskFullInMs'
    | 'fullDiskAdvice'
    | 'holders'
    | 'obstacle'
    | 'usedRatios'
  >
  readonly bucketProbe: Pick<BucketProbe, 'check'>
}
