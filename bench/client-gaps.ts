/**
 * What applications with default clients see when a leader goes: the longest time without a
 * success, and how many sends failed. Each round starts new clients, so that they are not about to
 * fetch their routes. Exits with 1 when a bar is missed.
 *
 * `node bench/client-gaps.ts kill|follower|restart|handover|rolling|stand|return [--times 10]
 * [--clients 5.5.0,5.4.0,4.9.4] [--watch-seconds 12] [--stand-in true] [--groups 2] [--together]
 * [--no-group-address] [--orderly] [--set key=value] [--client-settings name=value,…]`.
 *
 * The replicas share a group address as in the quick start. Clients are versions of the Java
 * client, `go`, or `grpc-` and a language of `GRPC_CLIENTS`. With two groups, each has the topic,
 * and the event is in one of them. With `--together` three groups share three processes, each leads
 * one, and each group has a topic and clients of its own; the event hits the process that leads the
 * first. `return`: that process was lost, and comes back. `follower`: one is killed soon after a
 * change of leader.
 */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RequestCode } from '@ringledger/protocol'
import { ClientDriver, type Response } from '../test/harness/client-driver.ts'
import { newDriver, newName, type Owner, produce } from '../test/harness/client-test.ts'
import { Cluster } from '../test/harness/cluster.ts'
import { eventually } from '../test/harness/eventually.ts'
import { GRPC_CLIENTS } from '../test/harness/grpc-clients.ts'
import { ask, brokerIds, createTopic } from '../test/harness/name-server.ts'
import {
  defaultJavaClient,
  goClient,
  JAVA_VERSIONS,
  type JavaVersion,
} from '../test/harness/tools.ts'
import { startSteady } from './resilience/driver-gaps.ts'

/**
 * The clients ask for routes every 30 s, so the next time is still far away when the leader goes.
 */
const LEAST_AGE_MS = 2_000
const MOST_AGE_MS = 6_000
const WARM_TOPIC = 'Warm'
const LANES = ['sync', 'async', 'keyed', 'oneWay', 'push'] as const
type Lane = (typeof LANES)[number]

/** Longest times in ms without a success. */
interface Bars {
  readonly send: number
  readonly push: number
}

interface Event {
  readonly bars: Bars
  /** Before the clients start. */
  prepare?(cluster: Cluster, groups: readonly string[]): Promise<void>
  /** Resolves when what happens to the group is over. */
  happen(cluster: Cluster): Promise<void>
}

/** Beside that of the cluster. By the ends of their names each leads on another node. */
const TOGETHER: readonly string[] = ['Group2', 'Group0']
const TOPIC_QUEUES = 8

/** The address of a running leader. */
function leaderOfGroup(cluster: Cluster, group: string): Promise<string> {
  return eventually(
    async () => {
      const ids = await brokerIds(cluster.nameServer, group)
      const address = ids.get(0)
      if (address === undefined) return undefined
      await ask(address, { code: RequestCode.CONTROLLER_GET_METADATA_INFO })
      return address
    },
    { what: `a leader of ${group}` },
  )
}

async function restart(cluster: Cluster, id: string): Promise<void> {
  await cluster.kill(id, 'SIGTERM')
  await cluster.restart(id)
}

