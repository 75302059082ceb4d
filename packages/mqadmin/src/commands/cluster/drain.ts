/**
 * drain: empties a broker group, so that it can be removed. Invariant: no message is lost, because
 * a broker group is reported as empty only when no producer writes to it and its backlog is
 * consumed, and is stopped with a history only on request. Repeating the command resumes
 * an interrupted run.
 */

import { setTimeout as wait } from 'node:timers/promises'
import { shellWord } from '@ringledger/base'
import { isWriteable, RequestCode, TopicPerm } from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import {
  changeInSteps,
  changeNameServers,
  IncompleteChangeError,
  type OnDone,
  runProcedure,
} from '../../client/change.ts'
import { type AdminCommand, separated } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import { formatTime } from '../../client/time.ts'
import type { TextSink, View } from '../../client/view.ts'
import { pendingAt } from '../../queries/pending-messages.ts'
import { type Broker, leaderOf, listedBrokers } from '../../queries/queries.ts'
import { progressAt } from '../../queries/replica-health.ts'
import { statusAt } from '../../queries/replica-states.ts'
import {
  copyAccess,
  copyConsumerGroups,
  copyQuotas,
  servedTopics,
} from '../../scaling/copy-settings.ts'
import { historiesAt, requireBucket } from '../../scaling/histories.ts'
import { keyMoves, type Topics, topicsOf } from '../../scaling/keyed-topics.ts'
import { switchInOrder, toSwitch, unpausedText } from '../../scaling/ordered-switch.ts'
import { backlogParts, listed, reporter, SAMPLE_INTERVAL_MS } from '../../scaling/progress.ts'
import { isDone, isReportedDone, type Remaining, remainingAt } from '../../scaling/remaining.ts'
import { settleRoutes } from '../../scaling/settle.ts'
import { forgetBrokerGroup, interruptedStopOf, stopBrokerGroup } from '../../scaling/stop.ts'
import {
  brokerGroupAndOthers,
  putTopics,
  ROUTE_INTERVAL_MS,
  type Topic,
} from '../../scaling/tables.ts'
import { requireReceivers, verifyReceivers } from './preconditions.ts'

interface Options {
  readonly brokerName: string
  readonly stop?: boolean
  readonly dropHistory?: boolean
  readonly ordered?: boolean
  readonly skip?: readonly string[]
  readonly dryRun?: boolean
}

const EMPTY_SAMPLES = 3

export const drain: AdminCommand<Options> = {
  name: 'drain',
  summary:
    'Scale in: route new messages to other broker groups, and wait until the backlog is consumed.',
  options: [
    { flags: '-b, --brokerName <name>', description: 'name of the broker group', required: true },
    { flags: '--stop', description: 'then stop all of its replicas' },
    {
      flags: '--drop-history',
      description: 'with --stop: also if that makes the history of topics unreadable',
    },
    {
      flags: '-o, --ordered',
      description:
        'include ordered topics; their sends fail until the backlog is consumed, plus 31 s',
    },
    { flags: '--dry-run', description: 'only list the topics whose keys would move' },
    {
      flags: '--skip <groups>',
      description: 'abandon the backlog of these consumer groups: a,b',
      parse: separated,
    },
  ],
  example: 'drain -b broker-a --stop',
  async run(admin, options, progress) {
    const { brokerName, stop, dryRun } = options
    if (dryRun) {
      const moves = movesOf(await checkedPlan(admin, options))
      return view(brokerName, ['nothing was changed', ...moves].join('\n'), false)
    }
    const cluster = stop ? await interruptedStopOf(admin, brokerName) : undefined
    if (cluster !== undefined && !(await isServing(admin, brokerName))) {
      return view(brokerName, await stopDrained(admin, { cluster, name: brokerName }), true)
    }
    const orderWords = options.ordered ? ' --ordered' : ''
    return await runProcedure({
      check: () => checkedPlan(admin, options),
      change(plan, done) {
        for (const line of movesOf(plan)) progress?.write(`${line}\n`)
        return empty(admin, options, done, progress)
      },
      async verify(_, { remaining, warnings }) {
        // The console does not wait.
        if (progress === undefined)
          return view(brokerName, remainingText(brokerName, remaining, true), false)
        requireEmpty(brokerName, remaining)
        const { group, others } = await brokerGroupAndOthers(admin, brokerName)
        await verifyReceivers(admin, others)
        const abandoned = await abandonedTransactionsAt(admin, group)
        if (abandoned !== undefined && stop) throw abandoned
        const text = abandoned
          ? `${abandoned.message}: ${abandoned.hint}`
          : await finish(admin, options)
        return view(brokerName, [text, ...warnings].join('\n'), abandoned === undefined)
      },
      undo: () =>
        `${stop ? 'start any stopped replica, and run: ' : ''}mqadmin spread -b ${shellWord(brokerName)}${orderWords}`,
    })
  },
}

