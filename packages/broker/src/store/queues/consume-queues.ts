/**
 * All consume queues of a store: looks them up by text or by the bytes in a message, and writes and
 * syncs them in small steps. Owns the directory `consumequeue`. A ConsumeQueue stays valid until
 * its topic is deleted.
 */
import { join } from 'node:path'
import { assert, LedgerError } from '@ringledger/base'
import type { AddedMessages } from './added-messages.ts'
import { ConsumeQueue } from './consume-queue.ts'
import { recoverQueue } from './queue-recovery.ts'
import type { TimeBoundary } from './queue-search.ts'
import {
  APART_PREFIX,
  QueueStorage,
  type QueueStorageOptions,
  type WritableQueue,
} from './queue-storage.ts'
import { type TopicQueues, TopicQueueTable } from './topic-queue-table.ts'
import type { UnitVisitor } from './units.ts'

const TRASH_SUFFIX = '.deleted'
const QUEUE_NAME = /^\d{1,9}$/
const APART_NAME = /^b\d{1,9}$/

export class ConsumeQueues {
  /** Whether Apache keeps batch queues for the topic (its attribute is `queue.type=BatchCQ`). */
  isBatchTopic: (topic: string) => boolean = () => false
  /** Call `followTopics` when its answers change. */
  storesOnce: (topic: string) => boolean = () => false
  readonly #storage: QueueStorage
  readonly #table: TopicQueueTable
  #flushing: WritableQueue[] = []
  #syncing: WritableQueue[] = []

