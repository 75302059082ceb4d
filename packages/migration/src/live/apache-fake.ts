/**
 * An Apache broker as a live migration sees it, without sockets or time: its settings, tables and
 * commit log. It behaves like 4.9.4 or 5.5.0 where the migration depends on that.
 */
import type { RequestInit } from '@ringledger/network'
import {
  defaultSubscriptionGroupConfig,
  defaultTopicConfig,
  encodeHost,
  encodeMessage,
  jsonBody,
  messageParts,
  messageSize,
  offsetMessageIdOfHost,
  PLAIN_LOG_BLANK_BYTES,
  RequestCode,
  ResponseCode,
  type TopicConfig,
  writePlainLogBlank,
} from '@ringledger/protocol'

export interface FakeResponse {
  readonly code: number
  readonly remark?: string
  readonly ext?: Record<string, string>
  readonly body: Buffer
}

interface FakeQueue {
  nextOffset: number
  lastPosition: number
}

const NO_BODY = Buffer.alloc(0)
const QUEUES = 4
const FIVE_ONLY = {
  timerWheelEnable: 'true',
  timerEnableRetryUntilSuccess: 'false',
  transactionOpBatchInterval: '3000',
  reviveScanTime: '10000',
}

export class ApacheFake {
  readonly settings: Record<string, string>
  readonly topics: Map<string, TopicConfig> = new Map()
  /** By `topic@group`, then by queue id. */
  readonly offsets: Record<string, Record<number, number>> = {}
  minPosition = 0
  maxPosition = 0
  /** Where it began to run in controller mode. */
  firstEpochPosition = 0
  /** Called when it would register with the name servers. */
  onRegister: () => void = () => {}
  onAppend: () => void = () => {}
  readonly #isFive: boolean
  readonly #fileBytes: number
  readonly #files = new Map<number, Buffer>()
  readonly #queues = new Map<string, FakeQueue>()
  #boots = 1

  /** `settings` has at least brokerName, brokerIP1, listenPort and mappedFileSizeCommitLog. */
  constructor(isFive: boolean, settings: Readonly<Record<string, string>>) {
    this.#isFive = isFive
    this.#fileBytes = Number(settings.mappedFileSizeCommitLog)
    this.settings = {
      ...{ brokerId: '0', brokerRole: 'ASYNC_MASTER', brokerPermission: '6' },
      startAcceptSendRequestTimeStamp: '0',
      ...(isFive && FIVE_ONLY),
      ...settings,
    }
    for (const topic of ['TBW102', 'SELF_TEST_TOPIC']) this.createTopic(topic)
  }

  get address(): string {
    return `${this.settings.brokerIP1}:${this.settings.listenPort}`
  }

  get acceptsSends(): boolean {
    const { brokerRole, startAcceptSendRequestTimeStamp } = this.settings
    return brokerRole !== 'SLAVE' && startAcceptSendRequestTimeStamp === '0'
  }

  createTopic(topic: string): void {
    const queues = { readQueueNums: QUEUES, writeQueueNums: QUEUES }
    this.topics.set(topic, { ...defaultTopicConfig(topic), ...queues })
  }

  /** A new process on the same store, with the settings that the last one wrote. */
  restart(): void {
    this.#boots += 1
    if (this.settings.brokerRole !== 'SLAVE') this.settings.brokerId = '0'
  }

  /** Retention. */
  deleteOldestFile(): void {
    this.#files.delete(this.minPosition)
    this.minPosition += this.#fileBytes
  }

