/** What is written into a sample. A new kind of stored state gets a step here. */
import { MessageSysFlag, RequestCode } from '@ringledger/protocol'
import { ackRequest } from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { eventually } from '../../harness/eventually.ts'
import { topicRequest } from '../../harness/name-server.ts'
import { type Expected, HOUR_MS, SHOP } from './sample.ts'
import { PRODUCER_GROUP, type Session } from './session.ts'

/** The first release that has each feature. */
export const FIRST_RELEASES = {
  users: 'a89bdad',
  timers: 'a89bdad',
  transactions: 'a89bdad',
  pops: 'a89bdad',
  bucket: 'd207757',
  keyOrder: '04c58a48',
  lanes: '50d6081c',
  rosters: '50d6081c',
  sqsQueues: '049c6466',
}
export type Features = Record<keyof typeof FIRST_RELEASES, boolean>

const ORDER_QUEUES = 3
/** Of the default `messageDelayLevel`. */
const LEVEL = { oneHour: 17, twoHours: 18, deadLetter: -1 }

export class Scenario {
  readonly expected: Expected = { arrivals: {}, openTransactions: [], pops: [], pulls: [] }
  /** Replaced after each restart. */
  session!: Session
  readonly #has: Features

  constructor(has: Features) {
    this.#has = has
  }

