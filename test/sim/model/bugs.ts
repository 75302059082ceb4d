/** Former defects, each as the reverse of its fix. Random scripts must find every one. */
import type { SourceEdit } from '../../support/planted-bugs.ts'

export const SEQUENCES_PER_BUG = 200
const SERVICE = 'packages/broker/src/service'
const MQADMIN = 'packages/mqadmin/src'

/** Only the seeds with key order can find these. */
export const KEY_ORDER_BUGS: Readonly<Record<string, SourceEdit>> = {
  'first-route-from-one': {
    file: 'packages/broker/src/process/cluster-view.ts',
    find: '(topic) => !counts.has(topic)',
    replace: '() => false',
  },
  'new-leader-deletes': {
    file: `${SERVICE}/consuming/groups/order-level.ts`,
    find: 'newLeaderProblem(role, nowMs, RECONNECT_MS)',
    replace: 'undefined',
  },
  'deletion-does-not-wait': {
    file: `${MQADMIN}/commands/consumer-group-removal.ts`,
    find: 'retryCheck(ask, progress, FOR_STOPPED_CONSUMERS)',
    replace: 'ask()',
  },
}

export const BUGS: Readonly<Record<string, SourceEdit | SourceEdit[]>> = {
  ...KEY_ORDER_BUGS,
  'reset-outlives-topic': {
    file: `${SERVICE}/consuming/groups/offsets.ts`,
    find: 'if (isDeleted(reset)) this.#resets.delete(reset.topic, reset.group, reset.queueId)',
    replace: ';',
  },
  'lag-from-logged-offset': {
    file: `${SERVICE}/consuming/groups/offsets.ts`,
    find: 'Math.max(this.query(topic, group, queueId), filteredTo)',
    replace: 'Math.max(this.#newest(topic, group, queueId), filteredTo)',
  },
  'update-shrinks-topic': {
    file: 'packages/mqadmin/src/commands/topic-change.ts',
    find: 'topicSettingsAt(admin, one, topic)',
    replace: 'undefined',
  },
  'delayed-into-removed-queue': {
    file: `${SERVICE}/common/messages/real-queue.ts`,
    find: 'wanted % queues',
    replace: 'wanted',
  },
  'retries-after-switch': {
    file: `${SERVICE}/consuming/groups/recent-readers.ts`,
    find: 'sinceMs) >= SWITCHED_AFTER_MS',
    replace: 'sinceMs) >= Infinity',
  },
  'history-loses-retries': {
    file: `${SERVICE}/consuming/pop/redelivery.ts`,
    find: 'const source = poppedTopicOf(topic, group)',
    replace: 'const source = undefined',
  },
  'poison-takes-batch': {
    file: `${SERVICE}/consuming/pop/suspects.ts`,
    find: 'if (!isRetry && window === undefined) return -1',
    replace: 'return -1',
  },
  'poison-takes-prefetched': {
    file: `${SERVICE}/consuming/pop/isolation.ts`,
    find: 'if (pushConsumer === undefined) return alone',
    replace: 'return alone',
  },
  'poison-takes-lite-batch': {
    file: `${SERVICE}/consuming/lite/lite-delivery.ts`,
    find: 'this.#isolation.select(isolated, found.queues)',
    replace: 'found.queues',
  },
  'poison-takes-prefetched-lite': {
    file: `${SERVICE}/consuming/lite/lite-delivery.ts`,
    find: 'this.#isolation.onDelivered(pop, ',
    replace: 'void (',
  },
  'full-disk': {
    file: 'packages/cli/src/commands/configure/configure.ts',
    find: "['cleanFileForciblyEnable', 'false'],",
    replace: '',
  },
  'full-disk-rejects-pops': {
    file: `${SERVICE}/common/messages/revive-queue.ts`,
    find: "onWritten, 'record')",
    replace: 'onWritten)',
  },
  'remedy-deletes-backlog': {
    file: `${SERVICE}/storage/retention/admin-retention.ts`,
    find: 'if (at < position)',
    replace: 'if (false)',
  },
  'unread-queues': {
    file: `${SERVICE}/consuming/backlog/message-accounting.ts`,
    find: 'if (backlog + popped === 0) return',
    replace: 'if (queueId >= context.store.state.topics.get(name)?.readQueueNums) return',
  },
  'missing-group-unseen': [
    {
      file: `${MQADMIN}/doctor/metadata.ts`,
      find: 'suspects.slice(0, MAX_GROUPS)',
      replace: '[]',
    },
    {
      file: `${SERVICE}/common/configs/subscription-groups.ts`,
      find: 'this.#noteRejection(group)',
      replace: ';',
    },
  ],
  'missing-group-without-lag': {
    file: `${MQADMIN}/queries/accounting.ts`,
    find: 'while (unknown.length > 0)',
    replace: 'while (false)',
  },
  'missing-group-drained': {
    file: `${MQADMIN}/scaling/remaining.ts`,
    find: 'await withForeignGroups(admin, configs.keys(), broker, others)',
    replace: 'new Set(configs.keys())',
  },
  'total-without-broker-group': {
    file: `${MQADMIN}/commands/missing-broker-groups.ts`,
    find: 'EXEMPT.has(command.name)',
    replace: 'true',
  },
  'removed-delay-level': {
    file: `${SERVICE}/producing/timers/schedule.ts`,
    find: 'Math.max(delayLevelsMs.length, store.storedDelayLevels)',
    replace: 'delayLevelsMs.length',
  },
  'broadcast-progress': {
    file: `${SERVICE}/consuming/admin/admin-consume-stats.ts`,
    find: 'const isBroadcasting = keepsOwnOffsets(context, group)',
    replace: 'const isBroadcasting = false',
  },
  'broadcast-lag-after-spread': [
    {
      file: 'packages/broker/src/process/cluster-view.ts',
      find: "withBroadcasting: 'false'",
      replace: "withBroadcasting: 'true'",
    },
    {
      file: `${SERVICE}/consuming/groups/broadcasting.ts`,
      find: 'if (!groups.isBroadcasting(group)) return false',
      replace: "if (groups.get(group)?.messageModel !== 'BROADCASTING') return false",
    },
  ],
}
