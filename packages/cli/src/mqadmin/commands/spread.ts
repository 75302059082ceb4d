/**
 * spread: brings a new broker group into service. Invariant: consumers know the new queues before
 * those receive messages, so that no message sits there unnoticed. The new broker group ensures
 * this by forwarding sends to an existing one until all clients have refreshed their routes. One
 * that already has writable topics, or does not support that request, becomes writable only after
 * the refresh. The command keeps no state, so repeating it resumes an interrupted run.
 */
import { setTimeout as wait } from 'node:timers/promises'
import { isWriteable, RequestCode, SystemTopic, TopicPerm } from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import type { AdminCommand } from '../command.ts'
import { AdminError, RejectedError } from '../errors.ts'
import { type Broker, findRoute, leaderOf } from '../queries.ts'
import { settleRoutes } from '../scaling/settle.ts'
import {
  brokerGroupAndOthers,
  consumerGroupsAt,
  isOrdered,
  orderTable,
  putConsumerGroups,
  putTopics,
  ROUTE_INTERVAL_MS,
  type Topic,
  topicsAt,
} from '../scaling/tables.ts'
import type { TextSink, View } from '../view.ts'
import { copyAcl } from './acl.ts'
import { ORDER_NAMESPACE } from './name-server-settings.ts'
import { copyUser, usersAt } from './users.ts'

interface Options {
  readonly brokerName: string
  readonly ordered?: boolean
  readonly now?: boolean
}

const SHOWN_NAMES = 10

export const spread: AdminCommand<Options> = {
  name: 'spread',
  summary:
    'Scale out: copy topics, consumer groups, users and ACLs to a new broker group, and route traffic to it.',
  options: [
    {
      flags: '-b, --brokerName <name>',
      description: 'name of the new broker group',
      required: true,
    },
    { flags: '-o, --ordered', description: 'include ordered topics; stop their producers first' },
    {
      flags: '--now',
      description:
        'do not wait for consumers to refresh routes: the first messages may be delayed by 30 s',
    },
  ],
  example: 'spread -b broker-b',
  async run(admin, { brokerName, ordered = false, now = false }, progress) {
    const { group, others } = await brokerGroupAndOthers(admin, brokerName)
    const to = leaderOf(group)
    const users = await copyAccess(admin, others.map(leaderOf), to)
    const groups = await copyConsumerGroups(admin, others, to)
    const plan = await planTopics(admin, group, others, ordered)
    const { topics, leftOut, helper } = plan
    const settle = async (): Promise<boolean> =>
      helper !== undefined &&
      (await settleRoutes(admin, [group], helper)) &&
      (await settleRoutes(admin, others))
    const waits = topics.length > 0 && !now
    const isHelped = waits && (await settle())
    if (!isHelped) {
      const readable = topics.map((topic) => {
        return { ...topic, perm: (topic.perm & ~TopicPerm.WRITE) | TopicPerm.READ }
      })
      await putTopics(admin, to, readable)
      if (waits) {
        await settleRoutes(admin, [group, ...others])
        await waitForRouteRefresh(brokerName, topics, progress)
      }
    }
    await putTopics(admin, to, isHelped ? topics : topics.map(withoutAttributes))
    await putOrder(admin, group, topics)
    await openForNewTopics(admin, group, others)
    if (isHelped) {
      // The route refresh period starts when the last topic is created.
      await settle()
      // The brokers finish on their own, so the console does not wait.
      if (progress !== undefined) await waitForRouteRefresh(brokerName, topics, progress)
    }
    const result = { brokerName, users, groups, topics: topics.map(nameOf), leftOut }
    return viewOf(result, isHelped && progress !== undefined)
  },
}

async function waitForRouteRefresh(
  brokerName: string,
  topics: readonly Topic[],
  progress: TextSink | undefined,
): Promise<void> {
  progress?.write(
    `${brokerName} has ${topics.length} topics; it receives messages in ${ROUTE_INTERVAL_MS / 1_000} s, when all clients have refreshed their routes\n`,
  )
  await wait(ROUTE_INTERVAL_MS)
}

/** Some attributes can be set only when a topic is created. */
function withoutAttributes(topic: Topic): Topic {
  return { ...topic, attributes: {} }
}

function nameOf({ topicName }: Topic): string {
  return topicName
}

interface Plan {
  /** Topics to create or make writable. */
  readonly topics: readonly Topic[]
  /** Ordered topics that are skipped. */
  readonly leftOut: readonly string[]
  /** The leader of another broker group that can accept all forwarded sends, if there is one. */
  readonly helper: string | undefined
}

async function planTopics(
  admin: Admin,
  group: Broker,
  others: readonly Broker[],
  withOrdered: boolean,
): Promise<Plan> {
  const all = [group, ...others]
  const there = await topicsAt(admin, leaderOf(group), all)
  const order = await orderTable(admin)
  const wanted = new Map<string, Topic>()
  const tables = new Map<string, ReadonlyMap<string, Topic>>()
  for (const other of others) {
    const table = await topicsAt(admin, leaderOf(other), all)
    tables.set(leaderOf(other), table)
    for (const [name, topic] of table) {
      if (isWriteable(topic.perm) && !wanted.has(name)) wanted.set(name, topic)
    }
  }
  const missing = [...wanted.values()].flatMap((topic) => {
    const known = there.get(topic.topicName)
    if (known === undefined) return [topic]
    const open = withoutAttributes({ ...known, perm: known.perm | TopicPerm.WRITE })
    return isWriteable(known.perm) ? [] : [open]
  })
  const leftOut = withOrdered ? [] : missing.filter((topic) => isOrdered(topic, order)).map(nameOf)
  const topics = missing.filter(({ topicName }) => !leftOut.includes(topicName))
  const isOpen = [...there.values()].some(({ perm }) => isWriteable(perm))
  const helper = [...tables].find(([, table]) => takesAll(table, topics))?.[0]
  return { topics, leftOut, helper: isOpen ? undefined : helper }
}

