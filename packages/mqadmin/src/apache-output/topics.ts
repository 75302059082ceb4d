/** The commands for topics, as Apache's mqadmin prints them. */
import {
  type BrokerData,
  isDlqTopic,
  isInherited,
  isReadable,
  isRetryTopic,
  isWriteable,
  type QueueData,
  type TopicSettings,
} from '@ringledger/protocol'
import { formatTime } from '../client/time.ts'
import { compare } from '../queries/queries.ts'
import type { TopicOfConsumerGroup } from '../queries/topic-consumer-groups.ts'
import type { QueueStatus } from '../queries/topic-stats.ts'
import type { Format } from './format.ts'
import { doubleText, fieldsText, line, prettyJson } from './java-text.ts'

export const topicList: Format<
  readonly string[] | readonly TopicOfConsumerGroup[],
  { clusterModel?: boolean }
> = (entries, { clusterModel }) => {
  const lines = entries.map((entry) => {
    if (typeof entry === 'string') return line('%s', entry)
    const { cluster, topic, group = '' } = entry
    if (isRetryTopic(topic) || isDlqTopic(topic)) return ''
    return line('%-20s  %-64s  %-64s', cluster, topic, group)
  })
  const head = line('%-20s  %-48s  %-48s', '#Cluster Name', '#Topic', '#Consumer Group')
  return (clusterModel ? head : '') + lines.join('')
}

export const topicStatus: Format<
  { queues: readonly QueueStatus[]; putTps: number },
  { size?: boolean }
> = ({ queues, putTps }, { size }) => {
  if (size) return undefined
  const format = '%-32s  %-4s  %-20s  %-20s    %s'
  const head = line(format, '#Broker Name', '#QID', '#Min Offset', '#Max Offset', '#Last Updated')
  const rows = queues.map(({ broker, queueId, minOffset, maxOffset, lastUpdateTimestamp }) => {
    const updated = formatTime(lastUpdateTimestamp)?.replace('.', ',') ?? ''
    return line(format, broker, queueId, minOffset, maxOffset, updated)
  })
  return `${head}${rows.join('')}\nTopic Put TPS: ${doubleText(putTps)}\n`
}

interface Route {
  readonly brokerDatas: readonly (BrokerData & { readonly zoneName?: string })[]
  readonly queueDatas: readonly QueueData[]
  readonly filterServerTable?: object
  readonly orderTopicConf?: string
  readonly topicQueueMappingByBroker?: object
}

export const topicRoute: Format<Route, { list?: boolean }> = (route, { list }) => {
  if (list) return routeTable(route)
  const { queueDatas, filterServerTable = {}, orderTopicConf, topicQueueMappingByBroker } = route
  // Without RingLedger's own fields.
  const brokerDatas = route.brokerDatas.map((broker) => {
    const { brokerAddrs, brokerName, cluster, enableActingMaster = false, zoneName } = broker
    return { brokerAddrs, brokerName, cluster, enableActingMaster, zoneName }
  })
  const known = { filterServerTable, orderTopicConf, topicQueueMappingByBroker }
  return `${prettyJson({ brokerDatas, queueDatas, ...known })}\n`
}

function routeTable({ brokerDatas, queueDatas }: Route): string {
  const format = '%-45s %-32s %-50s %-10s %-11s %-5s'
  const names = ['#ClusterName', '#BrokerName', '#BrokerAddrs', '#ReadQueue', '#WriteQueue']
  const rows = queueDatas
    .toSorted((left, right) => compare(left.brokerName, right.brokerName))
    .map(({ brokerName, readQueueNums, writeQueueNums, perm }) => {
      const { cluster = '', brokerAddrs = {} } =
        brokerDatas.find((broker) => broker.brokerName === brokerName) ?? {}
      const addresses = `{${fieldsText(Object.entries(brokerAddrs))}}`
      return line(format, cluster, brokerName, addresses, readQueueNums, writeQueueNums, perm)
    })
  const sums = (['readQueueNums', 'writeQueueNums'] as const).map((name) =>
    queueDatas.reduce((sum, queues) => sum + queues[name], 0),
  )
  const total = line(format, 'Total:', queueDatas.length, '', ...sums, '')
  return `${line(format, ...names, '#Perm')}${rows.join('')}${'-'.repeat(158)}\n${total}`
}

interface UpdatedTopic extends TopicSettings {
  readonly topic: string
  /** `+name=value,-name` */
  readonly attributes: string
  readonly brokers: readonly string[]
  readonly orderConf?: string
  /** Those about missing broker groups come last, and were printed already. */
  readonly warnings: readonly string[]
  readonly missingBrokerGroups?: readonly string[]
}

export const updateTopic: Format<UpdatedTopic, { brokerAddr?: string; order?: boolean }> = (
  updated,
  options,
  warn,
) => {
  const { topic, perm, brokers, orderConf = '', warnings, missingBrokerGroups = [] } = updated
  for (const text of warnings.slice(0, warnings.length - missingBrokerGroups.length)) warn(text)
  const created = brokers.map((address) => line('create topic to %s success.', address)).join('')
  const ordered = (scope: string): string =>
    options.order ? line('set %s orderConf. isOrder=true, orderConf=[%s]', scope, orderConf) : ''
  const changes = updated.attributes.split(',').filter((change) => change !== '')
  const permissions = [isReadable(perm) && 'R', isWriteable(perm) && 'W', isInherited(perm) && 'X']
  const config = fieldsText([
    ['topicName', topic],
    ['readQueueNums', updated.readQueueNums],
    ['writeQueueNums', updated.writeQueueNums],
    ['perm', permissions.map((letter) => letter || '-').join('')],
    ['topicFilterType', updated.topicFilterType],
    ['topicSysFlag', updated.topicSysFlag],
    ['order', updated.order],
    ['attributes', `{${changes.map((one) => (one.includes('=') ? one : `${one}=`)).join(', ')}}`],
  ])
  const steps = options.brokerAddr ? ordered('broker') + created : created + ordered('cluster')
  return steps + line('TopicConfig [%s]', config)
}

export const deleteTopic: Format<{ topic: string; cluster: string }> = ({ topic, cluster }) =>
  line('delete topic [%s] from cluster [%s] success.', topic, cluster) +
  line('delete topic [%s] from NameServer success.', topic)
