/**
 * Adds a broker group to the routes of ordered topics, or removes it. Invariant: no send to such a
 * topic is accepted from before its backlog is measured until all clients have the new route. The
 * state is in the topics' attributes, and each check repeats all steps, so a run resumes another.
 */
import { setTimeout as wait } from 'node:timers/promises'
import { shellWord } from '@ringledger/base'
import { isWriteable, SENDS_PAUSED, TopicPerm } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, RejectedError } from '../client/errors.ts'
import type { TextSink } from '../client/view.ts'
import { downBrokerGroups } from '../queries/known-brokers.ts'
import { type Broker, findRoute, leaderOf } from '../queries/queries.ts'
import { attributeOf, keyedTopicsAt, type Topics } from './keyed-topics.ts'
import { namesIn, putOrder, unpublished } from './ordered-routes.ts'
import { backlogParts, reporter, SAMPLE_INTERVAL_MS } from './progress.ts'
import { backlogIn } from './remaining.ts'
import {
  brokerGroupAndOthers,
  putTopics,
  ROUTE_INTERVAL_MS,
  type Topic,
  topicsAt,
} from './tables.ts'

export interface Switch {
  readonly brokerName: string
  readonly joins: boolean
  readonly topics: readonly string[]
  /** Consumer groups whose backlog is not waited for. */
  readonly skipped: ReadonlySet<string>
  /** Called when the broker group has the topics as it should, before the routes are checked. */
  onSwitched?(group: Broker, others: readonly Broker[]): Promise<void>
}

/** A broker group, and those of the topics that it has. */
interface Host {
  readonly broker: Broker
  readonly topics: ReadonlyMap<string, Topic>
}

/** The ordered topics whose route has to change, or whose switch was interrupted. */
export function toSwitch(all: Topics, group: Broker, joins: boolean): string[] {
  return [...all.ordered].sort().filter((name) => {
    const open = [...all.tables].flatMap(([broker, table]) => {
      const topic = table.get(name)
      return topic !== undefined && isWriteable(topic.perm) ? [{ broker, topic }] : []
    })
    if (open.length === 0) return false
    if (open.some(({ topic }) => attributeOf(topic, SENDS_PAUSED) !== undefined)) return true
    const order = all.order.get(name)
    if (order !== undefined && namesIn(order).includes(group.name) !== joins) return true
    return open.some(({ broker }) => broker === group) !== joins
  })
}

/** Returns the broker groups that could not pause their sends. @throws AdminError */
export async function switchInOrder(
  admin: Admin,
  change: Switch,
  progress: TextSink | undefined,
): Promise<string[]> {
  const unpaused = await unableToPause(admin, await hostsOf(admin, change))
  if (unpaused.length > 0) progress?.write(`${unpausedText(unpaused)}\n`)
  const say = reporter(progress)
  let reopensMs = Number.POSITIVE_INFINITY
  for (let isSwitched = false; ; await wait(SAMPLE_INTERVAL_MS)) {
    try {
      const hosts = await hostsOf(admin, change)
      const obstacle: string | undefined = isSwitched
        ? undefined
        : await advance(admin, change, hosts, unpaused)
      const nowMs = performance.now()
      if (obstacle !== undefined) reopensMs = Number.POSITIVE_INFINITY
      else reopensMs = Math.min(reopensMs, nowMs + ROUTE_INTERVAL_MS)
      isSwitched ||= nowMs >= reopensMs
      if (isSwitched) {
        await resume(admin, hosts)
        say('')
        return unpaused
      }
      const routes = `clients to refresh their routes (${Math.ceil((reopensMs - nowMs) / 1_000)} s)`
      const state = unpaused.length === 0 ? 'are paused' : 'must be stopped'
      say(`sends to ordered topics ${state}; waiting for ${obstacle ?? routes}`)
    } catch (error) {
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (isDenied || !(error instanceof AdminError)) throw error
      // Clients may have got an incomplete route meanwhile.
      reopensMs = Number.POSITIVE_INFINITY
      say(`${error.message}; retrying`)
    }
  }
}

export function unpausedText(names: readonly string[]): string {
  return `${names.join(', ')} cannot pause sends, which needs RingLedger's brokers: the order holds only if the producers of the ordered topics are stopped`
}

/** @throws AdminError */
export function rejectIfDown([name]: readonly string[]): void {
  if (name === undefined) return
  throw new AdminError(
    `the broker group ${name} is down, and may have a backlog of ordered topics`,
    `start it or, if it was removed permanently, run: mqadmin forgetBroker -b ${shellWord(name)}`,
  )
}

/** The changing broker group comes first. @throws AdminError while one is down */
async function hostsOf(admin: Admin, { brokerName, topics }: Switch): Promise<Host[]> {
  const { group, others } = await brokerGroupAndOthers(admin, brokerName)
  const all = [group, ...others]
  rejectIfDown(await downBrokerGroups(admin, group, others))
  // A topic can have queues in other clusters too.
  for (const topic of topics) {
    for (const broker of (await findRoute(admin, topic))?.brokers ?? []) {
      if (!all.some(({ name }) => name === broker.name)) all.push(broker)
    }
  }
  const wanted = new Set(topics)
  const hosts: Host[] = []
  for (const broker of all) {
    const table = await topicsAt(admin, leaderOf(broker), all)
    hosts.push({ broker, topics: new Map([...table].filter(([name]) => wanted.has(name))) })
  }
  return hosts
}

