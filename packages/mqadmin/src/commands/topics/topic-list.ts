/**
 * topicList, topicRoute and topicStatus: print the topics, their brokers and the offsets of their
 * queues.
 */

import { pushAll } from '@ringledger/base'
import {
  asJsonObject,
  HISTORY_RETENTION,
  isDlqTopic,
  isReadable,
  isRetryTopic,
  isSystemTopic,
  isWriteable,
  type JsonObject,
  parseJsonBody,
  RequestCode,
  topicsOfNames,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, OPTION } from '../../client/command.ts'
import { RejectedError } from '../../client/errors.ts'
import { amount, sizeText } from '../../client/text.ts'
import { formatTime } from '../../client/time.ts'
import { columns, type Section } from '../../client/view.ts'
import { pendingOf, pendingSections } from '../../queries/pending-messages.ts'
import {
  allTopics,
  type Broker,
  clusterBrokers,
  compare,
  respondingAddress,
  routeOf,
} from '../../queries/queries.ts'
import {
  consumerGroupsOfTopic,
  consumerGroupsOfTopics,
} from '../../queries/topic-consumer-groups.ts'
import { type HistorySize, type QueueStatus, topicStatsAt } from '../../queries/topic-stats.ts'

export const topicList: AdminCommand<{ clusterModel?: boolean; user?: boolean }> = {
  name: 'topicList',
  summary: 'List the topics; with -c also the cluster and the consumer groups of each.',
  options: [
    { flags: '-c, --clusterModel', description: 'with cluster and consumer groups' },
    {
      flags: '-u, --user',
      description: 'omit system, retry and dead-letter topics',
    },
  ],
  example: 'topicList -c',
  async run(admin, { clusterModel, user }) {
    const all = await allTopics(admin)
    // Every broker has system topics, so an empty list may mean that the cluster is down.
    const brokers = all.length === 0 || user === true ? await clusterBrokers(admin) : []
    const topics = user === true ? usersTopics(brokers, all) : all
    if (clusterModel !== true) {
      return {
        json: topics,
        sections: [{ kind: 'text', text: topics.join('\n') || 'there is no topic' }],
      }
    }
    const rows = await consumerGroupsOfTopics(admin, await clusterBrokers(admin), topics)
    return {
      json: rows,
      sections: [
        {
          kind: 'table',
          columns: columns('Cluster', 'Topic', 'Consumer group'),
          rows: rows.map(({ cluster, topic, group }) => [cluster, topic, group]),
          empty: 'there is no topic',
        },
      ],
    }
  },
}

export function usersTopics(brokers: readonly Broker[], topics: readonly string[]): string[] {
  const ofNames = new Set(brokers.flatMap(({ cluster, name }) => topicsOfNames(cluster, name)))
  return topics.filter((topic) => {
    const isOfGroup = isRetryTopic(topic) || isDlqTopic(topic)
    return !isOfGroup && !isSystemTopic(topic) && !ofNames.has(topic)
  })
}

export const topicRoute: AdminCommand<{ topic: string; list?: boolean }> = {
  name: 'topicRoute',
  summary: 'Show which brokers serve a topic, with how many queues and which permission.',
  options: [
    OPTION.topic,
    {
      flags: '-l, --list',
      description: 'with MQADMIN_OUTPUT=apache: a table instead of JSON',
    },
  ],
  example: 'topicRoute -t TopicTest',
  async run(admin, { topic }) {
    const route = await routeOf(admin, topic, false)
    const rows = route.queues.flatMap((queue) => {
      const broker = route.brokers.find(({ name }) => name === queue.brokerName)
      return [...(broker?.addresses ?? [])].map(([id, address]) => [
        broker?.cluster,
        queue.brokerName,
        id,
        address,
        queue.readQueueNums,
        queue.writeQueueNums,
        permissionText(queue.perm),
      ])
    })
    const heads = columns('Cluster', 'Broker', '>Id', 'Address', '>Read', '>Write', 'Permission')
    const empty = 'no broker has the topic'
    return { json: route.json, sections: [{ kind: 'table', columns: heads, rows, empty }] }
  },
}

function permissionText(perm: number): string {
  return (isReadable(perm) ? 'R' : '-') + (isWriteable(perm) ? 'W' : '-')
}

