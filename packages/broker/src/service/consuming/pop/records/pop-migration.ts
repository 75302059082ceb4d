/**
 * Migrates the unacknowledged pops of an Apache RocketMQ store. Apache's checkpoints and
 * acknowledgements wait as timer messages until the invisibility timeout, and then in any of its
 * revive queues. They are paired here, and what stays open becomes a checkpoint of this broker.
 * Invariant: a message is left out only if a record says that it was acknowledged, redelivered or
 * already migrated.
 */
import { PropertyName, type StoredMessage } from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { isCount, isObject } from '@ringledger/store/state'
import { Join } from '../../../common/context/join.ts'
import {
  isApacheRecord,
  type MigratedPops,
  REVIVE_GROUP,
  type ReviveRange,
} from '../../../common/messages/migrated-pops.ts'
import type { Needs } from '../../context.ts'
import { REVIVE_PREFIX, reviveTopicOf } from '../../groups/revive-queue.ts'
import { Checkpoint, MAX_MESSAGES_PER_POP, type PoppedQueue } from '../model/checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import type { EarlyReceipts } from './early-receipts.ts'

/** Beyond this the oldest pops are written without waiting for their acknowledgements. */
const MAX_UNPAIRED = 200_000
const WRITTEN_AT_ONCE = 64
/** Apache's broker counts the messages of a checkpoint in a byte. */
const MAX_APACHE_MESSAGES = 127

/** What identifies a pop in its checkpoint, its acknowledgements and its receipts. */
interface PopName extends PoppedQueue {
  readonly startOffset: number
  readonly popTimeMs: number
}

interface ApacheCheckpoint {
  readonly offsets: readonly number[]
  readonly invisibleMs: number
  /** The redelivery does not count as an attempt. */
  readonly isSuspended: boolean
  /** Its newest copy in the timer topic; undefined if it was found in a revive queue. */
  readonly timer: { topic: string; key: string; physicalOffset: number } | undefined
}

interface ApachePop {
  readonly name: PopName
  /** Apache's broker writes a further one if it fails to redeliver a message. */
  readonly checkpoints: Map<string, ApacheCheckpoint>
  readonly acknowledged: Set<number>
}

type PopMigrationContext = Needs<'clock' | 'settings' | 'store'>

export class PopMigration implements MigratedPops {
  openCount = 0
  readonly #context: PopMigrationContext
  readonly #log: CheckpointLog
  readonly #early: EarlyReceipts
  /** Oldest first. A pop is removed once all its messages are acknowledged. */
  readonly #pops = new Map<string, ApachePop>()
  /** Checkpoints of this broker that are still to be written. */
  readonly #unwritten: Checkpoint[] = []

  constructor(context: PopMigrationContext, log: CheckpointLog, early: EarlyReceipts) {
    this.#early = early
    this.#context = context
    this.#log = log
  }

  get isFull(): boolean {
    return this.#pops.size > MAX_UNPAIRED || this.#unwritten.length > 0
  }

  get isEmpty(): boolean {
    return this.#pops.size === 0 && this.#unwritten.length === 0
  }

  unrevived(): ReviveRange[] {
    const { queues, state } = this.#context.store
    const ranges: ReviveRange[] = []
    // The cluster, and with it the topic, may have been renamed at the migration.
    for (const topic of state.topics.keys()) {
      if (!topic.startsWith(REVIVE_PREFIX)) continue
      queues.forEachQueueOf(topic, ({ queueId, maxOffset }) => {
        // The offset is that of the last record that Apache's broker has finished.
        const from = state.offset(topic, REVIVE_GROUP, queueId) + 1
        if (from < maxOffset) ranges.push([topic, queueId, from, maxOffset])
      })
    }
    return ranges
  }

