/**
 * The fields of a broker's status (GET_BROKER_RUNTIME_INFO), each with the name of its codec.
 * Invariant: a released field keeps its name and its format.
 */
import type { CodecValues } from './codecs.ts'

/** This release always reports these. If one is absent, the broker's release does not offer it. */
export const REGULAR_FIELDS = {
  // RocketMQ's fields.
  brokerVersionDesc: 'text',
  brokerVersion: 'count',
  brokerActive: 'flag',
  bootTimestamp: 'number',
  startAcceptSendRequestTimeStamp: 'number',
  runtime: 'uptimeSeconds',
  putTps: 'rates',
  getTransferredTps: 'rates',
  /** RocketMQ 4.9's spelling. */
  getTransferedTps: 'rates',
  getFoundTps: 'rates',
  getMissTps: 'rates',
  getTotalTps: 'rates',
  putMessageTimesTotal: 'count',
  putMessageSizeTotal: 'count',
  putMessageAverageSize: 'number',
  msgPutTotalTodayNow: 'count',
  msgPutTotalTodayMorning: 'count',
  msgPutTotalYesterdayMorning: 'count',
  msgGetTotalTodayNow: 'count',
  msgGetTotalTodayMorning: 'count',
  msgGetTotalYesterdayMorning: 'count',
  /** Apache's broker reports -1 for an empty log. */
  commitLogMinOffset: 'integer',
  commitLogMaxOffset: 'integer',
  dispatchBehindBytes: 'integer',
  remainHowManyDataToFlush: 'text',
  earliestMessageTimeStamp: 'number',
  commitLogDiskRatio: 'ratio',
  consumeQueueDiskRatio: 'ratio',
  commitLogDirCapacity: 'text',
  putMessageDistributeTime: 'text',
  putMessageEntireTimeMax: 'number',
  getMessageEntireTimeMax: 'number',
  putLatency99: 'hundredths',
  putLatency999: 'hundredths',
  sendThreadPoolQueueSize: 'count',

  // RingLedger's fields.
  release: 'text',
  wallClockMs: 'number',
  putLatency50: 'hundredths',
  raftRole: 'role',
  raftTerm: 'count',
  /** Empty while no leader is known. */
  raftLeaderId: 'text',
  /** Of the last elections that this process won, other than leadership transfers. */
  raftElectionAgesMs: 'counts',
  diskFull: 'flag',
  diskLevel: 'diskLevel',
  damagedEntries: 'count',
  deletionBlockedBy: 'deletionObstacle',
  limits: 'limitUsages',
  waitingTimers: 'count',
  openTransactions: 'count',
  /** Includes those that were resumed, committed or discarded since. */
  storedAbandonedTransactions: 'count',
  unacknowledgedPops: 'count',
  popLimitedGroups: 'names',
  /** Of RocketMQ 4's accounts, only administrators get it. */
  rejectedClients: 'rejectedClients',
  limitedGroups: 'limitHits',
  mixedSubscriptionGroups: 'names',
  sameClientIds: 'sameClientIds',
  slowClientCount: 'count',
  /** The few that hold most memory. */
  slowClients: 'slowClients',

  // Only for a request with `withKeyedTopics`.
  orderlyTopics: 'names',
  staticTopics: 'names',
  /** Only for a request with `withLastDue`. 0 if no delayed message is pending. */
  lastDueMs: 'number',
} as const

