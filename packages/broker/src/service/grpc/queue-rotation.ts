/**
 * A simple consumer sends each receive to the next queue of its route, and a receive waits at that
 * queue's broker group only. Invariant: between two receives at one broker group, an idle consumer
 * of one topic waits for at most its own long polling timeout.
 */

import { minOf } from '@ringledger/base'
import { isReadable } from '@ringledger/protocol'
import type { BrokerRoute } from '../../shared/cluster-questions.ts'

/** The queues of all broker groups, with those of each spread evenly over the route. */
export function interleavedQueues<Group extends BrokerRoute>(
  groups: readonly Group[],
): { readonly group: Group; readonly id: number }[] {
  const queues = groups.flatMap((group) => {
    const length = Math.max(group.readQueueNums, group.writeQueueNums)
    return Array.from({ length }, (_, id) => {
      return { group, id, position: id / (group.readQueueNums || length) }
    })
  })
  return queues.sort((one, other) => one.position - other.position)
}

/** The most receives at other broker groups between two at the same one; at least 1. */
export function receivesBetweenVisits(groups: readonly BrokerRoute[]): number {
  const counts = groups
    .filter(({ perm, readQueueNums }) => isReadable(perm) && readQueueNums > 0)
    .map(({ readQueueNums }) => readQueueNums)
  const fewest = minOf(counts)
  const receives = counts.reduce((sum, count) => sum + Math.ceil(count / fewest), 0)
  return Math.max(1, receives - 1)
}