export const topicStatus: AdminCommand<{ topic: string; cluster?: string; size?: boolean }> = {
  name: 'topicStatus',
  summary: 'Show the offsets of each queue of a topic, its pending messages, and its history.',
  options: [
    OPTION.topic,
    { flags: '-c, --cluster <cluster>', description: 'query the brokers of this cluster' },
    { flags: '--size', description: 'also estimate the size of its messages in the log' },
  ],
  example: 'topicStatus -t TopicTest',
  async run(admin, { topic, cluster, size }) {
    const brokers =
      cluster === undefined
        ? (await routeOf(admin, topic)).brokers
        : await clusterBrokers(admin, cluster)
    const queues: QueueStatus[] = []
    const history: HistoryStatus[] = []
    const groups = new Set<string>()
    let sizeBytes = 0
    let putTps = 0
    let attributes: JsonObject = {}
    for (const broker of brokers) {
      const address = respondingAddress(broker)
      if (address === undefined) continue
      const stats = await topicStatsAt(admin, address, topic, size)
      const own = await attributesOf(admin, address, topic)
      pushAll(queues, stats.queues)
      putTps += stats.putTps
      sizeBytes += stats.estimatedSizeBytes
      if (stats.history !== undefined) {
        // That of a retry topic is hidden.
        const period = String(own[HISTORY_RETENTION] ?? periodText(stats.history.retentionMs))
        history.push({ broker: broker.name, period, ...stats.history })
      }
      for (const group of await consumerGroupsOfTopic(admin, address, topic)) groups.add(group)
      attributes = { ...attributes, ...own }
    }
    const pending = await pendingOf(admin, brokers, topic)
    const notes = [
      ...pendingSections('pending messages', pending),
      ...(size ? [sizeSection(sizeBytes)] : []),
    ]
    const estimate = size && !Number.isNaN(sizeBytes) && { estimatedSizeBytes: sizeBytes }
    const json = {
      topic,
      queues,
      putTps,
      groups: [...groups].sort(compare),
      attributes,
      pending,
      ...estimate,
    }
    if (history.length === 0) return { json, sections: [queueTable(queues, false), ...notes] }
    const without = brokersOf(queues).difference(brokersOf(history))
    const cause = isRetryTopic(topic) ? 'none of its retries needs one' : 'it lacks the attribute'
    const lines = without.values().map((name) => `no history on ${name}: ${cause}`)
    const text = [...history.map(historyText), ...lines].join('\n')
    return {
      json: { ...json, history },
      sections: [queueTable(queues, true), ...notes, { kind: 'text', text }],
    }
  },
}

interface HistoryStatus extends HistorySize {
  readonly broker: string
  readonly period: string
}

function brokersOf(rows: readonly { readonly broker: string }[]): Set<string> {
  return new Set(rows.map(({ broker }) => broker))
}

function queueTable(queues: readonly QueueStatus[], hasHistory: boolean): Section {
  const local = hasHistory ? ['>Local min offset'] : []
  return {
    kind: 'table',
    columns: columns('Broker', '>Queue', '>Min offset', ...local, '>Max offset', 'Last update'),
    rows: queues.map((queue) => [
      queue.broker,
      queue.queueId,
      queue.minOffset,
      ...(hasHistory ? [queue.localMinOffset ?? queue.minOffset] : []),
      queue.maxOffset,
      formatTime(queue.lastUpdateTimestamp),
    ]),
    empty: 'the topic has no queue',
  }
}

function sizeSection(sizeBytes: number): Section {
  const size = Number.isNaN(sizeBytes)
    ? 'unknown, because a broker does not report it'
    : `about ${sizeText(sizeBytes)}, counting one replica of each broker group`
  return { kind: 'text', text: `size in the log: ${size}` }
}

function periodText(periodMs: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000 })
  const [unit, unitMs] = units.find(([, ms]) => periodMs % ms === 0) ?? ['s', 1_000]
  return `${periodMs / unitMs}${unit}`
}

function historyText({ broker, period, messageCount, sizeBytes, hasGap }: HistoryStatus): string {
  const count = amount(messageCount, 'message', 'messages')
  const size = `${sizeText(sizeBytes)} before compression`
  const gap = hasGap ? '; an operator has accepted a gap' : ''
  return `history of ${period} on ${broker}: ${count} in the bucket, ${size}${gap}`
}

/** Brokers of RocketMQ 4 have no attributes, and reject the request. */
async function attributesOf(admin: Admin, address: string, topic: string): Promise<JsonObject> {
  try {
    const question = { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic } }
    const config = asJsonObject(
      parseJsonBody((await admin.invokeBroker(address, question)).body),
      topic,
    )
    return asJsonObject(config.attributes ?? {}, 'the attributes')
  } catch (error) {
    if (error instanceof RejectedError) return {}
    throw error
  }
}
