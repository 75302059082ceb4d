/**
 * The committed log, parsed as soon as the first replica has applied it, and what follows from it:
 * which messages a history owes its readers, and which packs it needs. Checks that a pack is
 * uploaded before its record, that retention waits for that, and that nothing expires early.
 */
import { DiskError, OpenMode } from '@ringledger/io'
import {
  BLANK_HEADER_BYTES,
  CHANNEL_NORMAL,
  decodeMessage,
  ENTRY_HEADER_BYTES,
  entryChannel,
  entryMagic,
  entrySize,
  fileNameOfOffset,
  isDlqTopic,
  isRetryTopic,
  MAGIC_BLANK,
  type StoredMessage,
  SystemTopic,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { popRetryTopicsOf } from '../../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import {
  historyRetentionMs,
  type TopicConfig,
} from '../../../../packages/store/src/state/configs.ts'
import { HistoryTable } from '../../../../packages/store/src/state/history-table.ts'
import {
  decodeStateRecord,
  type StateRecord,
} from '../../../../packages/store/src/state/records.ts'
import { removedRangesOf } from '../../../../packages/store/src/state/removed-ranges.ts'
import { packKey } from '../../../../packages/tier/src/history/contract.ts'
import { ensure } from '../../failure.ts'
import type { Environment, LogFollower, Replica } from '../environment.ts'
import { nameOf } from '../history.ts'
import { topicsOf } from './names.ts'

const NEVER = Number.POSITIVE_INFINITY

export interface Stored {
  readonly message: StoredMessage
  readonly name: string
  /** Its physical offset. */
  readonly position: number
  readonly life: Life
  /** The shortest period of its topic's history since it was stored; 0: at times it had none. */
  periodMs: number
  /** The end of the record with which it left the history. */
  goneAt: number
  /** An administrator has deleted or purged its topic. */
  isRemoved: boolean
  /** An administrator has accepted that it may be in no pack. */
  isSkipped: boolean
  /** Of the recorded pack that has it. */
  packKey?: string
}

/** A topic from its creation to its deletion. */
export interface Life {
  /** The end of the record that deleted its predecessor. */
  readonly from: number
  /** Messages that were on their way when its predecessor was deleted do not create it. */
  isCreated?: true
  /** By queue id, then by `History.indexOf`. After such messages, the first offsets are empty. */
  readonly queues: Stored[][]
  periodMs: number
}

interface Entry {
  readonly position: number
  readonly end: number
  readonly message: StoredMessage
  readonly seenMs: number
}

export class CommittedLog implements LogFollower {
  table = new HistoryTable()
  readonly byPosition = new Map<number, Stored>()
  /** The keys of the packs in spans. */
  needed = new Set<string>()
  /** When the other recorded packs left their last span. */
  readonly dropped = new Map<string, { readonly end: number; readonly seenMs: number }>()
  /** Counts the restores, which give positions and offsets to other messages. */
  era = 0
  /** By topic and offset: dead letters that an administrator has asked to discard. */
  readonly discarded = new Set<string>()
  readonly #lostKeys = new Set<string>()
  readonly #world: Environment
  readonly #isUploaded: (key: string) => boolean
  readonly #lives = new Map<string, Life>()
  #entries: Entry[] = []
  #end: number

  constructor(world: Environment, isUploaded: (key: string) => boolean) {
    this.#world = world
    this.#isUploaded = isUploaded
    this.#end = world.scenario.age.position
  }

  /** The present one, which may have no topic yet. */
  lifeOf(topic: string): Life {
    return this.#lives.getOrInsertComputed(topic, () => ({ from: 0, queues: [], periodMs: 0 }))
  }

  queueOf(topic: string, queueId: number): readonly Stored[] {
    return this.lifeOf(topic).queues[queueId] ?? []
  }

  /** The messages of a queue between two offsets. */
  between(topic: string, queueId: number, fromOffset: number, toOffset: number): Stored[] {
    const { history } = this.#world
    const queue = this.queueOf(topic, queueId)
    return queue.slice(history.indexOf(topic, fromOffset), history.indexOf(topic, toOffset))
  }

  endOffsetOf(topic: string, queueId: number): number {
    return this.#world.history.firstOffsetOf(topic) + this.queueOf(topic, queueId).length
  }

  /** Whether every replica that has applied it must still serve it. */
  isOwed(stored: Stored): boolean {
    const { message, periodMs, isRemoved, isSkipped } = stored
    // docs/operate/dead-letters.md: "No consumer group receives the messages that were stored until
    // then."
    // docs/operate/history.md: "or `deleteTopic` | discards the history"
    // docs/concepts/delivery.md: "They are kept until you resend or discard them"
    if (isRemoved || this.discarded.has(`${message.topic} ${message.queueOffset}`)) return false
    // docs/operate/history.md: "The history begins with the next message."
    // docs/operate/history.md: "accept a permanent gap in the history of all topics that wait"
    if (periodMs === 0 || isSkipped) return !this.#world.history.isDeleted(stored)
    return !this.#mayHaveExpired(stored)
  }

