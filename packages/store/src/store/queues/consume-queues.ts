/**
 * All consume queues of a store, in the directory `consumequeue`. Looks them up by topic name or by
 * the name's bytes in a message, and flushes them in small steps. A ConsumeQueue stays
 * valid until its topic is deleted. After a start from the queue list, a topic's queue objects are
 * created on its first lookup.
 */
import { assert, LedgerError } from '@ringledger/base'
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import type { ListMark } from '../writer/checkpoint-file.ts'
import { emptyTrash } from '../writer/store-writer.ts'
import type { AddedMessages } from './added-messages.ts'
import { ConsumeQueue } from './consume-queue.ts'
import { recoverQueue } from './queue-recovery.ts'
import type { TimeBoundary } from './queue-search.ts'
import { QueueStorage, type QueueStorageOptions, type WritableQueue } from './queue-storage.ts'
import { DELETED_TOPIC, type EndVisitor, RowWriter, SavedQueues } from './saved-queues.ts'
import { type TopicQueues, TopicQueueTable } from './topic-queue-table.ts'
import type { UnitVisitor } from './units.ts'

const TRASH_SUFFIX = '.deleted'
/** A start from the queue list opens this many topics, to notice deleted directories. */
const SAMPLED_TOPICS = 32

export class ConsumeQueues {
  /** Whether Apache keeps batch queues for the topic (its attribute is `queue.type=BatchCQ`). */
  isBatchTopic: (topic: string) => boolean = () => false
  /** Whether a topic is deduplicated. Call `followTopics` when a result changes. */
  isDeduplicatedTopic: (topic: string) => boolean = () => false
  /** A deleted topic that still has its files is about to get a unit. It must lose them first. */
  beforeReuse: () => void = () => this.removeDeleted()
  readonly #storage: QueueStorage
  readonly #table: TopicQueueTable
  /** The topics that `#table` does not have yet. */
  #saved: SavedQueues | undefined
  /** Rows that the queue list lacks: those of deleted topics. */
  #rows = new RowWriter()
  /** Light queues that may exist only because a reader waits for their first message. */
  readonly #provisional = new Set<ConsumeQueue>()
  #flushing: WritableQueue[] = []
  /** Deleted topics that still have their files, with the log positions of their deletions. */
  readonly #deleted = new Map<string, number>()

