/**
 * Batches and retries the sends to one topic. Invariants:
 * - A key has one request in flight, which keeps its order through retries. A batch may have any
 *   key, so a queue has only one, and no single message with a key beside it.
 * - A batch that may be stored is repeated unchanged, to the same queue, so that a topic with
 *   `store.once` recognizes it. Any other returns to the waiting messages.
 * - A caller may repeat its own id in any batch, so such a message joins one only if the broker
 *   deduplicates each of its messages.
 * - When the queues change, no key moves until the batches in flight have ended.
 */
import { performance } from 'node:perf_hooks'
import { clearInterval, setImmediate, setInterval } from 'node:timers'
import {
  consistentHash,
  DEDUPLICATE_EACH_FIELD,
  encodeBatch,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { MessagingError, type Receipt, type SendOptions } from './api.ts'
import type { Request } from './connection.ts'
import { asError, isTransient, rejection } from './errors.ts'
import type { Encoded } from './message.ts'
import type { Route } from './route.ts'
import type { SendBuffer } from './send-buffer.ts'
import { soon } from './soon.ts'

/** Only a half message gets `offsetId`. */
export type Stored = Receipt & { readonly offsetId?: string | undefined }

export interface Origin {
  /** Of a half message. */
  readonly producerGroup?: string | undefined
  /** The caller has more than one timeout's worth, so waiting for a queue that moves is free. */
  readonly isOfMany?: boolean
}

interface Entry {
  readonly message: Encoded
  readonly orderKey: string | undefined
  /** Chooses the queue. A repeated id must reach the broker group that knows it. */
  readonly hashKey: string | undefined
  readonly queue: SendOptions['queue']
  readonly signal: AbortSignal | undefined
  readonly isDelayed: boolean
  readonly hasOwnId: boolean
  readonly producerGroup: string | undefined
  readonly isOfMany: boolean
  readonly resolve: (stored: Stored) => void
  readonly reject: (error: MessagingError) => void
  deadlineMs: number
  /** Its neighbours among the pending sends of its key. */
  earlier: Entry | undefined
  later: Entry | undefined
  isAlone: boolean
  isDone: boolean
  mayBeStored: boolean
  attempts: number
}

interface Queue {
  readonly brokerName: string
  readonly queueId: number
  /** The messages that only this queue can take. */
  waiting: Entry[]
  batches: number
  singles: number
  /** The order keys of the singles in flight. */
  readonly keys: Set<string>
  confirmedMs: number
  /** As of the connection of its last request. */
  deduplicatesEach: boolean
}

const BATCH_BYTES = 256 * 1024
/** Messages in flight per queue that must go alone. */
const MAX_SINGLES = 32
const SWEEP_MS = 100
/** An estimate of a pending message's objects. It also keeps a batch below the brokers' count. */
const ENTRY_BYTES = 512
/** Apache's broker has stored the message, but not as safely as configured. */
const NOT_DURABLE: readonly (number | undefined)[] = [
  ResponseCode.FLUSH_DISK_TIMEOUT,
  ResponseCode.FLUSH_SLAVE_TIMEOUT,
  ResponseCode.SLAVE_NOT_AVAILABLE,
]

export class Producer {
  readonly #route: Route
  readonly #buffer: SendBuffer
  readonly #timeoutMs: number
  readonly #flights = new Set<Entry[]>()
  readonly #signals = new Map<AbortSignal, { entries: Set<Entry>; onAbort: () => void }>()
  /** By broker group, or under '' for the route itself. */
  readonly #outages = new Map<string, { failures: number; pause?: Promise<void> | undefined }>()
  readonly #failedKeys = new Map<string | undefined, MessagingError>()
  readonly #lastOfKeys = new Map<string, Entry>()
  #queues: Queue[] = []
  #groups: Route['groups'] | undefined
  #layout = ''
  /** Whether `#queues` are all of the topic's queues, so that keys can be hashed. */
  #isPlacing = false
  /** Messages that any queue can take, and those that wait until their queue is known. */
  #free: Entry[] = []
  #unplaced: Entry[] = []
  #turn = 0
  #isScheduled = false
  #sweeper: NodeJS.Timeout | undefined
  #lastError: MessagingError | undefined

  constructor(route: Route, buffer: SendBuffer) {
    this.#route = route
    this.#buffer = buffer
    this.#timeoutMs = route.servers.timeoutMs
  }

  /** Throws if the message is not accepted. */
  send(message: Encoded, options: SendOptions, origin: Origin): Promise<Stored> {
    const { producerGroup, isOfMany = false } = origin
    const { orderKey, id, queue, signal, delayMs, deliverAt, priority } = options
    const failure = this.#failedKeys.get(orderKey)
    if (failure !== undefined) throw afterFailure(failure, false)
    if (signal?.aborted) throw aborted(signal)
    this.#buffer.reserve(sizeOf(message))
    return new Promise((resolve, reject) => {
      const isDelayed = !!delayMs || deliverAt !== undefined
      // Brokers ignore the delay, priority and transaction of a message in a batch.
      const isAlone = isDelayed || (priority ?? producerGroup) !== undefined
      const deadlineMs = performance.now() + this.#timeoutMs
      // biome-ignore format: one line for what the caller gives, and one for the state
      const entry: Entry = {
        message, orderKey, hashKey: orderKey ?? id, queue, signal, isDelayed, producerGroup,
        isOfMany, resolve, reject, deadlineMs, isAlone, isDone: false, mayBeStored: false,
        attempts: 0, earlier: undefined, later: undefined, hasOwnId: id !== undefined,
      }
      if (orderKey !== undefined) {
        entry.earlier = this.#lastOfKeys.get(orderKey)
        if (entry.earlier !== undefined) entry.earlier.later = entry
        this.#lastOfKeys.set(orderKey, entry)
      }
      if (signal !== undefined) this.#watch(signal, entry)
      this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS)
      this.#place(entry)
      this.#schedule()
    })
  }

  /** Fails the key's next sends too, until their caller has had a chance to see the error. */
  noteFailure(orderKey: string | undefined, error: MessagingError): void {
    if (orderKey === undefined || this.#failedKeys.has(orderKey)) return
    if (this.#failedKeys.size === 0) soon(() => this.#failedKeys.clear())
    this.#failedKeys.set(orderKey, error)
  }

  /** Call it when no send is pending. */
  close(): void {
    clearInterval(this.#sweeper)
    this.#sweeper = undefined
    this.#dropDone()
  }

  #place(entry: Entry): void {
    const { hashKey, queue: named } = entry
    if (!isBound(entry)) this.#free.push(entry)
    else if (!this.#isPlacing) this.#unplaced.push(entry)
    else {
      const queue = named
        ? this.#queues.find(
            (one) => one.brokerName === named.brokerName && one.queueId === named.queueId,
          )
        : this.#queues[consistentHash(hashKey as string, this.#queues.length)]
      if (queue !== undefined) queue.waiting.push(entry)
      else
        this.#fail([entry], new MessagingError('NOT_FOUND', 'the topic has no such writable queue'))
    }
  }

  /** The sends of one turn of the event loop share a batch. */
  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#pump()
    })
  }

  #pump(): void {
    this.#followRoute()
    // Singles spread over the queues in rounds.
    for (let left = Number.POSITIVE_INFINITY; this.#free.length < left;) {
      left = this.#free.length
      this.#startRound()
      if (!this.#free[0]?.isAlone) return
    }
  }

  #startRound(): void {
    const { groups } = this.#route
    const [queues, first] = [this.#queues, this.#turn]
    let isStuck = this.#unplaced.length > 0
    let hasLeader = false
    for (let step = 0; step < queues.length; step++) {
      const at = (first + step) % queues.length
      const queue = queues[at] as Queue
      const { leader, writeQueues = 0 } = groups.get(queue.brokerName) ?? {}
      const isUsable = leader !== undefined && queue.queueId < writeQueues
      hasLeader ||= isUsable
      if (!isUsable) isStuck ||= queue.waiting.length > 0
      else if (this.#outages.get(queue.brokerName)?.pause === undefined) {
        while (this.#isPlacing && this.#start(queue, queue.waiting));
        if (this.#start(queue, this.#free)) this.#turn = at + 1
      }
    }
    if (isStuck || (!hasLeader && this.#free.length > 0)) this.#findRoute()
    else this.#outages.delete('')
  }

  #followRoute(): void {
    const { groups } = this.#route
    if (groups === this.#groups) return
    const writable = [...groups].filter(([, { writeQueues }]) => writeQueues !== 0)
    const layout = writable.map(([name, { writeQueues }]) => `${name} ${writeQueues}`).join()
    if (layout !== this.#layout) {
      this.#isPlacing = false
      for (const flight of this.#flights) if (isBound(flight[0] as Entry)) return
      const waiting = this.#queues.flatMap((queue) => queue.waiting).concat(this.#unplaced)
      this.#unplaced = []
      this.#layout = layout
      this.#queues = writable.flatMap(([brokerName, { writeQueues = 0 }]) =>
        Array.from({ length: writeQueues }, (_, queueId) => {
          const counts = { batches: 0, singles: 0, confirmedMs: 0, deduplicatesEach: false }
          return { brokerName, queueId, waiting: [], keys: new Set<string>(), ...counts }
        }),
      )
      this.#turn = Math.floor(Math.random() * this.#queues.length)
      this.#unplaced = waiting
    }
    this.#groups = groups
    this.#isPlacing = layout !== '' && writable.every(([, one]) => one.writeQueues !== undefined)
    for (const entry of this.#unplaced.splice(0)) if (!entry.isDone) this.#place(entry)
  }

  async #findRoute(): Promise<void> {
    if (this.#outages.get('')?.pause !== undefined) return
    await this.#recover('')
    const { groups, failure, topic } = this.#route
    const all = [...groups]
    const down = all.filter(([, one]) => one.leader === undefined).map(([name]) => name)
    const isReadOnly =
      all.length > 0 && down.length === 0 && all.every(([, one]) => !one.writeQueues)
    const error = isReadOnly
      ? new MessagingError('NO_PERMISSION', `the topic ${topic} has no writable queue`)
      : all.length === 0 && failure
    if (error && !isTransient(error)) this.#fail(this.#waiting(), error)
    else if (failure !== undefined) this.#lastError = failure
    else if (down.length > 0) {
      this.#lastError = new MessagingError('UNAVAILABLE', `${down.join(', ')} has no leader`)
    }
  }

  /** All batches for a broker group share one pause. */
  #recover(name: string, error?: MessagingError): Promise<void> {
    const outage = this.#outages.get(name) ?? { failures: name === '' ? -1 : 0 }
    this.#outages.set(name, outage)
    const wait = (failures: number): Promise<void> =>
      failures === 0 ? this.#route.refresh() : this.#route.recover(failures, error)
    outage.pause ??= wait(++outage.failures).then(() => {
      outage.pause = undefined
      this.#schedule()
    })
    return outage.pause
  }

  /** Starts a request with the first messages of `list`, if the queue can take one. */
  #start(queue: Queue, list: Entry[]): boolean {
    while (list[0]?.isDone) list.shift()
    const [first] = list
    if (first === undefined) return false
    const isSingle = goesAlone(first, queue)
    const [kind, key] = isSingle ? (['singles', first.orderKey] as const) : (['batches'] as const)
    if (!hasRoomFor(queue, isSingle, key)) return false
    if (key !== undefined) queue.keys.add(key)
    let count = 1
    for (let sizeBytes = sizeOf(first.message); !isSingle && count < list.length; count++) {
      const entry = list[count] as Entry
      sizeBytes += sizeOf(entry.message)
      const isAlike = !goesAlone(entry, queue) && entry.message.sysFlag === first.message.sysFlag
      if (!isAlike || sizeBytes > BATCH_BYTES) break
    }
    const flight = list.splice(0, count)
    queue[kind] += 1
    this.#flights.add(flight)
    this.#fly(queue, flight).then(() => {
      queue[kind] -= 1
      if (key !== undefined) queue.keys.delete(key)
      this.#flights.delete(flight)
      if (this.#free.length + this.#unplaced.length + queue.waiting.length > 0) this.#schedule()
      else if (!this.#isPlacing) this.#schedule()
    })
    return true
  }

  async #fly(queue: Queue, flight: Entry[]): Promise<void> {
    const { brokerName } = queue
    let [batch, isInDoubt] = [flight, false]
    let request: Request | undefined
    do {
      let isWritten = false
      try {
        const connection = await this.#route.leaderOf(brokerName)
        if (!isInDoubt) batch = flight.filter(isPending)
        if (!batch.some(isPending)) return
        queue.deduplicatesEach = connection.deduplicatesEach
        if (!isInDoubt && batch.length > 1 && batch.some((one) => goesAlone(one, queue))) break
        request ??= requestFor(this.#route.topic, queue, batch)
        for (const entry of batch) entry.mayBeStored = true
        isWritten = true
        const response = await connection.request(request, this.#timeoutMs)
        if (response.code !== ResponseCode.SUCCESS) throw rejection(brokerName, response)
        this.#succeed(brokerName, batch, response)
        queue.confirmedMs = performance.now()
        return
      } catch (thrown) {
        const error = asError(thrown)
        isInDoubt ||= isWritten && (error.responseCode === undefined || error.mayStillCommit)
        // One message rejects its whole batch, and has done so at every earlier attempt.
        const mustSplit = error.responseCode === ResponseCode.MESSAGE_ILLEGAL && batch.length > 1
        isInDoubt &&= !mustSplit
        for (const entry of batch) entry.mayBeStored = isInDoubt
        if (mustSplit) for (const entry of batch) entry.isAlone = true
        else await this.#onFailure(queue, batch, error)
        if (isInDoubt && batch.some(isPending)) await this.#recover(brokerName, error)
      }
    } while (isInDoubt && batch.some(isPending))
    const list = isBound(flight[0] as Entry) ? queue.waiting : this.#free
    for (const entry of flight.filter(isPending).reverse()) list.unshift(entry)
  }

  async #onFailure(queue: Queue, batch: Entry[], error: MessagingError): Promise<void> {
    const { brokerName, queueId } = queue
    const { code, responseCode } = error
    this.#lastError = error
    let mayRetry = isTransient(error) && !NOT_DURABLE.includes(responseCode)
    if (mayRetry) this.#recover(brokerName, error)
    else if (code === 'NO_PERMISSION' || code === 'NOT_FOUND' || code === 'BAD_REQUEST') {
      // The queue may have been drained or removed since the last query.
      await this.#route.refresh()
      mayRetry = queueId >= (this.#route.groups.get(brokerName)?.writeQueues ?? 0)
    }
    const { attempts = Number.POSITIVE_INFINITY } = this.#route.servers.options
    this.#fail(
      batch.filter((entry) => ++entry.attempts >= attempts || !mayRetry),
      error,
    )
  }

  #succeed(brokerName: string, batch: readonly Entry[], { ext }: RemotingCommand): void {
    const [firstQueueId, firstOffset] = [Number(ext.queueId), Number(ext.queueOffset)]
    if (!Number.isSafeInteger(firstQueueId) || !Number.isSafeInteger(firstOffset)) {
      throw new Error('it lacks the queue or the offset')
    }
    this.#outages.delete(brokerName)
    this.#lastError = undefined
    // Only a batch with duplicates is not contiguous.
    const places = ext.queueOffsets?.split(',', batch.length)
    for (let at = 0; at < batch.length; at++) {
      const entry = batch[at] as Entry
      if (!this.#finish(entry)) continue
      const place = places?.[at]?.split(':').map(Number)
      const queueId = place?.[0] ?? firstQueueId
      const queueOffset = entry.isDelayed ? undefined : (place?.[1] ?? firstOffset + at)
      const receipt = { id: entry.message.id, brokerName, queueId, queueOffset }
      entry.resolve(
        entry.producerGroup === undefined ? receipt : { ...receipt, offsetId: ext.msgId },
      )
    }
  }

  /** Also fails the later sends of their keys, which must not overtake them. */
  #fail(entries: Iterable<Entry>, error: MessagingError): void {
    const successors: Entry[] = []
    const { code, message, cause, responseCode } = error
    const [unsent, inDoubt] = [false, true].map((mayStillCommit) => {
      return new MessagingError(code, message, { cause, responseCode, mayStillCommit })
    }) as [MessagingError, MessagingError]
    for (const entry of entries) {
      const { orderKey, later } = entry
      if (!this.#finish(entry)) continue
      this.noteFailure(orderKey, error)
      entry.reject(entry.mayBeStored ? inDoubt : unsent)
      if (later !== undefined) successors.push(later)
    }
    for (const entry of successors) {
      const { later } = entry
      if (!this.#finish(entry)) continue
      entry.reject(afterFailure(error, entry.mayBeStored))
      if (later !== undefined) successors.push(later)
    }
  }

  #finish(entry: Entry): boolean {
    if (entry.isDone) return false
    entry.isDone = true
    this.#buffer.release(sizeOf(entry.message))
    if (entry.orderKey !== undefined) this.#unlink(entry, entry.orderKey)
    const watch = entry.signal && this.#signals.get(entry.signal)
    if (watch?.entries.delete(entry) && watch.entries.size === 0) {
      entry.signal?.removeEventListener('abort', watch.onAbort)
      this.#signals.delete(entry.signal as AbortSignal)
    }
    return true
  }

  #unlink(entry: Entry, orderKey: string): void {
    const { earlier, later } = entry
    entry.earlier = entry.later = undefined
    if (earlier !== undefined) earlier.later = later
    if (later !== undefined) later.earlier = earlier
    else if (earlier !== undefined) this.#lastOfKeys.set(orderKey, earlier)
    else this.#lastOfKeys.delete(orderKey)
  }

  /** One listener per signal, because thousands of sends may share it. */
  #watch(signal: AbortSignal, entry: Entry): void {
    if (this.#signals.get(signal)?.entries.add(entry)) return
    const entries = new Set([entry])
    const onAbort = (): void => this.#fail(entries, aborted(signal))
    this.#signals.set(signal, { entries, onAbort })
    signal.addEventListener('abort', onAbort)
  }

  #waiting(): Entry[] {
    return this.#queues.flatMap(({ waiting }) => waiting).concat(this.#free, this.#unplaced)
  }

  #all(): Entry[] {
    return [...this.#flights].flat().concat(this.#waiting())
  }

  /** Fails the sends whose time is over, and drops the failed ones that still wait. */
  #sweep(): void {
    const nowMs = performance.now()
    let lastMs = 0
    for (const { waiting, confirmedMs } of this.#queues) {
      this.#restartTimeouts(waiting, confirmedMs)
      lastMs = Math.max(lastMs, confirmedMs)
    }
    this.#restartTimeouts(this.#free, lastMs)
    const all = this.#all()
    if (all.length === 0) this.close()
    const late = all.filter((entry) => !entry.isDone && entry.deadlineMs <= nowMs)
    if (late.length > 0) {
      const cause = this.#lastError
      const text = `the send to ${this.#route.topic} was not confirmed in ${this.#timeoutMs} ms`
      this.#fail(
        late,
        new MessagingError('TIMEOUT', cause ? `${text}: ${cause.message}` : text, { cause }),
      )
    }
    this.#dropDone()
  }

  #restartTimeouts(waiting: readonly Entry[], confirmedMs: number): void {
    for (const entry of waiting) {
      if (!entry.isOfMany || entry.attempts > 0) continue
      entry.deadlineMs = Math.max(entry.deadlineMs, confirmedMs + this.#timeoutMs)
    }
  }

  #dropDone(): void {
    this.#free = this.#free.filter(isPending)
    this.#unplaced = this.#unplaced.filter(isPending)
    for (const queue of this.#queues) queue.waiting = queue.waiting.filter(isPending)
  }
}

