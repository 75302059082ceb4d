/**
 * Keeps all disks of a broker group above the threshold after the faults have ended. Consumers,
 * timers, transactions and the operator must then finish their work from the reserve.
 */
import { awaitNoProblem } from './environment.ts'
import { type Cluster, UsedRatio } from './nemesis.ts'

/** In the seeds that have filled a disk before. Returns the function that ends it. */
export function keepDisksFull(group: Cluster): (() => Promise<void>) | undefined {
  const { history, loop, nodes, scenario } = group
  // The clients of these families still send after the faults.
  const stillSends = scenario.groups > 1 || scenario.tiering || scenario.gray
  if (!history.hasFilledDisk || stillSends) return undefined
  group.count('drainsOfFullDisks')
  for (const { disk } of nodes) disk.shownUsedRatio = UsedRatio.FULL
  return async () => {
    // The leader is first, so that it stays the leader.
    for (const some of [nodes.filter(({ isServing }) => isServing), nodes]) {
      for (const { disk } of some) disk.shownUsedRatio = 0
      await awaitNoProblem(loop, () => {
        const full = some.find(({ process }) => process?.broker?.agent.context.diskFull())
        return full && `${full.name} does not notice its free space`
      })
    }
  }
}
