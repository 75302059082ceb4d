/**
 * What ordered consumption costs the leader. The variants of a case are measured in turn, so that
 * their ratios are paired.
 */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import * as lite from '../../packages/broker/src/service/lite/lite-client-fake.ts'
import { ask } from '../../test/harness/name-server.ts'
import { type Requester, withClient } from '../../test/harness/queue-reads.ts'
import { anonymousBytes } from '../../test/load/process-memory.ts'
import { consume, createConsumerGroups } from '../flow/consumer-group.ts'
import { type KindBroker, startBroker } from '../kinds/broker.ts'
import { sendRemoting } from '../kinds/remoting-sends.ts'
import { SEND_KINDS } from '../kinds/send-kinds.ts'
import { newTopic, untilVisible } from '../kinds/visible.ts'
import { threadCosts } from '../load/thread-times.ts'
import { QUEUES } from '../scenario/measure-send.ts'
import { someOf } from '../suite/arguments.ts'
import { median, medians } from '../suite/median.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'

const CASES = ['lite', 'key', 'queue'] as const
const KEYS = 512
const IN_FLIGHT = 256
const TIMEOUT_MS = 120_000
const SETTINGS = {
  enableLmq: 'true',
  enableMultiDispatch: 'true',
  maxLmqConsumeQueueNum: '1000000',
}

type Variant = readonly [label: string, measure: () => Promise<MetricsSnapshot>]

interface Backlog {
  readonly broker: KindBroker
  readonly topic: string
  readonly messages: number
}

let groupCount = 0

export const scenario: Scenario = {
  title: 'CPU time per message and memory of key order, queue order and lite topics',
  plots: [],
  parameters: { cases: CASES.join(), messages: '20000', liteTopics: '100000', batched: 'false' },
  run: async (context) => {
    for (const name of someOf('with cases', context.parameters.cases, CASES)) {
      const brokers: KindBroker[] = []
      try {
        for (const checkout of new Set([
          undefined,
          name === 'key' ? undefined : context.checkout,
        ])) {
          brokers.push(await startBroker({ checkout, settings: name === 'lite' ? SETTINGS : {} }))
        }
        await compare(name, await variantsOf(name, brokers, context), context)
      } finally {
        await Promise.all(brokers.map((broker) => broker.stop()))
      }
    }
  },
}

async function variantsOf(
  name: string,
  brokers: readonly KindBroker[],
  context: Context,
): Promise<Variant[]> {
  const isLite = name === 'lite'
  const count = numberParameter(context, isLite ? 'liteTopics' : 'messages')
  const backlogs = await Promise.all(
    brokers.map((one) => (isLite ? fillLiteTopics : fillQueues)(one, count)),
  )
  const acknowledgesEach = context.parameters.batched !== 'true'
  if (name === 'key') {
    return ['key', 'unordered'].map((order) => [
      order,
      () => receiveAll(backlogs[0] as Backlog, order, acknowledgesEach),
    ])
  }
  return backlogs.map((backlog, at) => [
    at === 0 ? 'this' : 'other',
    () => (isLite ? popLiteTopics(backlog) : receiveAll(backlog, name, acknowledgesEach)),
  ])
}

async function compare(
  group: string,
  variants: readonly Variant[],
  context: Context,
): Promise<void> {
  const results = variants.map(([label, measure]) => ({
    label,
    measure,
    rounds: [] as MetricsSnapshot[],
  }))
  // One round of lite topics is long enough, and includes its warm-up.
  const [first, last] = group === 'lite' ? [1, 1] : [-1, context.rounds]
  for (let round = first; round <= last; round++) {
    for (const { label, measure, rounds } of round % 2 === 0 ? results : results.toReversed()) {
      context.show(`${group}, ${label}: ${round > 0 ? `round ${round}` : 'warm-up'}`)
      const figures = await measure()
      if (round > 0) rounds.push(figures)
    }
  }
  for (const [at, { label, rounds }] of results.entries()) {
    context.point({ group, at, label, figures: medians(rounds) })
  }
  const [own, other] = results
  if (own === undefined || other === undefined) return
  const metrics = { 'CPU time': 'allUs', ...(group !== 'key' && { memory: 'anonymousBytes' }) }
  for (const [what, metric] of Object.entries(metrics)) {
    const ratios = own.rounds.map(
      (one, at) => Number(other.rounds[at]?.[metric]) / Number(one[metric]),
    )
    context.ratio(`${group}, ${what}, ${other.label} / ${own.label}`, median(ratios))
  }
}

