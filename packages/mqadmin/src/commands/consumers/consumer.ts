/**
 * consumerProgress and consumerConnection: print the offsets, lag and consumers of consumer groups.
 */
import { visible } from '@ringledger/base'
import { asJsonObject, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, separated, trueOrFalse } from '../../client/command.ts'
import { inParallel } from '../../client/parallel.ts'
import { formatTime } from '../../client/time.ts'
import { columns, type Section, type View } from '../../client/view.ts'
import {
  accountedProgress,
  accountSections,
  countText,
  hasMissed,
  type Totals,
  timeLeftText,
  totalsOf,
  unsubscribedSections,
} from '../../queries/accounting.ts'
import { blockedKeysAt, blockedSections } from '../../queries/blocked-keys.ts'
import {
  type Account,
  type ConnectedClient,
  type ConsumerGroupConnections,
  type ConsumerGroupProgress,
  consumerGroupConnections,
  type QueueProgress,
  totalDiff,
  variantText,
} from '../../queries/consumer-groups.ts'
import {
  type Broker,
  brokersOfGroup,
  clusterBrokers,
  respondingAddresses,
} from '../../queries/queries.ts'
import { queueEntries } from '../../queries/queue-keys.ts'
import { allConsumerGroups } from './consumer-group-list.ts'

/** Thousands of consumer groups take seconds, without queueing requests at a broker. */
const GROUPS_AT_ONCE = 32

const LOWER_BOUND: Section = {
  kind: 'text',
  text: 'the lag may be higher: a broker has not counted all unacknowledged pops and delayed retries',
}

interface ProgressOptions {
  readonly groupName?: string
  readonly groups?: readonly string[]
  readonly topicName?: string
  readonly key?: string
  readonly cluster?: string
  readonly showClientIP?: boolean
}

export const consumerProgress: AdminCommand<ProgressOptions> = {
  name: 'consumerProgress',
  summary:
    'Show the lag (backlog) and the missed messages of each consumer group, or of one per queue.',
  options: [
    {
      flags: '-g, --groupName <group>',
      description: 'show this consumer group per queue, with its blocked keys',
    },
    {
      flags: '--groups <groups>',
      description: 'one line for each of these consumer groups, separated by commas',
      parse: separated,
    },
    { flags: '-t, --topicName <topic>', description: 'only this topic' },
    { flags: '--key <key>', description: 'with -g: of the blocked keys, list only this one' },
    { flags: '-c, --cluster <cluster>', description: 'query the brokers of this cluster' },
    {
      flags: '-s, --showClientIP <flag>',
      description: 'true: show the consumer of each queue',
      parse: trueOrFalse,
    },
  ],
  example: 'consumerProgress -g please_rename_unique_group_name',
  run(admin, options) {
    return options.groupName === undefined
      ? manyGroups(admin, options)
      : oneGroup(admin, options.groupName, options)
  },
}

/** All broker groups of its clusters: one without its retry topic may have its messages, too. */
async function candidatesFor(
  admin: Admin,
  group: string,
  listed: readonly Broker[],
): Promise<readonly Broker[]> {
  if (listed.every(({ cluster }) => cluster === listed[0]?.cluster)) return listed
  const clusters = new Set((await brokersOfGroup(admin, group)).map(({ cluster }) => cluster))
  return listed.filter(({ cluster }) => clusters.has(cluster))
}

async function oneGroup(admin: Admin, group: string, options: ProgressOptions): Promise<View> {
  const brokers = await candidatesFor(admin, group, await clusterBrokers(admin, options.cluster))
  const { progress, accounts, unsubscribed } = await accountedProgress(
    admin,
    brokers,
    group,
    options.topicName,
  )
  const owners = options.showClientIP === true ? await queueOwners(admin, group) : undefined
  const queues = progress.queues.map((queue) => ({ ...queue, ...owners?.get(queueKey(queue)) }))
  const waiting = totalDiff(progress)
  const { isLowerBound, isBroadcasting, suspects, lanes, readers } = progress
  const ordered = brokers.flatMap(({ name, addresses }) => {
    const address = addresses.values().find((one) => progress.orderedAt?.includes(one))
    return address === undefined ? [] : { broker: name, address }
  })
  const selection = { consumerGroup: group, topic: options.topicName, key: options.key }
  const blocked = await blockedKeysAt(admin, ordered, selection)
  return {
    json: {
      group,
      consumeTps: progress.consumeTps,
      diffTotal: waiting,
      isLowerBound,
      queues,
      accounting: accounts,
      ...(isBroadcasting && { isBroadcasting }),
      ...(suspects && { suspects }),
      ...(lanes && { lanes }),
      ...(readers && { readers }),
      ...(unsubscribed.length > 0 && { unsubscribed }),
      ...(ordered.length > 0 && { blocked }),
    },
    sections: [
      queueTable(group, progress, owners),
      {
        kind: 'fields',
        fields: [
          ['Consumed per second', progress.consumeTps.toFixed(2)],
          ...expiryFields(accounts ?? []),
          ...suspectFields(progress),
          ['Total lag', waiting],
        ],
      },
      ...derivedSections(progress),
      ...blockedSections(blocked),
      ...accountSections(accounts ?? []),
      ...unsubscribedSections(unsubscribed),
      ...(isLowerBound ? [LOWER_BOUND] : []),
    ],
  }
}

