/**
 * How long one duty of the broker thread lasts, for each administrative request and for the
 * periodic work, with 10,000 topics and consumer groups. The agent and its store are real, on the
 * real disk and clock; the core thread is a fake, and the writer runs between duties. A duty does
 * not include garbage collection or waits for a core.
 */
import fs from 'node:fs'
import { PerformanceObserver } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'
import { RequestCode as Code } from '@ringledger/protocol'
import {
  TestBroker,
  type TestRequest,
} from '../../../packages/broker/src/service/broker-agent-fake.ts'
import * as client from '../../../packages/broker/src/service/consuming/timeline/timeline-client-fake.ts'
import { ADMIN_HANDLERS } from '../../../packages/broker/src/service/registry.ts'
import {
  defaultConsumerGroupConfig,
  defaultTopicConfig,
  type TopicConfig,
} from '../../../packages/store/src/state/configs.ts'
import type { Context } from '../scenario.ts'

const COUNT = 10_000
const QUEUES = 4
/** Each has a file that the broker must create and sync. */
const TOPICS_WITH_MESSAGES = 500
const SEGMENT_BYTES = 64 * 1024 * 1024

let context: Context
const pauses: PerformanceEntry[] = []
const observer = new PerformanceObserver((list) => pauses.push(...list.getEntries()))
observer.observe({ entryTypes: ['gc'] })

const SCHEDULER_FILE = '/proc/thread-self/schedstat'

/** How long this thread has waited for a core so far; 0 where the kernel does not tell. */
function preemptedMs(): number {
  if (!fs.existsSync(SCHEDULER_FILE)) return 0
  return Number(fs.readFileSync(SCHEDULER_FILE, 'latin1').split(' ')[1]) / 1e6
}

const broker = new TestBroker({ mappedFileSizeCommitLog: SEGMENT_BYTES }, 4 * SEGMENT_BYTES, true)

/** Each consumer group reads a topic of its own and `T`; the consumer group `Wide` reads all. */
function fillTables(): void {
  for (let at = 0; at < COUNT; at++) {
    const [topic, group] = [at === 0 ? 'T' : `T${at}`, at === 0 ? 'Wide' : `G${at}`]
    broker.writeRecord({ kind: 'group', config: defaultConsumerGroupConfig(group) })
    broker.writeRecord({ kind: 'topic', config: defaultTopicConfig(topic, QUEUES) })
    broker.writeRecord({ kind: 'topic', config: defaultTopicConfig(`%RETRY%${group}`, 1) })
    const entries: [string, string, number, number][] = []
    for (let queueId = 0; queueId < QUEUES; queueId++) entries.push([topic, group, queueId, 0])
    entries.push(['T', group, 0, 0], [topic, 'Wide', 0, 0])
    broker.writeRecord({ kind: 'offsets', entries })
    broker.agent.context.stats.pulled(topic, group, 1, 100)
  }
  broker.port.commit()
  broker.run()
  // The topics count as old ones.
  broker.clock.advance(3_600_000)
  broker.writeRecord({ kind: 'topic', config: defaultTopicConfig('Newest', 1) })
  broker.lead()
}

function sendToMany(): void {
  for (let at = 1; at <= TOPICS_WITH_MESSAGES; at++) {
    client.produce(broker, `m${at}`, {}, { b: `T${at}` })
  }
}

/** Slices end by the clock, so it must run. */
function startClock(): void {
  const { clock } = broker
  for (const name of ['monotonicMs', 'wallMs'] as const) {
    const manualMs = clock[name].bind(clock)
    const startMs = performance.now()
    const round = name === 'wallMs' ? Math.floor : Number
    clock[name] = () => manualMs() + round(performance.now() - startMs)
  }
}

interface Duty {
  readonly startMs: number
  readonly endMs: number
  readonly waitMs: number
}