/** The name servers may still list a leader that has lost its majority. */
async function isServing(admin: Admin, brokerName: string): Promise<boolean> {
  const leader = (await listedBrokers(admin))
    .find(({ name }) => name === brokerName)
    ?.addresses.get(0)
  return leader !== undefined && (await progressAt(admin, leader)) !== undefined
}

function movesOf({ open, ordered }: Plan): string[] {
  return keyMoves(
    open.map(({ topicName }) => topicName),
    ordered,
  )
}

/** Closes the topics and, with `progress`, waits until the broker group reports no backlog. */
async function empty(
  admin: Admin,
  options: Options,
  done: OnDone,
  progress: TextSink | undefined,
): Promise<{ remaining: Remaining; warnings: ReadonlySet<string> }> {
  const { brokerName } = options
  const skipped = new Set(options.skip)
  const warnings = new Set<string>()
  let closedMs = 0
  let missed: AdminError | undefined
  const look = async (): Promise<Remaining> => {
    // The leader may have changed, and producers may have created topics.
    let plan = await planOf(admin, options)
    await prepareOthers(admin, plan)
    if (plan.ordered.length > 0) {
      const change = { brokerName, joins: false, topics: plan.ordered, skipped }
      const unpaused = await switchInOrder(admin, change, progress)
      if (unpaused.length > 0) warnings.add(unpausedText(unpaused))
      plan = await planOf(admin, options)
    }
    await close(admin, plan)
    done(`the topics of ${brokerName} are read-only`)
    missed = await closeRoutes(admin, brokerName)
    if (plan.open.length > 0 || closedMs === 0) closedMs = performance.now()
    return await remainingAt(admin, plan.group, skipped, plan.others.filter(hasLeader))
  }
  let remaining = await look()
  if (progress !== undefined) {
    const say = reporter(progress)
    say(remainingText(brokerName, remaining, true))
    remaining = await untilReportedDone(brokerName, look, () => closedMs, say)
    say('')
    done('its backlog is consumed')
  }
  // That name server may still route new topics here, so the broker group must not stop.
  if (missed !== undefined) throw missed
  return { remaining, warnings }
}

/** For a broker group without a backlog. Returns what the operator has to do next. */
async function finish(admin: Admin, options: Options): Promise<string> {
  const { brokerName, stop = false } = options
  const { group } = await brokerGroupAndOthers(admin, brokerName)
  // Again, because a topic may have got its first messages meanwhile.
  const kept = await keptHistory(admin, group, options)
  if (!stop) {
    const next = `stop it with: mqadmin drain -b ${shellWord(brokerName)} --stop`
    if (kept === undefined) return `${brokerName} is empty: ${next}`
    return `${brokerName} has no backlog, but only it serves ${kept}. Once that has expired, ${next}`
  }
  const left = kept === undefined ? '' : ` Nothing serves or deletes ${kept} in the bucket now.`
  return (await stopDrained(admin, group)) + left
}

async function stopDrained(admin: Admin, group: Pick<Broker, 'cluster' | 'name'>): Promise<string> {
  const others = (await listedBrokers(admin, group.cluster)).filter(
    ({ name }) => name !== group.name,
  )
  await settleRoutes(admin, others)
  await changeInSteps(async (done) => {
    await stopBrokerGroup(admin, group, done)
    // The clients' route refresh period starts when the last replica has stopped.
    await settleRoutes(admin, others)
    // Otherwise mqadmin doctor would report the broker group as down.
    await forgetBrokerGroup(admin, group.name)
  })
  return `${group.name} is stopped. Remove its configuration file from the start command on each host, or it starts again at the next restart.`
}