  constructor(options: QueueStorageOptions) {
    this.#storage = new QueueStorage(options)
    this.#table = new TopicQueueTable(options.random)
    const { disk, directory } = this.#storage
    disk.makeDirectory(directory)
    disk.removeAll(this.#trashPath())
  }

  /**
   * The sum of maxOffset over all queues, and the number of queues with units. Recovery compares
   * both with its checkpoint.
   */
  get totals(): { units: number; queues: number } {
    return { units: this.#storage.unitTotal, queues: this.#storage.queueTotal }
  }

  get openFileCount(): number {
    return this.#storage.files.count
  }

  /** The log's first position: units of messages below it do not count as stored any more. */
  get logMinPosition(): number {
    return this.#storage.logMinPosition
  }

  set logMinPosition(position: number) {
    this.#storage.logMinPosition = position
  }

  /**
   * To be called before anything else: restores from the files the units of messages below
   * `limitPosition`. `pagesTrusted`: the machine did not go down since they were written. Throws
   * LedgerError `CORRUPT` when files do not fit together; then call `clear` and dispatch the whole
   * log. `ends`: where the queues end, by directory; without it the ends are searched, which only
   * works in files without gaps.
   */
  recover(limitPosition: number, pagesTrusted: boolean, ends?: ReadonlyMap<string, number>): void {
    const { disk, directory } = this.#storage
    for (const topic of disk.listDirectories(directory)) {
      for (const queueId of this.#queueIdsOf(topic)) {
        const path = this.#storage.queueDirectory(topic, queueId)
        const end = ends === undefined ? Number.POSITIVE_INFINITY : (ends.get(path) ?? 0)
        const found = recoverQueue(this.#storage, path, limitPosition, pagesTrusted, end)
        if (found !== undefined) this.obtain(topic, queueId).restore(found.first, found.max)
      }
    }
  }

  /** Removes every queue and its files. */
  clear(): void {
    for (const queue of this.#table.all()) queue.drop()
    this.#table.clear()
    this.#storage.forgetTopics()
    this.#forgetLists()
    const { disk, directory } = this.#storage
    disk.removeAll(directory)
    disk.makeDirectory(directory)
  }

  find(topic: string, queueId: number): ConsumeQueue | undefined {
    return this.#table.byName(topic)?.queues.get(queueId)
  }

  /**
   * The queue; it is created in memory when there is none. Check topic and queue id before, because
   * a queue stays until its topic is deleted.
   */
  obtain(topic: string, queueId: number): ConsumeQueue {
    const known = this.find(topic, queueId)
    if (known !== undefined) return known
    checkName(topic, queueId)
    if (!this.hasTopic(topic) && this.isBatchTopic(topic)) this.#storage.batchTopics.add(topic)
    const queue = new ConsumeQueue(this.#storage, topic, queueId)
    const queues = this.#table.add(topic)
    queues.queues.set(queueId, queue)
    queues.isStoredOnce = this.storesOnce(topic)
    return queue
  }

  /** The topic may have other attributes now; without a name: all may. */
  followTopics(topic?: string): void {
    const one = topic === undefined ? undefined : this.#table.byName(topic)
    const changed = topic === undefined ? this.#table.topics() : one ? [one] : []
    for (const queues of changed) queues.isStoredOnce = this.storesOnce(queues.topic)
  }

  /** Undefined when the topic has no queues. */
  topicByName(topic: string): TopicQueues | undefined {
    return this.#table.byName(topic)
  }

  /**
   * The queues of the topic whose name is `bytes[start, end)`; undefined when it has none. Creates
   * no string.
   */
  /** Whoever keeps a topic's queues must ask for them anew after this has changed. */
  get topicRemovals(): number {
    return this.#table.removals
  }

  topicByBytes(bytes: Buffer, start: number, end: number): TopicQueues | undefined {
    return this.#table.byBytes(bytes, start, end)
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

  /** Of a message that may be too old for its topic, but is still in the log. */
  loggedMinOffset(topic: string, queueId: number): number {
    return this.find(topic, queueId)?.loggedMinOffset ?? 0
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

  forEachQueue(visit: (queue: ConsumeQueue) => void): void {
    for (const queue of this.#table.all()) visit(queue)
  }

  /** Gives `visit` what was added to up to `limit` topics; true while there are more. */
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
    return this.#table.byName(topic) !== undefined
  }

  forEachQueueOf(topic: string, visit: (queue: ConsumeQueue) => void): void {
    for (const queue of this.#table.byName(topic)?.queues.values() ?? []) visit(queue)
  }

  /** See `ConsumeQueue.raise`. */
  raise(topic: string, queueId: number, nextOffset: number, logPosition: number): void {
    if (this.maxOffset(topic, queueId) >= nextOffset) return
    this.obtain(topic, queueId).raise(nextOffset, logPosition)
  }

  /**
   * Removes the topic's queues and their files. Their ConsumeQueue objects must not be used
   * afterwards.
   */
  deleteTopic(topic: string): void {
    const queues = this.#table.byName(topic)
    if (queues === undefined) return
    for (const queue of queues.queues.values()) queue.drop()
    this.#table.remove(topic)
    this.#storage.forgetTopic(topic)
    const { disk, directory } = this.#storage
    const path = join(directory, topic)
    if (!disk.exists(path)) return
    disk.rename(path, this.#trashPath())
    disk.syncDirectory(directory)
    disk.removeAll(this.#trashPath())
  }

  /** From now on `flushStep` writes the units that were appended before this call. */
  beginFlush(): void {
    assert(this.#flushing.length === 0, 'one flush at a time')
    this.#flushing = this.#storage.unwritten
    this.#storage.unwritten = []
  }

  /** Writes the units of up to `maxQueues` queues; true while more are left. */
  flushStep(maxQueues: number): boolean {
    for (let count = 0; count < maxQueues; count++) {
      const queue = this.#flushing.at(-1)
      if (queue === undefined) return false
      queue.writeOut()
      this.#flushing.pop()
    }
    return this.#flushing.length > 0
  }

  /** From now on `syncStep` syncs what was written before this call. */
  beginSync(): void {
    assert(this.#syncing.length === 0, 'one sync at a time')
    this.#syncing = this.#storage.unsynced
    this.#storage.unsynced = []
  }

  /** Syncs one file; true while more are left. */
  syncStep(): boolean {
    const queue = this.#syncing.at(-1)
    if (queue === undefined) return false
    if (!queue.syncOne()) this.#syncing.pop()
    return this.#syncing.length > 0
  }

  /** Writes everything to the files. */
  flush(): void {
    while (this.#flushing.length > 0) this.flushStep(1024)
    this.beginFlush()
    while (this.flushStep(1024));
  }

  /** Flushes, and waits until everything is on the disk. */
  sync(): void {
    this.flush()
    while (this.syncStep());
    this.beginSync()
    while (this.syncStep());
  }

  /** Writes everything and closes every file. */
  close(): void {
    this.flush()
    this.abandon()
    // A topic's attributes may arrive after its messages. Such queues get their other name here.
    const known = new Set<string>()
    for (const { topic } of this.#table.all()) known.add(topic)
    for (const topic of known) if (this.isBatchTopic(topic)) this.#setApart(topic)
  }

  /** Closes every file and writes nothing. */
  abandon(): void {
    this.#storage.files.closeAll()
  }

  /**
   * The ids of the topic's queues that have files. If one of them has the name that Apache ignores,
   * the others get it, too.
   */
  #queueIdsOf(topic: string): number[] {
    const { disk, directory } = this.#storage
    const path = join(directory, topic)
    const names = disk.listDirectories(path)
    const isApart = names.some((name) => APART_NAME.test(name))
    if (isApart) this.#setApart(topic)
    return (isApart ? disk.listDirectories(path) : names)
      .filter((name) => (isApart ? APART_NAME : QUEUE_NAME).test(name))
      .map((name) => Number(isApart ? name.slice(APART_PREFIX.length) : name))
  }

  /** Gives the directories of the topic's queues names that Apache ignores. */
  #setApart(topic: string): void {
    const { disk, directory, batchTopics } = this.#storage
    batchTopics.add(topic)
    const path = join(directory, topic)
    for (const name of disk.listDirectories(path)) {
      if (!QUEUE_NAME.test(name)) continue
      const target = this.#storage.queueDirectory(topic, Number(name))
      if (disk.exists(target)) {
        throw new LedgerError('CORRUPT', `${join(path, name)} and ${target} are one queue`)
      }
      disk.rename(join(path, name), target)
    }
  }

  #trashPath(): string {
    return this.#storage.directory + TRASH_SUFFIX
  }

  #forgetLists(): void {
    this.#flushing = []
    this.#syncing = []
    this.#storage.unwritten = []
    this.#storage.unsynced = []
  }
}

/** The topic becomes the name of a directory, so names that lead elsewhere are refused. */
function checkName(topic: string, queueId: number): void {
  const isName = topic !== '' && topic !== '.' && topic !== '..' && !/[/\0]/.test(topic)
  if (!isName || !Number.isSafeInteger(queueId) || queueId < 0) {
    throw new LedgerError(
      'CORRUPT',
      `"${topic}" with queue id ${queueId} cannot be a consume queue`,
    )
  }
}
