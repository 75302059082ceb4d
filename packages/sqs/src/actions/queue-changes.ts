/**
 * The actions that change queues, on every broker group and signed as the user. Invariants:
 * repeating one completes it; none changes or deletes a topic that another consumer group reads; a
 * queue never gains a broker group for its topic, because that would move the keys of FIFO queues.
 */
import { crc32 } from 'node:zlib'
import { shellWord } from '@ringledger/base'
import { AdminError, type AdminRequest, deleteRoutes, routesAtEach } from '@ringledger/mqadmin'
import * as protocol from '@ringledger/protocol'
import { ORDER_LEVEL, SqsAttribute } from '@ringledger/protocol'
import { FIFO_SUFFIX, isOfQueue, type Part, type Queue, queueOf } from '../cluster/queues.ts'
import { invalid, isError, SqsError, unavailable } from '../wire/errors.ts'
import type { Requests } from '../wire/requests.ts'
import type { Caller, Services } from './context.ts'
import * as attributes from './queue-attributes.ts'
import { checkVisible, urlOf } from './queue-queries.ts'
import { checkTagLimits, readTags, tagAttributeOf } from './tags.ts'

const { RequestCode, TopicPerm } = protocol
const NAME = /^(?=.{1,80}$)([\w-]+)(\.fifo)?$/
const NEW_TOPIC = { readQueueNums: 1, writeQueueNums: 1, perm: TopicPerm.READ | TopicPerm.WRITE }
const DEFAULT_RETENTION_SECONDS = 4 * 86_400

/** Each change reads before it writes, so they run in turn. */
function inTurn(caller: Caller, services: Services, work: () => Promise<void>): Promise<undefined> {
  const result = services.lastChange.then(async () => {
    if (caller.isGone) throw unavailable('the client has left')
    // A broker group may have joined since the last look. The known ones need no name server.
    await services.cluster.list().catch(() => {})
    await work().catch((error) => {
      throw error instanceof AdminError ? unavailable(error.message) : error
    })
    return undefined
  })
  services.lastChange = result.catch(() => {})
  return result
}

/** Sends each broker group its request, if it has one. @throws SqsError */
async function changeEach(
  { consumerGroup, parts }: Queue,
  { user }: Caller,
  { cluster, queues }: Services,
  requestOf: (part: Queue['parts'][number]) => AdminRequest | false,
): Promise<void> {
  try {
    for (const part of parts) {
      const request = requestOf(part)
      if (request) await cluster.hold(() => part.group.ask(request, user))
    }
  } finally {
    queues.forget(consumerGroup)
  }
}

/** Whether the topic has the queue's name, and no other consumer group. */
async function ownsTopic(queue: Queue, { cluster }: Services): Promise<boolean> {
  const { consumerGroup, topic, parts } = queue
  if (topic !== consumerGroup) return false
  for (const { group } of parts.filter((part) => part.topic !== undefined)) {
    const read = () => cluster.readJson(group, RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { topic })
    const { groupList } = await cluster.hold(read)
    if (!Array.isArray(groupList) || groupList.some((name) => name !== topic)) return false
  }
  return true
}

/** The parts that get a new topic. Only one broker group can deduplicate a whole FIFO queue. */
function newPartsOf(queue: Queue, change: attributes.Change): readonly Part[] {
  const { parts, topic, homes } = queue
  // A topic that an operator has made keeps its broker groups too.
  const isOurs = parts.every((part) => (part.topic?.writeQueueNums ?? 1) === 1)
  if (!isOurs || homes.length > 0 || topic !== queue.consumerGroup) return []
  const lacking = parts.filter((part) => part.topic === undefined)
  if (!queue.isFifo || attributes.deduplicatesByGroup(queue, change)) return lacking
  // Gateways that create the queue at the same time choose the same one.
  return lacking.length < parts.length ? [] : [parts[crc32(topic) % parts.length] as Part]
}

