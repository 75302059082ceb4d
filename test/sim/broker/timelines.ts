/**
 * Checks the timeline of every message against the requests and responses of the clients. Owns the
 * promises that a timeline claims nothing that no client did, and that it shows what clients know
 * to have happened. `check` calls the leader directly, with blocking reads, so that it takes no
 * simulated time and no random number.
 */

import { crc32, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  filterSubscription,
  tagSubscription,
} from '../../../packages/broker/src/service/consuming/groups/members/subscription.ts'
import { TimelineBuilder } from '../../../packages/broker/src/service/consuming/timeline/timeline.ts'
import type { BrokerTimeline, GroupOutcome } from '../../../packages/protocol/src/admin/timeline.ts'
import { SimClient } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { messagesIn } from '../requests.ts'
import type { Environment } from './environment.ts'
import { type Exchange, nameOf, type Sent, TOLERANCE_MS, Topic } from './history.ts'
import { SLOW } from './kept-log.ts'
import type { SimNode } from './node.ts'
import { LITE_GROUP } from './ordered-consumers.ts'

const NO_ID = '0'.repeat(32)
const REQUESTED_AT_THE_END = 8
/** A timeline needs dozens of reads, one after the other, and each may take 100 ms. */
const TIMEOUT_MS = 20_000
const ATTEMPTS = 20
const RECEIVING: readonly number[] = [
  RequestCode.PULL_MESSAGE,
  RequestCode.POP_MESSAGE,
  RequestCode.POP_LITE_MESSAGE,
]
const READERS: Readonly<Record<string, readonly string[]>> = {
  [Topic.MIXED]: ['G', 'Pull'],
  [Topic.ORDERED]: ['G'],
  [Topic.LITE]: [LITE_GROUP],
}

export class Timelines {
  readonly #world: Environment
  /** By message name, consumer group if there is one, and action. */
  readonly #exchanges = new Map<string, Exchange[]>()

  constructor(world: Environment) {
    this.#world = world
    const { exchanges } = world.history
    const units = world.history.allUnits()
    const names = new Map(units.map(({ unit }) => [unit.position, unit.sent?.name]))
    for (const exchange of exchanges) {
      for (const key of keysOf(exchange, names)) this.#exchanges.getOrInsert(key, []).push(exchange)
    }
  }

  /** When the clients have finished, and the brokers are idle. */
  check(leader: SimNode): void {
    const { history } = this.#world
    const context = leader.process?.broker?.agent.context
    ensure(context !== undefined, 'the leader has no broker thread')
    // The pull consumers send no heartbeats, and name their filters in each request instead.
    // Those filters applied from the first offset on.
    context.consumers.history.offsetsOf = () => new Map()
    for (const { request } of history.exchanges) {
      if (request.code !== RequestCode.PULL_MESSAGE) continue
      const [text, type] = [`${request.ext?.subscription}`, `${request.ext?.expressionType}`]
      const subscription =
        type === 'TAG'
          ? tagSubscription(Topic.MIXED, text, 0)
          : filterSubscription(Topic.MIXED, text, 0, type)
      if (subscription) context.consumers.history.note('Pull', subscription, Number.MAX_VALUE)
    }
    const reads = { load: ({ read, use }) => use(read()) }
    const store = new Proxy(context.store, {
      get: (target, name) => (name === 'reads' ? reads : Reflect.get(target, name)),
    })
    for (const sent of history.sent.values()) {
      const steps = new TimelineBuilder(
        { ...context, store },
        {
          ...{ ...identityOf(sent), offsetMessageId: NO_ID, physicalOffset: 0 },
          ...{ group: undefined, otherGroups: [], maySee: () => true },
          *dispatched() {},
        },
      ).build()
      let step = steps.next()
      while (step.done !== true) step = steps.next()
      this.#checkOne(sent, step.value, context.store.logFirstPosition)
    }
  }

  /** At the end of a run, as a user of any replica: retention has left only the newest messages. */
  async request(leader: SimNode): Promise<void> {
    const { history } = this.#world
    const client = new SimClient(this.#world, 'timelineReader')
    const all = [...history.sent.values()]
    const far = all.filter(({ kind }) => kind === 'far').slice(-REQUESTED_AT_THE_END / 2)
    for (const sent of [...far, ...all.slice(far.length - REQUESTED_AT_THE_END)]) {
      const ext = { ...identityOf(sent), offsetMsgId: NO_ID }
      const request = { code: RequestCode.QUERY_MESSAGE_TIMELINE, ext, timeoutMs: TIMEOUT_MS }
      const firstPosition = leader.store?.logFirstPosition
      let response = await client.ask(request, sent.name, client.anyReplica())
      // A replica that was removed from the broker group does not forward.
      for (let attempt = 0; response?.code !== ResponseCode.SUCCESS; attempt++) {
        ensure(attempt < ATTEMPTS, `the timeline of ${sent.name} gets no response`)
        response = await client.ask(request, sent.name)
      }
      const { body } = response
      if (!leader.isServing || firstPosition !== leader.store?.logFirstPosition) continue
      const { message } = JSON.parse(body.toString()) as BrokerTimeline
      const isKept = sent.copies.some(({ position }) => position >= (firstPosition ?? 0))
      const isStored = message?.status === 'STORED'
      ensure(isStored === isKept, `the last timeline of ${sent.name} says ${message?.status}`)
    }
  }

  #all(...key: string[]): Exchange[] {
    return this.#exchanges.get(key.join(' ')) ?? []
  }