  /** Whether it must still reach a consumer group that pops, also through a retry. */
  isOwedTo(stored: Stored, group: string): boolean {
    const retries = popRetryTopicsOf(stored.message.topic, group)
      .flatMap((topic) => this.queueOf(topic, 0))
      .filter(({ name }) => name === stored.name)
    // docs/operate/history.md: "Consumers skip the gap, and lose the retries in it."
    const isInGap = retries.some((retry) => retry.isSkipped && !this.isOwed(retry))
    return this.isOwed(stored) && !isInGap
  }

  /** After a backward step of the clock, queries by time may miss it (docs/guarantees.md). */
  isInTimeOrder({ message, position }: Stored): boolean {
    // docs/guarantees.md: "Queries by time assume sorted store timestamps, so they can miss
    // messages that were stored around a backward step."
    return this.#entries.every((entry) => {
      const laterMs = entry.message.storeTimestampMs - message.storeTimestampMs
      return entry.position < position ? laterMs <= 0 : laterMs >= 0
    })
  }

  /** docs/operate/history.md: "Consumers then pass these messages" */
  acceptLoss(key: string): void {
    this.#lostKeys.add(key)
    for (const stored of this.byPosition.values()) stored.isSkipped ||= stored.packKey === key
  }

  /** Call after each duty of a broker thread. */
  follow(node: Replica, arena: LogArena, applied: number, firstPosition: number): void {
    while (this.#end < applied) {
      const position = this.#end
      const header = viewOf(readLog(node, arena, position, BLANK_HEADER_BYTES))
      this.#end += entrySize(header, 0)
      if (entryMagic(header, 0) === MAGIC_BLANK) continue
      const bytes = readLog(node, arena, position, this.#end - position)
      if (entryChannel(viewOf(bytes), 0) !== CHANNEL_NORMAL) continue
      const message = decodeMessage(bytes, ENTRY_HEADER_BYTES)
      const entry = { position, end: this.#end, message, seenMs: this.#world.loop.nowMs }
      this.#entries.push(entry)
      this.#apply(entry, true)
    }
    const { packedTo } = this.table
    if (firstPosition <= packedTo) return
    ensure(false, `${node.name} deletes its log below ${firstPosition}, packed to ${packedTo}`)
  }

  forgetFrom(position: number): void {
    this.era++
    this.#entries = this.#entries.filter(({ end }) => end <= position)
    this.#end = Math.min(this.#end, position)
    this.table = new HistoryTable()
    this.needed = new Set()
    for (const map of [this.byPosition, this.dropped, this.#lives]) map.clear()
    for (const entry of this.#entries) this.#apply(entry, false)
    for (const key of this.needed) ensure(this.#isUploaded(key), `a restore needs ${key}`)
  }

  #mayHaveExpired({ message, periodMs }: Stored): boolean {
    const { loop, clocks } = this.#world
    // docs/operate/history.md: "older messages expire at once, and do not return if you lengthen it
    // again"
    // docs/guarantees.md: "segments expire early and are deleted"
    return message.storeTimestampMs + periodMs <= loop.wallMs() + clocks.aheadMs(0)
  }

  #apply(entry: Entry, isNew: boolean): void {
    const { message } = entry
    if (message.topic === SystemTopic.STATE) {
      this.#onRecord(decodeStateRecord(message.body.toString()), entry, isNew)
      return
    }
    const life = this.lifeOf(message.topic)
    const { periodMs } = life
    const stored = {
      ...{ message, name: nameOf(message), position: message.physicalOffset, life, periodMs },
      ...{ goneAt: periodMs === 0 ? 0 : NEVER, isRemoved: false, isSkipped: false },
    }
    life.queues[message.queueId] ??= []
    const index = this.#world.history.indexOf(message.topic, message.queueOffset)
    life.queues[message.queueId]![index] = stored
    this.byPosition.set(stored.position, stored)
    if (isNew && isRetryTopic(message.topic)) this.#countRedelivery(stored)
  }

  #countRedelivery({ name, message }: Stored): void {
    const original = this.lifeOf(topicsOf(this.#world.scenario).kept)
      .queues.flat()
      .find((stored) => stored.name === name)
    const isOld = original !== undefined && this.#world.history.isDeleted(original)
    if (isOld && message.reconsumeTimes <= 1) this.#world.count('redeliveredFromHistory')
  }

  #onRecord(record: StateRecord, entry: Entry, isNew: boolean): void {
    const { position, end } = entry
    if (record.kind === 'topic') this.#configure(record.config, end)
    else if (record.kind === 'deleteTopic') {
      for (const stored of this.lifeOf(record.topic).queues.flat()) {
        stored.isRemoved = true
        stored.goneAt = Math.min(stored.goneAt, end)
      }
      this.#lives.set(record.topic, { from: end, queues: [], periodMs: 0 })
    } else if (record.kind === 'tierSkip') this.#skip(record.position)
    else if (record.kind === 'tierClass') this.#pack(record)
    else if (!record.kind.startsWith('tier')) return
    const { version } = this.table
    this.table.apply(record as never, position, end)
    if (this.table.version === version) return
    if (isNew) this.#world.count(`${record.kind}Records`)
    if (record.kind === 'tierTopic') this.#expire(record.topic, end)
    const needed = neededKeysOf(this.table)
    for (const key of this.needed.difference(needed)) this.dropped.set(key, entry)
    for (const key of isNew ? needed.difference(this.needed) : []) {
      ensure(this.#isUploaded(key), `${key} is recorded, but is not in the bucket`)
      this.#world.count('recordedPacks')
    }
    this.needed = needed
  }

  #configure(config: TopicConfig, end: number): void {
    const life = this.lifeOf(config.topicName)
    life.isCreated = true
    life.periodMs = historyRetentionMs(config) ?? 0
    for (const stored of life.queues.flat()) {
      stored.periodMs = Math.min(stored.periodMs, life.periodMs)
      if (life.periodMs === 0) stored.goneAt = Math.min(stored.goneAt, end)
    }
    // For dead letters the requests count, so that a record which removes more is noticed.
    if (isDlqTopic(config.topicName)) return
    for (const [queueId, ranges] of removedRangesOf(config.attributes)) {
      const removed = ranges.flatMap((range) => this.between(config.topicName, queueId, ...range))
      for (const stored of removed) stored.isRemoved = true
    }
  }

  #pack({ classId, cursor, pack }: StateRecord & { kind: 'tierClass' }): void {
    const row = this.table.classes.get(classId)
    if (pack === undefined || pack.firstPack !== row?.nextPack) return
    const key = packKey(pack.groupId, classId, pack.firstPack, pack.term)
    for (const { name, spans } of this.table.topics.values()) {
      for (const { fromPosition, toPosition = NEVER } of spans.filter(
        (one) => one.classId === classId,
      )) {
        const [from, to] = [Math.max(fromPosition, row.cursor), Math.min(toPosition, cursor)]
        for (const stored of this.lifeOf(name).queues.flat()) {
          if (stored.position < from || stored.position >= to) continue
          stored.packKey = key
          stored.isSkipped ||= this.#lostKeys.has(key)
        }
      }
    }
  }

  #skip(position: number): void {
    for (const topic of this.table.topics.values()) {
      const packedTo = this.table.packedToOf(topic)
      for (const stored of this.lifeOf(topic.name).queues.flat()) {
        stored.isSkipped ||= stored.position >= packedTo && stored.position < position
      }
    }
  }

  #expire(topic: string, end: number): void {
    for (const [queueId, firstOffset] of this.table.topics.get(topic)?.firstOffsets ?? []) {
      for (const stored of this.between(topic, queueId, 0, firstOffset)) {
        if (stored === undefined || stored.goneAt <= end) continue
        const mayGo = stored.isSkipped || stored.isRemoved || this.#mayHaveExpired(stored)
        ensure(mayGo, `${stored.name} leaves the history of ${topic} before its time`)
        stored.goneAt = end
        this.#world.count('expiredFromHistory')
      }
    }
  }
}

