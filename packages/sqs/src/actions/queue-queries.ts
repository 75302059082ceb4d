/**
 * The actions that read queues. The gateway reads as itself, because Celery's producers ask for the
 * counts and have only `Pub`. Invariant: a user sees only queues whose topic it may access.
 */

import { asJsonObject, type PendingCount, RequestCode } from '@ringledger/protocol'
import type { BrokerGroup } from '../cluster/broker-group.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Queue, QueueSettings } from '../cluster/queues.ts'
import { invalid, quoted, SqsError, unavailable } from '../wire/errors.ts'
import { MAX_PAGE_ENTRIES, type Page, type Requests } from '../wire/requests.ts'
import type { Caller, Services } from './context.ts'
import {
  ACCOUNT,
  attributesOf,
  COUNTS,
  isQueueAttribute,
  redriveTargetOf,
} from './queue-attributes.ts'
import { tagsOf } from './tags.ts'

const CHECKS_AT_ONCE = 32
const TOKEN_PREFIX = 'after '

export function urlOf(name: string, { baseUrl }: Caller): string {
  return `${baseUrl}/${ACCOUNT}/${name}`
}

/** @throws SqsError */
export async function checkVisible(
  queue: Queue,
  { user }: Caller,
  { access }: Services,
): Promise<Queue> {
  if (await access.maySee(user, queue.topic)) return queue
  throw new SqsError(
    'AccessDenied',
    `${user?.accessKey} has no permission on the topic of ${queue.name}`,
  )
}

/** @throws SqsError */
export async function findVisible(
  address: string,
  caller: Caller,
  services: Services,
): Promise<Queue> {
  return await checkVisible(await services.queues.find(address), caller, services)
}

export async function getQueueUrl(
  { QueueName }: Requests['GetQueueUrl'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const queue = await findVisible(QueueName, caller, services)
  return { QueueUrl: urlOf(queue.name, caller) }
}

export async function getQueueAttributes(
  { QueueUrl, AttributeNames = [] }: Requests['GetQueueAttributes'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const { cluster } = services
  const unknown = AttributeNames.find((name) => !isQueueAttribute(name))
  if (unknown !== undefined) {
    throw new SqsError('InvalidAttributeName', `queues have no attribute ${quoted(unknown)}`)
  }
  const queue = await findVisible(QueueUrl, caller, services)
  if (!queue.isFifo && AttributeNames.includes('FifoQueue')) {
    throw new SqsError('InvalidAttributeName', 'a standard queue has no attribute FifoQueue')
  }
  const isWanted = (name: string): boolean =>
    AttributeNames.includes('All') || AttributeNames.includes(name)
  const all = attributesOf(queue, cluster)
  if (COUNTS.some(isWanted)) {
    const counts = await countsOf(queue, cluster)
    for (const [at, name] of COUNTS.entries()) all[name] = counts[at]
  }
  const wanted = Object.entries(all).filter(
    ([name, value]) => value !== undefined && isWanted(name),
  )
  if (wanted.length === 0) return {}
  return { Attributes: Object.fromEntries(wanted.map(([name, value]) => [name, String(value)])) }
}

export async function listQueueTags(
  { QueueUrl }: Requests['ListQueueTags'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const tags = tagsOf(await findVisible(QueueUrl, caller, services))
  return { Tags: tags.length > 0 ? Object.fromEntries(tags) : undefined }
}

/** In the order of `COUNTS`. @throws SqsError */
export async function countsOf(queue: Queue, cluster: Cluster): Promise<number[]> {
  // Leaving out a broker group at its first failure would make a queue look empty in a failover.
  const groups = queue.homes.filter(({ isLost }) => !isLost)
  const each = await Promise.all(
    (groups.length > 0 ? groups : queue.homes).map((one) =>
      cluster.hold(() => countsAt(one, queue, cluster)),
    ),
  )
  return COUNTS.map((_, at) => each.reduce((sum, counts) => sum + (counts[at] as number), 0))
}

async function countsAt(group: BrokerGroup, queue: Queue, cluster: Cluster): Promise<number[]> {
  const ext = { consumerGroup: queue.consumerGroup, topic: queue.topic, withLag: true }
  const stats = await cluster.readJson(group, RequestCode.GET_CONSUME_STATS, ext)
  const pending = await cluster.readJson(group, RequestCode.GET_PENDING_MESSAGES, ext)
  if (stats.isLagComplete !== true)
    throw unavailable(`the leader of ${group.name} is still counting`)
  let [all, inFlight, delayed] = [0, 0, 0]
  for (const progress of Object.values(asJsonObject(stats.offsetTable, 'offsetTable'))) {
    const row = asJsonObject(progress, 'a queue')
    const lag = asJsonObject(row.lag, 'its lag')
    delayed += Number(row.delayed ?? 0)
    all += Number(lag.messages)
    inFlight += Number(lag.inflight)
  }
  for (const { kind, messages } of pending.counts as PendingCount[]) {
    if (kind === 'timer' || kind === 'delayed') delayed += messages
  }
  return [all - inFlight, inFlight, delayed]
}

export async function listQueues(
  request: Requests['ListQueues'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const fits = ({ name }: QueueSettings): boolean => name.startsWith(request.QueueNamePrefix ?? '')
  const { urls, NextToken } = await pageOf(request, fits, caller, services)
  return { QueueUrls: urls.length > 0 ? urls : undefined, NextToken }
}

export async function listDeadLetterSourceQueues(
  request: Requests['ListDeadLetterSourceQueues'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const { name } = await findVisible(request.QueueUrl, caller, services)
  const fits = (queue: QueueSettings): boolean => redriveTargetOf(queue) === name
  const { urls, NextToken } = await pageOf(request, fits, caller, services)
  return { queueUrls: urls, NextToken }
}

async function pageOf(
  { MaxResults, NextToken }: Page,
  fits: (queue: QueueSettings) => boolean,
  caller: Caller,
  { access, cluster, queues }: Services,
): Promise<{ urls: string[]; NextToken: string | undefined }> {
  const token = NextToken ? Buffer.from(NextToken, 'base64url').toString() : TOKEN_PREFIX
  if (!token.startsWith(TOKEN_PREFIX)) throw invalid('NextToken is not from an earlier response')
  const [after, most] = [token.slice(TOKEN_PREFIX.length), MaxResults ?? MAX_PAGE_ENTRIES]
  const all = await queues.list(cluster.rotated(cluster.groups))
  const candidates = all.filter((queue) => queue.name > after && fits(queue))
  const names: string[] = []
  for (let at = 0; at < candidates.length && names.length <= most; at += CHECKS_AT_ONCE) {
    const some = candidates.slice(at, at + CHECKS_AT_ONCE)
    const areVisible = await Promise.all(some.map(({ topic }) => access.maySee(caller.user, topic)))
    for (const [place, { name }] of some.entries()) if (areVisible[place]) names.push(name)
  }
  const hasMore = MaxResults !== undefined && names.length > most
  return {
    urls: names.slice(0, most).map((name) => urlOf(name, caller)),
    NextToken: hasMore
      ? Buffer.from(TOKEN_PREFIX + names[most - 1]).toString('base64url')
      : undefined,
  }
}