  #checkOne(sent: Sent, timeline: BrokerTimeline, firstPosition: number): void {
    const { message, groups } = timeline
    const demand = (holds: boolean, what: string): void => {
      if (!holds) ensure(false, `${sent.name}: ${what}, in ${JSON.stringify(timeline)}`)
    }
    this.#world.count('timelines')
    // This read may be the first to find a corrupt entry, and says so instead of a status.
    const isUnreadable = [message, ...groups].some((one) => one?.reason === 'UNREADABLE')
    // docs/operate/message-timeline.md: "a part of the log or the key index is corrupt or missing"
    if (isUnreadable && this.#world.scenario.faults.rot > 0) return
    const kept = sent.copies.filter(({ position }) => position >= firstPosition)
    const stored = timeline.events.filter(({ kind }) => kind === 'STORED')
    const placesOf = (list: readonly { queueId?: unknown; queueOffset?: unknown }[]): string =>
      `${list.map(({ queueId, queueOffset }) => `${queueId}/${queueOffset}`).sort()}`
    demand(placesOf(stored) === placesOf(kept), `it is stored at ${placesOf(kept)}`)
    demand(this.#mayBe(sent, message?.status, firstPosition), 'its status is wrong')
    for (const group of kept.length === 0 ? [] : (READERS[sent.topic] ?? [])) {
      const isListed = groups.some((outcome) => outcome.group === group)
      demand(isListed || this.#isPartlyDeleted(sent), `${group} is missing`)
    }
    for (const outcome of groups) {
      const { group, status } = outcome
      // It commits offsets without reading, so no model knows its deliveries.
      if (group === SLOW) continue
      this.#world.count(status === 'UNKNOWN' ? 'unknownStatuses' : 'knownStatuses')
      if (status === 'WAITING' && this.#mayFollowConsumers(sent, group)) continue
      const agrees =
        group === 'Pull' ? this.#agreesOnPull(sent, outcome) : this.#agreesOnPop(sent, outcome)
      demand(agrees, `the status of ${group} is wrong`)
    }
  }

  #mayBe(sent: Sent, status: string | undefined, firstPosition: number): boolean {
    const { history } = this.#world
    const { name, kind, copies, receipts, alsoIn } = sent
    // An earlier leader may have deleted more of the log than this one.
    const isDeleted = history.deletedBelow > 0 && receipts.every((one) => history.isDeleted(one))
    if (copies.some(({ position }) => position >= firstPosition)) return status === 'STORED'
    switch (status) {
      case undefined:
        return receipts.every(({ position }) => kind !== 'far' && position < firstPosition)
      case 'TIMER_PENDING':
      case 'DELAY_PENDING':
        // docs/guarantees.md: "are due at a time of day, fixed by the leader's clock when they were
        // sent"
        if (history.isPostponed(sent, sent.topic)) return copies.length === 0
        return copies.length === 0 && (kind === 'far' || receipts.length === 0) && sent.dueMs > 0
      case 'RECALLED':
        return copies.length === 0 && this.#all(name, 'recall').length > 0
      case 'ROLLED_BACK':
        // docs/design/retention.md: "It deletes the segments anyway, and the transactions are
        // rolled back if it ever leads."
        if (copies.length === 0 && isDeleted && history.hasFilledDisk) return true
        return kind === 'rollback' && this.#all(name, 'end').length > 0
      case 'ABANDONED':
        return copies.length === 0 && alsoIn.some((topic) => topic.startsWith('TRANS_CHECK'))
      default:
        return false
    }
  }

  /**
   * Consumers do not wait for a timer whose send or recall had an uncertain outcome, or for an
   * abandoned transaction, whose commit may still be on its way.
   */
  #mayFollowConsumers({ name, dueMs, receipts, alsoIn }: Sent, group: string): boolean {
    // docs/operate/message-timeline.md: "`WAITING` | the consumer offset has not reached it"
    const isUncertain = receipts.length === 0 || this.#all(name, 'recall').length > 0
    const isAbandoned = alsoIn.some((topic) => topic.startsWith('TRANS_CHECK'))
    const mayBeLate = (dueMs > 0 && isUncertain) || isAbandoned
    return mayBeLate && this.#all(name, group, 'receive').length === 0
  }

  /** Another replica may have deleted more than the leader, and let consumers skip that. */
  #isPartlyDeleted({ copies }: Sent): boolean {
    // docs/operate/message-timeline.md: "skipped the message on a follower that had deleted it"
    // docs/operate/message-timeline.md: "retention or the deletion of a topic removed the evidence"
    return copies.some((copy) => this.#world.history.isDeleted(copy))
  }

  #agreesOnPull(sent: Sent, { status, reason }: GroupOutcome): boolean {
    const retries = this.#all(sent.name, 'Pull', 'retry')
    const deaths = this.#all(sent.name, 'Pull', 'dead')
    const isIntact = !this.#isPartlyDeleted(sent)
    // Nobody consumes the retry topic.
    if (status === 'RETRY_PENDING') return retries.length > 0
    if (isIntact && retries.some(isSuccess)) return false
    if (status === 'DEAD_LETTERED') return deaths.length > 0
    if (isIntact && sent.copies.length === 1 && deaths.some(isSuccess)) return false
    const wasReceived = this.#all(sent.name, 'Pull', 'receive').length > 0
    if (status === 'CONSUMED') return wasReceived || !isIntact
    if (status === 'FILTERED') return !wasReceived
    // The consumers of the two queues may have different filters.
    // docs/operate/message-timeline.md: "Where the evidence is missing, the status is `UNKNOWN`"
    return reason === 'BEFORE_KNOWN_OFFSETS' || reason === 'FILTER_CHANGED'
  }

