/** How much of each capacity limit this replica uses, for the metrics and `mqadmin doctor`. */

import { type LimitUsage, usageOf } from '@ringledger/base'
import { FileBudget } from '../../../shared/file-budget.ts'
import type { AdminContext } from '../context.ts'
import { clientMemoryUsage } from './client-memory.ts'

export function limitUsages(context: AdminContext): LimitUsage[] {
  const { lightQueues, role, settings } = context
  const { state } = context.store
  // Only the leader counts them.
  const lightQueueCount = role.serving && lightQueues.isOn ? lightQueues.count : 0
  return [
    clientMemoryUsage(context),
    { name: 'topics', used: state.topics.size, capacity: state.limits.topics },
    { name: 'consumerGroups', used: state.groups.size, capacity: state.limits.groups },
    { name: 'consumerOffsets', used: state.offsetCount, capacity: state.limits.offsets },
    { name: 'lightQueues', used: lightQueueCount, capacity: settings.maxLmqConsumeQueueNum },
    usageOf('users', state.access.users.size),
    usageOf('userQuotas', state.access.quotas.size),
    {
      name: 'connections',
      used: context.connections.size,
      capacity: FileBudget.of(settings).capacity,
    },
    usageOf('producers', context.producers.size),
    ...context.consuming.limitUsages(),
    usageOf('routedTopics', context.clusterRoutes.size),
    usageOf('statistics', context.stats.size),
  ]
}
