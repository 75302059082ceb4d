/**
 * The capacity limits: what all clients of a server use up together, and what fails for all of them
 * when it runs out. Invariant: enforcement, the metrics `ringledger_limit_*`, `mqadmin doctor` and
 * docs/reference/limits.md all read this table. The names are stable across releases.
 */

export interface Limit {
  /** What is counted, as a plural noun. */
  readonly what: string
  /** A constant, or a description of what determines it. */
  readonly capacity: number | string
  readonly unit?: 'bytes'
  /** What happens at the limit. */
  readonly effect: string
  readonly remedy: string
}

/** From this share of a capacity on, `mqadmin doctor` and the alert `LimitNearlyReached` warn. */
export const LIMIT_WARNING_RATIO = 0.8

export const LIMITS = {
  clientMemory: {
    what: 'bytes held for clients',
    capacity: 'the fullest share of `clientMemorySizeBytes`',
    unit: 'bytes',
    effect:
      'large requests and responses wait, and clients that have stopped reading are disconnected',
    remedy: 'repair slow clients, or raise clientMemorySizeBytes and restart the replica',
  },
  topics: {
    what: 'topics',
    capacity: 50_000,
    effect:
      'no topic can be created, except for the retries and dead letters of existing consumer groups',
    remedy:
      'delete unused topics: mqadmin deleteTopic -c <cluster> -t <topic>. Each consumer group also has a retry topic, which is deleted with it',
  },
  consumerGroups: {
    what: 'consumer groups',
    capacity: 50_000,
    effect: 'new consumer groups are rejected',
    remedy: 'delete unused consumer groups: mqadmin deleteSubGroup -c <cluster> -g <group> -r true',
  },
  consumerOffsets: {
    what: 'consumer offsets',
    capacity: 2_000_000,
    effect: 'a consumer group can neither pop nor commit offsets in a topic that is new to it',
    remedy:
      'delete unused consumer groups with their offsets: mqadmin deleteSubGroup -c <cluster> -g <group> -r true',
  },
  lightQueues: {
    what: 'light queues and lite topics',
    capacity: '`maxLmqConsumeQueueNum`',
    effect: 'sends to new ones, and subscriptions to new lite topics, are rejected',
    remedy:
      'set lite.topic.expiration on the parent topic, or raise the limit: mqadmin updateBrokerConfig --brokerName <broker> -k maxLmqConsumeQueueNum -v <number>',
  },
  users: {
    what: 'users',
    capacity: 10_000,
    effect: 'no user can be created',
    remedy: 'delete unused users: mqadmin deleteUser -c <cluster> -u <user>',
  },
  userQuotas: {
    what: 'users with a quota',
    capacity: 10_000,
    effect: 'no further user can get a quota',
    remedy: 'delete unused users: mqadmin deleteUser -c <cluster> -u <user>',
  },
  connections: {
    what: 'client connections',
    capacity: '100,000, or fewer if the open file limit is low',
    effect: 'new connections are closed',
    remedy:
      'stop unused clients, or raise the open file limit (LimitNOFILE, ulimit -n) and restart the server',
  },
  producers: {
    what: 'connected producers',
    capacity: 200_000,
    effect: 'the heartbeats of new producers are rejected',
    remedy: 'stop unused producers, and share one producer within each process',
  },
  consumers: {
    what: 'connected consumers',
    capacity: 200_000,
    effect: 'the heartbeats of new consumers are rejected',
    remedy: 'stop unused consumers',
  },
  subscriptionBytes: {
    what: 'memory for subscriptions',
    capacity: 134_217_728,
    unit: 'bytes',
    effect:
      'a consumer with a new subscription gets that of its consumer group, and differences are not reported',
    remedy: 'stop unused consumers, or shorten their filter expressions',
  },
  grpcClients: {
    what: 'gRPC clients',
    capacity: 200_000,
    effect: 'new gRPC clients are not registered',
    remedy: 'stop unused gRPC clients',
  },
  proxiedConsumers: {
    what: 'POP consumers behind a proxy or follower',
    capacity: 100_000,
    effect: 'new ones consume, but tools do not list them',
    remedy: 'stop unused consumers',
  },
  liteClients: {
    what: 'consumers of lite topics',
    capacity: 100_000,
    effect: 'the subscriptions of new ones are rejected',
    remedy: 'stop unused consumers; the broker forgets them after 3 min',
  },
  liteSubscriptions: {
    what: 'subscriptions to lite topics',
    capacity: 100_000,
    effect: 'new subscriptions are rejected',
    remedy: 'unsubscribe from unused lite topics',
  },
  broadcastReaders: {
    what: 'gRPC clients of broadcasting consumer groups',
    capacity: 10_000,
    effect: 'the receives of new ones are rejected',
    remedy:
      'stop unused consumers; the broker forgets those that have crashed after broadcastReaderExpiryMs',
  },
  queueLocks: {
    what: 'queue locks',
    capacity: 1_000_000,
    effect: 'orderly consumers get no further queues',
    remedy: 'stop unused orderly consumers',
  },
  longPolls: {
    what: 'long polls of one kind (pull, POP or lite)',
    capacity: 50_000,
    effect: 'further ones return at once, so that idle consumers poll in a loop',
    remedy:
      'stop unused consumers, or give topics fewer queues: a pulling consumer group has a long poll on each',
  },
  openPops: {
    what: 'pops with unacknowledged messages',
    capacity: '`maxOpenPops`',
    effect: 'the pops of the consumer groups that have most are rejected',
    remedy:
      'check why consumers do not acknowledge, or raise the limit: mqadmin updateBrokerConfig --brokerName <broker> -k maxOpenPops -v <number>',
  },
  keyOrderMessages: {
    what: 'unfinished messages in the windows of key order',
    capacity: '`maxKeyOrderMessages`',
    effect: 'the consumer groups that have most get fewer keys at once',
    remedy:
      'resolve the blocked keys, or raise the limit: mqadmin updateBrokerConfig --brokerName <broker> -k maxKeyOrderMessages -v <number>',
  },
  routedTopics: {
    what: 'topics used through gRPC or server-side rebalancing in the last 2 min',
    capacity: 20_000,
    effect: 'the broker does not see the other broker groups of further topics',
    remedy: 'stop unused clients, or divide the clients among the endpoints of more broker groups',
  },
  statistics: {
    what: 'counters of topics and consumer groups',
    capacity: 100_000,
    effect: 'further topics and consumer groups have no throughput statistics',
    remedy:
      'delete unused topics: mqadmin deleteTopic -c <cluster> -t <topic>. A counter also expires after a day without traffic',
  },
  nameServerTopics: {
    what: 'routes of topics',
    capacity: 500_000,
    effect: 'the name server rejects registrations with a new topic',
    remedy: 'delete unused topics: mqadmin deleteTopic -c <cluster> -t <topic>',
  },
  nameServerBrokerGroups: {
    what: 'registered broker groups',
    capacity: 4_096,
    effect: 'the name server rejects new broker groups',
    remedy: 'stop unused broker groups, or give each cluster its own name servers',
  },
  nameServerKvCharacters: {
    what: 'characters in the KV configuration',
    capacity: 4_194_304,
    effect: 'the name server rejects new entries, also those of ordered topics',
    remedy: 'delete unused entries: mqadmin deleteKvConfig -s <namespace> -k <key>',
  },
} as const

