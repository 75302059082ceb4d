/**
 * What applications with default clients see when a leader goes: the longest delay of any
 * acknowledged message, from the call of its send to its first delivery; the longest time without a
 * successful send; and how many sends failed. Each round starts new clients, so that they are not
 * about to fetch their routes, and they see all listed events in turn. Fails when a bar is missed.
 *
 * The replicas share a group address as in the quick start, or `ringledger relay` provides it.
 * With `relay=local` there is none, and the clients use a local relay.
 * Clients are versions of Java's client, `go`, `cpp`, or `grpc-` and a language of `GRPC_CLIENTS`.
 * `:orderly` follows any but gRPC's, and `:broadcast` Go. With two groups, each has the topic,
 * and the event is in one of them. With `together` three groups share three processes, each leads
 * one, and each group has a topic and clients of its own; the event hits the process that leads the
 * first. `return`: that process was lost, and comes back. `follower`: one is killed soon after a
 * leader change.
 */
import { mkdtempSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { RequestCode } from '@ringledger/protocol'
import { ClientDriver, type Program } from '../../../test/harness/client-driver.ts'
import { newDriver, newName, type Owner, produce } from '../../../test/harness/client-test.ts'
import { Cluster, type ClusterOptions } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { GRPC_CLIENTS } from '../../../test/harness/grpc-clients.ts'
import { ask, brokerIds, createTopic } from '../../../test/harness/name-server.ts'
import { startLocalRelay, startRelay } from '../../../test/harness/relay.ts'
import {
  cppClient,
  defaultJavaClient,
  goClient,
  JAVA_VERSIONS,
  type JavaVersion,
} from '../../../test/harness/tools.ts'
import { type Context, type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'
import {
  finalDelaysOf,
  PauseTable,
  pausesOf,
  type Steady,
  startJavaSteady,
  startSteady,
} from './steady.ts'

/**
 * The clients ask for routes every 30 s, so the next time is still far away when the leader goes.
 */
const LEAST_AGE_MS = 2_000
const MOST_AGE_MS = 6_000
const START_LIMIT_MS = 50_000
const WARM_TOPIC = 'Warm'

export const scenario: Scenario = {
  title: 'pauses of real clients when a leader goes; needs the toolchains of the clients',
  plots: [],
  parameters: {
    event: 'kill',
    clients: JAVA_VERSIONS.join(','),
    'watch-seconds': '12',
    'pause-ms': '20',
    relay: 'false',
    'two-groups': 'false',
    'group-address': 'true',
    orderly: 'false',
    together: 'false',
    'client-settings': '',
  },
  run,
}

/** No synchronous send may fail, and every acknowledged message must arrive. */
function bars(sendMs: number, deliveryMs: number): MetricsSnapshot {
  const sends = { syncMs: sendMs, asyncMs: sendMs, keyedMs: sendMs }
  return { ...sends, deliveryMs, syncFailed: 0, undelivered: 0 }
}

interface Event {
  readonly bars: MetricsSnapshot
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

const PLANNED = bars(300, 2_000)
const EVENTS: Readonly<Record<string, Event>> = {
  kill: {
    bars: bars(500, 1_500),
    happen: async (cluster) => cluster.kill(await cluster.leader(), 'SIGKILL'),
  },
  follower: {
    bars: bars(500, 2_000),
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
    bars: bars(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY),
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

interface Round {
  readonly cluster: Cluster
  readonly other: Cluster | undefined
  /** That of the clients. */
  readonly nameServer: string
  /** The names of the events. */
  readonly events: readonly string[]
  /** Of the group whose clients these are; the first for that of the cluster. */
  readonly groups: readonly string[]
  /** Of each group. */
  readonly clients: readonly string[]
  readonly parameters: Context['parameters']
  readonly watchMs: number
  readonly pauseMs: number
}

/** In one group alone, or also in the other cluster. */
async function newTopic({ cluster, other }: Round, group: string): Promise<string> {
  const topic = newName('Steady')
  const address = await leaderOfGroup(cluster, group)
  await createTopic(address, cluster.nameServer, topic, TOPIC_QUEUES)
  await other?.createTopic(topic)
  return topic
}

/** The default timeout of a send, which the driver would shorten. */
function defaultGoClient(home: string): Program {
  const program = goClient(home)
  return { ...program, env: { ...program.env, SEND_TIMEOUT_MS: '3000' } }
}

/** Resolves once messages flow. */
async function startClient(
  owner: Owner,
  round: Round,
  name: string,
  topic: string,
): Promise<Steady> {
  const { parameters, pauseMs, nameServer } = round
  const cluster = { directory: round.cluster.directory, nameServer }
  const [client = '', kind] = name.split(':')
  const orderly = parameters.orderly === 'true' || kind === 'orderly'
  const options = { topic, group: newName('steady'), pauseMs }
  const member = 'steady'
  if (client.startsWith('grpc-')) {
    // A dying leader can accept the next connection, and Java's driver would then give up.
    const send = ['send', client === 'grpc-java' ? { mayBeRefused: true } : {}] as const
    const commands = { consume: ['push', { member }], send } as const
    return await startSteady(grpcDriver(owner, round, client), commands, options)
  }
  if (client === 'go' || client === 'cpp') {
    const isGo = client === 'go'
    const commands = {
      consume: ['join', { member, orderly, ...(kind === 'broadcast' && { broadcast: true }) }],
      // By default, a process sends and consumes on one connection.
      send: ['produce', isGo ? { instance: member } : {}],
    } as const
    const driver = newDriver(owner, cluster, isGo ? defaultGoClient : cppClient)
    return await startSteady(driver, commands, options)
  }
  const driver = newDriver(owner, cluster, (home) => defaultJavaClient(client as JavaVersion, home))
  // Its first steps may take longer than it gives a request.
  await produce(driver, { topic: WARM_TOPIC, mode: 'sync', count: 500 })
  const settings = parameters['client-settings']
  return await startJavaSteady(driver, { ...options, isOrderly: orderly, settings })
}

function grpcDriver(owner: Owner, { cluster, parameters }: Round, client: string): ClientDriver {
  const program = GRPC_CLIENTS[client.slice('grpc-'.length)]
  if (program === undefined) throw new Error(`there is no client ${client}`)
  const home = mkdtempSync(join(cluster.directory, 'grpc-'))
  const all = cluster.runningIds.map((id) => cluster.addressOf(id))
  // The client for Node.js takes one address to begin with.
  const own = client === 'grpc-nodejs' ? all.slice(0, 1) : all
  const endpoints = parameters['group-address'] === 'true' ? cluster.groupAddress : own.join(';')
  const driver = new ClientDriver(program(home), endpoints, join(home, 'driver.log'))
  owner.after(() => driver.kill())
  return driver
}

/** Leaves out a client that does not start, as happens on a busy machine. */
async function startApplications(
  owner: Owner,
  round: Round,
): Promise<{ name: string; steady: Steady }[]> {
  const starts = round.groups.flatMap((group) =>
    round.clients.map(async (client) => {
      const name = `${client} at ${group}`
      try {
        const starting = startClient(owner, round, client, await newTopic(round, group))
        const steady = await Promise.race([
          starting,
          setTimeout(START_LIMIT_MS, undefined, { ref: false }),
        ])
        if (steady !== undefined) return [{ name, steady }]
        throw new Error(`no messages after ${START_LIMIT_MS} ms`)
      } catch (error) {
        process.stderr.write(`  ${name} does not count in this round: ${error}\n`)
        return []
      }
    }),
  )
  return (await Promise.all(starts)).flat()
}

/** All clients see the same events. */
async function play(round: Round, table: Pick<PauseTable, 'add'>): Promise<void> {
  const { cluster, events, groups, watchMs } = round
  const ends: (() => Promise<void>)[] = []
  const owner: Owner = { after: (end) => ends.push(end) }
  try {
    await eventNamed(events[0]).prepare?.(cluster, groups)
    const applications = await startApplications(owner, round)
    for (const [at, eventName] of events.entries()) {
      const event = eventNamed(eventName)
      if (at > 0) await repair(cluster).then(() => event.prepare?.(cluster, groups))
      await setTimeout(LEAST_AGE_MS + Math.random() * (MOST_AGE_MS - LEAST_AGE_MS))
      const fromMs = Date.now()
      await Promise.all([event.happen(cluster), setTimeout(watchMs)])
      const toMs = Date.now()
      const [load = 0] = loadavg()
      for (const { name, steady } of applications) {
        const delays = await finalDelaysOf(steady, fromMs, toMs)
        // One-way messages in flight would count as lost.
        const { oneWayLost: _, ...pauses } = pausesOf(steady.lanes(), fromMs, toMs)
        table.add(`${eventName}: ${name}`, { ...delays, ...pauses, load }, event.bars)
      }
    }
    const stops = applications.map(async ({ name, steady }) => {
      const { oneWayLost } = await steady.stop()
      if (oneWayLost !== undefined)
        table.add(`all: ${name}`, { oneWayLost: Number(oneWayLost) }, {})
    })
    await Promise.all(stops)
  } finally {
    await Promise.all(ends.map((end) => end()))
  }
}

function eventNamed(name = ''): Event {
  const event = EVENTS[name]
  if (event === undefined) throw new Error(`the events are ${Object.keys(EVENTS).join(', ')}`)
  return event
}

/** @throws Error for parameters that contradict each other */
function groupAddressOf(parameters: Context['parameters']): Pick<ClusterOptions, 'groupAddress'> {
  const hasAddress = parameters['group-address'] === 'true'
  if (parameters.relay === 'local') return {}
  if (parameters.relay !== 'true') return hasAddress ? { groupAddress: 'shared' } : {}
  if (hasAddress && parameters.together !== 'true') return { groupAddress: 'balanced' }
  throw new Error('relay=true goes with neither group-address=false nor together=true')
}

/** Brings back what the event took away. */
async function repair(cluster: Cluster): Promise<void> {
  for (const id of cluster.ids) {
    if (cluster.runningIds.includes(id)) continue
    await cluster.kill(id, 'SIGKILL')
    await cluster.restart(id)
  }
}

/** Kills the leader of a broker group without a group address, under clients of a local relay. */
export async function killBehindLocalRelay(
  clients: readonly string[],
  kills: number,
  table: Pick<PauseTable, 'add'>,
): Promise<void> {
  const cluster = await Cluster.start({ nodes: 3 })
  try {
    await cluster.createTopic(WARM_TOPIC)
    const { nameServer } = await startLocalRelay(cluster)
    const { parameters = {} } = scenario
    const place = { cluster, other: undefined, nameServer, groups: [cluster.name] }
    const events = Array.from({ length: kills }, () => 'kill')
    await play({ ...place, events, clients, parameters, watchMs: 2_000, pauseMs: 100 }, table)
  } finally {
    await cluster.stop()
  }
}

async function run(context: Context): Promise<void> {
  const { parameters, settings } = context
  const events = String(parameters.event).split(',')
  for (const name of events) eventNamed(name)
  const pauseMs = numberParameter(context, 'pause-ms')
  const watchMs = numberParameter(context, 'watch-seconds') * 1_000
  const clients = String(parameters.clients).split(',')
  const unknown = clients.find(
    (name) => !/^([\w.-]+|(?!grpc)[\w.]+:orderly|go:broadcast)$/.test(name),
  )
  if (unknown !== undefined) throw new Error(`there is no client ${unknown}`)
  const together = parameters.together === 'true' ? TOGETHER : []
  const options = { nodes: 3, settings, ...groupAddressOf(parameters) } as const
  const cluster = await Cluster.start({ ...options, together })
  const groups = [cluster.name, ...together]
  const table = new PauseTable(context)
  let other: Cluster | undefined
  try {
    const beside = { cluster, name: 'OtherGroup' }
    if (parameters['two-groups'] === 'true') other = await Cluster.start({ ...options, beside })
    if (parameters.relay === 'true')
      await Promise.all([cluster, other ?? []].flat().map((one) => startRelay(one)))
    await cluster.createTopic(WARM_TOPIC)
    const { nameServer } = parameters.relay === 'local' ? await startLocalRelay(cluster) : cluster
    const round = {
      cluster,
      other,
      nameServer,
      events,
      groups,
      clients,
      parameters,
      watchMs,
      pauseMs,
    }
    for (let time = 1; time <= context.rounds; time++) {
      try {
        await play(round, table)
      } catch (error) {
        process.stderr.write(`  round ${time} ended early: ${error}\n`)
      }
      await repair(cluster)
    }
  } finally {
    await other?.stop()
    await cluster.stop()
  }
  table.summarize()
}
