/**
 * The tables that every replica derives from the log's state records: topics, consumer groups,
 * consumer offsets, delay progress, users, ACLs and history. Invariants: the tables reflect exactly
 * the records below `appliedPosition`; reapplying one of those has no effect; a limit rejects
 * only new topics, consumer groups and subscriptions, never what existing consumers need.
 */

import { LedgerError, LIMITS } from '@ringledger/base'
import {
  groupNameProblem,
  groupOfRetryOrDlqTopic,
  isRetryTopic,
  isSystemGroup,
  isSystemTopic,
  RETRY_TOPIC_PREFIX,
  topicNameProblem,
} from '@ringledger/protocol'
import { usernameOf } from './access-rows.ts'
import { type AccessRecord, AccessTables, isAccessRecord } from './access-tables.ts'
import type { ConsumerGroupConfig, DataVersion, TopicConfig } from './configs.ts'
import { DerivedGroups } from './derived-groups.ts'
import { GroupTopics } from './group-topics.ts'
import { historyRows, isHistoryRecord } from './history-rows.ts'
import { HistoryTable } from './history-table.ts'
import { LatestTables } from './latest-tables.ts'
import type { OffsetGap } from './offset-gaps.ts'
import { type FrozenOffsets, OffsetTable, type PairOffsets, rowsOf } from './offset-table.ts'
import { isQuotaRemoval } from './quotas.ts'
import { readRecord, type StateRecord } from './records.ts'
import {
  type LogLoss,
  notePowerLoss,
  noteRestored,
  type RestorePoint,
  restorePointIn,
} from './restore-point.ts'
import { type SnapshotPart, SnapshotTracker } from './snapshot.ts'
import type { StateContent } from './state-content.ts'
import { TopicDeletions } from './topic-deletions.ts'
import { TopicGrowths } from './topic-growths.ts'

export interface StateLimits {
  topics: number
  groups: number
  /** Number of (topic, group, queue) triples with a committed offset. */
  offsets: number
}

export const DEFAULT_STATE_LIMITS: StateLimits = {
  topics: LIMITS.topics.capacity,
  groups: LIMITS.consumerGroups.capacity,
  offsets: LIMITS.consumerOffsets.capacity,
}

/** Beyond the limits, for the topics and consumer groups of the broker itself and of the tools. */
const SYSTEM_RESERVE = 100

type TableName = 'topics' | 'groups' | 'offsets' | 'delayOffsets' | 'deletions'