export type LimitName = keyof typeof LIMITS

export interface LimitUsage {
  readonly name: LimitName
  readonly used: number
  readonly capacity: number
}

type ConstantLimit = {
  [Name in LimitName]: (typeof LIMITS)[Name]['capacity'] extends number ? Name : never
}[LimitName]

export function usageOf(name: ConstantLimit, used: number): LimitUsage {
  return { name, used, capacity: LIMITS[name].capacity }
}

/** So many quiet ones take about a gigabyte. Before that, most processes run out of files. */
export const MAX_CONNECTIONS = 100_000

/**
 * The connections that an open file limit allows besides `ownFiles`. At a very low limit, half of
 * the files are reserved.
 */
export function connectionsWithinFiles(openFileLimit: number, ownFiles: number): number {
  return Math.floor(openFileLimit - Math.min(ownFiles, openFileLimit / 2))
}

/** As servers report it to tools: `topics=12/50000,users=3/10000`. */
export function formatLimitUsages(usages: readonly LimitUsage[]): string {
  return usages.map(({ name, used, capacity }) => `${name}=${used}/${capacity}`).join(',')
}

/** Skips the limits that only a newer release knows. */
export function parseLimitUsages(text = ''): LimitUsage[] {
  return text.split(',').flatMap((entry) => {
    const [, name = '', used, capacity] = /^(\w+)=([\d.]+)\/([\d.]+)$/.exec(entry) ?? []
    return isLimitName(name) ? [{ name, used: Number(used), capacity: Number(capacity) }] : []
  })
}

export function isLimitName(name: string): name is LimitName {
  return Object.hasOwn(LIMITS, name)
}

export function isNearLimit({ used, capacity }: LimitUsage): boolean {
  return used > 0 && used >= capacity * LIMIT_WARNING_RATIO
}