function goesAlone({ isAlone, hasOwnId }: Entry, { deduplicatesEach }: Queue): boolean {
  return isAlone || (hasOwnId && !deduplicatesEach)
}

function hasRoomFor({ batches, singles, keys }: Queue, isSingle: boolean, key?: string): boolean {
  if (!isSingle) return batches === 0 && keys.size === 0
  return singles < MAX_SINGLES && (key === undefined || (batches === 0 && !keys.has(key)))
}

function requestFor(topic: string, { brokerName, queueId }: Queue, batch: Entry[]): Request {
  const { message, producerGroup = 'ringledger-messaging' } = batch[0] as Entry
  const isBatch = batch.length > 1
  const properties = isBatch ? undefined : message.properties.toString()
  // biome-ignore format: the fields of a send have one letter each
  const ext = {
    a: producerGroup, b: topic, c: topic, d: 1, e: queueId, f: message.sysFlag, g: Date.now(), h: 0,
    i: properties, j: 0, m: isBatch, n: brokerName,
  }
  if (!isBatch) return { code: RequestCode.SEND_MESSAGE_V2, ext, body: message.body }
  const body = encodeBatch(batch.map((entry) => entry.message))
  const each = batch.some(({ hasOwnId }) => hasOwnId) && { [DEDUPLICATE_EACH_FIELD]: true }
  return { code: RequestCode.SEND_BATCH_MESSAGE, ext: { ...ext, ...each }, body }
}

function sizeOf({ body, properties }: Encoded): number {
  return ENTRY_BYTES + body.length + properties.length
}

function isPending({ isDone }: Entry): boolean {
  return !isDone
}

function isBound({ hashKey, queue }: Entry): boolean {
  return (hashKey ?? queue) !== undefined
}

function afterFailure(cause: MessagingError, mayStillCommit: boolean): MessagingError {
  const text = `an earlier send with this orderKey has failed: ${cause.message}`
  return new MessagingError('PREDECESSOR_FAILED', text, { cause, mayStillCommit })
}

function aborted({ reason }: AbortSignal): MessagingError {
  return new MessagingError('ABORTED', 'the send was aborted', { cause: reason })
}