function queueTable(
  group: string,
  { queues, isBroadcasting }: ConsumerGroupProgress,
  owners: ReadonlyMap<string, Owner> | undefined,
): Section {
  const heads = ['Topic', 'Broker', '>Queue', '>Broker offset', '>Consumer offset']
  return {
    kind: 'table',
    columns: columns(
      ...heads,
      ...(owners === undefined ? [] : ['Client']),
      '>Lag',
      '>In flight',
      '>In retry',
      'Last consumed',
    ),
    rows: queues.map((queue) => [
      queue.topic,
      queue.broker,
      queue.queueId,
      queue.brokerOffset,
      queue.consumerOffset,
      ...(owners === undefined ? [] : [owners.get(queueKey(queue))?.client]),
      queue.diff,
      queue.inflight,
      queue.retrying,
      formatTime(queue.lastTimestamp),
    ]),
    empty: isBroadcasting
      ? `the consumer group ${group} is broadcasting: each consumer keeps its own offsets`
      : `the consumer group ${group} has no offsets on any broker: it has consumed nothing yet`,
  }
}

function derivedSections({ lanes, readers }: ConsumerGroupProgress): Section[] {
  if (readers !== undefined) {
    return [
      {
        kind: 'table',
        columns: columns('Topic', 'Broker', '>Broadcasting consumers', 'Slowest', '>Its lag'),
        rows: readers.map(({ topic, broker, count, slowest }) => {
          return [topic, broker, count, visible(slowest.clientId), slowest.lag]
        }),
        empty: 'no broadcasting consumer is connected, so there is no lag',
      },
    ]
  }
  if (lanes === undefined) return []
  const rows = lanes.map(({ lane, topic, broker, isOpen }) => [
    lane,
    topic,
    broker,
    isOpen ? 'open' : 'closed',
  ])
  return [
    { kind: 'table', columns: columns('Lane', 'Topic', 'Broker', 'State'), rows, empty: '' },
    {
      kind: 'text',
      text: 'the lag may be lower: a lane and its baseline also count the messages of each other',
    },
  ]
}

function expiryFields(accounts: readonly Account[]): [string, string][] {
  const times = accounts.flatMap(({ expiry }) => expiry?.leftMs ?? [])
  if (times.length === 0) return []
  return [
    ['Oldest message expires', timeLeftText(times.reduce((left, right) => Math.min(left, right)))],
  ]
}

function suspectFields({ suspects }: ConsumerGroupProgress): [string, string][] {
  if (suspects === undefined) return []
  const { sinceMs, alone, together } = suspects
  return [
    [
      'Suspects',
      `${alone + together} deliveries since ${formatTime(sinceMs)}, ${alone} of them alone`,
    ],
  ]
}

function queueKey({ topic, broker, queueId }: QueueProgress): string {
  return `${topic}\n${broker}\n${queueId}`
}

interface Owner {
  /** Its address. */
  readonly client: string
  readonly clientId: string
}