const PLANNED: Bars = { send: 300, push: 2_000 }
const EVENTS: Readonly<Record<string, Event>> = {
  kill: {
    bars: { send: 500, push: 1_500 },
    happen: async (cluster) => cluster.kill(await cluster.leader(), 'SIGKILL'),
  },
  follower: {
    bars: { send: 500, push: 2_000 },
    prepare: async (cluster) => {
      for (const id of ['n1', 'n0']) {
        const leader = await cluster.leader()
        if (leader === id) continue
        const ext = { brokerId: String(cluster.ids.indexOf(id) + 1) }
        await ask(cluster.addressOf(leader), { code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
        await cluster.leads(id)
      }
    },
    happen: async (cluster) => cluster.kill('n1', 'SIGKILL'),
  },
  stand: {
    bars: { send: Number.POSITIVE_INFINITY, push: Number.POSITIVE_INFINITY },
    happen: async (cluster) => cluster.kill(await cluster.leader(), 'SIGSTOP'),
  },
  restart: {
    bars: PLANNED,
    happen: async (cluster) => restart(cluster, await cluster.leader()),
  },
  handover: {
    bars: PLANNED,
    happen: async (cluster) => {
      const address = cluster.addressOf(await cluster.leader())
      await ask(address, { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId: '-1' } })
    },
  },
  return: {
    bars: PLANNED,
    prepare: async (cluster, groups) => {
      await cluster.kill(await cluster.leader(), 'SIGKILL')
      for (const group of groups) await leaderOfGroup(cluster, group)
    },
    happen: async (cluster) => {
      const [lost = ''] = cluster.ids.filter((id) => !cluster.runningIds.includes(id))
      await cluster.restart(lost)
      await cluster.leads(lost)
    },
  },
  rolling: {
    bars: PLANNED,
    happen: async (cluster) => {
      const leader = await cluster.leader()
      const followers = cluster.ids.filter((id) => id !== leader)
      for (const id of [...followers, leader]) await restart(cluster, id)
    },
  },
}

interface Outcome {
  /** NaN for a lane that the client's driver does not have. */
  readonly gaps: Readonly<Record<Lane, number>>
  readonly failures: Readonly<Record<Lane, readonly string[]>>
  readonly oneWayLost: number
  /** How long a message waited for the consumer; with two groups, others came meanwhile. */
  readonly longestWaitMs: number
}

/** The longest time between two successes from `fromMs` to `toMs`. */
function longestGap(timesMs: readonly number[], fromMs: number, toMs: number): number {
  let gap = 0
  let lastMs = fromMs
  for (const time of [...timesMs, toMs]) {
    gap = Math.max(gap, time - lastMs)
    lastMs = Math.max(lastMs, time)
  }
  return gap
}

function outcomeOf(response: Response, fromMs: number): Outcome {
  const perLane = <T>(value: (lane: Lane) => T): Record<Lane, T> =>
    Object.fromEntries(LANES.map((lane) => [lane, value(lane)])) as Record<Lane, T>
  const times = perLane((lane) =>
    String(response[lane] ?? Number.NaN)
      .split(' ')
      .map(Number)
      .sort((left, right) => left - right),
  )
  // A lane that never resumes must not end the measurement.
  const lastMs = [times.sync, times.async, times.keyed].map((lane) => lane.at(-1) || fromMs)
  const endMs = Math.max(fromMs, ...lastMs)
  return {
    gaps: perLane((lane) => longestGap(times[lane], fromMs, endMs)),
    failures: perLane((lane) =>
      String(response[`${lane}Failures`] ?? '')
        .split(' | ')
        .filter(Boolean),
    ),
    oneWayLost: Number(response.oneWayLost),
    longestWaitMs: Number(response.longestWaitMs),
  }
}

interface Round {
  readonly cluster: Cluster
  readonly other: Cluster | undefined
  readonly event: Event
  /** Of the group whose clients these are; the first for that of the cluster. */
  readonly groups: readonly string[]
  /** Of each group. */
  readonly clients: readonly string[]
  readonly isOrderly: boolean
  readonly clientSettings: string
  readonly watchMs: number
}

/** In one group alone, or also in the other cluster. */
async function newTopic({ cluster, other }: Round, group: string): Promise<string> {
  const topic = newName('Steady')
  const address = await leaderOfGroup(cluster, group)
  await createTopic(address, cluster.nameServer, topic, TOPIC_QUEUES)
  await other?.createTopic(topic)
  return topic
}

/** Resolves once messages flow, with the function that stops the client and reports. */
async function startClient(
  owner: Owner,
  round: Round,
  client: string,
  topic: string,
): Promise<() => Promise<Response>> {
  const { cluster, clientSettings: settings, isOrderly: orderly } = round
  const place = { topic, group: newName('steady') }
  const isGrpc = client.startsWith('grpc-')
  if (isGrpc || client === 'go') {
    const driver = isGrpc ? grpcDriver(owner, cluster, client) : newDriver(owner, cluster, goClient)
    const stop = await startSteady(driver, isGrpc, place)
    return () => stop().then(({ sync, push }) => ({ sync: sync.join(' '), push: push.join(' ') }))
  }
  const driver = newDriver(owner, cluster, (home) => defaultJavaClient(client as JavaVersion, home))
  // Its first steps may take longer than it gives a request.
  await produce(driver, { topic: WARM_TOPIC, mode: 'sync', count: 500 })
  await driver.call('steady', { ...place, orderly, ...(settings === '' ? {} : { settings }) })
  return () => driver.call('steadyEnd')
}

function grpcDriver(owner: Owner, cluster: Cluster, client: string): ClientDriver {
  const program = GRPC_CLIENTS[client.slice('grpc-'.length)]
  if (program === undefined) throw new Error(`there is no client ${client}`)
  const home = mkdtempSync(join(cluster.directory, 'grpc-'))
  const all = cluster.runningIds.map((id) => cluster.addressOf(id))
  // The client for Node.js takes one address to begin with.
  const own = client === 'grpc-nodejs' ? all.slice(0, 1) : all
  const endpoints = values['group-address'] ? cluster.groupAddress : own.join(';')
  const driver = new ClientDriver(program(home), endpoints, join(home, 'driver.log'))
  owner.after(() => driver.kill())
  return driver
}

/**
 * All clients see the same event.
 * @throws Error when one does not start, as happens on a busy machine
 */
async function play(round: Round): Promise<Outcome[]> {
  const { cluster, event, groups, clients, watchMs } = round
  const ends: (() => Promise<void>)[] = []
  const owner: Owner = { after: (end) => ends.push(end) }
  try {
    await event.prepare?.(cluster, groups)
    const stops = await Promise.all(
      groups.flatMap((group) =>
        clients.map(async (client) =>
          startClient(owner, round, client, await newTopic(round, group)),
        ),
      ),
    )
    await setTimeout(LEAST_AGE_MS + Math.random() * (MOST_AGE_MS - LEAST_AGE_MS))
    const fromMs = Date.now()
    await Promise.all([event.happen(cluster), setTimeout(watchMs)])
    const responses = await Promise.all(stops.map((stop) => stop()))
    return responses.map((response) => outcomeOf(response, fromMs))
  } finally {
    await Promise.all(ends.map((end) => end()))
  }
}

/** Brings back what the event took away. */
async function repair(cluster: Cluster): Promise<void> {
  for (const id of cluster.ids) {
    if (cluster.runningIds.includes(id)) continue
    await cluster.kill(id, 'SIGKILL')
    await cluster.restart(id)
  }
}

function show(version: string, { gaps, failures, oneWayLost, longestWaitMs }: Outcome): void {
  const isJava = !Number.isNaN(oneWayLost)
  const figures = LANES.filter((lane) => !Number.isNaN(gaps[lane])).map(
    (lane) => `${lane} ${gaps[lane]} ms${isJava ? `, ${failures[lane].length} failed` : ''}`,
  )
  if (isJava) figures.push(`one-way lost ${oneWayLost}`, `consumed up to ${longestWaitMs} ms late`)
  process.stdout.write(`${version.padEnd(6)} ${figures.join('; ')}\n`)
  const reasons = new Set(
    [...failures.sync, ...failures.async, ...failures.keyed].map((text) =>
      text.replace(/^\d+ /, '').slice(0, 160),
    ),
  )
  for (const reason of [...reasons].slice(0, 3)) process.stdout.write(`         ${reason}\n`)
}

function keepsBars({ gaps, failures }: Outcome, bars: Bars): boolean {
  const isSlow = [gaps.sync, gaps.async, gaps.keyed].some((gap) => gap > bars.send)
  return !isSlow && gaps.push <= bars.push && failures.sync.length === 0
}

function summary(outcomes: readonly Outcome[]): string {
  const lanes = LANES.filter((lane) => outcomes.some(({ gaps }) => !Number.isNaN(gaps[lane])))
  const worst = lanes.map((lane) => {
    const sorted = outcomes.map(({ gaps }) => gaps[lane]).sort((left, right) => left - right)
    return `${lane} ${sorted[Math.floor(sorted.length / 2)]} (${sorted.at(-1)}) ms`
  })
  const pauses = `median (worst) of ${outcomes.length}: ${worst.join(', ')}`
  if (!lanes.includes('oneWay')) return pauses
  const failed = (['sync', 'async', 'keyed'] as const).map(
    (lane) => `${outcomes.flatMap(({ failures }) => failures[lane]).length} ${lane}`,
  )
  const lost = outcomes.reduce((sum, { oneWayLost }) => sum + oneWayLost, 0)
  return `${pauses}; failed ${failed.join(', ')}; one-way lost ${lost}`
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  allowNegative: true,
  options: {
    times: { type: 'string', default: '10' },
    clients: { type: 'string', default: JAVA_VERSIONS.join(',') },
    'watch-seconds': { type: 'string', default: '12' },
    'stand-in': { type: 'string', default: 'false' },
    groups: { type: 'string', default: '1' },
    'group-address': { type: 'boolean', default: true },
    orderly: { type: 'boolean', default: false },
    together: { type: 'boolean', default: false },
    'client-settings': { type: 'string', default: '' },
    set: { type: 'string', multiple: true, default: [] },
  },
})
const event = EVENTS[positionals[0] ?? '']
if (event === undefined) throw new Error(`one of ${Object.keys(EVENTS).join(', ')} is needed`)
const clientSettings = values['client-settings']
const clients = values.clients.split(',')
const settings = Object.fromEntries(values.set.map((pair) => pair.split('=')))
const together = values.together ? TOGETHER : []
const options = {
  nodes: 3,
  settings,
  ...(values['group-address'] && { groupAddress: 'shared' as const }),
} as const
const cluster = await Cluster.start({ ...options, together })
const groups = [cluster.name, ...together]
const other =
  values.groups === '2'
    ? await Cluster.start({ ...options, beside: { cluster, name: 'OtherGroup' } })
    : undefined
