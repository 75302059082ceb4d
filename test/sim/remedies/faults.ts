/** Faults that several cases inject. Each lasts until a remedy ends it. */
import type { FakeDisk } from '@ringledger/io'
import type { SimNode } from '../broker/node.ts'
import type { Advice } from './advice.ts'
import type { Replica } from './config-files.ts'
import { type Drill, replicasOf } from './drill.ts'

/** The layout with two data replicas, and n2 as their witness. */
export const WITNESS = 'replicas=3 witness'
export const FOREVER_MS: number = Number.POSITIVE_INFINITY

/** The first replica of broker-a that the finding names. */
export function replicaIn(drill: Drill, { problem }: Advice): Replica {
  return drill.replica(/\bn\d\b/.exec(problem)?.[0] ?? problem)
}

export function blockPeers({ broker }: Drill, replica: Replica, isBlocked: boolean): void {
  for (const { number } of replicasOf(broker).filter((peer) => peer !== replica)) {
    broker.network.setBlocked(replica.number, number, isBlocked)
    broker.network.setBlocked(number, replica.number, isBlocked)
  }
}

export function replaceDisk(drill: Drill, node: SimNode, disk: FakeDisk = node.newDisk()) {
  drill.kill(node)
  node.disk = disk
  drill.broker.network.diskReplaced(node.number)
  return drill.restart(node)
}