/** Creates what is missing, and applies the change. @throws SqsError */
async function write(queue: Queue, change: attributes.Change, caller: Caller, services: Services) {
  const { cluster } = services
  attributes.checkModes(queue, change)
  checkTagLimits(queue, change)
  await checkUnused(queue, services)
  await checkRedrive(queue, change, caller, services)
  const added = newPartsOf(queue, change)
  const hosts = queue.parts.filter((part) => part.topic !== undefined || added.includes(part))
  const endsTopicPeriod = await checkPeriods(queue, change, services)
  await changeEach(queue, caller, services, (part) => {
    const { topic } = part
    const hasPeriod = attributes.topicSecondsOf(part) !== undefined
    const retention = endsTopicPeriod && hasPeriod ? `-${attributes.RETENTION_TIME}` : ''
    const { topicName: _, ...kept } = topic ?? { ...NEW_TOPIC, topicName: '' }
    const isNeeded = topic === undefined ? added.includes(part) : retention !== ''
    return isNeeded && protocol.topicUpdate(queue.topic, kept, retention)
  })
  // A broker that knew only a part of the route would map keys to other queues than the rest.
  const isRouted = async (): Promise<void> => {
    const routes = await routesAtEach(cluster.admin, queue.topic)
    if (routes.length > 0 && routes.every((one) => one.queues.length >= hosts.length)) return
    throw unavailable(`the name servers do not list ${queue.topic} on all of its broker groups yet`)
  }
  if (queue.homes.length === 0 && hosts.length > 0 && queue.parts.length > 1)
    await cluster.hold(isRouted)
  await changeEach(queue, caller, services, (part) => {
    const before = part.consumer ?? protocol.defaultSubscriptionGroupConfig(queue.consumerGroup)
    const copied = Object.entries(isOfQueue(part) ? {} : queue.attributes)
    const changes: Record<string, string> = { [`+${SqsAttribute.MODIFIED}`]: secondsNow() }
    for (const [name, value] of new Map([...copied, ...change])) {
      if (value === undefined && before.attributes?.[name] !== undefined) changes[`-${name}`] = ''
      else if (value !== undefined && name.startsWith('sqs.')) changes[`+${name}`] = value
    }
    if (queue.isFifo) changes[`+${ORDER_LEVEL}`] = 'key'
    const own = { consumeMessageOrderly: queue.isFifo, retryMaxTimes: -1, attributes: changes }
    const body = protocol.jsonBody({ ...before, ...own })
    const isNeeded = hosts.includes(part) || isOfQueue(part)
    return isNeeded && { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
  })
}

function secondsNow(): string {
  return String(Math.floor(Date.now() / 1_000))
}

async function checkRedrive(
  queue: Queue,
  change: attributes.Change,
  { user }: Caller,
  { access, queues }: Services,
) {
  const name = change.get(SqsAttribute.REDRIVE_QUEUE)
  if (name === undefined) return
  const reject = (rule: string): SqsError => attributes.badValue('the dead-letter queue', rule)
  const target = await queues.find(queue.isFifo ? name + FIFO_SUFFIX : name).catch((error) => {
    throw isError(error, 'QueueDoesNotExist') ? reject(`created first: ${error.message}`) : error
  })
  // The queue would receive its own dead letters.
  if (target.topic === queue.topic) throw reject('on another topic')
  await access.checkSending(user, target)
}

/** True: the topic's own period is shorter than the queue's new one, and must go. @throws SqsError */
async function checkPeriods(
  queue: Queue,
  change: attributes.Change,
  services: Services,
): Promise<boolean> {
  const { cluster } = services
  const seconds = Number(change.get(SqsAttribute.RETENTION) ?? 0)
  const isDelayed = queue.isFifo && Number(change.get(SqsAttribute.DELAY)) > 0
  if (seconds === 0 && !isDelayed) return false
  if (!attributes.settingsOf(queue, cluster).every(({ isCurrent }) => isCurrent)) {
    const name = isDelayed ? 'DelaySeconds' : 'MessageRetentionPeriod'
    throw attributes.badValue(name, 'left out until the brokers are upgraded to 0.8.0')
  }
  const reject = (rule: string): SqsError => attributes.badValue('MessageRetentionPeriod', rule)
  const most = attributes.longestSecondsOf(queue, cluster)
  if (seconds > most) {
    throw reject(
      `at most ${most}, the brokers' fileReservedTime. A longer one needs deleteUnconsumedEnable=false and cleanFileForciblyEnable=false`,
    )
  }
  const shorter = queue.parts.map(attributes.topicSecondsOf).find((one) => one && one < seconds)
  if (shorter === undefined) return false
  if (await ownsTopic(queue, services)) return true
  throw reject(`at most ${shorter}, the retention.time of ${queue.topic}, which others read too`)
}

/** The attributes that a new queue has without asking. It gets Amazon's period if that can be kept. */
function firstAttributesOf(queue: Queue, { cluster }: Services): Queue['attributes'] {
  const isKept =
    attributes.settingsOf(queue, cluster).every(({ isCurrent }) => isCurrent) &&
    attributes.longestSecondsOf(queue, cluster) >= DEFAULT_RETENTION_SECONDS
  return {
    [SqsAttribute.TOPIC]: queue.topic,
    [SqsAttribute.CREATED]: secondsNow(),
    ...(isKept && { [SqsAttribute.RETENTION]: String(DEFAULT_RETENTION_SECONDS) }),
  }
}

export async function createQueue(
  { QueueName: name, Attributes = new Map(), tags = new Map() }: Requests['CreateQueue'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const [, topic, suffix] = NAME.exec(name) ?? []
  if (topic === undefined) throw invalid('QueueName must have 1 to 80 letters, digits, - or _')
  const isFifo = suffix !== undefined
  const change = attributes.readChange(Attributes, isFifo)
  for (const tag of readTags(tags)) change.set(...tag)
  if (isFifo && !Attributes.has('FifoQueue')) throw invalid(`${name} needs FifoQueue=true`)
  const { cluster, queues } = services
  const checkSame = async (queue: Queue): Promise<void> => {
    await checkVisible(queue, caller, services)
    if (queue.name === name && attributes.hasAttributes(queue, change, cluster)) return
    throw new SqsError('QueueNameExists', `the queue ${queue.name} exists with other attributes`)
  }
  const create = async (): Promise<void> => {
    const parts = await queues.parts(topic)
    const known = queueOf(parts)
    if (known !== undefined) await checkSame(known)
    if (known?.homes.length && parts.every((part) => isOfQueue(part) || !part.topic)) return
    const names = { name, topic, consumerGroup: topic }
    const bare = { ...names, isFifo, attributes: {}, parts, homes: [], sources: [] }
    const queue = known ?? { ...bare, attributes: firstAttributesOf(bare, services) }
    await write(queue, change, caller, services)
  }
  // Frameworks create their queues at every start, also while a broker group is down.
  const cached = cluster.isWhole ? undefined : await queues.find(name).catch(() => undefined)
  await (cached === undefined ? inTurn(caller, services, create) : checkSame(cached))
  return { QueueUrl: urlOf(name, caller) }
}

/** An ordinary consumer group becomes a queue only if nobody has used it. @throws SqsError */
async function checkUnused({ consumerGroup: name, parts }: Queue, { cluster }: Services) {
  for (const { group, consumer } of parts.filter((part) => part.consumer && !isOfQueue(part))) {
    const read = () =>
      cluster.readJson(group, RequestCode.QUERY_TOPICS_BY_CONSUMER, { group: name })
    const { topicList } = await cluster.hold(read)
    if (String(topicList) === '' && Object.keys(consumer?.attributes ?? {}).length === 0) continue
    throw new SqsError(
      'QueueNameExists',
      `${name} is a consumer group of RocketMQ clients on ${group.name}. Choose another name, or make it a queue with: mqadmin updateSubGroup -g ${shellWord(name)} --attributes +sqs.topic=TOPIC`,
    )
  }
}

/** `changeOf` gets the queue as the brokers have it now. @throws SqsError */
export function changeQueue(
  address: string,
  caller: Caller,
  services: Services,
  changeOf: (queue: Queue) => attributes.Change,
): Promise<undefined> {
  return inTurn(caller, services, async () => {
    const queue = await checkVisible(await services.queues.findFresh(address), caller, services)
    await write(queue, changeOf(queue), caller, services)
  })
}

export function setQueueAttributes(
  { QueueUrl, Attributes }: Requests['SetQueueAttributes'],
  caller: Caller,
  services: Services,
): Promise<undefined> {
  return changeQueue(QueueUrl, caller, services, ({ isFifo }) =>
    attributes.readChange(Attributes, isFifo),
  )
}

export function tagQueue(
  { QueueUrl, Tags }: Requests['TagQueue'],
  caller: Caller,
  services: Services,
): Promise<undefined> {
  return changeQueue(QueueUrl, caller, services, () => new Map(readTags(Tags)))
}

export function untagQueue(
  { QueueUrl, TagKeys }: Requests['UntagQueue'],
  caller: Caller,
  services: Services,
): Promise<undefined> {
  const names = TagKeys.map((key) => [tagAttributeOf(key), undefined] as const)
  return changeQueue(QueueUrl, caller, services, () => new Map(names))
}

export function purgeQueue(
  { QueueUrl }: Requests['PurgeQueue'],
  caller: Caller,
  services: Services,
): Promise<undefined> {
  return inTurn(caller, services, async () => {
    const queue = await services.queues.findFresh(QueueUrl)
    // -1 means the end of the queue, every queue, and no offset.
    const toEnd = { timestamp: -1, queueId: -1, offset: -1, isForce: true, dropRetries: true }
    // Other consumer groups of the topic still need its delayed messages.
    const dropDelayed = await ownsTopic(queue, services)
    const ext = { group: queue.consumerGroup, topic: queue.topic, ...toEnd, dropDelayed }
    const reset = { code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext }
    await changeEach(queue, caller, services, ({ group }) => queue.homes.includes(group) && reset)
  })
}

export function deleteQueue(
  { QueueUrl }: Requests['DeleteQueue'],
  caller: Caller,
  services: Services,
): Promise<undefined> {
  return inTurn(caller, services, async () => {
    const queue = await services.queues.findFresh(QueueUrl)
    const { topic, consumerGroup: groupName } = queue
    // The topic goes first. Otherwise a repetition would find no queue, and leave its messages.
    if (await ownsTopic(queue, services)) {
      const ofTopic = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } }
      await changeEach(queue, caller, services, () => ofTopic)
      await deleteRoutes(services.cluster.admin, services.cluster.name as string, [topic])
    }
    // As in SQS, a queue may be deleted under its receivers. They do not create it again.
    const ext = { groupName, cleanOffset: true, force: true }
    const ofGroup = { code: RequestCode.DELETE_SUBSCRIPTIONGROUP, ext }
    await changeEach(queue, caller, services, (part) => isOfQueue(part) && ofGroup)
  })
}
