/**
 * Creates and changes topics and consumer groups. Invariants:
 * - What a declaration does not name stays as it is, and what is already right is not written.
 * - No key moves: a topic keeps its number of queues, and once it is used, its broker groups.
 * - Nothing changes while a broker group is down, which might have other settings.
 */
import {
  defaultSubscriptionGroupConfig,
  EXISTED_FIELD,
  inheritedAttributes,
  jsonBody,
  NEW_TOPIC,
  ORDER_LEVEL,
  orderLevelOf,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type SubscriptionGroupConfig,
  storedGroupIn,
  type TopicConfig,
  type TopicRouteData,
  topicSettingsIn,
  topicUpdate,
} from '@ringledger/protocol'
import {
  type Declarations,
  type GroupDeclaration,
  MessagingError,
  type TopicDeclaration,
} from './api.ts'
import type { Cluster } from './cluster.ts'
import type { Request } from './connection.ts'
import { asError, isMissing, isTransient } from './errors.ts'

/** What each broker group that has responded has stored. `outage`: the error of another one. */
interface Reading<Config> {
  readonly stored: ReadonlyMap<string, Config | undefined>
  readonly outage: MessagingError | undefined
}

const DEDUPLICATION = 'store.once'

/** Call `checkDeclarations` first. */
export async function declare(cluster: Cluster, declarations: Declarations): Promise<void> {
  const { topics = {}, groups = {} } = declarations
  const names = await cluster.names()
  const attempt = (what: string, work: () => Promise<void>): Promise<void> =>
    cluster.servers.retrying(work).catch((thrown) => {
      const { code, message, responseCode } = asError(thrown)
      throw new MessagingError(code, `declaring ${what} failed: ${message}`, { responseCode })
    })
  const all = [
    ...Object.entries(topics).map(([topic, wanted]) =>
      attempt(`the topic ${topic}`, () => declareTopic(cluster, names, topic, wanted)),
    ),
    ...Object.entries(groups).map(([group, wanted]) =>
      attempt(`the consumer group ${group}`, () => declareGroup(cluster, names, group, wanted)),
    ),
  ]
  await Promise.allSettled(all)
  await Promise.all(all)
}

async function declareTopic(
  cluster: Cluster,
  names: readonly string[],
  topic: string,
  { queues, deduplicate, attributes: named }: TopicDeclaration,
): Promise<void> {
  const request = { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic } }
  const { stored, outage } = await read(cluster, names, request, ({ code, body }) =>
    code === 0 ? (parseJsonBody(body) as TopicConfig) : undefined,
  )
  const homes = [...stored.keys()].filter((name) => stored.get(name) !== undefined)
  const isComplete = homes.length === stored.size || (await isUsed(cluster, homes, topic))
  const hosts = isComplete ? homes : [...stored.keys()]
  const template = stored.get(homes[0] ?? '')
  const counts = queues && { readQueueNums: queues, writeQueueNums: queues }
  const updates = new Map<string, Request>()
  for (const name of hosts) {
    const current = stored.get(name)
    if (current && queues && ![current.readQueueNums, current.writeQueueNums].includes(queues)) {
      const text = `it has ${current.writeQueueNums} queues on ${name}, and ${queues} would move its keys; declare that number, or change it with mqadmin updateTopic`
      throw new MessagingError('BAD_CONFIG', text)
    }
    const wanted = { ...named }
    const isDeduplicated = current?.attributes?.[DEDUPLICATION] === 'true'
    if (deduplicate === !isDeduplicated) wanted[DEDUPLICATION] = String(deduplicate)
    const changes = Object.entries(changesOf(wanted, current?.attributes))
    if (current !== undefined && changes.length === 0) continue
    const settings = topicSettingsIn({ ...(current ?? template ?? { ...NEW_TOPIC, ...counts }) })
    const text = changes.map(([signed, value]) => `${signed}=${value}`).join()
    updates.set(name, topicUpdate(topic, settings, text, preconditionFor(current)))
  }
  await write(cluster, updates, outage)
  await cluster.servers.retrying(() => checkRoutes(cluster, topic, hosts))
}

/** An unused topic that some broker groups lack is still being created, or that was interrupted. */
async function isUsed(cluster: Cluster, homes: readonly string[], topic: string): Promise<boolean> {
  for (const name of homes) {
    const request = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic } }
    const { body } = await cluster.call(name, request)
    const { offsetTable } = parseJsonBody(body) as { offsetTable: object }
    if (Object.values(offsetTable).some(({ maxOffset }) => maxOffset > 0)) return true
  }
  return false
}

