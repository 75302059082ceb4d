/** What every drill works with. */
import { Ending } from '../../ending.ts'
import type { Bucket } from '../backup/bucket.ts'
import type { HistoryOperator } from './history-operator.ts'
import type { HistoryQueries } from './history-queries.ts'
import type { TieredWorld } from './world.ts'

export interface DrillParts {
  readonly world: TieredWorld
  readonly bucket: Bucket
  readonly operator: HistoryOperator
  readonly queries: HistoryQueries
  /** Waits until the broker group is healthy. */
  settle(): Promise<void>
}

export async function restartAll({ world, settle }: DrillParts): Promise<void> {
  for (const node of world.nodes) node.stop(Ending.kill, 50)
  await settle()
}
