/**
 * Requests that may reach below the local log, each checked against the committed log. Owns the
 * promises that a message keeps its offset, id and content, that nothing which is owed is skipped
 * or reported missing, whatever fails, and that a message which has left the history stays away.
 */

import {
  crc32,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import type { BrokerTimeline } from '../../../../packages/protocol/src/admin/timeline.ts'
import type { Request, SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import { messagesIn, pullFields } from '../../requests.ts'
import type { SimNode } from '../node.ts'
import type { CommittedLog, Stored } from './committed-log.ts'
import { Group } from './names.ts'
import type { TieredWorld } from './world.ts'

/** Longer than a broker waits for its bucket, so that clients see what it makes of a failure. */
export const TIMEOUT_MS = 6_000
/** The texts of JavaScript's own errors and of assertions, which a broker returns like any other. */
const BUG = /is not (defined|a function|iterable)|Cannot (read|set|destructure)|Invariant/
const NOT_FOUND = /can not find message|look message by offset failed/

/** A response, and the least that its sender knew. */
interface Reply extends RemotingCommand {
  readonly applied: number
  /** Its local log began here or later. */
  readonly firstPosition: number
}

/** Its methods resolve to false or undefined if the request failed, and was right to. */
export class HistoryReader {
  readonly client: SimClient
  readonly #world: TieredWorld
  readonly #log: CommittedLog

  constructor(world: TieredWorld, client: SimClient) {
    this.#world = world
    this.#log = world.log
    this.client = client
  }

  /** Resolves to the next offset. */
  async pull(node: SimNode, topic: string, queueId: number, offset: number, more = {}) {
    const ext = pullFields({
      consumerGroup: Group.PULL,
      topic,
      queueId,
      queueOffset: offset,
      ...more,
    })
    const about = `${topic}/${queueId} at ${offset}`
    const reply = await this.#ask(node, { code: RequestCode.PULL_MESSAGE, ext }, about)
    if (reply?.ext.nextBeginOffset === undefined) return undefined
    const next = Number(reply.ext.nextBeginOffset)
    const got = this.#messagesOf(reply, 'pulledFromHistory')
    if (this.#queueOf(reply, topic, queueId) === undefined) return next
    const isWanted = ({ message }: Stored): boolean =>
      ext.subscription === '*' || ext.subscription === message.properties.get('TAGS')
    const passed = this.#log.between(topic, queueId, offset, next).filter(isWanted)
    const inOrder = passed.filter((stored) => got.includes(stored))
    const isRight = got.every((stored, at) => stored === inOrder[at])
    ensure(isRight, `a pull of ${about} gets ${got.map(({ name }) => name)}, up to ${next}`)
    const missed = passed.find((stored) => !got.includes(stored) && this.#log.isOwed(stored))
    ensure(!missed, `a pull of ${about} skips ${missed?.name}: ${reply.code} ${reply.remark}`)
    if (reply.code === ResponseCode.PULL_NOT_FOUND && next === offset) {
      const [first] = this.#log.between(topic, queueId, offset, offset + 1)
      // docs/design/subscriptions.md: a scan "stops at the first that only another filter accepts".
      // The consumer group's slow puller subscribes to all messages of this one topic.
      const isContested = topic === this.#world.topics.kept && first && !isWanted(first)
      if (isContested && reply.remark === 'LEFT_TO_OTHER_SUBSCRIPTION') return next
      this.#checkAbsence(reply, first, 'a pull')
    }
    return next
  }

  async minOffset(node: SimNode, { message: { topic, queueId } }: Stored): Promise<boolean> {
    const request = { code: RequestCode.GET_MIN_OFFSET, ext: { topic, queueId } }
    const reply = await this.#ask(node, request, topic)
    if (reply?.code !== ResponseCode.SUCCESS) return false
    const below = this.#queueOf(reply, topic, queueId)?.filter(
      ({ message }) => message.queueOffset < Number(reply.ext.offset),
    )
    const [hidden] = below?.filter((stored) => this.#log.isOwed(stored)) ?? []
    ensure(!hidden, `the minimum offset ${reply.ext.offset} hides ${hidden?.name}`)
    return true
  }

  async search(node: SimNode, wanted: Stored): Promise<boolean> {
    const { topic, queueId, storeTimestampMs: timestamp } = wanted.message
    const code = RequestCode.SEARCH_OFFSET_BY_TIMESTAMP
    const reply = await this.#ask(node, { code, ext: { topic, queueId, timestamp } }, wanted.name)
    if (reply?.code !== ResponseCode.SUCCESS) return false
    this.#checkByTime(reply, wanted, Number(reply.ext.offset), 'searchedInHistory')
    return true
  }

  async reset(node: SimNode, wanted: Stored): Promise<boolean> {
    const { topic, queueId, storeTimestampMs: timestamp } = wanted.message
    const ext = { topic, group: Group.RESET, timestamp, isForce: true }
    const code = RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
    const reply = await this.#ask(node, { code, ext }, wanted.name)
    if (reply?.code !== ResponseCode.SUCCESS) return false
    const [, offset] = new RegExp(`"queueId":${queueId},[^}]*}:(\\d+)`).exec(`${reply.body}`) ?? []
    ensure(offset !== undefined, `a reset names no offset of queue ${queueId}: ${reply.body}`)
    this.#checkByTime(reply, wanted, Number(offset), 'resetIntoHistory')
    return true
  }

  async view(node: SimNode, wanted: Stored): Promise<boolean> {
    const ext = { offset: wanted.position, topic: wanted.message.topic }
    const reply = await this.#ask(node, { code: RequestCode.VIEW_MESSAGE_BY_ID, ext }, wanted.name)
    if (reply === undefined) return false
    if (reply.code !== ResponseCode.SUCCESS) return this.#isAbsent(reply, wanted, 'a query by id')
    const [found] = this.#messagesOf(reply, 'viewedInHistory')
    ensure(found === wanted, `a query for the id of ${wanted.name} finds ${found?.name}`)
    return true
  }

  async query(node: SimNode, wanted: Stored): Promise<boolean> {
    const { topic, properties, storeTimestampMs } = wanted.message
    const { random } = this.#world
    const key = (random() < 0.5 && properties.get('KEYS')) || wanted.name
    const marginMs = random() < 0.5 && this.#log.isInTimeOrder(wanted) ? 1_000 : storeTimestampMs
    const times = {
      beginTimestamp: storeTimestampMs - marginMs,
      endTimestamp: storeTimestampMs + marginMs,
    }
    const maxNum = 64
    const request = { code: RequestCode.QUERY_MESSAGE, ext: { topic, key, maxNum, ...times } }
    const reply = await this.#ask(node, request, key)
    if (reply === undefined) return false
    if (reply.code !== ResponseCode.SUCCESS) return this.#isAbsent(reply, wanted, 'a query by key')
    const found = this.#messagesOf(reply, 'queriedInHistory')
    for (const { name, message } of found) {
      const hasKey = name === key || message.properties.get('KEYS') === key
      ensure(hasKey && message.topic === topic, `a query for ${key} finds ${name}`)
    }
    ensure(new Set(found).size === found.length, `a query for ${key} finds a message twice`)
    // docs/operate/history.md: "A query by key returns the matches that it can read, with a
    // remark."
    const isLeftOut = found.length < maxNum && !found.includes(wanted) && !reply.remark
    if (isLeftOut) this.#checkAbsence(reply, wanted, 'a query by key')
    return true
  }

  /** To the dead letters, which leaves no work behind. */
  async sendBack(node: SimNode, wanted: Stored, group: string): Promise<boolean> {
    const ext = { offset: wanted.position, group, delayLevel: -1, originMsgId: wanted.name }
    const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
    const before = this.#log.queueOf(`%DLQ%${group}`, 0).length
    const reply = await this.#ask(node, request, wanted.name)
    if (reply === undefined) return false
    if (reply.code !== ResponseCode.SUCCESS) return this.#isAbsent(reply, wanted, 'a send-back')
    this.#checkPresence(reply, wanted, 'sentBackFromHistory')
    if (group === Group.PULL) this.#world.deadLettered.add(wanted)
    const isCopy = ({ message }: Stored): boolean => message.body.equals(wanted.message.body)
    const letters = () => this.#log.queueOf(`%DLQ%${group}`, 0).slice(before)
    const { era } = this.#log
    this.#world.expect(() => {
      const isThere = this.#log.era !== era || letters().some(isCopy)
      return isThere ? undefined : `${wanted.name} was sent back, but is no dead letter`
    })
    return true
  }

  async timeline(node: SimNode, wanted: Stored): Promise<boolean> {
    const { topic, body } = wanted.message
    const bodyCrc = crc32(body, 0, body.length) & 0x7fffffff
    const ext = { topic, uniqueKey: wanted.name, bodyCrc, offsetMsgId: '0'.repeat(32) }
    const isDead = this.#world.deadLettered.has(wanted)
    const request = { code: RequestCode.QUERY_MESSAGE_TIMELINE, ext }
    const reply = await this.#ask(node, request, wanted.name)
    if (reply?.code !== ResponseCode.SUCCESS) return false
    // It uses only the local log. Tools show a message that it lacks as `REMOVED`.
    const { groups } = JSON.parse(`${reply.body}`) as BrokerTimeline
    if (wanted.position < reply.firstPosition) this.#world.count('timelinesInHistory')
    const status = groups.find(({ group }) => group === Group.PULL)?.status
    ensure(!isDead || status !== 'CONSUMED', `the dead letter ${wanted.name} is shown as consumed`)
    const isGone = status === 'EXPIRED' || status === 'PURGED'
    ensure(!isGone || !this.#log.isOwed(wanted), `${wanted.name} is shown as ${status}`)
    return true
  }

  /** For requests whose responses only must not come from a bug. */
  async ask(node: SimNode, request: Request, about: string): Promise<boolean> {
    return (await this.#ask(node, request, about))?.code === ResponseCode.SUCCESS
  }

  /** The message must be the one that the log has at its physical offset. */
  identify(message: StoredMessage): Stored {
    const stored = this.#log.byPosition.get(message.physicalOffset)
    const isSame =
      stored?.message.body.equals(message.body) === true &&
      (['topic', 'queueId', 'queueOffset', 'storeTimestampMs', 'storeHost'] as const).every(
        (field) => `${stored.message[field]}` === `${message[field]}`,
      ) &&
      stored.message.properties.entries().every(([name, text]) => {
        return message.properties.get(name) === text
      })
    ensure(isSame, `the log has not this message at ${message.physicalOffset}: ${message.body}`)
    return stored
  }

  async #ask(node: SimNode, request: Request, about: string): Promise<Reply | undefined> {
    const { era } = this.#log
    // A forwarded request goes to one of the leaders, or to a later one, which knows more.
    const asked = this.#world.nodes.filter((one) => one === node || one.isServing)
    const processes = asked.map(({ process }) => process)
    const least = (field: 'dispatchedPosition' | 'logFirstPosition', some: readonly SimNode[]) =>
      Math.min(...some.map(({ store }) => store?.[field] ?? 0))
    const applied = least('dispatchedPosition', asked)
    const isOwn = request.code === RequestCode.PULL_MESSAGE
    const firstPosition = least('logFirstPosition', isOwn ? [node] : this.#world.members)
    const address = `${node.host.address}:10911`
    const response = await this.client.ask({ timeoutMs: TIMEOUT_MS, ...request }, about, address)
    if (response === undefined || this.#log.era !== era) return undefined
    ensure(!BUG.test(response.remark ?? ''), `a request fails with ${response.remark}`)
    const hasRestarted = asked.some(({ process }, at) => process !== processes[at])
    return {
      ...response,
      ...(hasRestarted ? { applied: 0, firstPosition: 0 } : { applied, firstPosition }),
    }
  }

  /** Undefined if the response may be about a deleted topic of that name. */
  #queueOf({ applied }: Reply, topic: string, queueId: number): readonly Stored[] | undefined {
    // docs/guarantees.md: "a deposed leader may be stale"
    return this.#log.lifeOf(topic).from <= applied ? this.#log.queueOf(topic, queueId) : undefined
  }

  #messagesOf(reply: Reply, counter: string): Stored[] {
    const found = messagesIn(reply.body).map((message) => this.identify(message))
    for (const stored of found) this.#checkPresence(reply, stored, counter)
    return found
  }

  #checkPresence({ applied, firstPosition }: Reply, stored: Stored, counter: string): void {
    // docs/operate/history.md: "stay readable as long as the local log has them"
    if (stored.position >= firstPosition) return
    ensure(stored.goneAt > applied, `${stored.name} is served after it has left the history`)
    this.#world.count(counter)
  }

  #isAbsent(reply: Reply, wanted: Stored, what: string): boolean {
    if (!NOT_FOUND.test(reply.remark ?? '')) return false
    this.#checkAbsence(reply, wanted, what)
    return true
  }

  #checkAbsence({ applied }: Reply, stored: Stored | undefined, what: string): void {
    // docs/guarantees.md: "a pull right after `SEND_OK` may miss the message"
    if (stored === undefined || stored.position >= applied) return
    // Local reads have their own checks, which allow for corrupt files.
    const isOwed = this.#world.isBelowLog(stored) && this.#log.isOwed(stored)
    ensure(!isOwed, `${what} does not find ${stored.name}`)
  }

  #checkByTime(reply: Reply, wanted: Stored, offset: number, counter: string): void {
    const { topic, queueId, storeTimestampMs } = wanted.message
    const queue = this.#queueOf(reply, topic, queueId) ?? []
    const timesMs = queue.map(({ message }) => message.storeTimestampMs)
    // docs/guarantees.md: "Queries by time assume sorted store timestamps, so they can miss
    // messages that were stored around a backward step."
    if (timesMs.some((timeMs, at) => timeMs < (timesMs[at - 1] ?? 0))) return
    if (!this.#log.isInTimeOrder(wanted)) return
    const [wrong] = queue.filter((stored) => {
      const isBelow = stored.message.queueOffset < offset
      const isLater = stored.message.storeTimestampMs >= storeTimestampMs
      const isMisplaced = isBelow ? isLater : !isLater && stored.position < reply.applied
      return isMisplaced && this.#log.isOwed(stored)
    })
    ensure(!wrong, `the time of ${wanted.name} gives offset ${offset}, despite ${wrong?.name}`)
    if (wanted.position < reply.firstPosition) this.#world.count(counter)
  }
}
