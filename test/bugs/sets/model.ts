/** Former defects, each as the reverse of its fix. The first ones need seeds with key order. */
import { type Bug, bugSet } from '../bug.ts'

export const MODEL: Bug[] = bugSet('model', { oracle: 'model', seeds: 200 }, [
  {
    name: 'first-route-from-one',
    breaks: 'a new topic enters the routes before all its broker groups are known',
    from: 400_000_001,
    edits: [
      [
        'packages/broker/src/process/cluster-view.ts',
        '(topic) => !counts.has(topic)',
        '() => false',
      ],
    ],
  },
  {
    name: 'new-leader-deletes',
    breaks: 'a new leader deletes a consumer group before its consumers reconnect',
    from: 400_000_001,
    edits: [
      [
        'packages/broker/src/service/consuming/admin/group-deletion.ts',
        'presence(FOR_OFFSET_DELETION)',
        'presence({ ...FOR_OFFSET_DELETION, reachMs: 0 })',
      ],
    ],
  },
  {
    name: 'deletion-does-not-wait',
    breaks: 'the deletion of a consumer group does not wait for consumers that have just stopped',
    from: 400_000_001,
    edits: [
      [
        'packages/mqadmin/src/commands/consumers/consumer-group-removal.ts',
        'retryCheck(ask, progress, patience)',
        'ask()',
      ],
    ],
  },
  {
    name: 'reset-outlives-topic',
    breaks: 'an offset reset applies to a later topic of the same name',
    edits: [
      [
        'packages/broker/src/service/consuming/groups/offsets/offsets.ts',
        'if (isDeleted(reset)) this.#resets.delete(reset.topic, reset.group, reset.queueId)',
        ';',
      ],
    ],
  },
  {
    name: 'lag-from-logged-offset',
    breaks: 'the consumer lag is computed from another offset than consumers get',
    edits: [
      [
        'packages/broker/src/service/consuming/groups/offsets/offsets.ts',
        'Math.max(this.query(topic, group, queueId), filteredTo)',
        'Math.max(this.#newest(topic, group, queueId), filteredTo)',
      ],
    ],
  },
  {
    name: 'update-shrinks-topic',
    breaks: 'updateTopic resets the settings that it was not given',
    edits: [
      [
        'packages/mqadmin/src/commands/topics/topic-change.ts',
        'topicSettingsAt(admin, address, topic)',
        'undefined',
      ],
    ],
  },
  {
    name: 'delayed-into-removed-queue',
    breaks: 'a delayed message is delivered to a queue that was removed',
    edits: [
      ['packages/broker/src/service/common/messages/real-queue.ts', 'wanted % queues', 'wanted'],
    ],
  },
  {
    name: 'retries-after-switch',
    breaks: 'retries are stranded after a switch between pull and POP',
    edits: [
      [
        'packages/broker/src/service/consuming/groups/members/recent-readers.ts',
        'sinceMs) >= SWITCHED_AFTER_MS',
        'sinceMs) >= Infinity',
      ],
    ],
  },
  {
    name: 'history-loses-retries',
    breaks: 'the retry topic of a topic with a history has none',
    oracle: 'test',
    seeds: 1,
    test: [
      'packages/broker/src/service/storage/tier/history-retries.test.ts',
      'POP retries outlive the local log',
    ],
    edits: [
      [
        'packages/broker/src/service/consuming/pop/redelivery/redelivery.ts',
        'popTarget(group, poppedTopicOf(topic, group), this.#retryTopicOf(topic, group))',
        'popTarget(group, undefined, this.#retryTopicOf(topic, group))',
      ],
    ],
  },
  {
    name: 'poison-takes-batch',
    breaks: 'a poison message takes its batch to the dead-letter queue',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/suspects.ts',
        'if (!isRetry && window === undefined) return undefined',
        'return undefined',
      ],
    ],
  },
  {
    name: 'poison-takes-prefetched',
    breaks: 'a poison message takes prefetched messages to the dead-letter queue',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/isolation.ts',
        'if (pushConsumer === undefined) return true',
        'return true',
      ],
    ],
  },
  {
    name: 'outage-ends-batches',
    breaks: 'after an outage, batches grow only slowly',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/isolation.ts',
        'watch.isWary ? CREDIT_PER_SUCCESS * count : Number.POSITIVE_INFINITY',
        'CREDIT_PER_SUCCESS * count',
      ],
    ],
  },
  {
    name: 'first-consumer-takes-all',
    breaks: 'a push consumer prefetches the backlog, and one that joins gets nothing',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/pop-delivery.ts',
        'this.#prefetch.roomFor(pop, nowMs)',
        'Infinity',
      ],
    ],
  },
  {
    name: 'poison-takes-lite-batch',
    breaks: 'a poison message of a lite topic takes its batch to the dead-letter queue',
    edits: [
      [
        'packages/broker/src/service/consuming/lite/lite-source.ts',
        'this.#isolation.select(pop, found.queues)',
        'found.queues',
      ],
    ],
  },
  {
    name: 'poison-takes-prefetched-lite',
    breaks: 'the same for prefetched messages of lite topics',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/delivery/pop-delivery.ts',
        'this.#isolation.onDelivered(pop, checkpoint',
        "this.#isolation.onDelivered('parent' in pop ? { group: pop.group } : pop, checkpoint",
      ],
    ],
  },
  {
    name: 'full-disk',
    breaks: 'with a generated configuration, a full disk deletes unconsumed messages',
    edits: [
      [
        'packages/cli/src/commands/configure/configure.ts',
        "['cleanFileForciblyEnable', 'false'],",
        "['cleanFileForciblyEnable', 'true'],",
      ],
    ],
  },
  {
    name: 'full-disk-rejects-pops',
    breaks: 'POP consumers cannot drain a full disk',
    edits: [
      [
        'packages/broker/src/service/consuming/groups/revive-queue.ts',
        "onWritten, 'record')",
        'onWritten)',
      ],
    ],
  },
  {
    name: 'remedy-deletes-backlog',
    breaks: 'the remedy for a full disk deletes unconsumed messages',
    edits: [
      [
        'packages/broker/src/service/storage/retention/admin-retention.ts',
        'if (at < position)',
        'if (false)',
      ],
    ],
  },
  {
    name: 'unread-queues',
    breaks: 'the backlog of queues that are no longer readable is not counted',
    edits: [
      [
        'packages/broker/src/service/consuming/backlog/message-accounting.ts',
        'if (backlog + popped === 0) return',
        'if (queueId >= context.store.state.topics.get(name)?.readQueueNums) return',
      ],
    ],
  },
  {
    name: 'missing-group-unseen',
    breaks: 'doctor misses a consumer group that one broker group lacks',
    edits: [
      ['packages/mqadmin/src/doctor/facts/metadata.ts', 'suspects.slice(0, MAX_GROUPS)', '[]'],
      [
        'packages/broker/src/service/common/configs/subscription-groups.ts',
        'this.#noteRejection(group)',
        ';',
      ],
    ],
  },
  {
    name: 'missing-group-without-lag',
    breaks: 'the lag omits a broker group that lacks the consumer group',
    edits: [
      ['packages/mqadmin/src/queries/accounting.ts', 'while (unknown.length > 0)', 'while (false)'],
    ],
  },
  {
    name: 'missing-group-drained',
    breaks: 'drain abandons the messages of a consumer group that the broker group lacks',
    edits: [
      [
        'packages/mqadmin/src/scaling/remaining.ts',
        'await withForeignGroups(admin, configs.keys(), broker, others)',
        'new Set(configs.keys())',
      ],
    ],
  },
  {
    name: 'total-without-broker-group',
    breaks: 'a total silently omits a broker group that is down',
    edits: [
      [
        'packages/mqadmin/src/commands/cluster/missing-broker-groups.ts',
        'EXEMPT.has(command.name)',
        'true',
      ],
    ],
  },
  {
    name: 'removed-delay-level',
    breaks: 'the messages of a removed delay level are never delivered',
    edits: [
      [
        'packages/broker/src/service/producing/timers/schedule.ts',
        'Math.max(delayLevelsMs.length, store.storedDelayLevels)',
        'delayLevelsMs.length',
      ],
    ],
  },
  {
    name: 'broadcast-progress',
    breaks: "a broadcasting consumer group is shown with the broker's offsets",
    edits: [
      [
        'packages/broker/src/service/consuming/admin/admin-consume-stats.ts',
        'const isBroadcasting = context.consumers.of(group).keepsOwnOffsets',
        'const isBroadcasting = false',
      ],
    ],
  },
  {
    name: 'broadcast-lag-after-spread',
    breaks: 'a broadcasting consumer group has a lag on a new broker group',
    edits: [
      [
        'packages/broker/src/process/cluster-view.ts',
        "withBroadcasting: 'false'",
        "withBroadcasting: 'true'",
      ],
      [
        'packages/broker/src/service/consuming/groups/members/consumers.ts',
        'if (!this.isBroadcasting) return false',
        "if (this.#registered?.messageModel !== 'BROADCASTING') return false",
      ],
    ],
  },
])
