/** How much of each capacity limit this replica uses, for the metrics and `mqadmin doctor`. */

import { type LimitUsage, usageOf } from '@ringledger/base/internal'
import { connectionCapacity } from '../../../shared/connection-capacity.ts'
import type { BrokerContext } from '../../common/context/context.ts'
import { clientMemoryUsage } from './client-memory.ts'

export function limitUsages(context: BrokerContext): LimitUsage[] {
  const { lightQueues, liteClients, longPolls, role, settings } = context
  const { usage } = context.consumers
  const { state } = context.store
  const { grpc, pop } = context.openWork()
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
    { name: 'connections', used: context.connections.size, capacity: connectionCapacity() },
    usageOf('producers', context.producers.size),
    usageOf('consumers', usage.registered),
    usageOf('subscriptionBytes', usage.subscriptionBytes),
    usageOf('grpcClients', grpc.clientCount),
    usageOf('proxiedConsumers', usage.proxied),
    usageOf('liteClients', liteClients.clientCount),
    usageOf('liteSubscriptions', liteClients.subscriptionCount),
    usageOf('queueLocks', context.locks.size),
    usageOf('longPolls', longPolls.usage),
    { name: 'openPops', used: pop.openPops, capacity: settings.maxOpenPops },
    {
      name: 'keyOrderMessages',
      used: pop.keyOrderMessages,
      capacity: settings.maxKeyOrderMessages,
    },
    usageOf('routedTopics', context.clusterRoutes.size),
    usageOf('statistics', context.stats.size),
  ]
}