  /** Retention deletes this part of the log, so only snapshots and the bucket keep it. */
  async writeOldPart(): Promise<void> {
    await this.#topic('Orders', ORDER_QUEUES)
    await this.#group('Shop', { retryMaxTimes: 5 })
    if (this.#has.users) await this.#users()
    await this.#topic('Old', 1, this.#has.bucket ? '+tiered.retention.time=90d' : '')
    for (let at = 0; at < 5; at++) await this.session.send('Old', `old-${at}`)
    await this.#topic('Filler')
  }

  /** `part` makes the names unique. */
  async writePart(part: string): Promise<void> {
    await this.#orders(part)
    await this.#delayed(part)
    if (this.#has.transactions) await this.#transactions(part)
    if (this.#has.pops) await this.#pops(part)
    if (this.#has.keyOrder) await this.#keyOrder(part)
    if (this.#has.lanes) await this.#lane(part)
    if (this.#has.sqsQueues) await this.#sqsQueue(part)
  }

  /** A commit is confirmed before it is in the log, so only a clean stop is sure to keep it. */
  async commitOffsets(): Promise<void> {
    for (let queueId = 0; queueId < ORDER_QUEUES; queueId++) {
      const place = { queueId: `${queueId}`, commitOffset: `${queueId + 1}` }
      const ext = { consumerGroup: 'Shop', topic: 'Orders', ...place }
      await this.session.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
    }
  }

  async #users(): Promise<void> {
    const { accessKey: username, secretKey: password } = SHOP
    const user = { username, password, userType: 'Normal' }
    await this.session.post(RequestCode.AUTH_CREATE_USER, user, { username })
    const subject = `User:${username}`
    const entries = [
      { resource: 'Topic:O*', actions: ['Pub'], decision: 'Allow' },
      { resource: 'Topic:Old', actions: ['Pub'], decision: 'Deny' },
    ]
    const policies = [{ policyType: 'Custom', entries }]
    await this.session.post(RequestCode.AUTH_CREATE_ACL, { subject, policies }, { subject })
  }

  /** With a pending retry, and a dead letter. */
  async #orders(part: string): Promise<void> {
    const places = []
    for (let at = 0; at < 4 * ORDER_QUEUES; at++) {
      const properties = { TAGS: `tag-${at % 2}`, city: '杭州' }
      places.push(await this.session.send('Orders', `${part}-${at}`, properties, at % ORDER_QUEUES))
    }
    for (const [at, level] of [LEVEL.oneHour, LEVEL.deadLetter].entries()) {
      const ext = { group: 'Shop', offset: `${places[at].physicalOffset}`, delayLevel: `${level}` }
      await this.session.ask({
        code: RequestCode.CONSUMER_SEND_MSG_BACK,
        ext: { ...ext, originTopic: 'Orders', maxReconsumeTimes: '5' },
      })
    }
    this.#expect('%RETRY%Shop', `${part}-0`)
  }

  async #delayed(part: string): Promise<void> {
    const topic = await this.#topic(`Delayed-${part}`)
    const kinds = { level: (hours) => ({ DELAY: `${LEVEL.oneHour + hours - 1}` }) }
    if (this.#has.timers) {
      kinds.timer = (hours) => ({ TIMER_DELIVER_MS: `${Date.now() + hours * HOUR_MS}` })
    }
    for (const [kind, after] of Object.entries(kinds)) {
      await this.session.send(topic, `${kind}-due`, after(1))
      await this.session.send(topic, `${kind}-later`, after(2))
      this.#expect(topic, `${kind}-due`)
    }
    // These are delivered now, and must not be delivered again.
    await this.session.send(topic, 'level-done', { DELAY: '1' })
    if (this.#has.timers) await this.session.send(topic, 'timer-done', { TIMER_DELAY_SEC: '1' })
    await this.#awaitCount(topic, Object.keys(kinds).length)
  }

  async #transactions(part: string): Promise<void> {
    const topic = await this.#topic(`Paid-${part}`)
    const begin = (body: string) => {
      return this.session.send(topic, body, { TRAN_MSG: 'true', PGROUP: PRODUCER_GROUP })
    }
    const { TRANSACTION_COMMIT_TYPE, TRANSACTION_ROLLBACK_TYPE } = MessageSysFlag
    await begin(`open-${part}`)
    await this.session.endTransaction(await begin('rolled-back'), TRANSACTION_ROLLBACK_TYPE)
    await this.session.endTransaction(await begin('committed'), TRANSACTION_COMMIT_TYPE)
    await this.#awaitCount(topic, 1)
    this.expected.openTransactions.push(`open-${part}`)
    this.#expect(topic, `open-${part}`)
  }

  async #pops(part: string): Promise<void> {
    const topic = await this.#topic(`Jobs-${part}`)
    const fields = { topic, consumerGroup: await this.#group(`Workers-${part}`) }
    // With an offset in the log, even the first checkpoint may go into a `pops` record.
    const ext = { ...fields, queueId: '0', commitOffset: '0' }
    await this.session.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
    await this.#popNew(fields, ['invisible'], 2)
    const popped = await this.#popNew(fields, ['done-1', 'due', 'done-2'], 1)
    for (const one of popped.filter(({ text }) => text !== 'due')) {
      await this.session.ask(ackRequest(one, fields.consumerGroup))
    }
    await this.session.send(topic, 'unread')
    this.expected.pops.push({ fields, bodies: ['due', 'unread'] })
  }

  async #keyOrder(part: string): Promise<void> {
    const topic = await this.#topic(`Keyed-${part}`)
    const config = { consumeMessageOrderly: true, attributes: { '+order.level': 'key' } }
    const consumerGroup = await this.#group(`ByKey-${part}`, config)
    const fields = { topic, consumerGroup, order: 'true' }
    await this.#popNew(fields, ['blocking'], 2)
    const [, done] = await this.#popNew(fields, ['due', 'done'], 1)
    await this.session.ask(ackRequest(done, consumerGroup))
    await this.session.send(topic, 'blocked', { __SHARDINGKEY: 'blocking' })
    this.expected.pops.push({ fields, bodies: ['due'] })
  }

  async #lane(part: string): Promise<void> {
    const topic = await this.#topic(`Marked-${part}`)
    const group = await this.#group(`Canary-${part}`, { attributes: { '+lane.property': 'lane' } })
    const lane = `${group}--gray`
    await this.session.send(topic, 'before-the-lane', { lane: 'gray' })
    await this.session.subscribe(lane, topic)
    let count = 0
    const isOpen = async () => {
      await this.session.send(topic, `marked-${count++}`, { lane: 'gray' })
      return (await this.session.pull(lane, topic)).length > 0 || undefined
    }
    await eventually(isOpen, { what: `the opening of ${lane}`, pauseMs: 300 })
    await this.session.send(topic, 'unmarked')
    for (const reader of [group, lane]) {
      const bodies = await this.session.pull(reader, topic)
      this.expected.pulls.push({ group: reader, topic, bodies })
    }
  }

  async #sqsQueue(part: string): Promise<void> {
    const topic = await this.#topic(`Sqs-${part}`)
    const consumerGroup = await this.#group(topic, { attributes: { '+sqs.topic': topic } })
    // An ordinary consumer group would start at the end.
    const fields = { topic, consumerGroup, initMode: '1' }
    const [deleted] = await this.#popNew(fields, ['deleted', 'due'], 1)
    await this.session.ask(ackRequest(deleted, consumerGroup))
    await this.#popNew(fields, ['invisible'], 2)
    await this.session.send(topic, 'unread')
    this.expected.pops.push({ fields, bodies: ['due', 'unread'] })
  }

  async #popNew(fields: Record<string, string>, bodies: string[], invisibleHours: number) {
    for (const body of bodies) await this.session.send(fields.topic, body, { __SHARDINGKEY: body })
    const popped = []
    const popAll = async () => {
      const invisibleTime = `${invisibleHours * HOUR_MS}`
      popped.push(...(await this.session.pop({ ...fields, invisibleTime })))
      return popped.length === bodies.length ? popped : undefined
    }
    return await eventually(popAll, { what: `${bodies} of ${fields.topic}` })
  }

  async #awaitCount(topic: string, count: number): Promise<void> {
    const hasAll = async () =>
      (await this.session.pull('Shop', topic)).length === count || undefined
    await eventually(hasAll, { what: `${count} messages in ${topic}` })
  }

  #expect(topic: string, body: string): void {
    this.expected.arrivals[topic] = [...(this.expected.arrivals[topic] ?? []), body]
  }

  async #topic(name: string, queues = 1, attributes = ''): Promise<string> {
    await this.session.ask(topicRequest(name, queues, attributes))
    return name
  }

  async #group(groupName: string, config = {}): Promise<string> {
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
    await this.session.post(code, { groupName, ...config })
    return groupName
  }
}
