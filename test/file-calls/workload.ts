/**
 * A load that makes a broker group use every kind of file. Each step waits for its effect, also
 * that of a periodic task, so a slow machine reaches the same code as a fast one.
 */
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RequestInit } from '@ringledger/network'
import { MessageSysFlag, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import {
  ackRequest,
  poppedIn,
  popRequest,
} from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask, runtimeInfo, topicRequest } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { type Requester, withClient } from '../harness/queue-reads.ts'
import { sendRequest } from '../load/load-message.ts'
import { catchesUp, messagesIn, queueEnds, readTopic } from '../load/read-topic.ts'
import { QUEUES } from '../load/record.ts'
import { transferLeadership } from '../upgrade/transfer-leadership.ts'

const MIB = 1024 * 1024
const GROUP = 'G'
/** They lead in this order. The second one is down while the backlog is written. */
export const LEADERS = ['n0', 'n1'] as const
const BACKLOG = { messages: 240, bodyBytes: 16 * 1024 }
const QUEUE_FILE_UNITS = 10
const IN_FLIGHT = 16
const TIMEOUT_MS = 60_000

/** Small files, so that the backlog fills several of each kind and leaves the arena. */
export const SETTINGS: Readonly<Record<string, string>> = {
  logArenaSizeBytes: String(MIB),
  mappedFileSizeCommitLog: String(MIB),
  maxMessageSize: '65536',
  mappedFileSizeConsumeQueue: String(20 * QUEUE_FILE_UNITS),
  maxHashSlotNum: '500',
  maxIndexNum: '200',
  cleanResourceInterval: '200',
  deleteCommitLogFilesInterval: '0',
  deleteConsumeQueueFilesInterval: '0',
}

function properties(all: Readonly<Record<string, string>>): string {
  return Object.entries(all).reduce((text, [name, value]) => `${text}${name}\x01${value}\x02`, '')
}

function until(what: string, holds: () => boolean | Promise<boolean>): Promise<true> {
  return eventually(async () => (await holds()) || undefined, { what })
}

export class Workload {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    const [first, follower] = LEADERS
    await transferLeadership(cluster, first)
    for (const topic of ['Live', 'Backlog', 'Held']) await cluster.createTopic(topic)
    await this.#ask(topicRequest('Brief', QUEUES, '+retention.time=1s'))
    await this.#live()
    await cluster.kill(follower, 'SIGKILL')
    await this.#deleteAndCreate()
    const halves = [await this.#sendHalf('committed'), await this.#sendHalf('rolled-back')]
    await this.#fill('Backlog', BACKLOG.messages, BACKLOG.bodyBytes)
    await cluster.restart(follower)
    await catchesUp(cluster, follower, 'Backlog')
    await this.#deliverHeld(halves)
    await this.#readBacklog()
    await this.#ask({ code: RequestCode.PURGE_TOPIC, ext: { topic: 'Live' } })
    await transferLeadership(cluster, follower)
    await this.#readBacklog()
    await this.#live()
    await this.#status()
    await this.#retention()
    await this.#savedState()
  }