/** Any replica can become the leader. */
async function unableToPause(admin: Admin, hosts: readonly Host[]): Promise<string[]> {
  const names = new Set<string>()
  for (const { broker } of hosts) {
    for (const address of broker.addresses.values()) {
      if ((await keyedTopicsAt(admin, address)) === undefined) names.add(broker.name)
    }
  }
  return [...names]
}

/** Takes the next step. Returns what it waits for; undefined when the new routes are published. */
async function advance(
  admin: Admin,
  change: Switch,
  hosts: readonly Host[],
  unpaused: readonly string[],
): Promise<string | undefined> {
  const pausing = hosts.filter(({ broker }) => !unpaused.includes(broker.name))
  if (await pause(admin, pausing)) return 'the last sends'
  const brokers = hosts.map(({ broker }) => broker)
  const backlog = await backlogIn(admin, brokers, change.topics, change.skipped)
  const { waiting, absent } = backlog
  if (waiting.size > 0) {
    const hint = absent.length > 0 ? '; --skip gives up the order for a consumer group' : ''
    return backlogParts(backlog).join('; ') + hint
  }
  let isChanged = false
  for (const [host, topics] of change.joins ? joining(hosts) : leaving(hosts)) {
    const own = pausing.includes(host) ? topics.map(paused) : topics
    await putTopics(admin, leaderOf(host.broker), own)
    isChanged ||= topics.length > 0
  }
  if (isChanged) return 'the new routes'
  await change.onSwitched?.(brokers[0] as Broker, brokers.slice(1))
  for (const name of change.topics) {
    const having = hosts.flatMap(({ broker, topics }) => {
      const topic = topics.get(name)
      return topic === undefined ? [] : [[broker.name, topic] as const]
    })
    const target = { ...change, name, topics: new Map(having) }
    if (await putOrder(admin, target)) isChanged = true
    const problem = await unpublished(admin, target)
    if (problem !== undefined) return problem
  }
  return isChanged ? 'the new routes' : undefined
}

/**
 * Sends that were accepted before a replica applied the first change can follow it in the log. They
 * all precede the second one. False: nothing was left to pause.
 */
async function pause(admin: Admin, hosts: readonly Host[]): Promise<boolean> {
  let isChanged = false
  for (const { broker, topics } of hosts) {
    const open = [...topics.values()].filter((topic) => attributeOf(topic, SENDS_PAUSED) !== 'true')
    for (const value of ['starting', 'true']) {
      const changed = open.map((topic) => ({ ...topic, attributes: { [SENDS_PAUSED]: value } }))
      await putTopics(admin, leaderOf(broker), changed)
    }
    isChanged ||= open.length > 0
  }
  return isChanged
}

function paused(topic: Topic): Topic {
  const attributes = topic.attributes as object | undefined
  return { ...topic, attributes: { ...attributes, [SENDS_PAUSED]: 'true' } }
}

/** A read-only copy stays paused, because only a producer with an outdated route sends to it. */
async function resume(admin: Admin, hosts: readonly Host[]): Promise<void> {
  for (const { broker, topics } of hosts) {
    const resumed = writableAt({ topics })
      .filter((topic) => attributeOf(topic, SENDS_PAUSED) !== undefined)
      .map((topic) => ({ ...topic, attributes: { [`-${SENDS_PAUSED}`]: '' } }))
    await putTopics(admin, leaderOf(broker), resumed)
  }
}

function writableAt({ topics }: Pick<Host, 'topics'>): Topic[] {
  return [...topics.values()].filter(({ perm }) => isWriteable(perm))
}

/** The topics to write so that `host` accepts sends for all of `models`. */
function opened(host: Host, models: readonly Topic[]): Topic[] {
  return [...new Map(models.map((topic) => [topic.topicName, topic]))].flatMap(([name, model]) => {
    const known = host.topics.get(name)
    if (known !== undefined && isWriteable(known.perm)) return []
    if (known !== undefined)
      return [{ ...known, perm: known.perm | TopicPerm.WRITE, attributes: {} }]
    const { [SENDS_PAUSED]: _, ...attributes } = (model.attributes ?? {}) as Record<string, string>
    return [{ ...model, attributes }]
  })
}

function joining([own, ...others]: readonly Host[]): [Host, Topic[]][] {
  return own === undefined ? [] : [[own, opened(own, others.flatMap(writableAt))]]
}

/** Topics that no other broker group accepts sends for go to all of them. */
function leaving([own, ...others]: readonly Host[]): [Host, Topic[]][] {
  if (own === undefined) return []
  const elsewhere = new Set(others.flatMap(writableAt).map(({ topicName }) => topicName))
  const orphans = writableAt(own).filter(({ topicName }) => !elsewhere.has(topicName))
  const closed = writableAt(own).map((topic) => {
    return { ...topic, perm: topic.perm & ~TopicPerm.WRITE, attributes: {} }
  })
  const neighbours = others.filter(({ broker }) => broker.cluster === own.broker.cluster)
  return [
    ...neighbours.map((other): [Host, Topic[]] => [other, opened(other, orphans)]),
    [own, closed],
  ]
}
