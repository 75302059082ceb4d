/**
 * spread: brings a new broker group into service. Invariant: consumers know the new queues before
 * those receive messages, so that no message sits there unnoticed. The new broker group ensures
 * this by forwarding sends to an existing one until all clients have refreshed their routes. One
 * that already has writable topics, or does not support that request, becomes writable only after
 * the refresh. Ordered topics follow in a step of their own. The command keeps no state, so
 * repeating it resumes an interrupted run.
 */
import { setTimeout as wait } from 'node:timers/promises'
import { pushAll, shellWord } from '@ringledger/base'
import { isWriteable, RequestCode, SystemTopic, TopicPerm } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { changeNameServers, type OnDone, runProcedure } from '../../client/change.ts'
import { type AdminCommand, separated } from '../../client/command.ts'
import type { TextSink, View } from '../../client/view.ts'
import { downBrokerGroups } from '../../queries/known-brokers.ts'
import { type Broker, leaderOf, routesAtEach } from '../../queries/queries.ts'
import {
  accessSources,
  copyAccess,
  copyConsumerGroups,
  copyQuotas,
} from '../../scaling/copy-settings.ts'
import { requireBucket } from '../../scaling/histories.ts'
import { keyMoves, type Topics, topicsOf } from '../../scaling/keyed-topics.ts'
import {
  rejectIfDown,
  switchInOrder,
  toSwitch,
  unpausedText,
} from '../../scaling/ordered-switch.ts'
import { listed } from '../../scaling/progress.ts'
import { settleRoutes } from '../../scaling/settle.ts'
import { cancelStop } from '../../scaling/stop.ts'
import {
  brokerGroupAndOthers,
  putTopics,
  ROUTE_INTERVAL_MS,
  type Topic,
  topicsAt,
} from '../../scaling/tables.ts'
import { requireReceivers, verifyReceivers } from './preconditions.ts'

interface Options {
  readonly brokerName: string
  readonly ordered?: boolean
  readonly now?: boolean
  readonly skip?: readonly string[]
  readonly dryRun?: boolean
}

export const spread: AdminCommand<Options> = {
  name: 'spread',
  summary:
    'Scale out: copy topics, consumer groups, users, ACLs and quotas to a new broker group, and route traffic to it.',
  options: [
    {
      flags: '-b, --brokerName <name>',
      description: 'name of the new broker group',
      required: true,
    },
    {
      flags: '-o, --ordered',
      description:
        'include ordered topics; their sends fail until the backlog is consumed, plus 31 s',
    },
    {
      flags: '--skip <groups>',
      description: 'with --ordered: do not wait for the backlog of these consumer groups: a,b',
      parse: separated,
    },
    { flags: '--dry-run', description: 'only list the topics whose keys would move' },
    {
      flags: '--now',
      description:
        'do not wait for consumers to refresh routes: the first messages may be delayed by 30 s',
    },
  ],
  example: 'spread -b broker-b',
  async run(admin, options, progress) {
    const { brokerName, ordered } = options
    if (options.dryRun) {
      const { moves, topics, skipped } = await check(admin, options)
      const text = ['nothing was changed', ...moves, ...skippedLines(skipped)].join('\n')
      return { json: { brokerName, topics, ...skipped }, sections: [{ kind: 'text', text }] }
    }
    const orderWords = ordered ? ' --ordered' : ''
    return await runProcedure({
      check: () => check(admin, options),
      change: (checked, done) => change(admin, options, checked, done, progress),
      async verify({ group, topics }, view) {
        if (topics.length > 0) await verifyReceivers(admin, [group])
        return view
      },
      undo: () => `mqadmin drain -b ${shellWord(brokerName)}${orderWords}`,
    })
  },
}