  async #leader(): Promise<string> {
    return this.#cluster.addressOf(await this.#cluster.leader())
  }

  /** Repeats the request: a busy machine can cause a failover. */
  #ask(request: RequestInit): Promise<RemotingCommand> {
    return eventually(async () => ask(await this.#leader(), request), {
      what: `a response to ${request.code}`,
    })
  }

  async #fill(topic: string, count: number, bodyBytes = 100): Promise<void> {
    const body = Buffer.alloc(bodyBytes)
    const missing = new Set(Array(count).keys())
    const sendMissing = async (): Promise<boolean> => {
      const next = missing.values()
      await withClient(await this.#leader(), async (client) => {
        const lane = async (): Promise<void> => {
          for (const at of next) {
            const keys = properties({ KEYS: `key-${at}`, UNIQ_KEY: `${topic}-${at}` })
            const request = sendRequest(topic, at % QUEUES, body, keys)
            if ((await client.request(request, TIMEOUT_MS)).code === 0) missing.delete(at)
          }
        }
        await Promise.all(Array.from({ length: IN_FLIGHT }, lane))
      })
      return missing.size === 0
    }
    await until(`the sends to ${topic}`, sendMissing)
  }

  /** Pops and acknowledges until `count` messages have come. */
  async #pop(topic: string, count: number): Promise<void> {
    let left = count
    const popAll = async (client: Requester): Promise<boolean> => {
      while (left > 0) {
        const request = popRequest({ topic, bornTime: `${Date.now()}` })
        const popped = poppedIn(await client.request(request, TIMEOUT_MS), topic)
        if (popped.length === 0) return false
        const acks = popped.map((one) => client.request(ackRequest(one), TIMEOUT_MS))
        left -= (await Promise.all(acks)).filter(({ code }) => code === 0).length
      }
      return true
    }
    await until(`the pops of ${topic}`, async () => withClient(await this.#leader(), popAll))
  }

  async #query(topic: string, key: string): Promise<void> {
    const times = { beginTimestamp: '0', endTimestamp: String(Number.MAX_SAFE_INTEGER) }
    const ext = { topic, key, maxNum: '32', ...times }
    const { body } = await this.#ask({ code: RequestCode.QUERY_MESSAGE, ext })
    assert.equal(messagesIn(body)[0]?.properties.get('KEYS'), key)
  }

  async #commit(topic: string, offset: number): Promise<void> {
    const ext = { consumerGroup: GROUP, topic, queueId: '0', commitOffset: String(offset) }
    await this.#ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
  }

  async #live(): Promise<void> {
    const [queueOffset = 0] = await queueEnds(await this.#leader(), 'Live')
    await this.#fill('Live', 2 * QUEUES)
    await this.#fill('Brief', QUEUES)
    await this.#ask(sendRequest('CreatedBySend', 0, Buffer.from('first')))
    const place = { group: 'pulls', topic: 'Live', queueId: 0, queueOffset, maxMessages: 32 }
    await this.#ask(pullRequest(place))
    await this.#query('Live', 'key-0')
    // These come again through the retry topic.
    await this.#ask(popRequest({ topic: 'Live', invisibleTime: '1', bornTime: `${Date.now()}` }))
    await this.#pop('Live', 2 * QUEUES)
  }

  #sendHeld(all: Record<string, string>, sysFlag = 0): Promise<RemotingCommand> {
    const request = sendRequest('Held', 0, Buffer.from('held'), properties(all))
    return this.#ask({ ...request, ext: { ...request.ext, f: String(sysFlag) } })
  }

  #sendHalf(id: string): Promise<RemotingCommand> {
    const all = { TRAN_MSG: 'true', PGROUP: 'load', UNIQ_KEY: id }
    return this.#sendHeld(all, MessageSysFlag.TRANSACTION_PREPARED_TYPE)
  }

  /** Not during the backlog's sends: a message could leave the arena while it is being read. */
  async #deliverHeld(halves: readonly RemotingCommand[]): Promise<void> {
    await this.#sendHeld({ TIMER_DELAY_MS: '1000' })
    await this.#sendHeld({ DELAY: '1' })
    const { TRANSACTION_COMMIT_TYPE, TRANSACTION_ROLLBACK_TYPE } = MessageSysFlag
    for (const [at, { ext: sent }] of halves.entries()) {
      const ext = {
        topic: 'Held',
        producerGroup: 'load',
        tranStateTableOffset: sent.queueOffset!,
        commitLogOffset: String(Number.parseInt(sent.msgId!.slice(-16), 16)),
        commitOrRollback: String(at === 0 ? TRANSACTION_COMMIT_TYPE : TRANSACTION_ROLLBACK_TYPE),
        fromTransactionCheck: 'false',
        msgId: sent.transactionId!,
        transactionId: sent.transactionId!,
      }
      await this.#ask({ code: RequestCode.END_TRANSACTION, ext })
    }
    await this.#pop('Held', 3)
  }

  async #readBacklog(): Promise<void> {
    await until('the backlog', async () => {
      let count = 0
      await readTopic(await this.#leader(), 'Backlog', () => count++)
      return count >= BACKLOG.messages
    })
    await this.#pop('Backlog', 1)
    await this.#query('Backlog', 'key-1')
  }

  async #deleteAndCreate(): Promise<void> {
    const use = async (topic: string): Promise<void> => {
      await this.#ask(topicRequest(topic, QUEUES, ''))
      await this.#fill(topic, QUEUES * (QUEUE_FILE_UNITS + 1))
      await this.#pop(topic, QUEUES)
    }
    for (const topic of ['Recreated', 'Recreated', 'Deleted']) {
      await use(topic)
      await this.#ask({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } })
    }
  }

  async #status(): Promise<void> {
    const ext = { topic: 'Backlog', queueId: '0', consumerGroup: GROUP, timestamp: '1' }
    for (const code of [
      RequestCode.GET_TOPIC_STATS_INFO,
      RequestCode.GET_CONSUME_STATS,
      RequestCode.GET_MIN_OFFSET,
      RequestCode.GET_EARLIEST_MSG_STORETIME,
      RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
      RequestCode.QUERY_CONSUME_TIME_SPAN,
      RequestCode.GET_ALL_TOPIC_CONFIG,
      RequestCode.GET_ALL_CONSUMER_OFFSET,
      RequestCode.GET_BROKER_CONFIG,
    ]) {
      await this.#ask({ code, ext: { ...ext, group: GROUP } })
    }
    for (const id of this.#cluster.ids) {
      await runtimeInfo(this.#cluster.addressOf(id))
      const url = this.#cluster
        .logOf(id)
        .match(/http:\S+\/metrics/g)
        ?.at(-1)
      await until(`the metrics of ${id}`, async () => {
        const text = await (await fetch(url!)).text()
        return /^ringledger_metrics_complete\S* 1$/m.test(text)
      })
    }
  }

  /** Resolves when every replica has lost a file of the log, of a queue and of the index. */
  async #retention(): Promise<void> {
    const { ids } = this.#cluster
    const findOldest = async (): Promise<string[]> =>
      ids.flatMap((id) =>
        [`dledger-${id}/data`, 'consumequeue/Backlog/0', 'index'].map((name) => {
          const directory = join(this.#cluster.storeOf(id), name)
          return join(directory, readdirSync(directory).sort()[0]!)
        }),
      )
    const oldest = await eventually(findOldest, { what: 'the first files' })
    const everywhere = (request: RequestInit) =>
      Promise.all(ids.map((id) => ask(this.#cluster.addressOf(id), request)))
    await this.#ask({ code: RequestCode.GET_CONSUMED_POSITION })
    const ext = { brokerName: this.#cluster.name, position: '0' }
    await everywhere({ code: RequestCode.DELETE_CONSUMED_COMMITLOG, ext })
    const body = Buffer.from('fileReservedTime=0\ncleanFileForciblyEnable=true')
    await everywhere({ code: RequestCode.UPDATE_BROKER_CONFIG, body })
    await until('the deletion of old files', async () => {
      await everywhere({ code: RequestCode.DELETE_EXPIRED_COMMITLOG })
      return !oldest.some(existsSync)
    })
    await this.#status()
    await this.#live()
  }

  async #savedState(): Promise<void> {
    await this.#commit('Held', 1)
    for (const id of this.#cluster.ids) {
      const path = (name: string): string => join(this.#cluster.storeOf(id), name)
      await until(`the state files of ${id}`, () => {
        const offsets = readFileSync(path('config/consumerOffset.json'), 'utf8')
        return (
          offsets.includes(`Held@${GROUP}`) && existsSync(path('config/ringledger-timers.json'))
        )
      })
      await until(`the removal of a deleted topic's files at ${id}`, () => {
        return !existsSync(path('consumequeue/Deleted'))
      })
    }
  }
}
