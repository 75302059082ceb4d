/**
 * drain: empties a group of brokers, so that it can be switched off. Owns the rule that nothing is
 * lost: a group is called empty only when nobody writes to it any more and everything was read.
 * What was done is found out anew each time, so an interrupted command goes on when it is repeated.
 */
import { setTimeout as wait } from 'node:timers/promises'
import { isWriteable, RequestCode, TopicPerm } from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import { type AdminCommand, separated } from '../command.ts'
import { AdminError } from '../errors.ts'
import { knownBrokers } from '../known-brokers.ts'
import { type Broker, leaderOf, listedBrokers } from '../queries.ts'
import { isDone, type Remaining, remainingAt } from '../scaling/remaining.ts'
import { settleRoutes } from '../scaling/settle.ts'
import {
  amongOthers,
  isOrdered,
  orderTable,
  putTopics,
  ROUTE_INTERVAL_MS,
  type Topic,
  topicsAt,
} from '../scaling/tables.ts'
import { formatTime } from '../time.ts'
import type { TextSink, View } from '../view.ts'
import { forgetBroker } from './forget-broker.ts'

interface Options {
  readonly brokerName: string
  readonly stop?: boolean
  readonly ordered?: boolean
  readonly skip?: readonly string[]
}

const LOOK_MS = 2_000
const EMPTY_LOOKS = 3
const PLAIN_INTERVAL_MS = 10_000
const SHOWN_GROUPS = 5
/** A broker may hand on for a while what clients still send to it (stopGraceMs). */
const STOP_LIMIT_MS = 90_000

export const drain: AdminCommand<Options> = {
  name: 'drain',
  summary:
    'Scale in: route new messages to other broker groups, and wait until the backlog is consumed.',
  options: [
    { flags: '-b, --brokerName <name>', description: 'name of the broker group', required: true },
    { flags: '--stop', description: 'then stop all of its replicas' },
    { flags: '-o, --ordered', description: 'include ordered topics; stop their producers first' },
    {
      flags: '--skip <groups>',
      description: 'abandon the backlog of these consumer groups: a,b',
      parse: separated,
    },
  ],
  example: 'drain -b broker-a --stop',
  async run(admin, { brokerName, stop = false, ordered = false, skip = [] }, progress) {
    const look = async (): Promise<Remaining> => {
      // The leader may have changed.
      const { group, others } = await amongOthers(admin, brokerName)
      await close(admin, group, others, ordered)
      return await remainingAt(admin, group, new Set(skip))
    }
    const first = await look()
    // The console waits for nothing.
    if (progress === undefined) {
      return view(brokerName, remainingText(brokerName, first, true), false)
    }
    const say = teller(progress)
    say(remainingText(brokerName, first, true))
    await untilEmpty(brokerName, look, say)
    say('')
    if (!stop) {
      const next = `switch it off with: mqadmin drain -b ${brokerName} --stop`
      return view(brokerName, `${brokerName} is empty: ${next}`, true)
    }
    const { group, others } = await amongOthers(admin, brokerName)
    await settleRoutes(admin, others)
    await switchOff(admin, group)
    // The time in which clients learn of it begins with its last node.
    await settleRoutes(admin, others)
    const files =
      'Take its file out of the start commands of its servers, or it comes back with them'
    return view(brokerName, `${brokerName} is switched off. ${files}.`, true)
  },
}

async function untilEmpty(
  brokerName: string,
  look: () => Promise<Remaining>,
  say: (line: string) => void,
): Promise<void> {
  const beganMs = performance.now()
  // A new leader needs a moment until it knows of everything, so one look is not enough.
  for (let empty = 0; empty < EMPTY_LOOKS; ) {
    await wait(LOOK_MS)
    // Clients still write here until they ask for their next route.
    const isFresh = performance.now() - beganMs < ROUTE_INTERVAL_MS
    try {
      const remaining = await look()
      empty = !isFresh && isDone(remaining) ? empty + 1 : 0
      if (empty === 0) say(remainingText(brokerName, remaining, isFresh))
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      empty = 0
      say(`${error.message}; it is tried again`)
    }
  }
}

/** On a terminal one line that is overwritten, elsewhere a line now and then; '' ends it. */
function teller(sink: TextSink): (line: string) => void {
  let shownMs = Number.NEGATIVE_INFINITY
  return (line) => {
    if (sink.isTTY === true) sink.write(`\r\u001b[K${line}`)
    else if (line !== '' && performance.now() - shownMs >= PLAIN_INTERVAL_MS) {
      shownMs = performance.now()
      sink.write(`${line}\n`)
    }
  }
}

