/**
 * Persists lite topic subscriptions. Clients repeat them only every 30 s, so a new leader restores
 * them from the log and resumes delivery immediately. The records are ordinary messages, which
 * replicas of every version store and replicate. Invariant: all subscriptions of a client are in
 * recent records, so the replay is short and retention deletes none that is needed.
 */

import type { ErrorCode } from '@ringledger/base'
import { asJsonObject, decodeMessage, PropertyName } from '@ringledger/protocol'
import { Join } from '../../common/context/join.ts'
import { boundTopicOf, isLiteName, liteQueueOf, namesIn } from '../../common/topics/lite-names.ts'
import type { ConsumingContext } from '../context.ts'
import { encodeReviveRecord, ReviveQueue } from '../groups/revive-queue.ts'
import type { LiteClient } from './lite-clients.ts'

/** Queue 0 has the checkpoints. */
const QUEUE_ID = 1
const TAG = 'lite'
const NAMES_PER_RECORD = 1_000
/** Bounds the time for which the replay delays other requests. */
const READ_PER_DUTY = 16
const RESTORED_PER_DUTY = 1_000
/** All subscriptions of a client are written again after so many records, or this time. */
const MAX_RECORDS_BEHIND = 20_000
const MAX_AGE_MS = 3_600_000
const SAVE_MS = 30_000
/** A restored client cannot be notified until it sends a request. */
const NO_CONNECTION = -1

/** Without a failure, all records are committed. */
export type OnRecorded = (failure?: ErrorCode) => void

interface SubscriptionRecord {
  readonly client: string
  readonly group: string
  readonly topic: string
  /** `whole` supersedes the client's earlier records. `gone` removes the client. */
  readonly is: 'whole' | 'change' | 'gone'
  readonly added: readonly string[]
  readonly removed: readonly string[]
}

/** A client's subscriptions according to the replayed records. */
interface KnownClient {
  readonly group: string
  readonly parent: string
  readonly names: Set<string>
  readonly recordOffset: number
  readonly recordedAtMs: number
}

export class LiteSubscriptionLog {
  readonly #context: ConsumingContext
  readonly #queue: ReviveQueue
  readonly #known = new Map<string, KnownClient>()
  #released = 0
  #saveAtMs: number

  constructor(context: ConsumingContext) {
    this.#context = context
    this.#queue = new ReviveQueue(context, QUEUE_ID)
    this.#saveAtMs = context.clock.monotonicMs() + SAVE_MS
  }

  /** The subscriptions from earlier leaders have been restored. */
  get isRead(): boolean {
    return this.#queue.isRead && this.#known.size === 0
  }

  get nextMs(): number {
    if (!this.#queue.isRead) return this.#queue.nextReadMs
    return this.isRead ? this.#saveAtMs : 0
  }

  /**
   * Continues the replay or the restore; afterwards saves the offset of the oldest needed record.
   */
  duty(nowMs: number): boolean {
    if (!this.#queue.isRead) {
      return this.#queue.readMore(READ_PER_DUTY, (recordOffset, bytes) =>
        this.#readOne(recordOffset, bytes),
      )
    }
    const [next] = this.#known
    if (next !== undefined) {
      if (this.#restore(...next)) this.#known.delete(next[0])
    } else if (nowMs >= this.#saveAtMs) this.#save(nowMs)
    return next !== undefined
  }

  /** Whether all subscriptions of the client should be rewritten. */
  isOld({ recordOffset, recordedAtMs }: LiteClient): boolean {
    const ageMs = this.#context.clock.wallMs() - recordedAtMs
    const behind = this.#queue.end - recordOffset
    return recordOffset < 0 || ageMs > MAX_AGE_MS || behind > MAX_RECORDS_BEHIND
  }

  /** Writes what has changed since the last call. Calls back once. */
  write(client: LiteClient, onDone: OnRecorded): void {
    const isGone = this.#context.liteClients.get(client.id) !== client
    const isWhole = !isGone && this.isOld(client)
    const names = isGone ? [] : [...(isWhole ? client.queues : client.unrecorded)]
    client.unrecorded.clear()
    const isNeeded = isGone ? client.recordOffset >= 0 : isWhole || names.length > 0
    // Without the queue, clients wait at the next leader until they repeat their subscriptions.
    if (!isNeeded || !this.#queue.isThere) {
      onDone()
      return
    }
    const parts = Math.max(1, Math.ceil(names.length / NAMES_PER_RECORD))
    const writes = new Join<ErrorCode>(parts, (failure) => {
      // What is missing in the log is written with the next request of the client.
      if (failure !== undefined) client.recordOffset = -1
      onDone(failure)
    })
    const onPart: OnRecorded = (failure) => writes.done(failure)
    for (let part = 0; part < parts; part++) {
      const some = names.slice(part * NAMES_PER_RECORD, (part + 1) * NAMES_PER_RECORD)
      const isFirst = isWhole && part === 0
      this.#append(client, isGone ? 'gone' : isFirst ? 'whole' : 'change', some, onPart)
    }
  }

  #append(
    client: LiteClient,
    is: SubscriptionRecord['is'],
    queueNames: readonly string[],
    onDone: OnRecorded,
  ): void {
    const added: string[] = []
    const removed: string[] = []
    for (const name of queueNames) {
      const { liteTopic } = namesIn(name) ?? {}
      if (liteTopic !== undefined) (client.queues.has(name) ? added : removed).push(liteTopic)
    }
    const { id, group, parent } = client
    const record: SubscriptionRecord = { client: id, group, topic: parent, is, added, removed }
    const recordedAtMs = this.#context.clock.wallMs()
    const message = encodeReviveRecord(this.#context, QUEUE_ID, TAG, JSON.stringify(record))
    const isAccepted = this.#queue.append(message, (result) => {
      if (result.ok && is === 'whole') {
        client.recordOffset = result.queueOffset
        client.recordedAtMs = recordedAtMs
      }
      onDone(result.ok ? undefined : result.code)
    })
    if (!isAccepted) onDone('BUSY')
  }

