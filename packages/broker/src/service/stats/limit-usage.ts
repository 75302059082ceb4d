/** How much of each capacity limit this replica uses, for the metrics and `mqadmin doctor`. */
import { LIMITS, type LimitUsage } from '@ringledger/base/internal'
import type { BrokerContext } from '../context/context.ts'

export function limitUsages(context: BrokerContext): LimitUsage[] {
  const { state } = context.store
  return [
    { name: 'topics', used: state.topics.size, capacity: LIMITS.topics.capacity },
    { name: 'consumerGroups', used: state.groups.size, capacity: LIMITS.consumerGroups.capacity },
  ]
}