function view(brokerName: string, text: string, isEmpty: boolean): View {
  return { json: { brokerName, isEmpty, text }, sections: [{ kind: 'text', text }] }
}

/** Also closes what was opened meanwhile, as by a producer with a new topic. */
async function close(
  admin: Admin,
  group: Broker,
  others: readonly Broker[],
  withOrdered: boolean,
): Promise<void> {
  const address = leaderOf(group)
  const all = [group, ...others]
  const open = [...(await topicsAt(admin, address, all)).values()].filter(({ perm }) =>
    isWriteable(perm),
  )
  const order =
    open.length === 0 || withOrdered ? new Map<string, string>() : await orderTable(admin)
  const left = withOrdered ? [] : open.filter((topic) => isOrdered(topic, order))
  if (left.length > 0) {
    throw new AdminError(
      `${group.name} has ordered topics: ${left.map(({ topicName }) => topicName).join(', ')}`,
      'their messages would change their queues, and could overtake older ones. Stop their producers, wait until everything is read, then run this again with --ordered',
    )
  }
  if (open.length > 0) {
    await giveTo(admin, others, open, all)
    const closed = open.map((topic) => ({
      ...topic,
      perm: topic.perm & ~TopicPerm.WRITE,
      attributes: {},
    }))
    await putTopics(admin, address, closed)
  }
  // For the topic from which new ones are made. A failover may open it again.
  const ext = { brokerName: group.name }
  await admin.askEveryNameServer({ code: RequestCode.WIPE_WRITE_PERM_OF_BROKER, ext })
}

/** Topics that no other group takes writes for. */
async function giveTo(
  admin: Admin,
  others: readonly Broker[],
  topics: readonly Topic[],
  all: readonly Broker[],
): Promise<void> {
  const tables = await Promise.all(others.map((other) => topicsAt(admin, leaderOf(other), all)))
  const orphans = topics.filter(({ topicName }) => {
    return !tables.some((table) => isWriteable(table.get(topicName)?.perm ?? 0))
  })
  if (orphans.length === 0) return
  for (const other of others) await putTopics(admin, leaderOf(other), orphans)
}

function remainingText(name: string, remaining: Remaining, isFresh: boolean): string {
  const { waiting, absent, deadLetters, timers, lastDueMs, transactions, pops } = remaining
  const parts = [...waiting].slice(0, SHOWN_GROUPS).map(([group, count]) => {
    const nobody = absent.includes(group) ? ', of which no consumer is there' : ''
    return `${count} messages for ${group}${nobody}`
  })
  if (waiting.size > SHOWN_GROUPS) parts.push(`${waiting.size - SHOWN_GROUPS} more groups`)
  const last = formatTime(lastDueMs)?.slice(0, -'.000'.length)
  const until = last === undefined ? '' : `, the last one at ${last}`
  if (timers > 0) parts.push(`${timers} messages that are due later${until}`)
  if (pops > 0) parts.push(`${pops} pops that are not acknowledged`)
  if (transactions > 0) parts.push(`${transactions} open transactions`)
  if (deadLetters > 0)
    parts.push(`${deadLetters} dead letters (mqadmin resendDeadLetter, or --skip)`)
  if (isFresh) parts.push('producers, until they ask for their next route')
  return `${name} waits for ${parts.join('; ')}`
}

async function switchOff(admin: Admin, { cluster, name, addresses }: Broker): Promise<void> {
  // The leader last, so that nobody has to be elected.
  for (const [id, address] of [...addresses].reverse()) {
    const ext = { brokerClusterName: cluster, brokerName: name, brokerId: id }
    await admin.askBroker(address, { code: RequestCode.REMOVE_BROKER, ext })
  }
  const endMs = performance.now() + STOP_LIMIT_MS
  while ((await listedBrokers(admin)).some((broker) => broker.name === name)) {
    if (performance.now() > endMs) {
      throw new AdminError(
        `${name} is still there after ${STOP_LIMIT_MS / 1_000} s`,
        'see its logs',
      )
    }
    await wait(LOOK_MS)
  }
  // So that mqadmin doctor does not miss it.
  if ((await knownBrokers(admin)).has(name)) await forgetBroker.run(admin, { brokerName: name })
}