  #agreesOnPop(sent: Sent, { group, status }: GroupOutcome): boolean {
    const pops = this.#all(sent.name, group, 'receive')
    const acks = this.#all(sent.name, group, 'ack')
    if (status === 'ACKNOWLEDGED') return acks.length > 0
    if (this.#isPartlyDeleted(sent)) return status !== 'CONSUMED' && status !== 'DEAD_LETTERED'
    if (group === 'Stuck') return status === 'IN_FLIGHT' || (status === 'WAITING' && !pops[0])
    if (sent.topic === Topic.MIXED && this.#isSettled(sent, pops, acks)) return false
    // Its last acknowledgement was late or lost, or a duplicate came after the consumers had left.
    const isOpen = status === 'IN_FLIGHT' || status === 'RETRY_PENDING'
    return isOpen || (status === 'WAITING' && sent.copies.length > 1)
  }

  /** It was popped once, and acknowledged before any broker could think that it had timed out. */
  #isSettled({ copies }: Sent, pops: readonly Exchange[], acks: readonly Exchange[]): boolean {
    const { clocks, scenario } = this.#world
    const [pop, another] = pops
    if (pop === undefined || another !== undefined || copies.length > 1) return false
    const untilMs = pop.askedMs + scenario.invisibleMs - clocks.spreadMs(pop.askedMs) - TOLERANCE_MS
    return acks.some((ack) => {
      return isSuccess(ack) && ack.endedMs < untilMs && ack.request.ext?.topic === Topic.MIXED
    })
  }
}

function identityOf({ topic, properties, body }: Sent) {
  const bytes = Buffer.from(body)
  const bodyCrc = crc32(bytes, 0, bytes.length) & 0x7fffffff
  return { topic, uniqueKey: properties.UNIQ_KEY as string, bodyCrc }
}

function isSuccess({ response }: Exchange): boolean {
  return response?.code === ResponseCode.SUCCESS
}

function keysOf(exchange: Exchange, names: ReadonlyMap<number, string | undefined>): string[] {
  const { request, response, about } = exchange
  const { code, ext = {} } = request
  if (code === RequestCode.RECALL_MESSAGE) return [`${about} recall`]
  if (code === RequestCode.END_TRANSACTION) return [`${about} end`]
  if (code === RequestCode.ACK_MESSAGE) return [`${about} ${ext.consumerGroup} ack`]
  if (code === RequestCode.BATCH_ACK_MESSAGE) return [`${about} G ack`]
  if (code === RequestCode.CONSUMER_SEND_MSG_BACK) {
    return [`${names.get(Number(ext.offset))} Pull ${ext.delayLevel === -1 ? 'dead' : 'retry'}`]
  }
  if (!RECEIVING.includes(code) || response?.code !== ResponseCode.SUCCESS) return []
  return messagesIn(response.body).map((one) => `${nameOf(one)} ${ext.consumerGroup} receive`)
}
