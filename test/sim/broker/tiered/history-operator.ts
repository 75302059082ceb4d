/** An administrator who gives topics a history, changes and removes it, and fills the topics. */

import { formatProperties, RequestCode, ResponseCode } from '@ringledger/protocol'
import { HISTORY_RETENTION } from '../../../../packages/store/src/state/configs.ts'
import type { Request, SimClient } from '../../clients/client.ts'
import { sendRequest } from '../../requests.ts'
import { QUEUE_IDS } from '../history.ts'
import { createGroup, createTopic, Operator } from '../operator.ts'
import { ADMIN, pick } from '../settings.ts'
import { DENIED_USER, Group, HISTORY_USER } from './names.ts'
import type { TieredWorld } from './world.ts'

/** Of three classes. All outlast the weeks that pass in a run. */
export const LONG_PERIODS: readonly string[] = ['60d', '90d', '120d', '200d']
const SHORT_PERIODS: readonly string[] = ['2s', '1h', '1d', '2d', '10d']
const SIZES_BYTES: readonly number[] = [0, 100, 700, 1_500, 3_000]
const SKIP: Request = { code: RequestCode.SKIP_HISTORY, ext: { confirm: true } }

export function keptFor(period: string): string {
  return `+${HISTORY_RETENTION}=${period}`
}

export class HistoryOperator {
  readonly #world: TieredWorld
  readonly #admin: SimClient
  readonly #producer: SimClient
  #sent = 0

  constructor(world: TieredWorld) {
    this.#world = world
    this.#admin = world.newClient('historyAdmin', ADMIN)
    this.#producer = world.newClient('historyProducer')
  }

  async setUp(): Promise<void> {
    const { random, topics, group } = this.#world
    const operator = new Operator(group)
    await operator.admit(HISTORY_USER.accessKey, ['Topic:*', 'Group:*'])
    await operator.admit(DENIED_USER.accessKey, [`Topic:${topics.local}`, 'Group:*'])
    const requests = [
      ...Object.values(Group).map((name) => createGroup(name)),
      createTopic(topics.kept, keptFor(pick(random, LONG_PERIODS))),
      createTopic(topics.dead, keptFor('90d')),
      createTopic(topics.brief, keptFor(pick(random, SHORT_PERIODS))),
      createTopic(topics.fickle, random() < 0.7 ? keptFor('90d') : ''),
      createTopic(topics.local),
      // Without an offset, it would start at the end once the first message has left the log.
      ...QUEUE_IDS.map((queueId) => ({
        code: RequestCode.UPDATE_CONSUMER_OFFSET,
        ext: { topic: topics.kept, queueId, consumerGroup: Group.GRPC, commitOffset: 0 },
      })),
      {
        code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
        ext: { topic: topics.kept, group: Group.GRPC, timestamp: 0, isForce: true },
      },
    ]
    for (const request of requests) await this.#admin.insist(request)
  }

  /** Works for as long as `continues` says. */
  start(continues: () => boolean): void {
    const world = this.#world
    world.work(this.#admin, async () => {
      for (await this.#admin.pause(700); continues(); await this.#admin.pause(700)) {
        const [request, about] = this.#drawChange()
        if ((await this.#admin.ask(request, about))?.code === ResponseCode.SUCCESS) {
          world.count('historyChanges')
        }
      }
    })
    world.work(this.#producer, async () => {
      for (; continues(); await this.#producer.pause(150)) await this.sendSome(2)
    })
  }

  /** Resolves to the number of acknowledged requests. */
  async sendSome(count: number, topic?: string): Promise<number> {
    const { kept, brief, fickle } = this.#world.topics
    const sends = Array.from({ length: count }, () => {
      return this.#send(topic ?? pick(this.#world.random, [kept, kept, brief, fickle]))
    })
    return (await Promise.all(sends)).filter(Boolean).length
  }

  /** Lets the broker group delete the objects of all its predecessors. */
  async adopt(): Promise<void> {
    const code = RequestCode.ADOPT_HISTORY
    const { predecessorIds } = JSON.parse(`${(await this.#admin.insist({ code })).body}`)
    if (predecessorIds.length === 0) return
    await this.#admin.insist({ code, ext: { groupIds: predecessorIds.join(), confirm: true } })
    this.#world.count('adoptions')
  }

  async skip(): Promise<void> {
    await this.#admin.insist(SKIP)
  }

  #drawChange(): [Request, string] {
    const { random, topics, log, scenario } = this.#world
    if (scenario.tiering?.skips && random() < 0.2) return [SKIP, '']
    const { kept, brief, fickle, dead } = topics
    const change = (topic: string, attributes: string): [Request, string] => {
      return [createTopic(topic, attributes), `${topic} ${attributes}`]
    }
    const dice = random()
    if (log.lifeOf(fickle).periodMs === 0 && dice < 0.6) return change(fickle, keptFor('90d'))
    if (dice < 0.2) return change(kept, keptFor(pick(random, LONG_PERIODS)))
    if (dice < 0.35) return change(brief, keptFor(pick(random, SHORT_PERIODS)))
    if (dice < 0.45) return change(fickle, keptFor(pick(random, ['2s', '1d', '200d'])))
    if (dice < 0.55) return change(fickle, `-${HISTORY_RETENTION}`)
    const { DELETE_TOPIC_IN_BROKER, PURGE_TOPIC, DISCARD_DEAD_LETTERS } = RequestCode
    if (dice < 0.7) return [{ code: DELETE_TOPIC_IN_BROKER, ext: { topic: fickle } }, fickle]
    if (dice < 0.75) return [{ code: PURGE_TOPIC, ext: { topic: fickle } }, fickle]
    const offset = Math.floor(random() * log.queueOf(dead, 0).length)
    log.discarded.add(`${dead} ${offset}`)
    const [ext, body] = [{ group: Group.DEAD, queueId: 0 }, { ranges: [[offset, offset + 1]] }]
    return [{ code: DISCARD_DEAD_LETTERS, ext, body }, `${offset}`]
  }

  async #send(topic: string): Promise<boolean> {
    const { random, topics } = this.#world
    const number = this.#sent++
    const name = `record-${number}`
    const properties = new Map([
      ['UNIQ_KEY', name],
      ['TAGS', pick(random, ['A', 'B'])],
    ])
    // Several messages share a key, also across packs and topics.
    if (random() < 0.5) properties.set('KEYS', `key-${number % 16}`)
    if (topic !== topics.local && random() < 0.1) {
      properties.set(...pick(random, [['DELAY', '1'] as const, ['TIMER_DELAY_MS', '300'] as const]))
    }
    const i = formatProperties(properties)
    const e = pick(random, QUEUE_IDS)
    const body = `${name} ${'x'.repeat(pick(random, SIZES_BYTES))}`
    const response = await this.#producer.ask(sendRequest(topic, body, { e, i }), name)
    return response?.code === ResponseCode.SUCCESS
  }
}