/** A broker reports these only under the stated condition, so their absence is an answer too. */
export const CONDITIONAL_FIELDS = {
  // Unless in plain mode.
  dLegerSelfId: 'text',
  /** In the format of the setting. */
  dLegerPeers: 'text',
  /** After a membership change. */
  dLegerLearners: 'replicaIds',
  /** If the broker group has witnesses. */
  dLegerWitnesses: 'replicaIds',

  /** On an elected leader that does not serve, as before its first entry has committed. */
  raftLeaderWaits: 'flag',

  /** If this process has seen any, planned or not: the last few. */
  raftLeaderChangeAgesMs: 'counts',
  /** If the previous process did not stop cleanly: the first term whose leader this one has known. */
  raftTermAfterCrash: 'count',

  // On a serving leader with witnesses.
  raftWitnesses: 'witnesses',
  raftDataCopies: 'count',

  // Once the replica knows its standing in the Raft group.
  raftGroupId: 'text',
  raftBlocked: 'text',
  raftRecovering: 'flag',
  /** If it has a secret, but admits replicas without one. */
  raftAdmitsWithoutSecret: 'flag',
  /** If there are peers that it cannot connect to because of the secret. */
  raftSecretMismatches: 'text',

  /** If this replica or a connected peer is degraded. */
  raftDegraded: 'degradations',
  /** Only from 0.7.0, which lists these replicas with `slow_dispatch` in `raftDegraded`. */
  raftDispatchBlocked: 'replicaIds',
  /** If the setting has a value. */
  siteName: 'text',

  // On a replica of a standby site.
  standby: 'flag',
  standbyCompleteUntilMs: 'number',
  standbyHearsLeader: 'flag',
  /** Once it has been complete. */
  standbyBehindMs: 'number',

  /** On the leader, if there are any: one for each of the first few consumer groups. */
  idleConsumers: 'idleConsumers',

  /** For a request with `withSlowFailovers`: the kinds of clients, such as `Go`. */
  slowFailoverClients: 'names',

  // On a leader that keeps expired segments.
  /** The first few, oldest first. */
  retentionHolders: 'retentionHolders',
  /** Until sends are rejected, at the log's recent growth. Absent if the log does not grow. */
  diskFullInMs: 'count',

  /** With `pauseConsumption`. */
  consumptionPaused: 'flag',
  /** With RocketMQ 4's ACL files. */
  aclFilesDigest: 'text',
  /** If there are any, and the caller may see user names. */
  rejectedConsumers: 'rejectedConsumers',
  /** The first few, under the same conditions. */
  invalidDenials: 'invalidDenials',

  // On a leader with a continuous backup. Age and lag are absent until they are known.
  backupState: 'backupState',
  backupAgeMs: 'number',
  backupLagBytes: 'integer',
  backupProblem: 'text',
  backupFailedRequests: 'count',

  // If a topic has tiered storage.
  historyTopics: 'count',
  historyBytes: 'count',
  historyReadProblem: 'text',

  // The same, on the leader.
  historyLagBytes: 'integer',
  historyAwaitedMs: 'number',
  historyProblem: 'text',
  historyFailedRequests: 'count',

  // On a leader whose background work fails on stored messages.
  stuckMessages: 'count',
  stuckMessagesAreAll: 'flag',
  firstStuckMessageId: 'text',
  firstStuckMessageError: 'text',

  // After a failed attempt to repair a corrupt entry.
  unrepairedPosition: 'count',
  unrepairedSilentPeers: 'replicaIds',
  unrepairedBucketProblem: 'text',
} as const

/** Fields with a suffix: the directory of the log, and each delay level in use. */
export const FIELD_PREFIXES = {
  commitLogDiskRatio_: 'ratio',
  scheduleMessageOffset_: 'delayProgress',
} as const

export type FieldPrefix = keyof typeof FIELD_PREFIXES
export type RegularField = keyof typeof REGULAR_FIELDS
export type ConditionalField = keyof typeof CONDITIONAL_FIELDS
export type StatusField = RegularField | ConditionalField

type Declared = typeof REGULAR_FIELDS & typeof CONDITIONAL_FIELDS & typeof FIELD_PREFIXES
export type StatusValue<Name extends keyof Declared> = CodecValues[Declared[Name]]

/** Some fields of a status. A prefix has its values by suffix. */
export type StatusValues = { readonly [Name in StatusField]?: StatusValue<Name> | undefined } & {
  readonly [Prefix in FieldPrefix]?: ReadonlyMap<string, StatusValue<Prefix>>
}