/** Before the first change. @throws AdminError */
async function check(admin: Admin, { brokerName, ordered }: Options) {
  const { group, others } = await brokerGroupAndOthers(admin, brokerName)
  // Their topics are unknown, so an empty plan does not mean that nothing is left to do.
  const down = await downBrokerGroups(admin, group, others)
  if (ordered) rejectIfDown(down)
  const all = await topicsOf(admin, [group, ...others])
  const plan = planTopics(all, group)
  const keyed = toSwitch(all, group, true)
  const [moved, leftOut] = ordered ? [keyed, []] : [[], keyed]
  const unordered = plan.topics.map(nameOf)
  const topics = [...unordered, ...moved]
  const skipped = { leftOut, staticTopics: plan.staticTopics, ...(down.length > 0 && { down }) }
  const moves = keyMoves(unordered, moved)
  await requireBucket(admin, group, topics, all)
  if (topics.length > 0) await requireReceivers(admin, [group], moved.length > 0, 'the spread')
  return { group, others, all, plan, moved, topics, skipped, moves }
}

async function change(
  admin: Admin,
  { brokerName, now = false, skip = [] }: Options,
  { group, others, all, plan, moved, topics, skipped, moves }: Awaited<ReturnType<typeof check>>,
  done: OnDone,
  progress: TextSink | undefined,
): Promise<View> {
  await cancelStop(admin, brokerName)
  for (const line of moves) progress?.write(`${line}\n`)
  const access = await copyUsers(admin, accessSources(all, others), leaderOf(group))
  const groups = await copyConsumerGroups(admin, others, leaderOf(group))
  done(`${brokerName} has the users and consumer groups`)
  const isShared = await openTopics(admin, group, others, plan, now, done, progress)
  const unpaused =
    moved.length === 0
      ? []
      : await switchInOrder(
          admin,
          {
            ...{ brokerName, joins: true, topics: moved, skipped: new Set(skip) },
            onSwitched: (own, rest) => openForNewTopics(admin, own, rest),
          },
          progress,
        )
  const result = { brokerName, ...access, groups, topics, ...skipped, unpaused }
  return viewOf(result, isShared || moved.length > 0)
}

interface CopiedUsers {
  readonly users: string[]
  readonly quotas: string[]
  lacksQuotas: boolean
}

/** With their ACLs and quotas. Of several sources with the same user, the first one counts. */
async function copyUsers(
  admin: Admin,
  sources: readonly Broker[],
  to: string,
): Promise<CopiedUsers> {
  const result: CopiedUsers = { users: [], quotas: [], lacksQuotas: false }
  for (const from of sources.map(leaderOf)) {
    pushAll(result.users, await copyAccess(admin, from, to, result.users))
    const { copied, isComplete } = await copyQuotas(admin, from, to)
    pushAll(result.quotas, copied)
    result.lacksQuotas ||= !isComplete
  }
  return result
}

/** Opens the topics that are not ordered. True: all clients use them already. */
async function openTopics(
  admin: Admin,
  group: Broker,
  others: readonly Broker[],
  { topics, helper }: Plan,
  now: boolean,
  done: OnDone,
  progress: TextSink | undefined,
): Promise<boolean> {
  const to = leaderOf(group)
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
      await waitForRouteRefresh(group.name, topics, progress)
    }
  }
  await putTopics(admin, to, isHelped ? topics : topics.map(withoutAttributes))
  if (topics.length > 0) done(`it accepts sends to ${listed(topics.map(nameOf), 'topic')}`)
  // The route refresh period starts when the last topic is open, also if a name server is left.
  await openForNewTopics(admin, group, others).finally(() => isHelped && settle())
  if (!isHelped) return false
  // The brokers finish on their own, so the console does not wait.
  if (progress !== undefined) await waitForRouteRefresh(group.name, topics, progress)
  return progress !== undefined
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
  /** They are skipped. */
  readonly staticTopics: readonly string[]
  /** The leader of another broker group that can accept all forwarded sends, if there is one. */
  readonly helper: string | undefined
}

/** For the topics that are not ordered. */
function planTopics(all: Topics, group: Broker): Plan {
  const there = all.tables.get(group) ?? new Map<string, Topic>()
  const tables = [...all.tables].filter(([broker]) => broker !== group)
  const wanted = new Map<string, Topic>()
  for (const [name, topic] of tables.flatMap(([, table]) => [...table])) {
    if (isWriteable(topic.perm) && !wanted.has(name)) wanted.set(name, topic)
  }
  const missing = [...wanted.values()].flatMap((topic) => {
    const known = there.get(topic.topicName)
    if (known === undefined) return [topic]
    const open = withoutAttributes({ ...known, perm: known.perm | TopicPerm.WRITE })
    return isWriteable(known.perm) ? [] : [open]
  })
  const staticTopics = missing.map(nameOf).filter((name) => all.static.has(name))
  const topics = missing.filter(({ topicName }) => {
    return !all.ordered.has(topicName) && !all.static.has(topicName)
  })
  const isOpen = [...there.values()].some(({ perm }) => isWriteable(perm))
  const [helper] = tables.find(([, table]) => takesAll(table, topics)) ?? []
  return { topics, staticTopics, helper: isOpen ? undefined : helper && leaderOf(helper) }
}

