/**
 * Keeps all disks of a broker group above the threshold after the faults have ended. Consumers,
 * timers, transactions and the operator must then finish their work from the reserve.
 */

import { RequestCode } from '@ringledger/protocol'
import { ensure } from '../failure.ts'
import { awaitNoProblem } from './environment.ts'
import { type Cluster, UsedRatio } from './nemesis.ts'

/** Until the last stall has ended, and each replica knows that its reserve is back. */
const NOTICED_MS = 5_000
const OF_CONSUMERS: ReadonlySet<number> = new Set([
  RequestCode.POP_MESSAGE,
  RequestCode.ACK_MESSAGE,
  RequestCode.BATCH_ACK_MESSAGE,
  RequestCode.CHANGE_MESSAGE_INVISIBLETIME,
  RequestCode.CONSUMER_SEND_MSG_BACK,
  RequestCode.UPDATE_CONSUMER_OFFSET,
])

/** While every disk has its reserve, no consumer is rejected for lack of space. */
function checkConsumersServed({ history }: Cluster, sinceMs: number): void {
  for (const { askedMs, client, request, response } of history.exchanges) {
    if (askedMs < sinceMs || !OF_CONSUMERS.has(request.code)) continue
    const remark = response?.remark ?? ''
    ensure(!/disk is full|DISK_FULL/.test(remark), `${client} cannot use the reserve: ${remark}`)
  }
}

/** In the seeds in which a disk has used up its reserve before. Returns the function that ends it. */
export function keepDisksFull(group: Cluster): (() => Promise<void>) | undefined {
  const { history, loop, nodes, scenario } = group
  if (!history.hasFilledDisk) checkConsumersServed(group, 0)
  // The clients of these families still send after the faults.
  const stillSends = scenario.groups > 1 || scenario.tiering || scenario.gray
  if (!history.hasFilledDisk || stillSends) return undefined
  group.count('drainsOfFullDisks')
  for (const { disk } of nodes) disk.shownUsedRatio = UsedRatio.FULL
  const noticedMs = loop.nowMs + NOTICED_MS
  return async () => {
    checkConsumersServed(group, noticedMs)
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
