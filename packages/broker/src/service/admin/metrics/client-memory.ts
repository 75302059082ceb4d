/** What the memory budget holds, and for which slow clients, for the metrics and `mqadmin doctor`. */

import type { LimitUsage } from '@ringledger/base'
import { Share } from '@ringledger/network/shared'
import type { StatusValues } from '@ringledger/protocol'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { Needs } from '../context.ts'

/** A client is slow if it has had unread responses for this long without a break. */
const SLOW_SECONDS = 10
const MAX_NAMED = 5
const SHARES = { requests: Share.REQUESTS, responses: Share.RESPONSES, deferred: Share.DEFERRED }

/** Of the fullest share, because each one holds clients back on its own. */
export function clientMemoryUsage({ memory: { budget } }: Needs<'memory'>): LimitUsage {
  const usages = Object.values(SHARES).map((share): LimitUsage => {
    const capacity = budget.capacityBytes(share)
    return { name: 'clientMemory', used: budget.usedBytes(share), capacity }
  })
  return usages.reduce((a, b) => (b.used / b.capacity > a.used / a.capacity ? b : a))
}

export function addClientMemorySamples(
  context: Needs<'connections' | 'memory'>,
  samples: MetricSamples,
): void {
  for (const [name, share] of Object.entries(SHARES)) {
    samples.add('ringledger_client_memory_bytes', context.memory.budget.usedBytes(share), name)
  }
  samples.add('ringledger_slow_clients', slowConnectionIds(context).length)
}

export function slowClientFields(context: Needs<'connections' | 'memory'>): StatusValues {
  const { connections, memory } = context
  const slow = slowConnectionIds(context)
    .map((id) => ({ id, sizeBytes: memory.budget.responseBytesOf(id) }))
    .sort((a, b) => b.sizeBytes - a.sizeBytes)
  const named = slow
    .slice(0, MAX_NAMED)
    .map(({ id, sizeBytes }) => [connections.addressOf(id), sizeBytes] as const)
  return { slowClientCount: slow.length, slowClients: named }
}

function slowConnectionIds({ connections, memory }: Needs<'connections' | 'memory'>): number[] {
  const { budget } = memory
  if (budget.usedBytes(Share.RESPONSES) === 0) return []
  return [...connections.ids()].filter((id) => budget.unreadSecondsOf(id) >= SLOW_SECONDS)
}