/** Whether `table` has every queue of `topics`, and all of them are writable. */
function takesAll(table: ReadonlyMap<string, Topic>, topics: readonly Topic[]): boolean {
  return topics.every(({ topicName, writeQueueNums }) => {
    const topic = table.get(topicName)
    return topic !== undefined && isWriteable(topic.perm) && topic.writeQueueNums >= writeQueueNums
  })
}

/** Lets a previously drained broker group receive auto-created topics again. */
async function openForNewTopics(
  admin: Admin,
  group: Broker,
  others: readonly Broker[],
): Promise<void> {
  const routes = await routesAtEach(admin, SystemTopic.AUTO_CREATE_TOPIC_KEY)
  const own = routes
    .flatMap(({ queues }) => queues)
    .filter(({ brokerName }) => brokerName === group.name)
  if (own.every(({ perm }) => isWriteable(perm))) return
  // Name servers make all topics writable at once, and some may be read-only on purpose.
  const topics = await topicsAt(admin, leaderOf(group), [group, ...others])
  if (![...topics.values()].every(({ perm }) => isWriteable(perm))) return
  const ext = { brokerName: group.name }
  await changeNameServers(admin, { code: RequestCode.ADD_WRITE_PERM_OF_BROKER, ext })
}

interface Skipped {
  /** Ordered topics. */
  readonly leftOut: readonly string[]
  readonly staticTopics: readonly string[]
  /** Broker groups whose topics and consumer groups could not be read. */
  readonly down?: readonly string[]
}

interface Result extends CopiedUsers, Skipped, Record<string, unknown> {
  readonly brokerName: string
  readonly groups: readonly string[]
  readonly topics: readonly string[]
  /** Broker groups that could not pause the sends to ordered topics. */
  readonly unpaused: readonly string[]
}

function viewOf(result: Result, isShared: boolean): View {
  const { brokerName, users, quotas, groups, topics, unpaused } = result
  const skipped = skippedLines(result)
  const lines = [
    topics.length === 0
      ? `${brokerName} already has all ${skipped.length > 0 ? 'other ' : ''}topics`
      : `${brokerName} now serves ${listed(topics, 'topic')}${isShared ? '' : '; producers send to it within 30 s'}`,
  ]
  if (groups.length > 0) lines.push(`copied: ${listed(groups, 'consumer group')}`)
  if (users.length > 0) lines.push(`copied: ${listed(users, 'user')} and their ACLs`)
  if (quotas.length > 0) lines.push(`copied: ${listed(quotas, 'user quota')}`)
  if (result.lacksQuotas) {
    lines.push(
      'skipped: quotas of users that a broker group does not list or accept. Compare them with: mqadmin quotas',
    )
  }
  if (unpaused.length > 0) lines.push(unpausedText(unpaused))
  return { json: result, sections: [{ kind: 'text', text: [...lines, ...skipped].join('\n') }] }
}

function skippedLines({ leftOut, staticTopics, down }: Skipped): string[] {
  const lines: string[] = []
  if (leftOut.length > 0) {
    lines.push(
      `skipped: ${listed(leftOut, 'ordered topic')}. With more queues, keys map to other queues, so new messages could overtake older ones. Run this again with --ordered, which pauses their sends until the backlog is consumed`,
    )
  }
  if (staticTopics.length > 0) {
    lines.push(`skipped: ${listed(staticTopics, 'static topic')}, whose queues cannot move`)
  }
  for (const name of down ?? []) {
    lines.push(`skipped: what only ${name} has, because it is down. Run this again when it is back`)
  }
  return lines
}