async function fillQueues(broker: KindBroker, messages: number): Promise<Backlog> {
  const topic = await newTopic(broker, 'FIFO')
  const kind = { ...SEND_KINDS.fifo, variants: KEYS }
  const { acknowledged } = await sendRemoting(broker, topic, kind, {
    seconds: TIMEOUT_MS / 1_000,
    messages,
  })
  await untilVisible(broker, topic, acknowledged)
  return { broker, topic, messages: acknowledged }
}

/** A new consumer group of gRPC simple consumers gets all messages. */
async function receiveAll(
  { broker, topic, messages }: Backlog,
  order: string,
  acknowledgesEach: boolean,
): Promise<MetricsSnapshot> {
  const group = `order-${groupCount++}`
  const starts = Array<number>(QUEUES).fill(0)
  const reader = {
    ...broker,
    kind: 'grpc',
    topic,
    group,
    starts,
    consumers: QUEUES,
    acknowledgesEach,
  } as const
  await createConsumerGroups([reader])
  const attributes = order === 'key' ? { '+order.level': 'key' } : {}
  await updateGroup(broker, {
    groupName: group,
    consumeMessageOrderly: order !== 'unordered',
    attributes,
  })
  const { brokerUs = 0, allUs = 0 } = await threadCosts(broker.pid, () => {
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    let count = 0
    const onMessage = (): void => {
      if (++count === messages) resolve(count)
    }
    return promise.finally(consume(reader, { onMessage, onError: reject }))
  })
  return { brokerUs, allUs, anonymousBytes: anonymousBytes(broker.pid) }
}

/** One message for each lite topic. */
async function fillLiteTopics(broker: KindBroker, messages: number): Promise<Backlog> {
  const topic = await newTopic(broker, 'LITE')
  const fields = { a: 'P', b: topic, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const body = Buffer.alloc(100)
  const sends = Array.from({ length: messages }, (_, at) => {
    return {
      code: RequestCode.SEND_MESSAGE_V2,
      ext: { ...fields, i: `__LITE_TOPIC\u0001t${at}\u0002` },
      body,
    }
  })
  await withClient(broker.address, (client) => requestAll(client, sends))
  await untilVisible(broker, topic, messages)
  return { broker, topic, messages }
}

/** The memory is measured while a new consumer group holds a message of every lite topic. */
async function popLiteTopics({ broker, topic, messages }: Backlog): Promise<MetricsSnapshot> {
  const names = { consumerGroup: `order-${groupCount++}`, topic }
  const attributes = { '+lite.bind.topic': topic, '+lite.sub.wildcard': 'true' }
  await updateGroup(broker, { groupName: names.consumerGroup, attributes })
  const fields = { ...names, maxMsgNum: '32', invisibleTime: '600000' }
  const { code, ext = {} } = lite.popRequest(names.consumerGroup, fields)
  let heldBytes = 0
  const load = async (client: Requester): Promise<number> => {
    const held: lite.Got[] = []
    while (held.length < messages) {
      const pops = Array.from({ length: 8 }, () => client.request({ code, ext }, TIMEOUT_MS))
      const got = (await Promise.all(pops)).flatMap(lite.got)
      if (got.length === 0) throw new Error(`only ${held.length} lite topics were popped`)
      held.push(...got)
    }
    heldBytes = anonymousBytes(broker.pid)
    await requestAll(
      client,
      held.map(({ receipt }) => ({ code: RequestCode.ACK_MESSAGE, ext: { ...receipt, ...names } })),
    )
    return messages
  }
  const { brokerUs = 0, allUs = 0 } = await threadCosts(broker.pid, () =>
    withClient(broker.address, load),
  )
  return { brokerUs, allUs, anonymousBytes: heldBytes }
}

async function requestAll(
  client: Requester,
  all: readonly Parameters<Requester['request']>[0][],
): Promise<void> {
  for (let at = 0; at < all.length; at += IN_FLIGHT) {
    const some = all.slice(at, at + IN_FLIGHT).map((one) => client.request(one, TIMEOUT_MS))
    const failed = (await Promise.all(some)).find(({ code }) => code !== ResponseCode.SUCCESS)
    if (failed !== undefined) throw new Error(`code ${failed.code}: ${failed.remark}`)
  }
}

async function updateGroup({ address }: KindBroker, config: object): Promise<void> {
  const body = Buffer.from(JSON.stringify(config))
  await ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
}
