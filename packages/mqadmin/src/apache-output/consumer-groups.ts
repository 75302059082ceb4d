/** The commands for consumer groups, as Apache's mqadmin prints them. */
import type { SubscriptionGroupConfig } from '@ringledger/protocol'
import type { ConsumerGroupConnections, QueueProgress } from '../queries/consumer-groups.ts'
import type { Format } from './format.ts'
import { fieldsText, line, secondsText } from './java-text.ts'

interface Totals {
  readonly consumeTps: number
  readonly diffTotal: number
  readonly isLowerBound?: boolean
}

interface GroupProgress extends Totals {
  readonly group: string
  readonly queues: readonly (QueueProgress & { readonly clientId?: string })[]
}

interface GroupLine extends Totals {
  readonly group: string
  readonly members: number
  readonly oldestVersion?: string
  readonly consumeType?: string
  readonly messageModel?: string
}

/** `#Diff` is the lag of the default output, so an alert also sees unacknowledged pops. */
export const consumerProgress: Format<
  GroupProgress | GroupLine[],
  { showClientIP?: boolean; key?: string }
> = (progress, { showClientIP = false, key }, warn) => {
  if (key !== undefined) return undefined
  if ([progress].flat().some(({ isLowerBound }) => isLowerBound)) {
    warn('the lag may be higher: a broker has not counted all of it')
  }
  if (Array.isArray(progress)) return groupTable(progress)
  if (progress.queues.length > 0) return queueTable(progress, showClientIP)
  // Apache's tool prints no total either: 0 would hide a misspelled name from an alert.
  warn(`the consumer group ${progress.group} has no offsets on any broker`)
  return ''
}

function queueTable({ queues, consumeTps, diffTotal }: GroupProgress, withClient: boolean): string {
  const format = `%-64s  %-32s  %-4s  %-20s  %-20s  ${withClient ? '%-20s ' : ''}%-20s %-20s`
  const head = line(
    `${format}%s`,
    ...['#Topic', '#Broker Name', '#QID', '#Broker Offset', '#Consumer Offset'],
    ...(withClient ? ['#Client IP'] : []),
    ...['#Diff', '#Inflight', '#LastTime'],
  )
  const rows = queues.map((queue) =>
    line(
      `${format} %s`,
      ...[queue.topic, queue.broker, queue.queueId, queue.brokerOffset, queue.consumerOffset],
      ...(withClient ? [queue.clientId?.split('@')[0] ?? 'N/A'] : []),
      ...[queue.diff, queue.inflight, secondsText(queue.lastTimestamp) ?? 'N/A'],
    ),
  )
  const totals = [
    `Consume TPS: ${consumeTps.toFixed(2)}`,
    `Consume Diff Total: ${diffTotal}`,
    `Consume Inflight Total: ${queues.reduce((sum, { inflight }) => sum + inflight, 0)}`,
  ]
  return `${head}${rows.join('')}\n${totals.join('\n')}\n`
}

function groupTable(groups: readonly GroupLine[]): string {
  const format = '%-64s  %-6s  %-24s %-5s  %-14s  %-7s  %s'
  const names = ['#Group', '#Count', '#Version', '#Type', '#Model', '#TPS', '#Diff Total']
  const rows = groups.map((group) => {
    const { members, oldestVersion = '', consumeType, messageModel = '' } = group
    const type = consumeType === 'CONSUME_ACTIVELY' ? 'PULL' : 'PUSH'
    const model = consumeType === 'CONSUME_PASSIVELY' ? messageModel : ''
    const clients = members === 0 ? ['OFFLINE', '', ''] : [oldestVersion, type, model]
    const totals = [Math.trunc(group.consumeTps), group.diffTotal]
    return line(format, group.group, members, ...clients, ...totals)
  })
  return line(format, ...names) + rows.join('')
}

export const consumerConnection: Format<
  ConsumerGroupConnections & { group: string; online: boolean }
