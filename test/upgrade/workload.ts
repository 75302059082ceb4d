/**
 * Writes what a store should have before another broker serves it: messages of every kind that a
 * real client makes, and consumer groups that have consumed a part.
 */
import assert from 'node:assert/strict'
import type { ClientDriver } from '../harness/client-driver.ts'
import { newName } from '../harness/client-test.ts'
import { eventually } from '../harness/eventually.ts'
import type { Sent } from '../harness/messages.ts'
import { ContentReader } from './broker-content.ts'

export const QUEUES = 4
/**
 * Messages that a consumer failed come back after the third delay. Those of the last level stay in
 * their delay queue.
 */
export const DELAYS = '1s 5s 1s 2s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h'
/** The level of messages that are not due during the test. */
export const WAITING_LEVEL = 18
/** Number of messages in the topic that a group consumes half. */
const ORDERED = 400
const CONSUMED = 150
/** How long a broker may take to know what a client has reported. It may never know all of it. */
const KNOWN_LIMIT_MS = 30_000

export interface Workload {
  readonly driver: ClientDriver
  readonly brokerName: string
  /** The address of the broker that takes messages. */
  leader(): Promise<string>
  createTopic(topic: string): Promise<void>
}

export interface Written {
  /** The acknowledged messages of each topic, without those that are still delayed. */
  readonly sent: ReadonlyMap<string, readonly Sent[]>
  /** A group that has consumed a part of its topic, and the places of the messages that it got. */
  readonly halfway: { readonly topic: string; readonly group: string; readonly got: Set<string> }
}

/** Resolves when everything is stored and the delayed messages that are due are delivered. */
export async function writeMix(load: Workload): Promise<Written> {
  const mix = new Mix(load)
  const plain = await mix.newTopic('Plain')
  await mix.produce(plain, { mode: 'sync', count: 200, tags: 'A,B,ü' })
  await mix.produce(plain, { mode: 'batch', count: 300, size: 300 })
  const due = await mix.delayed(plain, 1, 20)
  await mix.delayed(plain, WAITING_LEVEL, 20)
  // The client compresses messages of more than 4 KiB.
  const large = await mix.newTopic('Large')
  await mix.produce(large, { mode: 'async', count: 20, size: 20_000 })
  await mix.produce(large, { mode: 'async', count: 300, size: 3900 })
  await mix.failed('again', {}, 2)
  await mix.failed('dead', { maxReconsumeTimes: 0 }, 1)
  await mix.read(plain, newName('reader'), 500 + due)
  return await mix.backlog()
}

/**
 * Writes less: enough to fill files, delayed messages, and the group in the middle of its topic.
 */
export async function writeBacklog(load: Workload): Promise<Written> {
  const mix = new Mix(load)
  const plain = await mix.newTopic('Plain')
  await mix.produce(plain, { mode: 'async', count: 400, size: 3000 })
  await mix.delayed(plain, WAITING_LEVEL, 10)
  return await mix.backlog()
}

/**
 * Lets a lite pull consumer of the group get `count` messages or a few more, and resolves with
 * their places as `queue/offset`. Keys would not do, because a producer that got no response sends
 * a message again.
 */
export async function consume(
  driver: ClientDriver,
  topic: string,
  group: string,
  count: number,
): Promise<Set<string>> {
  const before = driver.deliveries.length
  await driver.call('lite', { topic, group, count })
  const got = driver.deliveries.slice(before).filter(({ member }) => member === 'lite')
  return new Set(got.map(({ queue, offset }) => `${queue}/${offset}`))
}

class Mix {
  readonly sent: Map<string, readonly Sent[]> = new Map()
  readonly #load: Workload

  constructor(load: Workload) {
    this.#load = load
  }

  /** Leaves a group in the middle of a topic, and makes sure that the broker knows its progress. */
  async backlog(): Promise<Written> {
    const topic = await this.newTopic('Ordered')
    await this.produce(topic, { mode: 'ordered', count: ORDERED })
    const group = newName('halfway')
    const read = await this.read(topic, group, CONSUMED)
    const got = await this.known(topic, group, read.size)
    return { sent: this.sent, halfway: { topic, group, got } }
  }

  async newTopic(name: string): Promise<string> {
    const topic = newName(name)
    await this.#load.createTopic(topic)
    return topic
  }

  async produce(topic: string, values: Parameters<ClientDriver['call']>[1]): Promise<Sent[]> {
    const { driver, brokerName } = this.#load
    const prefix = newName('key')
    const arguments_ = { ...values, topic, prefix, queues: QUEUES, broker: brokerName }
    await driver.call('produce', arguments_)
    const sent = driver.sent.filter(({ key }) => key.startsWith(`${prefix}-`))
    const isLater = values?.delay !== undefined
    if (!isLater) this.sent.set(topic, [...(this.sent.get(topic) ?? []), ...sent])
    return sent
  }

  async delayed(topic: string, delay: number, count: number): Promise<number> {
    return (await this.produce(topic, { mode: 'sync', count, delay })).length
  }

  async read(topic: string, group: string, count: number): Promise<Set<string>> {
    return await consume(this.#load.driver, topic, group, count)
  }

  /**
   * The group's progress as the broker knows it: any client of the group continues there. Clients
   * report their progress once, when they stop, and do not learn whether it arrived. On a busy
   * machine the broker may know less of a queue, or more, than the client reported to have got.
   */
  async known(topic: string, group: string, count: number): Promise<Set<string>> {
    const address = await this.#load.leader()
    return await ContentReader.at(address, async (reader) => {
      const offsets = async (): Promise<[string, number][]> =>
        Object.entries((await reader.consumerOffsets())[`${topic}@${group}`] ?? {})
      const sum = (all: readonly [string, number][]): number =>
        all.reduce((total, [, offset]) => total + offset, 0)
      const isThere = async (): Promise<true | undefined> =>
        sum(await offsets()) === count ? true : undefined
      const what = `the offsets of ${group}`
      await eventually(isThere, { what, limitMs: KNOWN_LIMIT_MS }).catch(() => {})
      const found = await offsets()
      assert.ok(sum(found) > 0 && sum(found) < ORDERED, `${group} stands at ${found.join(' ')}`)
      return new Set(
        found.flatMap(([queue, end]) => Array.from({ length: end }, (_, at) => `${queue}/${at}`)),
      )
    })
  }

  /**
   * Writes messages that a group gets and fails: they go to its retry topic or to the dead letters.
   */
  async failed(
    name: string,
    join: Parameters<ClientDriver['call']>[1],
    times: number,
  ): Promise<void> {
    const { driver } = this.#load
    const topic = await this.newTopic('Failing')
    const group = newName(name)
    await driver.call('join', { ...join, topic, group, member: group, failures: 1 })
    const sent = await this.produce(topic, { mode: 'sync', count: 5 })
    const isOwn = ({ member }: { member: string }): boolean => member === group
    await driver.until(
      `${group} gets its messages ${times} times`,
      () => driver.deliveries.filter(isOwn).length >= times * sent.length,
    )
    await driver.call('leave', { member: group })
  }
}