function runDuties(duties: Duty[]): void {
  const { agent, port, disk } = broker
  for (let isBusy = true; isBusy;) {
    const startMs = performance.now()
    const beforeMs = preemptedMs()
    isBusy = agent.duty()
    const waitMs = preemptedMs() - beforeMs
    duties.push({ startMs, endMs: performance.now(), waitMs })
    broker.store.flushJobs()
    broker.writer?.run()
    isBusy ||= broker.store.hasWriterNews
    isBusy ||= disk.hasCompleted || agent.hasUnwritten || port.pending || agent.waitMs() === 0
  }
}

function isWanted(name: string): boolean {
  return context.parameters.only?.split(',').some((part) => name.includes(part)) === true
}

/** `start` returns the opaque of its request, if it sends one. */
async function measure(name: string, start: () => number | undefined): Promise<void> {
  if (!isWanted(name)) return
  const duties: Duty[] = []
  const opaque = start()
  runDuties(duties)
  // Offsets are written in later rounds, and belong to the request that changed them.
  for (let round = 0; round === 0 || broker.agent.context.offsets.nextMs < Infinity; round++) {
    broker.clock.advance(250)
    runDuties(duties)
  }
  const code = (opaque === undefined ? undefined : broker.responseFor(opaque)?.code) ?? Number.NaN
  await setImmediate()
  await setImmediate()
  const collections = [...pauses.splice(0), ...observer.takeRecords()]
  const longest = { dutyMs: 0, pauseMs: 0, waitMs: 0 }
  for (const duty of duties) {
    const pauseMs = collections
      .filter(({ startTime }) => startTime >= duty.startMs && startTime < duty.endMs)
      .reduce((sum, { duration }) => sum + duration, 0)
    // The two may overlap, so only the longer one is subtracted.
    const dutyMs = duty.endMs - duty.startMs - Math.max(pauseMs, duty.waitMs)
    longest.dutyMs = Math.max(longest.dutyMs, dutyMs)
    longest.waitMs = Math.max(longest.waitMs, duty.waitMs)
    longest.pauseMs = Math.max(longest.pauseMs, pauseMs)
  }
  const figures = { code, duties: duties.length, ...longest }
  context.point({ group: 'maxima', at: 0, label: name, figures })
}

function measureRequest(request: TestRequest, note = ''): Promise<void> {
  const name = Object.entries(Code).find(([, code]) => code === request.code)?.[0]
  return measure(`${name} ${note}`, () => broker.post(request))
}

function listOf(name: string, config: (name: string) => object): string {
  return JSON.stringify({ [name]: Array.from({ length: COUNT }, (_, at) => config(`New${at}`)) })
}

/** They fit most requests. */
const FIELDS = {
  ...{ group: 'Wide', consumerGroup: 'Wide', compareGroup: 'Wide', groupName: 'G9' },
  ...{ srcGroup: 'Wide', destGroup: 'G9', statsName: 'GROUP_GET_NUMS', statsKey: 'T@Wide' },
  ...{ queueId: '0', index: '0', count: '10000', timestamp: '0', withLag: 'true' },
  ...{ readQueueNums: '8', writeQueueNums: '8', perm: '6', fromOffset: '0', toOffset: '1000' },
}
const SEPARATE: readonly number[] = [
  Code.UPDATE_AND_CREATE_TOPIC_LIST,
  Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  Code.DELETE_TOPIC_IN_BROKER,
  Code.DELETE_TOPIC_IN_BROKER_LIST,
  Code.DELETE_SUBSCRIPTION_GROUP_LIST,
  Code.DELETE_CONSUMER_OFFSETS,
  Code.GET_BROKER_CONSUME_STATS,
]
const BY_TOPIC: readonly number[] = [
  Code.QUERY_TOPIC_CONSUME_BY_WHO,
  Code.GET_CONSUME_STATS,
  Code.CLONE_GROUP_OFFSET,
  Code.GET_CONSUMER_GROUP_SUMMARIES,
]

