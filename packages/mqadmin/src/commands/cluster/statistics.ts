/** statsAll and brokerConsumeStats: inbound and outbound throughput, and consumer lag. */
import {
  asJsonObject,
  isDlqTopic,
  isRetryTopic,
  jsonBody,
  parseJsonBody,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, count, trueOrFalse } from '../../client/command.ts'
import { inParallel } from '../../client/parallel.ts'
import { formatTime } from '../../client/time.ts'
import { columns } from '../../client/view.ts'
import { consumerGroupProgress, totalDiff } from '../../queries/consumer-groups.ts'
import { allTopics, type Broker, findRoute, respondingAddresses } from '../../queries/queries.ts'
import { queueEntries } from '../../queries/queue-keys.ts'
import { consumerGroupsOfTopic } from '../../queries/topic-consumer-groups.ts'

const TOPICS_AT_ONCE = 16
const PUT = 'TOPIC_PUT_NUMS'
const GET = 'GROUP_GET_NUMS'

interface Flow {
  readonly topic: string
  readonly group: string | undefined
  readonly waiting: number
  readonly inTps: number
  readonly outTps: number | undefined
  readonly inToday: number
  readonly outToday: number | undefined
}

export const statsAll: AdminCommand<{ activeTopic?: boolean; topic?: string }> = {
  name: 'statsAll',
  summary:
    'Show inbound and outbound throughput and the backlog for each topic and consumer group.',
  options: [
    { flags: '-a, --activeTopic', description: 'only topics with messages in the last 24 hours' },
    { flags: '-t, --topic <topic>', description: 'only this topic' },
  ],
  example: 'statsAll -a',
  async run(admin, { activeTopic, topic }) {
    const topics = (await allTopics(admin)).filter((name) => {
      return !isRetryTopic(name) && !isDlqTopic(name) && (topic === undefined || name === topic)
    })
    const found = await inParallel(topics, TOPICS_AT_ONCE, (name) => flowsOf(admin, name))
    const flows = found
      .flat()
      .filter((flow) => activeTopic !== true || flow.inToday > 0 || (flow.outToday ?? 0) > 0)
    return {
      json: flows,
      sections: [
        {
          kind: 'table',
          columns: columns(
            'Topic',
            'Consumer group',
            '>Lag',
            '>In per second',
            '>Out per second',
            '>In 24 hours',
            '>Out 24 hours',
          ),
          rows: flows.map((flow) => [
            flow.topic,
            flow.group,
            flow.waiting,
            flow.inTps.toFixed(2),
            flow.outTps?.toFixed(2),
            flow.inToday,
            flow.outToday,
          ]),
          empty: activeTopic === true ? 'no topic had messages in 24 hours' : 'there is no topic',
        },
      ],
    }
  },
}

/** One row for each consumer group of the topic, or a single row if it has none. */
async function flowsOf(admin: Admin, topic: string): Promise<Flow[]> {
  const brokers = (await findRoute(admin, topic))?.brokers ?? []
  const addresses = respondingAddresses(brokers)
  const into = await counted(admin, addresses, PUT, topic)
  const shared = { topic, inTps: into.tps, inToday: into.today }
  const groups = new Set<string>()
  for (const address of addresses) {
    for (const group of await consumerGroupsOfTopic(admin, address, topic)) groups.add(group)
  }
  if (groups.size === 0) {
    return [{ ...shared, group: undefined, waiting: 0, outTps: undefined, outToday: undefined }]
  }
  const flows: Flow[] = []
  for (const group of groups)
    flows.push({ ...shared, ...(await outOf(admin, brokers, topic, group)) })
  return flows
}

async function outOf(admin: Admin, brokers: readonly Broker[], topic: string, group: string) {
  const addresses = respondingAddresses(brokers)
  const out = await counted(admin, addresses, GET, `${topic}@${group}`)
  const waiting = Math.max(0, totalDiff(await consumerGroupProgress(admin, brokers, group, topic)))
  return { group, waiting, outTps: out.tps, outToday: out.today }
}