/** Which consumer reads which queue. The broker forwards the request to each consumer. */
async function queueOwners(admin: Admin, consumerGroup: string): Promise<Map<string, Owner>> {
  const owners = new Map<string, Owner>()
  const addresses = respondingAddresses(await brokersOfGroup(admin, consumerGroup))
  const connections = await consumerGroupConnections(admin, addresses, consumerGroup)
  for (const { clientId, clientAddr } of connections?.members ?? []) {
    const response = await admin.invokeBroker(addresses[0] ?? '', {
      code: RequestCode.GET_CONSUMER_RUNNING_INFO,
      ext: { consumerGroup, clientId, jstackEnable: false },
      accept: [ResponseCode.SYSTEM_ERROR, ResponseCode.CONSUME_MSG_TIMEOUT],
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    asJsonObject(parseJsonBody(response.body), 'the running information')
    for (const [{ topic, brokerName, queueId }] of queueEntries(response.body, 'mqTable')) {
      owners.set(`${topic}\n${brokerName}\n${queueId}`, { client: clientAddr, clientId })
    }
  }
  return owners
}

async function manyGroups(admin: Admin, options: ProgressOptions): Promise<View> {
  const listed = await clusterBrokers(admin, options.cluster)
  const groups = await inParallel(
    options.groups ?? (await allConsumerGroups(admin)),
    GROUPS_AT_ONCE,
    async (group) => {
      const brokers = await candidatesFor(admin, group, listed)
      const { progress, accounts } = await accountedProgress(
        admin,
        brokers,
        group,
        options.topicName,
      )
      const connections = await consumerGroupConnections(admin, respondingAddresses(brokers), group)
      return {
        group,
        members: connections?.members.length ?? 0,
        version: connections?.members[0]?.version,
        oldestVersion: connections?.members
          .map(({ version }) => version)
          .sort((left, right) => left.localeCompare(right, 'en', { numeric: true }))[0],
        consumeType: connections?.consumeType,
        messageModel: progress.readers ? 'BROADCASTING' : connections?.messageModel,
        consumeTps: progress.consumeTps,
        diffTotal: totalDiff(progress),
        isLowerBound: progress.isLowerBound,
        missed: accounts && totalsOf(accounts),
      }
    },
  )
  const showsMissed = groups.some(({ missed }) => missed && hasMissed(missed))
  return {
    json: groups,
    sections: [
      {
        kind: 'table',
        columns: columns(
          'Consumer group',
          '>Consumers',
          'Version',
          'Type',
          'Model',
          '>Per second',
          '>Lag',
          ...(showsMissed ? ['>Stranded', '>Expired', '>Skipped'] : []),
        ),
        rows: groups.map((group) => [
          group.group,
          group.members,
          group.version,
          group.consumeType,
          group.messageModel,
          group.consumeTps.toFixed(2),
          group.diffTotal,
          ...(showsMissed ? missedCells(group.missed) : []),
        ]),
        empty: 'there is no consumer group',
      },
      ...(groups.some(({ isLowerBound }) => isLowerBound) ? [LOWER_BOUND] : []),
    ],
  }
}

function missedCells(totals: Totals | undefined): (string | undefined)[] {
  const kinds = ['stranded', 'expired', 'skipped'] as const
  return kinds.map((kind) => totals && countText(totals[kind], totals.isUpperBound))
}

interface ConnectionOptions {
  readonly consumerGroup: string
  readonly brokerAddr?: string
}

export const consumerConnection: AdminCommand<ConnectionOptions> = {
  name: 'consumerConnection',
  summary: 'Show the consumers of a consumer group and their subscriptions.',
  options: [
    { flags: '-g, --consumerGroup <group>', description: 'consumer group name', required: true },
    { flags: '-b, --brokerAddr <address>', description: 'query only this broker, host:port' },
  ],
  example: 'consumerConnection -g please_rename_unique_group_name',
  async run(admin, { consumerGroup, brokerAddr }) {
    const addresses =
      brokerAddr === undefined
        ? respondingAddresses(await brokersOfGroup(admin, consumerGroup))
        : [brokerAddr]
    const connections = await consumerGroupConnections(admin, addresses, consumerGroup)
    return connections === undefined
      ? nobodyOnline(consumerGroup)
      : connectionView(consumerGroup, connections)
  },
}

function nobodyOnline(group: string): View {
  const text = `no consumer of the consumer group ${group} is online`
  return { json: { group, online: false, members: [] }, sections: [{ kind: 'text', text }] }
}

const PREFETCH_HEADS = ['>Unacknowledged', '>Limit', 'At limit']

function prefetchCells({ prefetch }: ConnectedClient): (string | number)[] {
  if (prefetch === undefined) return PREFETCH_HEADS.map(() => '-')
  return [prefetch.unacknowledged, prefetch.limit ?? 'unlimited', prefetch.isWaiting ? 'yes' : 'no']
}

function connectionView(group: string, connections: ConsumerGroupConnections): View {
  const { members, subscriptions, consumeType, messageModel, consumeFromWhere } = connections
  const more = members.some(({ prefetch }) => prefetch) ? PREFETCH_HEADS : []
  return {
    json: { group, online: true, ...connections },
    sections: [
      {
        kind: 'table',
        columns: columns('Client', 'Address', 'Language', 'Version', ...more),
        rows: members.map((member) => [
          member.clientId,
          member.clientAddr,
          member.language,
          member.version,
          ...(more.length > 0 ? prefetchCells(member) : []),
        ]),
        empty: 'no consumer',
      },
      {
        kind: 'table',
        columns: columns('Topic', 'Expression', 'Type'),
        rows: subscriptions.map(({ topic, expression, expressionType }) => [
          topic,
          expression,
          expressionType,
        ]),
        empty: 'no subscription',
      },
      ...(connections.mixedSubscriptions ?? []).map((variant) => ({
        kind: 'text' as const,
        text: `subscriptions differ on ${visible(variant.topic)}: ${variantText(variant)}`,
      })),
      {
        kind: 'fields',
        fields: [
          ['Consume type', consumeType],
          ['Message model', messageModel],
          ['Consume from', consumeFromWhere],
        ],
      },
    ],
  }
}