export class ReplicatedState {
  readonly access: AccessTables = new AccessTables()
  readonly history: HistoryTable = new HistoryTable()
  readonly deletions: TopicDeletions = new TopicDeletions()
  readonly growths: TopicGrowths = new TopicGrowths()
  readonly groupTopics: GroupTopics = new GroupTopics()
  readonly limits: StateLimits
  readonly #topics = new Map<string, TopicConfig>()
  readonly #groups = new Map<string, ConsumerGroupConfig>()
  readonly #offsets = new OffsetTable()
  readonly derived: DerivedGroups = new DerivedGroups(this.#offsets)
  readonly #delayOffsets = new Map<number, number>()
  readonly #nowMs: () => number
  #topicsVersion = firstVersion()
  #groupsVersion = firstVersion()
  #offsetsVersion = firstVersion()
  #delayVersion = firstVersion()
  #term = 0
  #leaderAddress = ''
  #appliedPosition = 0
  #snapshotPosition = 0
  readonly #snapshots = new SnapshotTracker()
  #takenOver = false
  /** The records of migrated tables are arriving. Their topics are not new. */
  #isTakingOver = false

  constructor(
    content?: Partial<StateContent>,
    limits: StateLimits = DEFAULT_STATE_LIMITS,
    nowMs: () => number = Date.now,
  ) {
    this.limits = { ...limits }
    this.#nowMs = nowMs
    if (content !== undefined) this.#load(content)
  }

  get topics(): ReadonlyMap<string, TopicConfig> {
    return this.#topics
  }

  get groups(): ReadonlyMap<string, ConsumerGroupConfig> {
    return this.#groups
  }

  get offsetCount(): number {
    return this.#offsets.entryCount
  }

  get topicsVersion(): DataVersion {
    return this.#topicsVersion
  }

  get groupsVersion(): DataVersion {
    return this.#groupsVersion
  }

  get offsetsVersion(): DataVersion {
    return this.#offsetsVersion
  }

  get delayVersion(): DataVersion {
    return this.#delayVersion
  }

  get accessVersion(): DataVersion {
    return this.access.version
  }

  get historyVersion(): DataVersion {
    return this.history.version
  }

  /** Term of the newest barrier. */
  get term(): number {
    return this.#term
  }

  /** The client address (`host:port`) of that term's leader; empty if unknown. */
  get leaderAddress(): string {
    return this.#leaderAddress
  }

  /** Undefined unless this broker group was restored or forced, or has lost power. */
  get restorePoint(): RestorePoint | undefined {
    return restorePointIn(this.#offsets)
  }

  /** The migrated brokers' tables are in the log. */
  get takenOver(): boolean {
    // The start of the log is deleted only after a later snapshot of the tables exists.
    return this.#takenOver || this.#snapshotPosition > 0
  }

  get appliedPosition(): number {
    return this.#appliedPosition
  }

  /**
   * The log has a complete snapshot of the tables at this position, so the records below it are not
   * needed. 0 if there is none.
   */
  get snapshotPosition(): number {
    return this.#snapshotPosition
  }

  /** The next queue offset to consume; -1 when none was ever committed. */
  offset(topic: string, group: string, queueId: number): number {
    return this.#offsets.get(topic, group, queueId)
  }

  hasOffsets(topic: string, group: string): boolean {
    return (this.#offsets.pair(topic, group)?.offsets.size ?? 0) > 0
  }

  /** Why the consumer offset may have passed this queue offset without a consumer. */
  offsetGapAt(
    topic: string,
    group: string,
    queueId: number,
    offset: number,
  ): OffsetGap | undefined {
    const pair = this.#offsets.pair(topic, group)
    return pair === undefined ? 'first' : pair.gaps.at(queueId, offset)
  }

  /** The leader saw this offset before the first one that it wrote to the log. */
  noteFirstOffset(topic: string, group: string, queueId: number, offset: number): void {
    this.#offsets.pair(topic, group)?.gaps.noteFirst(queueId, offset)
  }

  forEachOffset(
    topic: string,
    group: string,
    visit: (queueId: number, offset: number) => void,
  ): void {
    const pair = this.#offsets.pair(topic, group)
    if (pair === undefined) return
    for (const [queueId, offset] of pair.offsets) visit(queueId, offset)
  }

  /** The committed offsets of each consumer group on each topic. */
  offsetPairs(): Iterable<PairOffsets> {
    return this.#offsets.pairs()
  }

  /** The offsets as they are now, for a reader that takes several duties. */
  freezeOffsets(): FrozenOffsets {
    return this.#offsets.freeze()
  }

  /** Visits the topics on which the consumer group has committed offsets. */
  forEachTopicOfGroup(group: string, visit: (topic: string) => void): void {
    for (const topic of this.#offsets.topicsOf(group)) visit(topic)
  }

  /** Visits the consumer groups that have committed offsets on the topic. */
  forEachGroupOfTopic(topic: string, visit: (group: string) => void): void {
    for (const group of this.#offsets.groupsOf(topic)) visit(group)
  }

  /** The next offset to deliver in the level's queue of the schedule topic; initially 0. */
  delayOffset(level: number): number {
    return this.#delayOffsets.get(level) ?? 0
  }

  /**
   * Throws LedgerError `BAD_REQUEST` when the record is malformed or would exceed a limit; the
   * message is fit for a client. Call it before a record is proposed: `apply` trusts the log.
   * The limit on offsets applies before an offset joins a record, which consumer groups share.
   */
  check(record: StateRecord, latest: LatestTables = new LatestTables(this)): void {
    const problem = this.#problemOf(record, latest)
    if (problem !== undefined) throw new LedgerError('BAD_REQUEST', problem)
  }

  /** Applies a committed record; false when the tables contain it already. */
  apply(record: StateRecord, position: number, endPosition: number): boolean {
    if (position < this.#appliedPosition) return false
    this.#noteGrowth(record, position)
    this.noteDeletion(record, position)
    this.#change(record, position)
    if (record.kind === 'topic' || record.kind === 'deleteTopic' || isHistoryRecord(record)) {
      this.history.apply(record, position, endPosition)
    }
    if (record.kind === 'barrier') this.noteLoss(record, position)
    this.#appliedPosition = endPosition
    return true
  }

  /** Call it before the record changes the tables. */
  noteDeletion(record: StateRecord, position: number): void {
    if (record.kind === 'deleteTopic' && !record.wasUnused) {
      this.deletions.note(record.topic, position)
    } else if (record.kind === 'topic' && !this.#topics.has(record.config.topicName)) {
      this.deletions.noteCreation(record.config.topicName, position)
    }
  }

  /** Sets the restore point, if `loss` is a new one. Plain mode has no barrier that would. */
  noteLoss({ restored, powerLossAtMs }: LogLoss, position: number): void {
    if (restored === undefined || !noteRestored(this.#offsets, restored, position)) {
      if (powerLossAtMs === undefined) return
      notePowerLoss(this.#offsets, powerLossAtMs, position)
    }
    this.#offsetsVersion = this.#next(this.#offsetsVersion)
  }

  /** Applies a record that is not in a log. In plain mode the table files are authoritative. */
  change(record: StateRecord, logEndPosition = 0): void {
    this.#noteGrowth(record, logEndPosition)
    this.#change(record, 0)
  }

  /** Clears the tables before loading the snapshot of `position` and the records after it. */
  resetTo(position: number): void {
    this.#topics.clear()
    this.groupTopics.clear()
    this.#groups.clear()
    this.derived.clear()
    this.#offsets.clear()
    this.#delayOffsets.clear()
    this.access.clear()
    this.history.clear()
    this.deletions.clear()
    this.growths.clear()
    this.#isTakingOver = false
    this.#appliedPosition = position
  }

  /** Adds the rows of a snapshot part, after `resetTo` and before replaying later records. */
  takeRows(part: SnapshotPart): void {
    const { topics, groups, offsets, delay, users, acls, quotas, history, versions } = part
    if (part.address !== undefined) {
      this.#term = part.term
      this.#leaderAddress = part.address
    }
    this.history.takeRows(history ?? [])
    this.#takeRows({ topics, groups, offsets, delayOffsets: delay, deletions: part.deletions })
    if (users || acls || quotas) this.access.add(users ?? [], acls ?? [], quotas)
    this.#topicsVersion = versions.topics
    this.#groupsVersion = versions.groups
    this.#offsetsVersion = versions.offsets
    this.#delayVersion = versions.delay
  }

  /** A view of everything, for a snapshot. It is valid until the next `apply`. */
  content(): StateContent {
    return {
      appliedPosition: this.#appliedPosition,
      term: this.#term,
      leaderAddress: this.#leaderAddress,
      snapshotPosition: this.#snapshotPosition,
      ...(this.#snapshots.open && { openSnapshot: this.#snapshots.open }),
      topicsVersion: this.#topicsVersion,
      groupsVersion: this.#groupsVersion,
      offsetsVersion: this.#offsetsVersion,
      delayVersion: this.#delayVersion,
      topics: this.#topics.values(),
      groups: this.#groups.values(),
      offsets: this.#allOffsets(),
      delayOffsets: this.#delayOffsets.entries(),
      deletions: this.deletions,
      growths: this.growths.rows(),
      accessVersion: this.access.version,
      users: this.access.users.values(),
      acls: this.access.acls.values(),
      quotas: this.access.quotas.values(),
      historyVersion: this.history.version,
      history: this.history.isEnabled ? historyRows(this.history.content()) : [],
      takenOver: this.#takenOver,
    }
  }

  #load(content: Partial<StateContent>): void {
    this.#appliedPosition = content.appliedPosition ?? 0
    this.#term = content.term ?? 0
    this.#leaderAddress = content.leaderAddress ?? ''
    this.#snapshotPosition = content.snapshotPosition ?? 0
    this.#snapshots.open = content.openSnapshot
    this.#takenOver = content.takenOver ?? false
    this.#topicsVersion = content.topicsVersion ?? this.#topicsVersion
    this.#groupsVersion = content.groupsVersion ?? this.#groupsVersion
    this.#offsetsVersion = content.offsetsVersion ?? this.#offsetsVersion
    this.#delayVersion = content.delayVersion ?? this.#delayVersion
    this.#takeRows(content)
    for (const row of content.growths ?? []) this.growths.add(row)
    const { accessVersion = this.access.version, users = [], acls = [], quotas = [] } = content
    this.access.load({ accessVersion, users, acls, quotas })
    this.history.takeRows(content.history ?? [])
  }

  #takeRows(content: { [K in TableName]?: StateContent[K] | undefined }): void {
    for (const config of content.topics ?? []) this.#setTopic(config)
    for (const config of content.groups ?? []) this.#setGroup(config)
    for (const [topic, group, queueId, offset] of content.offsets ?? []) {
      this.#offsets.set(topic, group, queueId, offset)
    }
    this.derived.onOffsetsReplaced()
    for (const [level, offset] of content.delayOffsets ?? []) this.#delayOffsets.set(level, offset)
    for (const row of content.deletions ?? []) this.deletions.note(...row)
  }

  #noteGrowth(record: StateRecord, position: number): void {
    if (record.kind === 'deleteTopic') this.growths.delete(record.topic)
    if (record.kind === 'takeOver') this.#isTakingOver = record.step === 'begin' && !this.#takenOver
    if (record.kind !== 'topic' || this.#isTakingOver) return
    const before = this.#topics.get(record.config.topicName)
    this.growths.note(before, record.config, position, Math.floor(this.#nowMs()))
  }

  #setTopic(config: TopicConfig): void {
    if (!this.#topics.has(config.topicName)) this.groupTopics.count(config.topicName, 1)
    this.#topics.set(config.topicName, config)
  }

  #setGroup(config: ConsumerGroupConfig): void {
    this.#groups.set(config.groupName, config)
    this.derived.onGroup(config.groupName, config)
  }

  #change(record: StateRecord, position: number): void {
    if (isAccessRecord(record)) {
      this.access.change(record)
      return
    }
    switch (record.kind) {
      case 'barrier':
        this.#term = record.term
        this.#leaderAddress = record.address ?? ''
        return
      case 'topic':
        this.#setTopic(record.config)
        this.#topicsVersion = this.#next(this.#topicsVersion)
        return
      case 'deleteTopic':
        if (this.#topics.delete(record.topic)) this.groupTopics.count(record.topic, -1)
        this.#topicsVersion = this.#next(this.#topicsVersion)
        this.#offsets.removeTopic(record.topic)
        this.derived.onOffsetsReplaced()
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'group':
        this.#setGroup(changedGroup(this.#groups.get(record.config.groupName), record.config))
        this.#groupsVersion = this.#next(this.#groupsVersion)
        return
      case 'deleteGroup':
        this.#groups.delete(record.group)
        this.derived.onGroup(record.group, undefined)
        this.#groupsVersion = this.#next(this.#groupsVersion)
        if (!record.cleanOffset) return
        this.#offsets.removeGroup(record.group)
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'deleteOffsets':
        for (const topic of record.topics) this.#offsets.removePair(topic, record.group)
        if (this.derived.baselineOf(record.group)) this.derived.onOffsetsReplaced()
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'lane':
        this.derived.apply(record, position)
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'offsets':
        for (const [topic, group, queueId, offset] of record.entries) {
          this.#offsets.set(topic, group, queueId, offset)
        }
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'resetOffset':
        for (const [queueId, offset] of record.entries) {
          this.#offsets.reset(record.topic, record.group, queueId, offset)
        }
        this.#offsetsVersion = this.#next(this.#offsetsVersion)
        return
      case 'delay':
        for (const [level, offset] of record.entries) this.#delayOffsets.set(level, offset)
        this.#delayVersion = this.#next(this.#delayVersion)
        return
      case 'snapshot': {
        const position = this.#snapshots.see(record)
        if (position >= 0) this.#snapshotPosition = position
        return
      }
      case 'takeOver':
        if (record.step === 'end') this.#takenOver = true
        else if (!this.#takenOver) this.#empty()
        return
    }
  }

  /** Drops the content of this replica's own files, because the merged tables follow. */
  #empty(): void {
    this.deletions.clear()
    this.growths.clear()
    this.access.clear()
    this.#topics.clear()
    this.groupTopics.clear()
    this.#groups.clear()
    this.derived.clear()
    this.#offsets.clear()
    this.#delayOffsets.clear()
    this.#topicsVersion = this.#next(this.#topicsVersion)
    this.#groupsVersion = this.#next(this.#groupsVersion)
    this.#offsetsVersion = this.#next(this.#offsetsVersion)
    this.#delayVersion = this.#next(this.#delayVersion)
  }

  #problemOf(record: StateRecord, latest: LatestTables): string | undefined {
    const known = readRecord(record)
    if (typeof known === 'string') return known
    if (isAccessRecord(known)) return accessProblem(known, latest)
    const { topics, groups } = this.limits
    switch (known.kind) {
      case 'topic': {
        const { topicName } = known.config
        const isNew = !this.#topics.has(topicName)
        const capacity = topics + (isSystemTopic(topicName) ? SYSTEM_RESERVE : 0)
        if (!latest.topics.hasCapacityFor([topicName], capacity) && !this.#isForDelivery(topicName))
          return `the limit of ${topics} topics is reached`
        return isNew ? newTopicProblem(topicName) : this.history.problemOf(known.config)
      }
      case 'group': {
        const { groupName } = known.config
        const isNew = !this.#groups.has(groupName)
        const capacity = groups + (isSystemGroup(groupName) ? SYSTEM_RESERVE : 0)
        if (!latest.groups.hasCapacityFor([groupName], capacity))
          return `the limit of ${groups} consumer groups is reached`
        // RocketMQ 4.9 allowed longer consumer group names.
        return isNew ? groupNameProblem(groupName) : undefined
      }
      default:
        return undefined
    }
  }

  /** A retry or dead letter topic of an existing consumer group. */
  #isForDelivery(name: string): boolean {
    if (this.#groups.has(groupOfRetryOrDlqTopic(name) ?? '')) return true
    if (!isRetryTopic(name)) return false
    const pair = name.slice(RETRY_TOPIC_PREFIX.length)
    return pair.matchAll(/[_+]/g).some(({ index }) => {
      const [group, topic] = [pair.slice(0, index), pair.slice(index + 1)]
      return this.#topics.has(topic) && (this.#groups.has(group) || this.hasOffsets(topic, group))
    })
  }

  *#allOffsets(): Generator<[string, string, number, number]> {
    for (const pair of this.#offsets.pairs()) {
      for (const [queueId, offset] of rowsOf(pair)) yield [pair.topic, pair.group, queueId, offset]
    }
  }

  #next(version: DataVersion): DataVersion {
    return {
      stateVersion: this.#term,
      counter: version.counter + 1,
      timestamp: this.#nowMs(),
    }
  }
}

/**
 * No change moves the point at which a consumer group starts, or gives an existing one a point. An
 * operator's change says nothing about how its consumers read.
 */
function changedGroup(
  known: ConsumerGroupConfig | undefined,
  config: ConsumerGroupConfig,
): ConsumerGroupConfig {
  if (known === undefined) return config
  const { creation: _, isBroadcasting = known.isBroadcasting, ...changed } = config
  const { creation } = known
  return {
    ...changed,
    ...(isBroadcasting !== undefined && { isBroadcasting }),
    ...(creation && { creation }),
  }
}

function accessProblem(record: AccessRecord, { users, quotas }: LatestTables): string | undefined {
  if (record.kind === 'rights') {
    const stranger = record.acls.find(({ subject }) => !users.get(usernameOf(subject) ?? ''))
    return stranger && `The subject of ${stranger.subject} is not exist.`
  }
  if (record.kind !== 'users') return undefined
  const names = record.users.map(({ username }) => username)
  if (!users.hasCapacityFor(names, LIMITS.users.capacity)) {
    return `the limit of ${LIMITS.users.capacity} users is reached`
  }
  const limited = (record.quotas ?? []).flatMap((row) => (isQuotaRemoval(row) ? [] : row.username))
  const deleted = limited.find((name) => users.isBeingDeleted(name))
  if (deleted !== undefined) return `the user ${deleted} is being deleted`
  return quotas.hasCapacityFor(limited, LIMITS.userQuotas.capacity)
    ? undefined
    : `the limit of ${LIMITS.userQuotas.capacity} quotas is reached`
}

/** Only the broker itself makes retry topics with a `+`, which clients may not use in a name. */
function newTopicProblem(name: string): string | undefined {
  return topicNameProblem(isRetryTopic(name) ? name.replace('+', '_') : name)
}

function firstVersion(): DataVersion {
  return { stateVersion: 0, counter: 0, timestamp: 0 }
}
