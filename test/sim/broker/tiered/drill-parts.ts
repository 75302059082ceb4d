/** What every drill works with. */
import { Ending } from '../../ending.ts'
import type { Bucket } from '../backup/bucket.ts'
import type { Curator } from './curator.ts'
import type { Investigator } from './investigator.ts'
import type { TieredWorld } from './world.ts'

export interface DrillParts {
  readonly world: TieredWorld
  readonly bucket: Bucket
  readonly curator: Curator
  readonly investigator: Investigator
  /** Waits until the broker group is healthy. */
  settle(): Promise<void>
}

export async function restartAll({ world, settle }: DrillParts): Promise<void> {
  for (const node of world.nodes) node.stop(Ending.kill, 50)
  await settle()
}
