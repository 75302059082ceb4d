/**
 * What a broker knows of a relayed client only in memory: its heartbeat and its queue locks. The
 * relay repeats them to the next broker. Invariant: a lock is repeated only for the client to which
 * it was last granted.
 */

import type { RequestInit } from '@ringledger/network'
import { LOCK_LIFE_MS } from '@ringledger/network'
import { jsonBody, parseJsonBody, type RemotingCommand, RequestCode } from '@ringledger/protocol'

const MAX_LOCKS = 1_000_000
const MAX_UNREGISTRATIONS = 1_000
/** Beyond this, the next broker learns of a client from its next heartbeat. */
const MAX_HEARTBEAT_BYTES = 32 * 1024 * 1024

type Fields = Readonly<Record<string, unknown>>

export interface Heartbeat {
  readonly clientId: string
  readonly consumerGroups: readonly string[]
  /** The heartbeat, and the unregistrations since. */
  readonly requests: RemotingCommand[]
  sizeBytes: number
}

interface Queue {
  readonly topic: string
  readonly brokerName: string | undefined
  readonly queueId: number
}

interface Lock<Holder> {
  readonly holder: Holder
  readonly consumerGroup: string
  readonly clientId: string
  readonly queue: Queue
  readonly atMs: number
}

export class ClientMemory<Holder> {
  readonly #heartbeats = new Map<Holder, Heartbeat>()
  readonly #locks = new Map<string, Lock<Holder>>()
  #heartbeatBytes = 0

  heartbeatOf(holder: Holder): Heartbeat | undefined {
    return this.#heartbeats.get(holder)
  }

  onRequest(holder: Holder, request: RemotingCommand, sizeBytes: number): void {
    if (request.code === RequestCode.UNREGISTER_CLIENT) this.#keep(holder, request, sizeBytes)
    if (request.code !== RequestCode.HEART_BEAT) return
    const { clientID, consumerDataSet, withoutSub } = fieldsOf(request.body)
    // Such a heartbeat refers to the subscriptions of the last full one.
    if (withoutSub === true || typeof clientID !== 'string') return
    const consumerGroups = listOf(consumerDataSet).flatMap(
      ({ groupName }) => textOf(groupName) ?? [],
    )
    this.#forgetHeartbeat(holder)
    this.#heartbeats.set(holder, { clientId: clientID, consumerGroups, requests: [], sizeBytes: 0 })
    this.#keep(holder, request, sizeBytes)
  }

  /** For a successful request. */
  onResponse(holder: Holder, request: RemotingCommand, response: RemotingCommand): void {
    const isLock = request.code === RequestCode.LOCK_BATCH_MQ
    if (!isLock && request.code !== RequestCode.UNLOCK_BATCH_MQ) return
    const fields = fieldsOf(request.body)
    const consumerGroup = textOf(fields.consumerGroup)
    const clientId = textOf(fields.clientId)
    if (consumerGroup === undefined || clientId === undefined) return
    const atMs = performance.now()
    for (const queue of queuesIn(isLock ? fieldsOf(response.body).lockOKMQSet : fields.mqSet)) {
      const key = `${consumerGroup} ${queue.topic} ${queue.queueId}`
      if (isLock && this.#locks.size < MAX_LOCKS) {
        this.#locks.set(key, { holder, consumerGroup, clientId, queue, atMs })
      } else if (!isLock && this.#locks.get(key)?.clientId === clientId) this.#locks.delete(key)
    }
  }

  /** The requests that give each holder its locks again. */
  lockRequests(): [Holder, RequestInit][] {
    const oldestMs = performance.now() - LOCK_LIFE_MS
    const valid = [...this.#locks.values()].filter(({ atMs }) => atMs > oldestMs)
    const byClient = new Map<string, Lock<Holder>[]>()
    for (const lock of valid) {
      const key = `${lock.consumerGroup} ${lock.clientId}`
      const known = byClient.get(key)
      if (known === undefined) byClient.set(key, [lock])
      else known.push(lock)
    }
    return Array.from(byClient.values(), (locks) => {
      const { holder, consumerGroup, clientId } = locks[0] as Lock<Holder>
      const body = jsonBody({ consumerGroup, clientId, mqSet: locks.map(({ queue }) => queue) })
      return [holder, { code: RequestCode.LOCK_BATCH_MQ, body }]
    })
  }

  forget(holder: Holder): void {
    this.#forgetHeartbeat(holder)
    for (const [key, lock] of this.#locks) if (lock.holder === holder) this.#locks.delete(key)
  }

  /** A heartbeat without all of its unregistrations would bring a consumer back that has left. */
  #keep(holder: Holder, request: RemotingCommand, sizeBytes: number): void {
    const heartbeat = this.#heartbeats.get(holder)
    if (heartbeat === undefined) return
    const isFull = this.#heartbeatBytes + sizeBytes > MAX_HEARTBEAT_BYTES
    if (isFull || heartbeat.requests.length > MAX_UNREGISTRATIONS) {
      this.#forgetHeartbeat(holder)
      return
    }
    // A copy of its own, which keeps no larger buffer alive.
    const body = Buffer.allocUnsafeSlow(request.body.length)
    request.body.copy(body)
    heartbeat.requests.push({ ...request, body })
    heartbeat.sizeBytes += sizeBytes
    this.#heartbeatBytes += sizeBytes
  }

  #forgetHeartbeat(holder: Holder): void {
    this.#heartbeatBytes -= this.#heartbeats.get(holder)?.sizeBytes ?? 0
    this.#heartbeats.delete(holder)
  }
}

/** Empty for a malformed body: the broker rejects that request. */
export function fieldsOf(body: Buffer): Fields {
  try {
    const value = parseJsonBody(body)
    return isFields(value) ? value : {}
  } catch {
    return {}
  }
}

/** As fastjson reads a text. `String` would run the `toString` member that a client has sent. */
export function textOf(value: unknown): string | undefined {
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

/** Only the known members, so that nothing else of a client is encoded again. */
function queuesIn(value: unknown): Queue[] {
  return listOf(value).flatMap((fields) => {
    const topic = textOf(fields.topic)
    const queueId = Number(textOf(fields.queueId ?? 0))
    if (topic === undefined || !Number.isInteger(queueId)) return []
    return { topic, brokerName: textOf(fields.brokerName), queueId }
  })
}

function listOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.filter(isFields) : []
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}
