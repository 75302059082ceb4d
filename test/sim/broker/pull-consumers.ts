/**
 * Consumers that pull from any replica, with and without filters, and commit offsets. Owns the
 * promises that a pull leaves out no offset that retention has kept, that a stored offset was
 * committed by its consumer, and that a message which is sent back reaches the retry topic.
 */

import {
  formatProperties,
  PullSysFlag,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { type Request, SimClient } from '../clients/client.ts'
import { ensure } from '../failure.ts'
import { messagesIn, pullRequest, sendRequest } from '../requests.ts'
import type { Environment, Model } from './environment.ts'
import { QUEUE_IDS, type Sent, Topic, type Unit } from './history.ts'
import { hasDefaultRetention } from './retention-modes.ts'
import { pick } from './settings.ts'

interface Filter {
  readonly subscription: string
  readonly expressionType: string
  passes(sent: Sent): boolean
}

const FILTERS: readonly Filter[] = [
  { subscription: '*', expressionType: 'TAG', passes: () => true },
  { subscription: 'A', expressionType: 'TAG', passes: (sent) => sent.properties.TAGS === 'A' },
  {
    subscription: "rank > 4 AND TAGS IN ('A', 'B')",
    expressionType: 'SQL92',
    passes: (sent) => Number(sent.properties.rank) > 4,
  },
]

export function startPullConsumers(world: Environment): PullConsumer[] {
  return QUEUE_IDS.map((queueId) => new PullConsumer(world, queueId))
}

const MAX_STALL_MS = 2_500

export class PullConsumer implements Model {
  readonly queueId: number
  /** The last offset whose commit was acknowledged after the faults had ended. */
  committedOffset = -1
  readonly #world: Environment
  readonly #client: SimClient
  readonly #filter: Filter
  readonly #queue: { consumerGroup: string; topic: string; queueId: number }
  /** Offsets that a broker may have stored. */
  readonly #offered = new Set<number>()
  readonly #sentBack: Unit[] = []
  #offset: number
  /** The highest offset so far. It has seen the messages below. */
  #reachedOffset = 0
  /** Until then a commit without a response may still take effect, after a later one. */
  #doubtUntilMs = 0

  constructor(world: Environment, queueId: number) {
    this.#world = world
    this.queueId = queueId
    this.#client = new SimClient(world, `pull${queueId}`)
    this.#filter = pick(world.random, FILTERS)
    this.#queue = { consumerGroup: 'Pull', topic: Topic.MIXED, queueId }
    this.#offset = world.history.firstOffsetOf(Topic.MIXED)
    this.#offered.add(this.#offset)
    this.#client.run(() => this.#consume())
  }

  missing(): string | undefined {
    const { history } = this.#world
    const endOffset = history.endOffsetOf(Topic.MIXED, this.queueId)
    if (this.committedOffset < endOffset) {
      return `${this.#client.name} stays at offset ${this.#offset} of ${endOffset}`
    }
    const lost = this.#sentBack.find((unit) => {
      // docs/guarantees.md: "are due at a time of day, fixed by the leader's clock when they were
      // sent"
      if (history.isPostponed(unit.sent as Sent, '%RETRY%Pull')) return false
      // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
      // period"
      return !history.isDeleted(unit) && !unit.sent?.alsoIn.some((topic) => topic.endsWith('%Pull'))
    })
    return lost && `${lost.sent?.name} was sent back, but never reaches the retry topic`
  }

  async #consume(): Promise<void> {
    const client = this.#client
    const world = this.#world
    while (world.phase !== 'idle') {
      await this.#pull()
      if (client.misbehaves(0.05)) await this.#queryOffset()
      const isFaultFree = world.phase !== 'trouble'
      if (isFaultFree ? this.committedOffset !== this.#offset : world.random() < 0.3) {
        const commitOffset = this.#offset
        const ext = { ...this.#queue, commitOffset }
        this.#offered.add(commitOffset)
        const request = { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext }
        const isLast = isFaultFree && world.loop.nowMs >= this.#doubtUntilMs
        const response = await client.ask(request, `${commitOffset}`)
        if (response === undefined) this.#doubtUntilMs = world.loop.nowMs + MAX_STALL_MS
        if (isLast && response?.code === ResponseCode.SUCCESS) this.committedOffset = commitOffset
      }
      await client.pause(100)
    }
  }

  async #pull(): Promise<void> {
    const client = this.#client
    const { subscription, expressionType } = this.#filter
    const request = pullRequest({
      ...{ ...this.#queue, queueOffset: this.#offset, maxMsgNums: 16 },
      ...{ subscription, expressionType, suspendTimeoutMillis: 800 },
      sysFlag: PullSysFlag.SUBSCRIPTION | PullSysFlag.SUSPEND,
    })
    const address = client.misbehaves(0.3) ? client.anyReplica() : undefined
    const response = await client.ask(request, `${this.#offset}`, address)
    if (response?.ext.nextBeginOffset === undefined) return
    const units = this.#check(response)
    const unit = units[0]
    if (unit === undefined || !client.misbehaves(0.15)) return
    const result = await client.ask(this.#sendBackOf(unit))
    if (result?.code === ResponseCode.SUCCESS) this.#sentBack.push(unit)
  }

  /** To the retry topic or the dead letters, by position or, as after a failure of that, whole. */
  #sendBackOf({ position, sent }: Unit): Request {
    const { random } = this.#world
    const isDead = random() < 0.5
    if (random() < 0.7) {
      const ext = { offset: position, group: 'Pull', delayLevel: isDead ? -1 : 1 }
      return { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
    }
    const i = formatProperties(new Map([['DELAY', '1']]))
    const fields = { c: 'TBW102', d: 1, i, j: isDead ? 3 : 1, l: 2 }
    return sendRequest('%RETRY%Pull', (sent as Sent).body, fields)
  }

  #check({ code, ext, body }: RemotingCommand): Unit[] {
    const { history } = this.#world
    const { name } = this.#client
    const next = Number(ext.nextBeginOffset)
    const got: Unit[] = []
    for (const message of messagesIn(body)) {
      const sent = history.sentAs(message)
      const unit = history.unitAt(Topic.MIXED, this.queueId, message.queueOffset)
      ensure(unit?.sent === sent, `${name} gets ${sent.name} at offset ${message.queueOffset}`)
      ensure(this.#filter.passes(sent), `${name} gets ${sent.name} despite its filter`)
      const after = got.at(-1)?.queueOffset ?? this.#offset - 1
      ensure(unit.queueOffset > after && unit.queueOffset < next, `${name} gets a wrong offset`)
      got.push(unit)
    }
    // A leader that was deposed without knowing it may be behind, and sends the consumer back.
    // docs/guarantees.md: "a deposed leader may be stale"
    const mayGoBack = code === ResponseCode.PULL_OFFSET_MOVED
    ensure(next >= this.#offset || mayGoBack, `${name} is sent back to offset ${next}`)
    for (let offset = this.#offset; offset < next; offset++) {
      const unit = history.unitAt(Topic.MIXED, this.queueId, offset)
      ensure(unit?.sent !== undefined, `${name} is sent beyond the end of its queue`)
      const isSkipped = !got.includes(unit) && this.#filter.passes(unit.sent)
      // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
      // period"
      const mayLose = offset < this.#reachedOffset || !hasDefaultRetention(this.#world.scenario)
      const isExcused = mayLose && history.isDeleted(unit)
      ensure(!isSkipped || isExcused, `${name} misses ${unit.sent.name}`)
    }
    this.#reachedOffset = Math.max(this.#reachedOffset, next)
    this.#offset = next
    return got
  }

  /** As a consumer that starts again. */
  async #queryOffset(): Promise<void> {
    const ext = { ...this.#queue, setZeroIfNotFound: false }
    const response = await this.#client.ask({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    if (response?.code !== ResponseCode.SUCCESS) return
    const offset = Number(response.ext.offset)
    ensure(this.#offered.has(offset), `${this.#client.name} has never committed offset ${offset}`)
    this.#offset = offset
  }
}