  get ownQueue(): readonly [topic: string, queueId: number] {
    return [reviveTopicOf(this.#context), 0]
  }

  take(message: StoredMessage): boolean {
    const { properties, physicalOffset } = message
    const isRevived = message.topic.startsWith(REVIVE_PREFIX)
    const topic = isRevived ? message.topic : (properties.get(PropertyName.REAL_TOPIC) ?? '')
    if (!topic.startsWith(REVIVE_PREFIX)) return false
    const key = properties.get(PropertyName.UNIQ_KEY) ?? ''
    const tag = properties.get(PropertyName.TAGS)
    const record = isApacheRecord(message) ? readRecord(message) : undefined
    if (record === undefined) return true
    const { name, json } = record
    const pop = this.#obtain(name)
    if (tag === 'ck' && isCount(json.it)) {
      const offsets = openOffsetsOf(name, json)
      const id = `${json.it} ${offsets}`
      const isKnown = pop.checkpoints.has(id) && pop.checkpoints.get(id)?.timer === undefined
      const timer = isRevived || isKnown ? undefined : { topic, key, physicalOffset }
      pop.checkpoints.set(id, {
        offsets,
        invisibleMs: json.it,
        isSuspended: json.sp === true,
        timer,
      })
    } else if (tag === 'ack' || tag === 'bAck') {
      const offsets: unknown = tag === 'ack' ? [json.ao] : json.aol
      if (Array.isArray(offsets)) for (const offset of offsets) pop.acknowledged.add(offset)
    }
    this.#dropIfDone(pop)
    return true
  }

  takeOwn(message: StoredMessage): void {
    const isCheckpoint = message.properties.get(PropertyName.TAGS) === 'ck'
    const record = isCheckpoint ? readRecord(message) : undefined
    const pop = record && this.#pops.get(keyOf(record.name))
    if (record === undefined || pop === undefined) return
    for (const offset of openOffsetsOf(record.name, record.json)) pop.acknowledged.add(offset)
    this.#dropIfDone(pop)
  }

  writeSome(onDone: (ok: boolean) => void): boolean {
    const log = this.#log
    if (!log.isReplayed) return false
    if (this.#unwritten.length === 0) this.#convertOldest()
    const writes = new Join<'failed'>(1, (failure) => onDone(failure === undefined))
    for (const checkpoint of this.#unwritten.splice(0)) {
      const { messages, doneMask, isSuspended } = checkpoint
      const onWritten = (result: { readonly ok: boolean }): void => {
        if (result.ok) {
          log.table.add(checkpoint)
          this.#early.onMigrated(checkpoint)
        } else this.#unwritten.push(checkpoint)
        writes.done(result.ok ? undefined : 'failed')
      }
      writes.add()
      const record = { messages, doneMask, isSuspended }
      if (!log.write(checkpoint, record, onWritten)) onWritten({ ok: false })
    }
    writes.done()
    return true
  }

  /** A pop is removed only after it is converted, because a corrupt log interrupts that. */
  #convertOldest(): void {
    let left = WRITTEN_AT_ONCE
    for (const [key, pop] of this.#pops) {
      if (left-- === 0) return
      const hasTopic = this.#context.store.state.topics.has(pop.name.topic)
      const pending = [...pop.checkpoints.values()].filter((one) => !this.#hasLeftTimer(one))
      if (hasTopic) for (const checkpoint of pending) this.#convert(pop, checkpoint)
      this.#pops.delete(key)
    }
  }

  /** A checkpoint that has left the timer topic is finished, or was found in its revive queue. */
  #hasLeftTimer({ timer }: ApacheCheckpoint): boolean {
    if (timer === undefined) return false
    for (const { physicalOffset } of messagesWithKey(this.#context, timer.topic, timer.key)) {
      if (physicalOffset > timer.physicalOffset) return true
    }
    return false
  }

  #convert({ name, acknowledged }: ApachePop, found: ApacheCheckpoint): void {
    const { offsets, invisibleMs, isSuspended } = found
    const { clock } = this.#context
    const { topic, group, queueId, startOffset, popTimeMs } = name
    const open = offsets.filter((offset) => !acknowledged.has(offset))
    if (open.length === 0) return
    this.openCount += open.length
    // A receipt finds the checkpoint by its first offset, so that stays even if it is done.
    const all = open[0] === startOffset ? open : [startOffset, ...open]
    const poppedAtMs = clock.monotonicMs() - Math.max(0, clock.wallMs() - popTimeMs)
    for (let at = 0; at < all.length; at += MAX_MESSAGES_PER_POP) {
      const some = all.slice(at, at + MAX_MESSAGES_PER_POP)
      const messages = { topic, group, queueId, offsets: some, popTimeMs, invisibleMs }
      const checkpoint = new Checkpoint(messages, poppedAtMs)
      checkpoint.isSuspended = isSuspended
      if (at === 0 && all !== open) checkpoint.markDone(1)
      this.#unwritten.push(checkpoint)
    }
  }

  #obtain(name: PopName): ApachePop {
    const key = keyOf(name)
    const pop = this.#pops.get(key) ?? { name, checkpoints: new Map(), acknowledged: new Set() }
    this.#pops.set(key, pop)
    return pop
  }

  #dropIfDone({ name, checkpoints, acknowledged }: ApachePop): void {
    const all = [...checkpoints.values()]
    const isDone = all.every(({ offsets }) => offsets.every((offset) => acknowledged.has(offset)))
    if (all.length > 0 && isDone) this.#pops.delete(keyOf(name))
  }
}

type Json = Readonly<Record<string, unknown>>

/** Undefined for anything else, because clients may write to these topics. */
function readRecord({ body }: StoredMessage): { name: PopName; json: Json } | undefined {
  let json: unknown
  try {
    json = JSON.parse(body.toString('utf8'))
  } catch {
    return undefined
  }
  if (!isObject(json)) return undefined
  const { t: topic, c: group, q: queueId, so: startOffset, pt: popTimeMs } = json
  if (typeof topic !== 'string' || typeof group !== 'string') return undefined
  if (!isCount(queueId) || !isCount(startOffset) || !isCount(popTimeMs)) return undefined
  return { name: { topic, group, queueId, startOffset, popTimeMs }, json }
}

/** Ascending. A checkpoint without distances has consecutive messages. */
function openOffsetsOf({ startOffset }: PopName, { d, n, bm }: Json): number[] {
  const count = isCount(n, MAX_APACHE_MESSAGES) ? n : 0
  const given: unknown[] = Array.isArray(d) ? d.slice(0, MAX_APACHE_MESSAGES) : []
  const distances = given.length > 0 ? given : Array.from({ length: count }, (_, index) => index)
  const open = distances
    .filter((_, index) => index >= MAX_MESSAGES_PER_POP || ((Number(bm) >>> index) & 1) === 0)
    .filter((distance) => isCount(distance))
  return [...new Set(open)].sort((left, right) => left - right).map((one) => startOffset + one)
}

function keyOf({ topic, group, queueId, startOffset, popTimeMs }: PopName): string {
  return `${popTimeMs} ${startOffset} ${queueId} ${group} ${topic}`
}
