/**
 * A random sequence of background work, failovers and retention, while a defect strikes some of
 * the messages. After each step all others have arrived, and exactly those are reported as stuck.
 */
import assert from 'node:assert/strict'
import type { StuckMessageReport } from '@ringledger/protocol'
import { RequestCode, SystemTopic } from '@ringledger/protocol'
import { injectDefect } from '../../../../packages/broker/src/service/common/messages/defect-fake.ts'
import {
  ackRequest,
  poppedIn,
  popRequest,
} from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { pick } from '../../broker/settings.ts'
import { checkedHalfOf, endOf, producerHeartbeat } from '../../clients/producer.ts'
import { CLUSTER } from '../../model/script.ts'
import { HOUR_MS } from '../../model/setup.ts'
import type { Case, Drill } from '../drill.ts'

const TOPIC = 'Jobs'
const STEPS = 24
/** In turns of 1 s: a failover, or a delay and a round of check-backs. */
const PATIENCE_TURNS = 80
const PROPERTIES = {
  redelivery: {},
  timer: { TIMER_DELAY_SEC: '1' },
  delayed: { DELAY: '1' },
  half: { TRAN_MSG: 'true', PGROUP: 'P' },
}
type Kind = keyof typeof PROPERTIES

/** Only the defective messages have a padded body. */
const PADDED_BYTES = 40
/** Moves to the timer topic work, so that retention and delay levels pass a stuck message. */
function strike(): () => void {
  return injectDefect((body, topic) => body.length === PADDED_BYTES && topic !== SystemTopic.TIMER)
}

/** The producer and a POP consumer, which lets the first delivery of a `redelivery` time out. */
class Jobs {
  readonly #drill: Drill
  readonly #kinds = new Map<string, Kind>()
  readonly #missing = new Set<string>()
  readonly #stuck = new Set<string>()
  readonly #givenUp = new Set<string>()

  constructor(drill: Drill) {
    const { client } = drill.producer
    this.#drill = drill
    client.onRequest = (command, address) => {
      if (command.code !== RequestCode.CHECK_TRANSACTION_STATE) return
      void client.ask(address, endOf(command.ext.msgId ?? '', true, checkedHalfOf(command)))
    }
  }

  /** A defective message between two others of the same queue. */
  async send(kind: Kind): Promise<void> {
    const { producer, broker } = this.#drill
    for (const sizeBytes of [0, PADDED_BYTES, 0]) {
      const options = { topic: TOPIC, queueId: 0, sizeBytes, properties: PROPERTIES[kind] }
      await producer.send(broker, 1, options)
      const name = [...producer.acknowledged.keys()].at(-1) as string
      this.#kinds.set(name, kind)
      ;(sizeBytes === 0 ? this.#missing : this.#stuck).add(name)
    }
  }

  /** Without the defect, they must arrive. */
  onHealed(): void {
    for (const name of this.#stuck) this.#missing.add(name)
    this.#stuck.clear()
  }

  onGivenUp(count: number): void {
    assert.equal(count, this.#stuck.size)
    for (const name of this.#stuck) this.#givenUp.add(name)
    this.#stuck.clear()
  }

  /** As for any other message of their kind, retention ends a pop and abandons a transaction. */
  get outlivesRetention(): boolean {
    return this.#stuck.values().every((name) => /timer|delayed/.test(`${this.#kinds.get(name)}`))
  }

  async settle(): Promise<void> {
    const { admin, broker, producer } = this.#drill
    for (let turn = 0; ; turn++) {
      await producer.client.ask(broker.address, producerHeartbeat('producer'))
      await this.#consume()
      const request = { code: RequestCode.GIVE_UP_MESSAGES, ext: {} }
      const { stuck } = (await admin.read<StuckMessageReport>(broker.address, request)) ?? {}
      if (this.#missing.size === 0 && stuck?.length === this.#stuck.size) return
      const failure = `[${[...this.#missing]}] are missing, and [${[...this.#stuck]}] reported as ${JSON.stringify(stuck)}`
      assert.ok(turn < PATIENCE_TURNS, failure)
      await this.#drill.pass(1_000)
    }
  }

  async #consume(): Promise<void> {
    const { broker, consumer } = this.#drill
    const request = popRequest({ topic: TOPIC, invisibleTime: '500' })
    for (const one of poppedIn(await consumer.client.ask(broker.address, request), TOPIC)) {
      const name = one.text.trimEnd()
      if (this.#kinds.get(name) === 'redelivery' && one.message.reconsumeTimes === 0) continue
      assert.ok(!this.#stuck.has(name) && !this.#givenUp.has(name), `${name} was delivered`)
      this.#missing.delete(name)
      await consumer.client.ask(broker.address, ackRequest(one))
    }
  }
}

async function runSequence(drill: Drill): Promise<void> {
  const { random } = drill.cluster
  const jobs = new Jobs(drill)
  let heal = strike()
  const repair = async () => {
    heal()
    jobs.onHealed()
    await jobs.settle()
    heal = strike()
  }
  const giveUpAll = async () => {
    const line = `stuckMessages -b ${drill.broker.address} --giveUp all --yes --json`
    jobs.onGivenUp(JSON.parse(await drill.mqadmin(line)).givenUp.length)
  }
  const expire = async () => {
    if (!jobs.outlivesRetention) await pick(random, [repair, giveUpAll])()
    await jobs.send(pick(random, ['timer', 'delayed']))
    await jobs.settle()
    await drill.producer.send(drill.broker, 12, { sizeBytes: 4_000 })
    await drill.consumer.consume()
    const before = drill.leader.store?.logFirstPosition
    drill.cluster.age(70 * HOUR_MS)
    await drill.pass(10_000)
    assert.notEqual(drill.leader.store?.logFirstPosition, before)
  }
  const failOver = () => drill.broker.failOver(pick(random, ['kill', 'stop', 'power']))
  const sends = Object.keys(PROPERTIES).map((kind) => () => jobs.send(kind as Kind))
  const steps = [...sends, ...sends, failOver, failOver, failOver, repair, giveUpAll]
  try {
    await drill.mqadmin(`updateTopic -t ${TOPIC} -r 1 -w 1 -c ${CLUSTER}`)
    for (let step = 1; step <= STEPS; step++) {
      await (step % (STEPS / 2) === 0 ? expire : pick(random, steps))()
      await jobs.settle()
    }
    await repair()
    await jobs.send('timer')
    await jobs.settle()
    const advice = await drill.advice(/fails on 1 message, first on timer:\d+ with InjectedDefect/)
    ;(await drill.follow(advice, 'stuckMessages')).says(/rmq_sys_wheel_timer/)
    ;(await drill.follow(advice, '--giveUp')).says(/gave up timer:/)
    jobs.onGivenUp(1)
    await repair()
  } finally {
    heal()
  }
}

export const CASES: readonly Case[] = [
  {
    kind: 'messagesStuck',
    name: 'one is given up after random work, failovers and retention with a defect',
    settings: {
      messageDelayLevel: '1s',
      transactionCheckInterval: 500,
      transactionTimeOut: 100,
      transactionCheckMax: 1_000,
      fileReservedTime: 48,
    },
    run: runSequence,
  },
]