  #readOne(recordOffset: number, bytes: Buffer): void {
    const { properties, body, bornTimestampMs } = decodeMessage(bytes, 0)
    const record = properties.get(PropertyName.TAGS) === TAG ? readRecord(body) : undefined
    if (record === undefined) return
    const { client, group, topic, is, added, removed } = record
    if (is === 'gone') {
      this.#known.delete(client)
      return
    }
    let known = this.#known.get(client)
    if (is === 'whole' || known === undefined) {
      known = {
        group,
        parent: topic,
        names: new Set(),
        recordOffset: is === 'whole' ? recordOffset : -1,
        recordedAtMs: bornTimestampMs,
      }
      this.#known.set(client, known)
    }
    for (const name of added) known.names.add(name)
    for (const name of removed) known.names.delete(name)
  }

  /** True: the client has all of its subscriptions. */
  #restore(id: string, { group, parent, names, recordOffset, recordedAtMs }: KnownClient): boolean {
    const { liteClients, lightQueues, subscriptionGroups } = this.#context
    if (!lightQueues.isOn || boundTopicOf(subscriptionGroups.get(group)) !== parent) return true
    const client = liteClients.touch(id, group, parent, NO_CONNECTION)
    let left = RESTORED_PER_DUTY
    for (const name of names) {
      if (left === 0) break
      left -= 1
      names.delete(name)
      const queueName = liteQueueOf(parent, name)
      if (lightQueues.isValid(queueName)) liteClients.subscribe(client, queueName)
    }
    client.unrecorded.clear()
    client.recordOffset = recordOffset
    client.recordedAtMs = recordedAtMs
    return names.size === 0
  }

  #save(nowMs: number): void {
    let next = this.#queue.end
    for (const { recordOffset } of this.#context.liteClients.all()) {
      if (recordOffset >= 0) next = Math.min(next, recordOffset)
    }
    if (next !== this.#released && this.#queue.release(next, nowMs)) this.#released = next
    this.#saveAtMs = nowMs + SAVE_MS
  }
}

/** Undefined for anything else in the topic: clients may write to it. */
function readRecord(body: Buffer): SubscriptionRecord | undefined {
  let json: Partial<SubscriptionRecord>
  try {
    json = asJsonObject(JSON.parse(body.toString('utf8')), 'record')
  } catch {
    return undefined
  }
  const { client, group, topic, is, added, removed } = json
  const areNames = (list: unknown): list is string[] =>
    Array.isArray(list) && list.every((name) => typeof name === 'string' && isLiteName(name))
  if (typeof client !== 'string' || typeof group !== 'string' || typeof topic !== 'string') return
  if (is !== 'whole' && is !== 'change' && is !== 'gone') return
  if (!areNames(added) || !areNames(removed)) return
  return { client, group, topic, is, added, removed }
}