/** A producer that knew only a part of the route would map keys to other queues. */
async function checkRoutes({ servers }: Cluster, topic: string, hosts: string[]): Promise<void> {
  const request = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic } }
  // Each of these questions starts at another name server.
  const responses = await Promise.all(
    servers.nameServers.map(() => servers.askNameServers(request)),
  )
  for (const { code, body } of responses) {
    const queues = code === 0 ? (parseJsonBody(body) as TopicRouteData).queueDatas : []
    const lacking = hosts.filter((name) => !queues.some(({ brokerName }) => brokerName === name))
    if (lacking.length === 0) continue
    throw new MessagingError(
      'UNAVAILABLE',
      `a name server does not list it on ${lacking.join(', ')}`,
    )
  }
}

async function declareGroup(
  cluster: Cluster,
  names: readonly string[],
  group: string,
  declared: GroupDeclaration,
): Promise<void> {
  const request = { code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, ext: { group } }
  const { stored, outage } = await read(cluster, names, request, (one) => storedGroupIn(one, group))
  // A broker group that lacks the consumer group gets the settings of the others.
  const template = stored.values().find(Boolean) ?? defaultSubscriptionGroupConfig(group)
  const updates = new Map<string, Request>()
  for (const [name, current] of stored) {
    const config = changed(current ?? template, declared)
    const isSame = JSON.stringify(config) === JSON.stringify({ ...current, attributes: {} })
    if (isSame) continue
    if (!current) config.attributes = inheritedAttributes(template.attributes, config.attributes)
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
    updates.set(name, { code, ext: preconditionFor(current), body: jsonBody(config) })
  }
  await write(cluster, updates, outage)
}

/** With the changes of the attributes in their place, as brokers expect it. */
function changed(
  before: SubscriptionGroupConfig,
  { order, retries, retryDelaysMs, attributes }: GroupDeclaration,
): SubscriptionGroupConfig {
  const config = { ...before, attributes: changesOf(attributes, before.attributes) }
  if (retries !== undefined) config.retryMaxTimes = retries
  const { type, customizedRetryPolicy } = before.groupRetryPolicy ?? {}
  const delays = type === 'CUSTOMIZED' && customizedRetryPolicy?.next?.join()
  if (retryDelaysMs !== undefined && retryDelaysMs.join() !== delays) {
    const next = [...retryDelaysMs]
    config.groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next } }
  }
  if (order === undefined || order === orderLevelOf(before)) return config
  // Apache's brokers know only the order of a queue, and reject the attribute.
  if (order === 'key' || before.attributes?.[ORDER_LEVEL] !== undefined) {
    config.attributes[`+${ORDER_LEVEL}`] = order
  }
  return { ...config, consumeMessageOrderly: true }
}

function changesOf(
  wanted: Readonly<Record<string, string>> = {},
  current: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const differing = Object.entries(wanted).filter(([name, value]) => current[name] !== value)
  return Object.fromEntries(differing.map(([name, value]) => [`+${name}`, value]))
}

/** What was read may be outdated, and must not replace the settings that someone else has made. */
function preconditionFor(current: object | undefined): Record<string, true> {
  return current === undefined ? { mustBeNew: true } : { mustExist: true }
}

async function read<Config>(
  cluster: Cluster,
  names: readonly string[],
  request: Request,
  configIn: (response: RemotingCommand) => Config | undefined,
): Promise<Reading<Config>> {
  const results = await Promise.all(
    names.map((name) => cluster.call(name, request, undefined, isMissing).catch(asError)),
  )
  const stored = new Map<string, Config | undefined>()
  let outage: MessagingError | undefined
  for (const [at, result] of results.entries()) {
    if (!(result instanceof MessagingError)) stored.set(names[at] as string, configIn(result))
    else if (isTransient(result)) outage = result
    else throw result
  }
  if (stored.size === 0) throw outage
  return { stored, outage }
}

/** In the order of the broker groups' names, so that the first one settles a race. */
async function write(
  cluster: Cluster,
  updates: ReadonlyMap<string, Request>,
  outage: MessagingError | undefined,
): Promise<void> {
  const isOutdated = (response: RemotingCommand): boolean =>
    response.ext[EXISTED_FIELD] === 'true' || isMissing(response)
  for (const [name, request] of updates) {
    if (outage !== undefined) throw outage
    const { code, remark } = await cluster.call(name, request, undefined, isOutdated)
    if (code !== ResponseCode.SUCCESS) throw new MessagingError('BUSY', `${name}: ${remark}`)
  }
}