/** Whether `table` has every queue of `topics`, and all of them are writable. */
function takesAll(table: ReadonlyMap<string, Topic>, topics: readonly Topic[]): boolean {
  return topics.every(({ topicName, writeQueueNums }) => {
    const topic = table.get(topicName)
    return topic !== undefined && isWriteable(topic.perm) && topic.writeQueueNums >= writeQueueNums
  })
}

async function copyConsumerGroups(
  admin: Admin,
  others: readonly Broker[],
  to: string,
): Promise<string[]> {
  const there = await consumerGroupsAt(admin, to)
  const missing = new Map<string, Readonly<Record<string, unknown>>>()
  for (const other of others) {
    for (const [name, config] of await consumerGroupsAt(admin, leaderOf(other))) {
      if (!there.has(name)) missing.set(name, config)
    }
  }
  await putConsumerGroups(admin, to, [...missing.values()])
  return [...missing.keys()]
}

/** @throws AdminError when the cluster has authentication and the new broker group does not */
async function copyAccess(admin: Admin, from: readonly string[], to: string): Promise<string[]> {
  const [fromBroker] = from
  if (fromBroker === undefined || !(await hasUsers(admin, fromBroker))) return []
  if (!(await hasUsers(admin, to))) {
    throw new AdminError(
      `the cluster has users, but ${to} has none: it would accept any request without authentication`,
      'set authenticationEnabled, authorizationEnabled and innerClientAuthenticationCredentials as in the other broker groups, and restart it',
    )
  }
  const pair = { fromBroker, toBroker: to }
  const users = await copyUser.run(admin, pair)
  await copyAcl.run(admin, pair)
  return users.json as string[]
}

async function hasUsers(admin: Admin, address: string): Promise<boolean> {
  try {
    return (await usersAt(admin, address)).length > 0
  } catch (error) {
    // Brokers without authentication settings return only a generic error.
    if (error instanceof RejectedError && !error.isAccessDenied) return false
    throw error
  }
}

/** Lets a previously drained broker group receive auto-created topics again. */
async function openForNewTopics(
  admin: Admin,
  group: Broker,
  others: readonly Broker[],
): Promise<void> {
  const route = await findRoute(admin, SystemTopic.AUTO_CREATE_TOPIC_KEY)
  const queues = route?.queues.find(({ brokerName }) => brokerName === group.name)
  if (queues === undefined || isWriteable(queues.perm)) return
  // Name servers make all topics writable at once, and some may be read-only on purpose.
  const topics = await topicsAt(admin, leaderOf(group), [group, ...others])
  if (![...topics.values()].every(({ perm }) => isWriteable(perm))) return
  const ext = { brokerName: group.name }
  await admin.updateAllNameServers({ code: RequestCode.ADD_WRITE_PERM_OF_BROKER, ext })
}

/** Name servers publish how many queues of an ordered topic each broker group has. */
async function putOrder(admin: Admin, group: Broker, topics: readonly Topic[]): Promise<void> {
  const order = await orderTable(admin)
  for (const { topicName, writeQueueNums } of topics) {
    const queues = order.get(topicName)
    if (queues === undefined || queues.split(';').some((part) => part.startsWith(`${group.name}:`)))
      continue
    const value = `${queues};${group.name}:${writeQueueNums}`
    const ext = { namespace: ORDER_NAMESPACE, key: topicName, value }
    await admin.updateAllNameServers({ code: RequestCode.PUT_KV_CONFIG, ext })
  }
}

interface Result extends Record<string, unknown> {
  readonly brokerName: string
  readonly users: readonly string[]
  readonly groups: readonly string[]
  readonly topics: readonly string[]
  readonly leftOut: readonly string[]
}

function viewOf(result: Result, isShared: boolean): View {
  const { brokerName, users, groups, topics, leftOut } = result
  const lines = [
    topics.length === 0
      ? `${brokerName} already has all topics`
      : `${brokerName} now serves ${listed(topics, 'topic')}${isShared ? '' : '; producers send to it within 30 s'}`,
  ]
  if (groups.length > 0) lines.push(`created: ${listed(groups, 'consumer group')}`)
  if (users.length > 0) lines.push(`copied: ${listed(users, 'user')} and their ACLs`)
  if (leftOut.length > 0) {
    lines.push(
      `skipped: ${listed(leftOut, 'ordered topic')}. With more queues, keys map to other queues, so new messages could overtake older ones. Stop their producers, wait until the backlog is consumed, then run this again with --ordered`,
    )
  }
  return { json: result, sections: [{ kind: 'text', text: lines.join('\n') }] }
}

function listed(names: readonly string[], what: string): string {
  const more = names.length > SHOWN_NAMES ? ', …' : ''
  const shown = names.slice(0, SHOWN_NAMES).join(', ')
  return `${names.length} ${what}${names.length === 1 ? '' : 's'} (${shown}${more})`
}
