/**
 * Abandoned transactions, and a random sequence after each step of which `topicStatus` must count
 * exactly the pending messages of docs/operate/lag.md.
 */
import assert from 'node:assert/strict'
import { RequestCode } from '@ringledger/protocol'
import { pick } from '../../broker/settings.ts'
import { checkedHalfOf, endOf, producerHeartbeat } from '../../clients/producer.ts'
import type { Broker } from '../../model/cluster.ts'
import { CLUSTER } from '../../model/script.ts'
import { HOUR_MS } from '../../model/setup.ts'
import { TOPIC } from '../applications.ts'
import type { Case, Drill } from '../drill.ts'

const SETTINGS = { transactionCheckInterval: 200, transactionTimeOut: 100, transactionCheckMax: 2 }
const REPORTED_AFTER_MS = 2_000
const TRANSACTION = { TRAN_MSG: 'true', PGROUP: 'P' }
const PROPERTIES = {
  timer: { TIMER_DELAY_SEC: '3600' },
  delayed: { DELAY: '1' },
  half: { ...TRANSACTION, PGROUP: 'Absent' },
  abandoned: TRANSACTION,
}
const STEPS = 30

type Kind = keyof typeof PROPERTIES

async function send(drill: Drill, broker: Broker, kind: Kind, topic = TOPIC): Promise<void> {
  await drill.producer.send(broker, 2, { topic, properties: PROPERTIES[kind] })
  if (kind !== 'abandoned') return
  await drill.mqadmin(`abandonedTransactions -c ${CLUSTER} --abandon ${TRANSACTION.PGROUP}`)
}

/** The producer returns, and commits whatever is checked back. */
async function startProducer({ producer: { client }, cluster }: Drill): Promise<void> {
  client.onRequest = (command, address) => {
    if (command.code !== RequestCode.CHECK_TRANSACTION_STATE) return
    void client.ask(address, endOf(command.ext.msgId ?? '', true, checkedHalfOf(command)))
  }
  for (const { address } of cluster.brokers)
    await client.ask(address, producerHeartbeat('producer'))
}

/** On a topic without consumers. */
async function runSequence(drill: Drill): Promise<void> {
  const { random, brokers } = drill.cluster
  const topic = 'Reminders'
  const expected = { timer: 0, delayed: 0, half: 0, abandoned: 0, incomplete: [] }
  const run = async (line: string) =>
    JSON.parse((await drill.mqadmin(`${line} -c ${CLUSTER} --json`)).replace(/^warning: .*/gm, ''))
  const add = (kind: Kind) => async () => {
    await send(drill, pick(random, brokers), kind, topic)
    expected[kind] += 2
  }
  const failOver = () => pick(random, brokers).failOver(pick(random, ['kill', 'stop', 'power']))
  const age = async (byMs: number) => {
    drill.cluster.age(byMs)
    await drill.pass(REPORTED_AFTER_MS)
    Object.assign(expected, { timer: 0, delayed: 0 })
  }
  const recreate = async () => {
    assert.deepEqual((await run(`deleteTopic -t ${topic}`)).pending, expected)
    await run(`updateTopic -t ${topic}`)
    Object.assign(expected, { timer: 0, delayed: 0, half: 0, abandoned: 0 })
  }
  const discard = async () => {
    assert.equal((await run('abandonedTransactions --discard --yes')).discarded, expected.abandoned)
    expected.abandoned = 0
  }
  // Retention must move a timer message to delete the old segments.
  const expire = async () => {
    await age(2 * HOUR_MS)
    await run('abandonedTransactions --abandon Absent')
    Object.assign(expected, { half: 0, abandoned: expected.abandoned + expected.half })
    await discard()
    await drill.consumer.consume()
    const properties = { TIMER_DELAY_SEC: `${71 * 3_600}` }
    await drill.producer.send(drill.broker, 1, { topic, properties })
    await drill.producer.send(drill.broker, 12, { topic, sizeBytes: 4_000 })
    const before = drill.leader.store?.logFirstPosition
    await age(70 * HOUR_MS)
    await drill.pass(5_000)
    assert.notEqual(drill.leader.store?.logFirstPosition, before)
    assert.deepEqual((await run(`topicStatus -t ${topic}`)).pending, { ...expected, timer: 1 })
    await age(2 * HOUR_MS)
  }
  const adds = Object.keys(PROPERTIES).map((kind) => add(kind as Kind))
  const steps = [...adds, ...adds, failOver, failOver, () => age(2 * HOUR_MS), recreate, discard]
  await run(`updateTopic -t ${topic}`)
  for (let step = 1; step <= STEPS; step++) {
    await (step % (STEPS / 2) === 0 ? expire : pick(random, steps))()
    assert.deepEqual((await run(`topicStatus -t ${topic}`)).pending, expected, `step ${step}`)
  }
}

export const CASES: readonly Case[] = [
  {
    kind: 'transactionsWithoutProducer',
    name: 'the producer returns',
    settings: SETTINGS,
    async run(drill) {
      await drill.producer.send(drill.broker, 2, { properties: TRANSACTION })
      await drill.consumer.consume()
      await drill.advice(/broker-a has 2 open transactions .* no producer of P /)
      await startProducer(drill)
    },
  },
  {
    kind: 'transactionsWithoutProducer',
    name: 'the producer is retired',
    settings: SETTINGS,
    losesMessages: true,
    async run(drill) {
      await send(drill, drill.broker, 'half')
      await drill.consumer.consume()
      await drill.follow(await drill.advice(/no producer of Absent /), '--abandon')
      const output = await drill.mqadmin(`abandonedTransactions -c ${CLUSTER} --discard --yes`)
      drill.consumer.reportedLosses = Number(/discarded (\d+)/.exec(output)?.[1])
    },
  },
  {
    kind: 'transactionsAbandoned',
    name: 'they are resumed after random sends, failovers, deletions and retention',
    settings: { ...SETTINGS, fileReservedTime: 48 },
    async run(drill) {
      await runSequence(drill)
      for (const broker of drill.cluster.brokers) await send(drill, broker, 'abandoned')
      await drill.broker.failOver('kill')
      await drill.consumer.consume()
      await startProducer(drill)
      await drill.follow(await drill.advice(/broker-a has abandoned 2 /), '--resume')
      await drill.follow(await drill.advice(/broker-b has abandoned 2 /), '--resume')
    },
  },
  {
    kind: 'transactionsAbandoned',
    name: 'they are discarded',
    settings: SETTINGS,
    losesMessages: true,
    async run(drill) {
      await send(drill, drill.broker, 'abandoned')
      await drill.consumer.consume()
      const { output } = await drill.cluster.mqadmin(['drain', '-b', 'broker-a', '--stop'])
      assert.match(output, /mqadmin: broker-a has no backlog, but has abandoned transactions/)
      await drill.mqadmin('spread -b broker-a --now')
      const result = await drill.follow(await drill.advice(), '--discard')
      drill.consumer.reportedLosses = Number(result.says(/discarded (\d+)/))
    },
  },
]