async function counted(
  admin: Admin,
  addresses: readonly string[],
  statsName: string,
  statsKey: string,
): Promise<{ tps: number; today: number }> {
  const sum = { tps: 0, today: 0 }
  for (const address of addresses) {
    const response = await admin.invokeBroker(address, {
      code: RequestCode.VIEW_BROKER_STATS_DATA,
      ext: { statsName, statsKey },
      // Nothing was counted yet.
      accept: [ResponseCode.SYSTEM_ERROR],
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    const { statsMinute, statsHour, statsDay } = asJsonObject(
      parseJsonBody(response.body),
      'the counters',
    )
    const minute = asJsonObject(statsMinute ?? {}, 'statsMinute')
    sum.tps += Number(minute.tps ?? 0)
    // A window has a sum only after it has been open for some time.
    const windows = [statsDay, statsHour, minute].map((window) => {
      return Number(asJsonObject(window ?? {}, 'a window').sum ?? 0)
    })
    sum.today += windows.find((value) => value > 0) ?? 0
  }
  return sum
}

interface StatsOptions {
  readonly brokerAddr: string
  readonly timeoutMillis?: number
  readonly level?: number
  readonly order?: boolean
}

export const brokerConsumeStats: AdminCommand<StatsOptions> = {
  name: 'brokerConsumeStats',
  summary: 'Show the offsets and lag of every consumer group in every queue of a broker.',
  options: [
    { flags: '-b, --brokerAddr <address>', description: 'host:port', required: true },
    {
      flags: '-t, --timeoutMillis <ms>',
      description: 'timeout in ms (default: 50000)',
      parse: count(1),
    },
    {
      flags: '-l, --level <messages>',
      description: 'only queues with at least this backlog (default: 0)',
      parse: count(0),
    },
    {
      flags: '-o, --order <flag>',
      description: 'true: only ordered topics',
      parse: trueOrFalse,
    },
  ],
  example: 'brokerConsumeStats -b 127.0.0.1:10911 -l 1000',
  async run(admin, { brokerAddr, timeoutMillis = 50_000, level = 0, order = false }) {
    const response = await admin.invokeBroker(brokerAddr, {
      code: RequestCode.GET_BROKER_CONSUME_STATS,
      ext: { isOrder: order },
      timeoutMs: timeoutMillis,
    })
    const json = asJsonObject(parseJsonBody(response.body), 'the statistics')
    const lists = Array.isArray(json.consumeStatsList) ? json.consumeStatsList : []
    const queues = lists.flatMap((value) =>
      Object.entries(asJsonObject(value, 'a consumer group')).flatMap(([group, stats]) =>
        (Array.isArray(stats) ? stats : []).flatMap((one) => queuesIn(group, one)),
      ),
    )
    const shown = queues.filter(({ waiting }) => waiting >= level)
    return {
      json: { brokerAddr, totalDiff: json.totalDiff, queues: shown },
      sections: [
        {
          kind: 'table',
          columns: columns(
            'Topic',
            'Consumer group',
            'Broker',
            '>Queue',
            '>Broker offset',
            '>Consumer offset',
            '>Lag',
            'Last consumed',
          ),
          rows: shown.map((queue) => [
            queue.topic,
            queue.group,
            queue.broker,
            queue.queueId,
            queue.brokerOffset,
            queue.consumerOffset,
            queue.waiting,
            formatTime(queue.lastTimestamp),
          ]),
          empty: `no consumer group has a lag of ${level} or more in a queue of ${brokerAddr}`,
        },
        { kind: 'fields', fields: [['Total lag', Number(json.totalDiff ?? 0)]] },
      ],
    }
  },
}

function queuesIn(group: string, stats: unknown) {
  return queueEntries(jsonBody(stats), 'offsetTable').map(([queue, value]) => {
    const offsets = asJsonObject(value, 'a queue')
    const brokerOffset = Number(offsets.brokerOffset)
    const consumerOffset = Number(offsets.consumerOffset)
    return {
      topic: queue.topic,
      group,
      broker: queue.brokerName,
      queueId: queue.queueId,
      brokerOffset,
      consumerOffset,
      waiting: brokerOffset - consumerOffset,
      lastTimestamp: Number(offsets.lastTimestamp ?? 0),
    }
  })
}