function neededKeysOf({ topics, classes }: HistoryTable): Set<string> {
  const keys = new Set<string>()
  for (const { classId, firstPack, endPack } of [...topics.values()].flatMap((one) => one.spans)) {
    const { nextPack, writers } = classes.get(classId)!
    for (let pack = firstPack; pack < (endPack ?? nextPack); pack++) {
      const { groupId, term } = writers.findLast((writer) => writer.firstPack <= pack)!
      keys.add(packKey(groupId, classId, pack, term))
    }
  }
  return keys
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

function readLog(node: Replica, arena: LogArena, position: number, sizeBytes: number): Buffer {
  // The arena of a process that is still starting is empty.
  if (arena.holds(position) && position < arena.committed) {
    const at = arena.offsetOf(position)
    return Buffer.from(arena.bytes.subarray(at, at + sizeBytes))
  }
  const { storePathDLedgerCommitLog, mappedFileSizeCommitLog } = node.settings
  const offset = position % mappedFileSizeCommitLog
  const path = `${storePathDLedgerCommitLog}/${fileNameOfOffset(position - offset)}`
  const bytes = Buffer.alloc(sizeBytes)
  try {
    const file = node.disk.open(path, OpenMode.READ)
    file.readAt(bytes, 0, sizeBytes, offset)
    file.close()
    return bytes
  } catch (error) {
    // An injected failure occurs once.
    if (error instanceof DiskError && node.disk.exists(path)) {
      return readLog(node, arena, position, sizeBytes)
    }
    throw error
  }
}