/** Waiting does not resolve them, but a stop would lose them. Undefined if there are none. */
async function abandonedTransactionsAt(
  admin: Admin,
  group: Broker,
): Promise<AdminError | undefined> {
  const address = leaderOf(group)
  const status = await statusAt(admin, address)
  // Apache's brokers lack the field, and cannot list or resume abandoned transactions either.
  if (status.or('storedAbandonedTransactions', 0) === 0) return undefined
  const { counts, isComplete } = await pendingAt(admin, address)
  const hasAny = counts.some(({ kind, messages }) => kind === 'abandoned' && messages > 0)
  if (!hasAny && isComplete) return undefined
  return new AdminError(
    `${group.name} has no backlog, but ${hasAny ? 'has' : 'may have'} abandoned transactions`,
    `resume or discard them, and repeat this command. List them with: mqadmin abandonedTransactions -b ${shellWord(address)}`,
  )
}

/** Undefined if it has none. @throws AdminError if a stop would lose it without consent */
async function keptHistory(
  admin: Admin,
  group: Broker,
  { stop, dropHistory }: Options,
): Promise<string | undefined> {
  const topics = await historiesAt(admin, group)
  if (topics.length === 0) return undefined
  const kept = `its history of ${listed(topics, 'topic')}`
  if (!stop || dropHistory) return kept
  throw new AdminError(
    `stopping ${group.name} would make ${kept} unreadable, because a history cannot move`,
    'drain it without --stop, and let it run until the history has expired; or add --drop-history',
  )
}

/** @throws AdminError when the broker group may have work that it does not report */
export function requireEmpty(brokerName: string, remaining: Remaining): void {
  if (isDone(remaining)) return
  throw new AdminError(
    `${brokerName} has no backlog, but may not be empty: it does not report ${remaining.unreported.join(', ')}`,
    'its topics stay read-only, and it keeps running. Stop it yourself once the longest delay, transaction timeout and invisibility timeout of your applications have passed, and this command finds no backlog again',
  )
}

async function untilReportedDone(
  brokerName: string,
  look: () => Promise<Remaining>,
  closedMs: () => number,
  say: (line: string) => void,
): Promise<Remaining> {
  // A new leader takes a moment to recover its state, so one check is not enough.
  for (let empty = 0; ;) {
    await wait(SAMPLE_INTERVAL_MS)
    // Clients keep sending here until their next route refresh.
    const isFresh = performance.now() - closedMs() < ROUTE_INTERVAL_MS
    try {
      const remaining = await look()
      empty = !isFresh && isReportedDone(remaining) ? empty + 1 : 0
      if (empty === EMPTY_SAMPLES) return remaining
      if (empty === 0) say(remainingText(brokerName, remaining, isFresh))
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      empty = 0
      say(`${error.message}; retrying`)
    }
  }
}

function view(brokerName: string, text: string, isEmpty: boolean): View {
  return { json: { brokerName, isEmpty, text }, sections: [{ kind: 'text', text }] }
}

interface Plan {
  readonly group: Broker
  readonly others: readonly Broker[]
  readonly all: Topics
  /** The writable topics that are not ordered. */
  readonly open: readonly Topic[]
  readonly ordered: readonly string[]
}

/** @throws AdminError when keys would lose their order */
async function planOf(admin: Admin, options: Options): Promise<Plan> {
  const { group, others } = await brokerGroupAndOthers(admin, options.brokerName)
  const all = await topicsOf(admin, [group, ...others.filter(hasLeader)])
  const own = [...(all.tables.get(group)?.values() ?? [])].filter(({ perm }) => isWriteable(perm))
  const fixed = own.filter((topic) => all.static.has(topic.topicName) && topic.writeQueueNums > 0)
  if (fixed.length > 0) {
    const names = fixed.map(({ topicName }) => topicName)
    throw new AdminError(
      `${group.name} has queues of ${listed(names, 'static topic')}, which cannot move`,
      'stop their producers, wait until the backlog is consumed, and delete them with: mqadmin deleteTopic',
    )
  }
  const ordered = toSwitch(all, group, false)
  if (ordered.length > 0 && !options.ordered) {
    throw new AdminError(
      `${group.name} has ordered topics: ${ordered.join(', ')}`,
      'their keys would map to other queues, so new messages could overtake older ones. Run this again with --ordered, which pauses their sends until the backlog is consumed',
    )
  }
  const open = own.filter(({ topicName }) => {
    return !all.ordered.has(topicName) && !all.static.has(topicName)
  })
  return { group, others, all, open, ordered }
}