  constructor(options: QueueStorageOptions) {
    this.#storage = new QueueStorage(options)
    this.#table = new TopicQueueTable(options.random)
    this.#storage.beforeFirstUnit = (queue) => this.#beforeFirstUnit(queue)
    emptyTrash(this.#storage.disk, this.#trashPath())
  }

  /**
   * The sum of maxOffset over all queues, and the number of queues with units. Recovery compares
   * both with its checkpoint.
   */
  get totals(): { units: number; queues: number } {
    return { units: this.#storage.unitTotal, queues: this.#storage.queueTotal }
  }

  /** Set when a queue's files lack units; the next start rebuilds the queues. */
  get corruption(): LedgerError | undefined {
    return this.#storage.corruption
  }

  get unitsPerFile(): number {
    return this.#storage.unitsPerFile
  }

  /** The log position of the oldest deletion whose files remain; Infinity if there is none. */
  get oldestDeletion(): number {
    return this.#deleted.values().next().value ?? Number.POSITIVE_INFINITY
  }

  /** The log's first position: units of messages below it do not count as stored any more. */
  get logMinPosition(): number {
    return this.#storage.logMinPosition
  }

  set logMinPosition(position: number) {
    this.#storage.logMinPosition = position
  }

  set historyFirstOffset(firstOffset: QueueStorage['historyFirstOffset']) {
    this.#storage.historyFirstOffset = firstOffset
  }

  /**
   * Recovers the units of messages below `limitPosition` from the files; must be called first.
   * `pagesTrusted`: the host has not crashed since they were written. `ends`: the end offsets, by
   * directory or from the queue list; without it the ends are searched, which requires files
   * without gaps. Throws LedgerError `CORRUPT` if the files are inconsistent; then call `clear` and
   * dispatch the whole log.
   */
  recover(
    limitPosition: number,
    pagesTrusted: boolean,
    ends?: ReadonlyMap<string, number> | SavedQueues,
  ): void {
    const { topicDirectories, list } = this.#storage
    // A directory does not tell how its topic is spelled, or whether two topics have shared it.
    if (!topicDirectories.isPlain && list !== undefined && ends === undefined) {
      throw new LedgerError('CORRUPT', 'no queue list tells which topic each directory belongs to')
    }
    const restored = ends instanceof SavedQueues ? this.#restoreDirectories(ends) : undefined
    for (const topic of restored ?? topicDirectories.restoreFromListing()) {
      const listed = ends instanceof SavedQueues ? ends.endsOf(Buffer.from(topic)) : undefined
      for (const queueId of this.#storage.findQueueIds(topic)) {
        const path = this.#storage.queueDirectory(topic, queueId)
        const known = ends instanceof SavedQueues ? listed?.get(queueId) : ends?.get(path)
        const end = ends === undefined ? Number.POSITIVE_INFINITY : (known ?? 0)
        const found = recoverQueue(this.#storage, path, limitPosition, pagesTrusted, end)
        if (found !== undefined) this.obtain(topic, queueId).restore(found.first, found.max)
      }
    }
  }

  /** The queue list as it was at `mark`; undefined when its file does not have that any more. */
  readList(mark: ListMark | undefined): SavedQueues | undefined {
    const rows = mark && this.#storage.list?.read(mark)
    return rows && new SavedQueues(rows, this.#table.seed)
  }

  /**
   * An alternative to `recover` that loads the queues from the list without opening them. Call
   * `openSample` afterwards.
   */
  recoverLazily(saved: SavedQueues, totals: { unitTotal: number; queueTotal: number }): void {
    const storage = this.#storage
    this.#restoreDirectories(saved)
    this.#saved = saved
    storage.opensLazily = true
    storage.unitTotal = totals.unitTotal
    storage.queueTotal = totals.queueTotal
  }

  /** After recovery: a crash may have left the files of any topic that the list has as deleted. */
  removeLeftovers(saved: SavedQueues): void {
    for (const topic of saved.deletedTopics()) this.#removeFilesOf(topic)
  }

  /** @throws LedgerError CORRUPT when one of a few queues of the list lacks its files */
  openSample(): void {
    for (const topic of this.#saved?.sample(SAMPLED_TOPICS) ?? []) {
      const [queue] = this.topicByName(topic)?.queues.values() ?? []
      assert(queue === undefined || queue.firstStoredOffset < queue.maxOffset, 'it has units')
    }
  }

  /** Recovery has left the queues exactly as the list has them at `mark`. */
  continueList(mark: ListMark): void {
    this.#storage.list?.continueAt(mark)
  }

  /**
   * Adds the queues' current ends to the list. `synced`: the list of the last synced checkpoint.
   * Returns undefined if no list is kept.
   */
  markList(synced: ListMark | undefined): ListMark | undefined {
    const { list, unlisted, corruption } = this.#storage
    if (list === undefined || corruption !== undefined) return undefined
    const isWhole = list.needsRewrite(synced)
    const rows = isWhole ? new RowWriter() : this.#rows
    this.#rows = new RowWriter()
    for (const queue of unlisted) {
      const { topic, queueId, maxOffset, listedOffset } = queue
      if (!isWhole && maxOffset !== listedOffset) rows.add(topic, queueId, maxOffset)
      queue.listedOffset = maxOffset
    }
    unlisted.clear()
    if (!isWhole) return list.append(rows.bytes)
    for (const topic of this.#deleted.keys()) rows.add(topic, DELETED_TOPIC, 0)
    this.forEachEnd((topic, queueId, maxOffset) => {
      if (maxOffset > 0) rows.add(topic, queueId, maxOffset)
    })
    return list.rewrite(rows.bytes)
  }

  /** Removes every queue and its files. */
  clear(): void {
    const storage = this.#storage
    storage.list?.discard()
    this.#saved = undefined
    this.#rows = new RowWriter()
    for (const queue of this.#table.all()) queue.drop()
    this.#table.clear()
    storage.forgetTopics()
    this.#deleted.clear()
    this.#flushing = []
    storage.unwritten = []
    storage.unitTotal = 0
    storage.queueTotal = 0
    storage.topicDirectories.releaseAll()
    storage.files.remove({ kind: 'remove', path: storage.directory, isSynced: false })
    storage.files.add({ kind: 'makeDirectory', path: storage.directory })
    storage.opensLazily = false
    storage.corruption = undefined
  }

  find(topic: string, queueId: number): ConsumeQueue | undefined {
    return this.topicByName(topic)?.queues.get(queueId)
  }

  /**
   * Returns the queue, creating it in memory if necessary. Validate topic and queue id first,
   * because a queue stays until its topic is deleted. An empty light queue needs `waiters` to stay.
   */
  obtain(topic: string, queueId: number): ConsumeQueue {
    const known = this.find(topic, queueId)
    if (known !== undefined) return known
    checkName(topic, queueId)
    if (!this.hasTopic(topic) && this.isBatchTopic(topic)) this.#storage.batchTopics.add(topic)
    const queue = new ConsumeQueue(this.#storage, topic, queueId)
    const queues = this.#table.add(topic)
    queues.queues.set(queueId, queue)
    queues.isStoredOnce = this.isDeduplicatedTopic(topic)
    if (topic.startsWith(LIGHT_TOPIC_PREFIX)) this.#provisional.add(queue)
    return queue
  }

  /** Forgets the light queues that never had a message, and for which nobody waits any more. */
  releaseUnusedLightQueues(): void {
    for (const queue of this.#provisional) {
      const isEmpty = queue.maxOffset === 0 && !queue.deleted
      if (isEmpty && queue.waiters > 0) continue
      this.#provisional.delete(queue)
      if (!isEmpty || this.#table.byName(queue.topic)?.queues.size !== 1) continue
      queue.drop()
      this.#table.remove(queue.topic)
      this.#storage.forgetTopic(queue.topic)
    }
  }

  /** Reloads the attributes of a topic, or of all topics. */
  followTopics(topic?: string): void {
    const one = topic === undefined ? undefined : this.topicByName(topic)
    const changed = topic === undefined ? this.#table.topics() : one ? [one] : []
    for (const queues of changed) queues.isStoredOnce = this.isDeduplicatedTopic(queues.topic)
  }

  /** Undefined when the topic has no queues. */
  topicByName(topic: string): TopicQueues | undefined {
    const known = this.#table.byName(topic)
    if (known !== undefined || this.#saved === undefined) return known
    const bytes = Buffer.from(topic)
    return this.#takeSaved(bytes, 0, bytes.length)
  }

  /** When this changes, callers must look up cached topic queues again. */
  get topicRemovals(): number {
    return this.#table.removals
  }

  /** Like `topicByName`, for the name `bytes[start, end)`. Creates no string for a known topic. */
  topicByBytes(bytes: Buffer, start: number, end: number): TopicQueues | undefined {
    return this.#table.byBytes(bytes, start, end) ?? this.#takeSaved(bytes, start, end)
  }

  append(
    topic: string,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): void {
    this.obtain(topic, queueId).append(queueOffset, physicalOffset, sizeBytes, tagsCode)
  }

  maxOffset(topic: string, queueId: number): number {
    return this.find(topic, queueId)?.maxOffset ?? 0
  }

  minOffset(topic: string, queueId: number): number {
    return this.find(topic, queueId)?.minOffset ?? 0
  }

  /** Ignores the topic's own retention period, and includes its history. */
  keptMinOffset(topic: string, queueId: number): number {
    return this.find(topic, queueId)?.keptMinOffset ?? 0
  }

  read(
    topic: string,
    queueId: number,
    fromOffset: number,
    maxUnits: number,
    visit: UnitVisitor,
  ): number {
    return this.find(topic, queueId)?.read(fromOffset, maxUnits, visit) ?? fromOffset
  }

  offsetByTime(
    topic: string,
    queueId: number,
    timestampMs: number,
    boundary: TimeBoundary,
    storeTimestampOf: (physicalOffset: number, sizeBytes: number) => number,
  ): number {
    return this.find(topic, queueId)?.offsetByTime(timestampMs, boundary, storeTimestampOf) ?? 0
  }

  /** Creates an object of about 1 KB for every queue. Prefer `forEachEnd`. */
  forEachQueue(visit: (queue: ConsumeQueue) => void): void {
    this.#saved?.forEachEnd((topic) => this.topicByName(topic))
    this.#saved = undefined
    for (const queue of this.#table.all()) visit(queue)
  }

  /** Visits all queues without opening them. `visit` may look up only the topic that it gets. */
  forEachEnd(visit: EndVisitor): void {
    for (const { topic, queues } of this.#table.topics()) {
      for (const { queueId, maxOffset } of queues.values()) visit(topic, queueId, maxOffset)
    }
    this.#saved?.forEachEnd(visit)
  }

  /** Visits and resets the counts of up to `limit` topics; true while there are more. */
  takeAdded(limit: number, visit: (added: AddedMessages) => void): boolean {
    const { added } = this.#storage
    for (let count = 0; count < limit; count++) {
      const next = added.pop()
      if (next === undefined) return false
      visit(next)
      next.clear()
    }
    return added.length > 0
  }

  hasTopic(topic: string): boolean {
    return this.topicByName(topic) !== undefined
  }

  forEachQueueOf(topic: string, visit: (queue: ConsumeQueue) => void): void {
    for (const queue of this.topicByName(topic)?.queues.values() ?? []) visit(queue)
  }

  /** See `ConsumeQueue.raise`. */
  raise(topic: string, queueId: number, nextOffset: number, logPosition: number): void {
    if (this.maxOffset(topic, queueId) >= nextOffset) return
    this.obtain(topic, queueId).raise(nextOffset, logPosition)
  }

  /**
   * Removes the topic's queues, whose ConsumeQueue objects must not be used afterwards. Their files
   * stay until `removeDeleted`. `position`: the end of the record that deletes it.
   */
  deleteTopic(topic: string, position = 0): void {
    const queues = this.topicByName(topic)
    if (queues === undefined) return
    for (const queue of queues.queues.values()) {
      // An earlier mark, which may yet become a checkpoint, counts these units.
      queue.writeOut()
      queue.drop()
    }
    this.#table.remove(topic)
    this.#storage.forgetTopic(topic)
    if (this.#storage.list !== undefined) this.#rows.add(topic, DELETED_TOPIC, 0)
    if (!this.#deleted.has(topic)) this.#deleted.set(topic, position)
  }

  /** Removes the files of the topics that were deleted up to `position`. */
  removeDeleted(position: number = Number.POSITIVE_INFINITY): void {
    for (const [topic, deletedAt] of this.#deleted) {
      if (deletedAt > position) return
      this.#deleted.delete(topic)
      this.#removeFilesOf(topic)
    }
  }

  #removeFilesOf(topic: string): void {
    const { files, topicDirectories } = this.#storage
    checkName(topic, 0)
    const path = topicDirectories.find(topic)
    if (path === undefined) return
    topicDirectories.release(topic)
    files.remove({ kind: 'discard', path, trash: this.#trashPath() })
  }

  /** A new queue must not meet the files of an earlier one. */
  #beforeFirstUnit(queue: WritableQueue): void {
    const { topic, queueId } = queue
    const storage = this.#storage
    if (this.#deleted.has(topic)) this.beforeReuse()
    const sibling = this.#table
      .byName(topic)
      ?.queues.values()
      .find((other) => other !== queue && other.maxOffset > 0)
    // A start that opens no queue leaves the files that were created after its checkpoint.
    if (storage.opensLazily) {
      // Opening a queue shows how the directories of its topic are named.
      void sibling?.firstStoredOffset
      const { topicDirectories } = storage
      const path = sibling ? storage.queueDirectory(topic, queueId) : topicDirectories.pathOf(topic)
      storage.files.remove({ kind: 'remove', path, isSynced: false })
    }
    const path = sibling ? undefined : storage.topicDirectories.nameFileOf(topic)
    if (path !== undefined) storage.files.add({ kind: 'create', path }, [Buffer.from(topic)])
  }

  /** From now on `flushStep` writes the units that were appended before this call. */
  beginFlush(): void {
    this.#flushing = this.#flushing.concat(this.#storage.unwritten)
    this.#storage.unwritten = []
  }

  /** How many queues the next flush would write. */
  get unwrittenCount(): number {
    return this.#storage.unwritten.length
  }

  /** Passes the units of up to `maxQueues` queues to the writer; true while more are left. */
  flushStep(maxQueues: number): boolean {
    for (let count = 0; count < maxQueues; count++) {
      const queue = this.#flushing.pop()
      if (queue === undefined) return false
      queue.writeOut()
    }
    return this.#flushing.length > 0
  }

  /** Passes all units to the writer. */
  flush(): void {
    this.beginFlush()
    while (this.flushStep(1024));
  }

  /** Flushes, and syncs before any later job. */
  sync(): void {
    this.flush()
    this.#storage.files.barrier()
  }

  /** Flushes and closes every file. A writer thread must have finished before. */
  close(): void {
    this.flush()
    this.abandon()
    // A topic's attributes may arrive after its messages. Such queues are renamed here.
    const batchTopics = new Set<string>()
    this.forEachEnd((topic) => {
      if (this.isBatchTopic(topic)) batchTopics.add(topic)
    })
    for (const topic of batchTopics) this.#storage.hideFromApache(topic)
  }

  /** Closes every file and writes nothing. */
  abandon(): void {
    this.#storage.files.abandon()
  }

  /** Returns the list's topics; undefined on an ordinary disk, where a start need not walk them. */
  #restoreDirectories(saved: SavedQueues): Set<string> | undefined {
    const { topicDirectories } = this.#storage
    if (topicDirectories.isPlain) return undefined
    const topics = new Set<string>()
    saved.forEachEnd((topic, queueId) => {
      checkName(topic, queueId)
      topics.add(topic)
    })
    topicDirectories.restore(topics)
    return topics
  }

  #takeSaved(bytes: Buffer, start: number, end: number): TopicQueues | undefined {
    const ends = this.#saved?.take(bytes, start, end)
    if (ends === undefined) return undefined
    const topic = bytes.toString('utf8', start, end)
    const queues = this.#table.add(topic)
    queues.isStoredOnce = this.isDeduplicatedTopic(topic)
    for (const [queueId, maxOffset] of ends) {
      checkName(topic, queueId)
      queues.queues.set(queueId, new ConsumeQueue(this.#storage, topic, queueId, maxOffset))
    }
    return queues
  }

  #trashPath(): string {
    return this.#storage.directory + TRASH_SUFFIX
  }
}

/** The topic becomes a directory name, so names that allow path traversal are rejected. */
function checkName(topic: string, queueId: number): void {
  const isName = topic !== '' && topic !== '.' && topic !== '..' && !/[/\0]/.test(topic)
  if (!isName || !Number.isSafeInteger(queueId) || queueId < 0) {
    throw new LedgerError('CORRUPT', `invalid consume queue: topic "${topic}", queue id ${queueId}`)
  }
}