const body = Buffer.from(`standInEnable=${values['stand-in']}`)
await ask(cluster.nameServer, { code: RequestCode.UPDATE_NAMESRV_CONFIG, body })
await cluster.createTopic(WARM_TOPIC)
const shown = groups.flatMap((group) =>
  clients.map((client) => (values.together ? `${client} ${group}` : client)),
)
const all = shown.map((): Outcome[] => [])
const watchMs = Number(values['watch-seconds']) * 1_000
try {
  for (let time = 1; time <= Number(values.times); time++) {
    try {
      const outcomes = await play({
        cluster,
        other,
        event,
        groups,
        clients,
        clientSettings,
        isOrderly: values.orderly,
        watchMs,
      })
      for (const [at, outcome] of outcomes.entries()) {
        all[at]!.push(outcome)
        show(shown[at]!, outcome)
      }
    } catch (error) {
      process.stdout.write(`does not count: ${error}\n`)
    }
    await repair(cluster)
  }
} finally {
  await other?.stop()
  await cluster.stop()
}
for (const [at, version] of shown.entries()) {
  process.stdout.write(`${version}: ${summary(all[at]!)}\n`)
}
const outcomes = all.flat()
const isKept = outcomes.every((outcome) => keepsBars(outcome, event.bars))
process.exitCode = outcomes.length > 0 && isKept ? 0 : 1