/** Before the first change. @throws AdminError */
async function checkedPlan(admin: Admin, options: Options): Promise<Plan> {
  const plan = await planOf(admin, options)
  const { group, others, all } = plan
  if (options.stop) await keptHistory(admin, group, options)
  for (const other of others.filter(hasLeader))
    await requireBucket(admin, other, orphansOf(plan), all)
  if (plan.open.length + plan.ordered.length === 0) return plan
  // Orphans are created on all others, so each needs a leader.
  if (orphansOf(plan).length > 0) others.forEach(leaderOf)
  await requireReceivers(admin, others.filter(hasLeader), plan.ordered.length > 0, 'the drain')
  return plan
}

function orphansOf({ others, all, open, ordered }: Plan): string[] {
  const moving = [...open.map(({ topicName }) => topicName), ...ordered]
  return moving.filter((name) => isOrphan(name, others, all))
}

function hasLeader({ addresses }: Broker): boolean {
  return addresses.has(0)
}

/** Makes the topics that are not ordered read-only. */
async function close(admin: Admin, { group, others, all, open, ordered }: Plan): Promise<void> {
  // Turning off all writes at the name servers would move their keys.
  if (ordered.length > 0) throw new AdminError(`${group.name} has new ordered topics`)
  const address = leaderOf(group)
  if (open.length > 0) {
    const orphans = open.filter(({ topicName }) => isOrphan(topicName, others, all))
    if (orphans.length > 0) {
      for (const other of others) await putTopics(admin, leaderOf(other), orphans)
    }
    const closed = open.map((topic) => ({
      ...topic,
      perm: topic.perm & ~TopicPerm.WRITE,
      attributes: {},
    }))
    await putTopics(admin, address, closed)
  }
}

/**
 * Covers the template for auto-created topics, which a failover may make writable again. Resolves
 * with the error if only some name servers have applied it.
 */
async function closeRoutes(admin: Admin, brokerName: string): Promise<AdminError | undefined> {
  try {
    await changeNameServers(admin, {
      code: RequestCode.WIPE_WRITE_PERM_OF_BROKER,
      ext: { brokerName },
    })
    return undefined
  } catch (error) {
    if (error instanceof IncompleteChangeError) return error
    throw error
  }
}

/** No other broker group accepts sends for it, so it is created on all of them. */
function isOrphan(topicName: string, others: readonly Broker[], all: Topics): boolean {
  return !others.some((other) => isWriteable(all.tables.get(other)?.get(topicName)?.perm ?? 0))
}

/** Those that get an orphan may never have been part of a `spread`. */
async function prepareOthers(admin: Admin, plan: Plan): Promise<void> {
  const { group, others, all } = plan
  if (orphansOf(plan).length === 0) return
  for (const other of others) {
    if (servedTopics(all, other).length === 0) {
      await copyAccess(admin, leaderOf(group), leaderOf(other))
      await copyQuotas(admin, leaderOf(group), leaderOf(other))
    }
    await copyConsumerGroups(admin, [group], leaderOf(other))
  }
}

function remainingText(name: string, remaining: Remaining, isFresh: boolean): string {
  const { deadLetters, timers, lastDueMs, transactions, pops } = remaining
  const parts = backlogParts(remaining)
  const last = formatTime(lastDueMs)?.slice(0, -'.000'.length)
  const until = last === undefined ? '' : `, the last one due at ${last}`
  if (timers > 0) parts.push(`${timers} delayed messages${until}`)
  if (pops > 0) parts.push(`${pops} unacknowledged pops`)
  if (transactions > 0) parts.push(`${transactions} open transactions`)
  if (deadLetters > 0)
    parts.push(
      `${deadLetters} dead letters (mqadmin resendDeadLetters or discardDeadLetters, or --skip)`,
    )
  if (isFresh) parts.push('producers to refresh their routes')
  const { unreported } = remaining
  const unknown = unreported.length === 0 ? '' : ` (it does not report ${unreported.join(', ')})`
  return `${name} is waiting for ${parts.join('; ')}${unknown}`
}