  /** Returns the physical offset and the queue offset. */
  append(topic: string, queueId: number, body: Buffer, bornHost: Buffer): [number, number] {
    const key = `${topic}/${queueId}`
    const queueOffset = this.#queues.get(key)?.nextOffset ?? 0
    const times = { bornTimestampMs: Date.now(), storeTimestampMs: Date.now() }
    const init = { topic, queueId, body, bornHost, storeHost: this.#host, queueOffset, ...times }
    const sizeBytes = messageSize(messageParts(init))
    const leftBytes = this.#fileBytes - (this.maxPosition % this.#fileBytes)
    if (sizeBytes + PLAIN_LOG_BLANK_BYTES > leftBytes) {
      writePlainLogBlank(this.#lastFile(), this.#fileBytes - leftBytes, leftBytes)
      this.maxPosition += leftBytes
    }
    const physicalOffset = this.maxPosition
    const parts = messageParts({ ...init, physicalOffset })
    encodeMessage(this.#lastFile(), physicalOffset % this.#fileBytes, parts)
    this.maxPosition += sizeBytes
    this.#queues.set(key, { nextOffset: queueOffset + 1, lastPosition: physicalOffset })
    this.onAppend()
    return [physicalOffset, queueOffset]
  }

  /** What its HA port would send next: never across files, and empty if there is nothing. */
  read(position: number, maxBytes: number): Buffer {
    const at = position % this.#fileBytes
    const file = this.#files.get(position - at) ?? NO_BODY
    return file.subarray(at, at + Math.max(0, Math.min(maxBytes, this.maxPosition - position)))
  }

  handle(request: RequestInit, bornHost: Buffer = this.#host): FakeResponse {
    const body = Buffer.from(request.body ?? NO_BODY)
    const ext = request.ext ?? {}
    switch (request.code) {
      case RequestCode.SEND_MESSAGE_V2:
        return this.#send(String(ext.b), Number(ext.e), body, bornHost)
      case RequestCode.UPDATE_BROKER_CONFIG:
        return this.#update(body.toString())
      case RequestCode.GET_BROKER_CONFIG: {
        const lines = Object.entries(this.settings).map(([key, value]) => `${key}=${value}\n`)
        return { code: 0, body: Buffer.from(lines.join('')) }
      }
      case RequestCode.GET_TOPIC_STATS_INFO:
        return this.#topicStats(String(ext.topic))
      case RequestCode.GET_MAX_OFFSET: {
        const offset = String(this.#queues.get(`${ext.topic}/${ext.queueId}`)?.nextOffset ?? 0)
        return { code: 0, ext: { offset }, body: NO_BODY }
      }
      case RequestCode.GET_TIMER_CHECK_POINT:
        return { code: 0, body: Buffer.alloc(56) }
      default: {
        const table = this.#tableOf(request.code)
        if (table !== undefined) return { code: 0, body: jsonBody(table) }
        return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, body: NO_BODY }
      }
    }
  }

  get #host(): Buffer {
    return encodeHost(this.settings.brokerIP1 ?? '', Number(this.settings.listenPort))
  }

  #lastFile(): Buffer {
    const position = this.maxPosition - (this.maxPosition % this.#fileBytes)
    return this.#files.getOrInsertComputed(position, () => Buffer.alloc(this.#fileBytes))
  }

  #send(topic: string, queueId: number, body: Buffer, bornHost: Buffer): FakeResponse {
    if (!this.acceptsSends) return { code: ResponseCode.SERVICE_NOT_AVAILABLE, body: NO_BODY }
    const [physicalOffset, queueOffset] = this.append(topic, queueId, body, bornHost)
    const msgId = offsetMessageIdOfHost(this.#host, physicalOffset)
    const ext = { msgId, queueId: String(queueId), queueOffset: String(queueOffset) }
    return { code: 0, ext, body: NO_BODY }
  }

  #update(text: string): FakeResponse {
    const changes = Object.fromEntries(text.split('\n').map((line) => line.split('=')))
    for (const key of Object.keys(this.settings))
      this.settings[key] = changes[key] ?? this.settings[key]
    if ('brokerPermission' in changes) this.onRegister()
    return { code: 0, body: NO_BODY }
  }

  /** With objects as keys, as fastjson writes them. */
  #topicStats(topic: string): FakeResponse {
    const rows = Array.from({ length: QUEUES }, (_, queueId) => {
      const { nextOffset = 0, lastPosition = 0 } = this.#queues.get(`${topic}/${queueId}`) ?? {}
      const lastUpdateTimestamp = lastPosition < this.minPosition ? -1 : Math.sign(nextOffset)
      const offsets = { minOffset: 0, maxOffset: nextOffset, lastUpdateTimestamp }
      return `${JSON.stringify({ topic, queueId })}:${JSON.stringify(offsets)}`
    })
    return { code: 0, body: Buffer.from(`{"offsetTable":{${rows.join(',')}}}`) }
  }

  #tableOf(code: number): object | undefined {
    const dataVersion = { counter: 1, timestamp: 1 }
    switch (code) {
      case RequestCode.GET_BROKER_RUNTIME_INFO: {
        const brokerVersionDesc = this.#isFive ? 'V5_5_0' : 'V4_9_4'
        const range = { commitLogMinOffset: this.minPosition, commitLogMaxOffset: this.maxPosition }
        return {
          table: {
            ...range,
            bootTimestamp: this.#boots,
            brokerVersionDesc,
            dispatchBehindBytes: 0,
          },
        }
      }
      case RequestCode.GET_BROKER_EPOCH_CACHE:
        return { epochList: [{ epoch: 1, startOffset: this.firstEpochPosition }] }
      case RequestCode.GET_ALL_TOPIC_CONFIG:
        return { dataVersion, topicConfigTable: Object.fromEntries(this.topics) }
      case RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG: {
        const names = Object.keys(this.offsets).map((key) => key.split('@')[1] ?? '')
        const groups = names.map((name) => [name, defaultSubscriptionGroupConfig(name)])
        return { dataVersion, subscriptionGroupTable: Object.fromEntries(groups) }
      }
      case RequestCode.GET_ALL_CONSUMER_OFFSET:
        return { offsetTable: this.offsets }
      case RequestCode.GET_ALL_DELAY_OFFSET:
        return { offsetTable: {} }
      case RequestCode.GET_ALL_MESSAGE_REQUEST_MODE:
        return this.#isFive ? { messageRequestModeMap: {} } : undefined
      default:
        return undefined
    }
  }
}
