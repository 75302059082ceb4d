/**
 * Dead letters and transactions that wait while their segments expire. Under the default settings
 * each dead letter stays listed, unchanged and in order, until it is discarded, and a transaction
 * can be ended by its first position at any time, with one delivery.
 */
import { parseJsonBody, RequestCode, ResponseCode, SystemTopic } from '@ringledger/protocol'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { type Fields, type Request, SimClient } from '../clients/client.ts'
import { endOf, halfOf, sendOf } from '../clients/producer.ts'
import { ensure } from '../failure.ts'
import { messagesIn } from '../requests.ts'
import type { Environment, Model } from './environment.ts'
import { PASSING, ROUTED } from './history.ts'
import { createTopic } from './operator.ts'
import { ADMIN, pick } from './settings.ts'

const TOPIC = `${PASSING}Kept`
const GROUP = `${TOPIC}Group`
const DLQ = `%DLQ%${GROUP}`
/** It never connects, so nothing is checked back. */
const PRODUCER_GROUP = 'Away'
const QUEUE = { group: GROUP, queueId: 0 }
const ABANDON = { code: RequestCode.ABANDON_TRANSACTIONS }
const MAX_WAITING = 8

export class KeptMessages implements Model {
  readonly #world: Environment
  readonly #client: SimClient
  readonly #admin: SimClient
  /** By first offset: the acknowledged dead letters, and those that were discarded. */
  readonly #letters = new Map<number, string>()
  readonly #discarded = new Set<number>()
  readonly #open: { readonly name: string; readonly half: Fields }[] = []
  #commits = 0
  #letterCount = 0
  #halfCount = 0
  #isDone = false

  constructor(world: Environment) {
    this.#world = world
    this.#client = new SimClient(world, 'keeper')
    this.#admin = new SimClient(world, 'keeperAdmin')
    if (world.scenario.hasUsers) this.#admin.credentials = ADMIN
    this.#client.run(() => this.#run())
  }

  missing(): string | undefined {
    return this.#isDone ? undefined : 'the waiting dead letters and transactions cannot be handled'
  }