> = (connections, _, warn) => {
  if (!connections.online) {
    // Scripts look for these words of the exception that Apache's tool prints.
    warn(`CODE: 206  DESC: the consumer group[${connections.group}] not online`)
    return ''
  }
  const format = '%-36s %-22s %-10s %s'
  return [
    line(format, '#ClientId', '#ClientAddr', '#Language', '#Version'),
    ...connections.members.map(({ clientId, clientAddr, language, version }) =>
      line(format, clientId, clientAddr, language, version),
    ),
    '\nBelow is subscription:\n',
    line('%-20s %s', '#Topic', '#SubExpression'),
    ...connections.subscriptions.map(({ topic, expression }) =>
      line('%-20s %s', topic, expression),
    ),
    line('\nConsumeType: %s', connections.consumeType ?? 'null'),
    line('MessageModel: %s', connections.messageModel ?? 'null'),
    line('ConsumeFromWhere: %s', connections.consumeFromWhere ?? 'null'),
  ].join('')
}

interface BrokerQueue
  extends Pick<
    QueueProgress,
    'topic' | 'broker' | 'queueId' | 'brokerOffset' | 'consumerOffset' | 'lastTimestamp'
  > {
  readonly group: string
  readonly waiting: number
}

/** Apache's tool omits the queues from which nothing was consumed, but the total has them. */
export const brokerConsumeStats: Format<{ queues: readonly BrokerQueue[]; totalDiff?: number }> = ({
  queues,
  totalDiff = 0,
}) => {
  const format = '%-64s  %-64s  %-32s  %-4s  %-20s  %-20s  %-20s  %s'
  const head = line(
    format,
    ...['#Topic', '#Group', '#Broker Name', '#QID', '#Broker Offset', '#Consumer Offset'],
    ...['#Diff', '#LastTime'],
  )
  const rows = queues.map((queue) => {
    const { topic, group, broker, queueId, brokerOffset, consumerOffset, waiting } = queue
    const time = secondsText(queue.lastTimestamp)
    if (time === undefined) return ''
    return line(format, topic, group, broker, queueId, brokerOffset, consumerOffset, waiting, time)
  })
  return `${head}${rows.join('')}\nDiff Total: ${totalDiff}\n`
}

/** In the order in which Apache's tool prints them. */
const GROUP_FIELDS = [
  ...['groupName', 'consumeEnable', 'consumeFromMinEnable', 'consumeBroadcastEnable'],
  ...['consumeMessageOrderly', 'retryQueueNums', 'retryMaxTimes', 'groupRetryPolicy', 'brokerId'],
  ...['whichBrokerWhenConsumeSlowly', 'notifyConsumerIdsChangedEnable', 'groupSysFlag'],
  ...['consumeTimeoutMinute', 'subscriptionDataSet', 'attributes'],
]

export const updateSubGroup: Format<Readonly<Record<string, SubscriptionGroupConfig>>> = (
  byAddress,
) => {
  const lines = Object.keys(byAddress).map((address) =>
    line('create subscription group to %s success.', address),
  )
  const [config] = Object.values(byAddress)
  if (config === undefined) return ''
  const values: Record<string, unknown> = {
    ...config,
    groupRetryPolicy: policyText(config.groupRetryPolicy),
    subscriptionDataSet: null,
    attributes: `{${fieldsText(Object.entries(config.attributes))}}`,
  }
  const fields = fieldsText(GROUP_FIELDS.map((name) => [name, values[name]]))
  // Apache's tool ends without a line break.
  return lines.join('') + line('SubscriptionGroupConfig{%s}', fields).trimEnd()
}

function policyText(policy: SubscriptionGroupConfig['groupRetryPolicy']): string {
  const { type, exponentialRetryPolicy: exponential, customizedRetryPolicy: customized } = policy
  const growth = (['initial', 'max', 'multiplier'] as const).map((name) => {
    return [name, exponential?.[name]] as const
  })
  const next = [customized?.next].flat().join(', ')
  const fields = fieldsText([
    ['type', type],
    ['exponentialRetryPolicy', exponential && `ExponentialRetryPolicy{${fieldsText(growth)}}`],
    ['customizedRetryPolicy', customized && `CustomizedRetryPolicy{next=[${next}]}`],
  ])
  return `GroupRetryPolicy{${fields}}`
}

export const deleteSubGroup: Format<
  { groupName: string; brokers: readonly string[] },
  { clusterName?: string }
> = ({ groupName, brokers }, { clusterName }) => {
  const where = clusterName === undefined ? '' : ` in cluster [${clusterName}]`
  const format = 'delete subscription group [%s] from broker [%s]%s success.'
  return brokers.map((address) => line(format, groupName, address, where)).join('')
}