/** Every consumer group has expired messages in `T`, and then skipped and stranded ones. */
async function measureAccounting(): Promise<void> {
  const setTopic = (fields: object): undefined => {
    const config = { ...(broker.store.state.topics.get('T') as TopicConfig), ...fields }
    broker.agent.context.changes.propose({ kind: 'topic', config }, () => {})
    runDuties([])
  }
  const send = (): void => void client.produce(broker, 'later')
  if (!isWanted('accounting: ')) return
  setTopic({ attributes: { 'retention.time': '1m' } })
  broker.clock.advance(61_000)
  runDuties([])
  send()
  const purge = { code: Code.PURGE_TOPIC, ext: { topic: 'T' } }
  await measure('accounting: purge after an expiry', () => broker.post(purge))
  send()
  setTopic({ perm: 2, attributes: {} })
  await measure('accounting: metrics', () => void broker.agent.metrics.request(100_000))
  const code = Code.GET_CONSUMER_GROUP_SUMMARIES
  for (const [name, request] of Object.entries({
    'all consumer groups': { code, ext: { withAccounting: 'true' } },
    'one topic': { code, ext: { withAccounting: 'true', topic: 'T' } },
    'one consumer group': { code: Code.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup: 'Wide' } },
  })) {
    await measure(`accounting: ${name}`, () => broker.post(request))
  }
  setTopic({ perm: 6 })
}

async function measureAll(): Promise<void> {
  const message = client.produce(broker, 'first')
  for (let at = 0; at < COUNT; at++) {
    broker.post({ code: Code.SEND_MESSAGE_V2, ext: client.sendFields('T') as never, body: 'x' })
  }
  broker.run()
  broker.frames()
  sendToMany()
  startClock()
  await measure('periodic: tables, queues, statistics', () => void broker.clock.advance(61_000))
  await measure('periodic: metrics', () => void broker.agent.metrics.request(100_000))
  await measureRequest({ code: Code.QUERY_MESSAGE_TIMELINE, ext: client.timelineFields(message) })
  await measureAccounting()
  for (const code of [...ADMIN_HANDLERS.keys(), Code.GET_BROKER_LITE_INFO]) {
    if (SEPARATE.includes(code)) continue
    await measureRequest({ code, ext: { ...FIELDS, topic: 'T' }, body: '{"groupName":"G8"}' })
    if (BY_TOPIC.includes(code)) await measureRequest({ code, ext: FIELDS }, '(all topics)')
  }
  await measure('periodic: snapshot for retention', () => {
    const config = defaultTopicConfig('Newest', 1)
    const filler = { kind: 'topic', config, padding: ' '.repeat(1024 * 1024) } as const
    const { port, store } = broker
    while (port.endPosition < SEGMENT_BYTES) broker.writeRecord(filler)
    port.commit()
    while (store.duty());
    return undefined
  })
  sendToMany()
  await measureRequest({ code: Code.DELETE_CONSUMER_OFFSETS, ext: { group: 'G9', topic: 'T' } })
  await measureRequest({ code: Code.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  const clone = { groupName: 'G9', cleanOffset: 'true', force: 'true' }
  await measureRequest({ code: Code.DELETE_SUBSCRIPTIONGROUP, ext: clone }, '(all topics)')
  // Only without that topic does the response fit into a frame.
  await measureRequest({ code: Code.GET_BROKER_CONSUME_STATS })
  const topics = listOf('topicConfigList', (name) => defaultTopicConfig(name, QUEUES))
  await measureRequest({ code: Code.UPDATE_AND_CREATE_TOPIC_LIST, body: topics })
  const groups = listOf('groupConfigList', defaultConsumerGroupConfig)
  await measureRequest({ code: Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, body: groups })
  const names = Array.from({ length: Math.min(COUNT, 100) }, (_, at) => `New${at}`)
  const body = JSON.stringify({ topicList: names, groupNameList: names, cleanOffset: true })
  await measureRequest({ code: Code.DELETE_TOPIC_IN_BROKER_LIST, body })
  await measureRequest({ code: Code.DELETE_SUBSCRIPTION_GROUP_LIST, body })
}

export async function measureDuties(given: Context): Promise<void> {
  context = given
  try {
    fillTables()
    await measureAll()
  } finally {
    broker.close()
  }
}