  async #run(): Promise<void> {
    const { random } = this.#world
    for (const topic of [TOPIC, DLQ]) await this.#admin.insist(createTopic(topic))
    const adds = [() => this.#addLetter(), () => this.#begin()]
    const others = [
      () => this.#discard(),
      () => this.#end(),
      () => this.#list(),
      () => this.#abandon(),
    ]
    while (this.#world.phase === 'trouble') {
      const hasFew = this.#letters.size + this.#open.length < MAX_WAITING
      await pick(random, hasFew ? adds : others)()
      await this.#client.pause(hasFew ? 20 : 400)
    }
    while (this.#open.length > 0) await this.#end()
    await this.#checkAtEnd()
    this.#isDone = true
  }

  async #addLetter(): Promise<void> {
    const body = `${ROUTED}letter-${this.#letterCount++}`
    const response = await this.#client.ask(
      sendOf(DLQ, [{ body, properties: { UNIQ_KEY: body } }], { e: 0 }),
      body,
    )
    if (response?.code === ResponseCode.SUCCESS)
      this.#letters.set(Number(response.ext.queueOffset), body)
  }

  async #discard(): Promise<void> {
    if (this.#letters.size === 0) return
    const offset = pick(this.#world.random, [...this.#letters.keys()])
    const body = { ranges: [[offset, offset + 1]] }
    await this.#admin.insist(
      { code: RequestCode.DISCARD_DEAD_LETTERS, ext: QUEUE, body },
      `${offset}`,
    )
    this.#letters.delete(offset)
    this.#discarded.add(offset)
  }

  /** One batch, which has them all. A deposed leader may be stale, but never shows one twice. */
  async #list(): Promise<Map<number, string>> {
    const ext = { ...QUEUE, fromOffset: 0, toOffset: 1_000_000 }
    const { body } = await this.#admin.insist({ code: RequestCode.GET_DEAD_LETTERS, ext })
    const letters = [...messagesIn(body)].map((one) => [one.queueOffset, `${one.body}`] as const)
    const isOrdered = letters.every(([offset], at) => offset > (letters[at - 1]?.[0] ?? -1))
    ensure(isOrdered, `the dead letters are listed out of order: ${letters.join(' ')}`)
    const names = new Set(letters.map(([, name]) => name))
    ensure(names.size === letters.length, `a dead letter is listed twice: ${letters.join(' ')}`)
    return new Map(letters)
  }

  async #begin(): Promise<void> {
    const name = `${ROUTED}kept-${this.#halfCount++}`
    const properties = { UNIQ_KEY: name, TRAN_MSG: 'true', PGROUP: PRODUCER_GROUP }
    const request = sendOf(TOPIC, [{ body: name, properties }], { a: PRODUCER_GROUP, e: 0 })
    const response = await this.#client.ask(request, name)
    if (response?.code === ResponseCode.SUCCESS) this.#open.push({ name, half: halfOf(response) })
  }

  async #end(): Promise<void> {
    const { random } = this.#world
    const [open] = this.#open.splice(Math.floor(random() * this.#open.length), 1)
    if (open === undefined) return
    const commits = random() < 0.8
    if (commits) this.#commits += 1
    const request = endOf(open.name, commits, open.half, PRODUCER_GROUP)
    for (let attempt = 0; ; attempt++) {
      const response = await this.#client.ask(request, open.name)
      if (response?.code === ResponseCode.SUCCESS) return
      if (!response?.remark?.startsWith('Find prepared')) continue
      // Retention has deleted what an attempt without a response has ended.
      ensure(attempt > 0, `the transaction of ${open.name} is lost`)
      return
    }
  }

  async #abandon(): Promise<void> {
    if (this.#world.random() < 0.5) return
    await this.#admin.ask({ ...ABANDON, ext: { producerGroup: PRODUCER_GROUP } })
  }

  async #read<Body>(request: Request): Promise<Body> {
    return parseJsonBody((await this.#admin.insist(request)).body) as Body
  }

  async #checkAtEnd(): Promise<void> {
    // Those whose sends got no response. Its commit also proves that the leader is not stale.
    for (let fromOffset = 0, endOffset = 1; fromOffset < endOffset;) {
      const ext = { producerGroup: PRODUCER_GROUP, fromOffset }
      const page = await this.#read<{ nextOffset: number; endOffset: number }>({ ...ABANDON, ext })
      fromOffset = page.nextOffset
      endOffset = page.endOffset
    }
    const listed = await this.#list()
    for (const [offset, name] of this.#letters) {
      ensure(listed.get(offset) === name, `the dead letter ${name} is lost`)
    }
    for (const offset of this.#discarded) {
      ensure(!listed.has(offset), `the discarded dead letter ${listed.get(offset)} is back`)
    }
    const endOffsetOf = async (topic: string): Promise<number> => {
      const request = { code: RequestCode.GET_MAX_OFFSET, ext: { topic, queueId: 0 } }
      return Number((await this.#admin.insist(request)).ext.offset)
    }
    const delivered = await endOffsetOf(TOPIC)
    ensure(
      delivered === this.#commits,
      `${this.#commits} late commits deliver ${delivered} messages`,
    )
    if ((await endOffsetOf(DLQ)) > this.#letterCount) this.#world.count('runsWithMovedLetters')
  }
}

/** The size of the dead letters and abandoned transactions that the default settings keep. */
export function keptBytesOf(store: BrokerStore | undefined): number {
  let sizeBytes = 0
  store?.queues.forEachQueue((queue) => {
    const { topic, minOffset, maxOffset } = queue
    if (!topic.startsWith('%DLQ%') && topic !== SystemTopic.TRANS_CHECK_MAX_TIME) return
    queue.read(minOffset, maxOffset - minOffset, (_offset, _position, unitBytes) => {
      sizeBytes += unitBytes
      return true
    })
  })
  return sizeBytes
}
