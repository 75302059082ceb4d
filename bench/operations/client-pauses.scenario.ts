/**
 * What applications with default clients see when a leader goes: the longest time without a
 * success, and how many sends failed. Each round starts new clients, so that they are not about to
 * fetch their routes. Fails when a bar is missed.
 *
 * The replicas share a group address as in the quick start. Clients are versions of the Java
 * client, `go`, or `grpc-` and a language of `GRPC_CLIENTS`. With two groups, each has the topic,
 * and the event is in one of them. With `together` three groups share three processes, each leads
 * one, and each group has a topic and clients of its own; the event hits the process that leads the
 * first. `return`: that process was lost, and comes back. `follower`: one is killed soon after a
 * leader change.
 */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { RequestCode } from '@ringledger/protocol'
import { ClientDriver, type Response } from '../../test/harness/client-driver.ts'
import { newDriver, newName, type Owner, produce } from '../../test/harness/client-test.ts'
import { Cluster } from '../../test/harness/cluster.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { GRPC_CLIENTS } from '../../test/harness/grpc-clients.ts'
import { ask, brokerIds, createTopic } from '../../test/harness/name-server.ts'
import {
  defaultJavaClient,
  goClient,
  JAVA_VERSIONS,
  type JavaVersion,
} from '../../test/harness/tools.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'
import { PauseTable, pausesOf, startJavaSteady, startSteady } from './steady.ts'

/**
 * The clients ask for routes every 30 s, so the next time is still far away when the leader goes.
 */
const LEAST_AGE_MS = 2_000
const MOST_AGE_MS = 6_000
const WARM_TOPIC = 'Warm'

export const scenario: Scenario = {
  title: 'pauses of real clients when a leader goes; needs the toolchains of the clients',
  plots: [],
  parameters: {
    event: 'kill',
    clients: JAVA_VERSIONS.join(','),
    'watch-seconds': '12',
    alias: 'false',
    'two-groups': 'false',
    'group-address': 'true',
    orderly: 'false',
    together: 'false',
    'client-settings': '',
  },
  run,
}

/** The longest times without a success; no synchronous send may fail. */
function bars(sendMs: number, pushMs: number): MetricsSnapshot {
  return { syncMs: sendMs, asyncMs: sendMs, keyedMs: sendMs, pushMs, syncFailed: 0 }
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
  readonly event: Event
  /** Of the group whose clients these are; the first for that of the cluster. */
  readonly groups: readonly string[]
  /** Of each group. */
  readonly clients: readonly string[]
  readonly parameters: Context['parameters']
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
  const { cluster, parameters } = round
  const { 'client-settings': settings } = parameters
  const isOrderly = parameters.orderly === 'true'
  const place = { topic, group: newName('steady') }
  const isGrpc = client.startsWith('grpc-')
  if (isGrpc || client === 'go') {
    const driver = isGrpc ? grpcDriver(owner, round, client) : newDriver(owner, cluster, goClient)
    return await startSteady(driver, isGrpc, place)
  }
  const driver = newDriver(owner, cluster, (home) => defaultJavaClient(client as JavaVersion, home))
  // Its first steps may take longer than it gives a request.
  await produce(driver, { topic: WARM_TOPIC, mode: 'sync', count: 500 })
  return await startJavaSteady(driver, { ...place, isOrderly, settings })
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

/**
 * All clients see the same event.
 * @throws Error when one does not start, as happens on a busy machine
 */
async function play(round: Round): Promise<MetricsSnapshot[]> {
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
    return responses.map((response) => pausesOf(response, fromMs))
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

async function run(context: Context): Promise<void> {
  const { parameters, settings } = context
  const event = EVENTS[parameters.event ?? '']
  if (event === undefined) throw new Error(`the events are ${Object.keys(EVENTS).join(', ')}`)
  const watchMs = numberParameter(context, 'watch-seconds') * 1_000
  const clients = String(parameters.clients).split(',')
  const together = parameters.together === 'true' ? TOGETHER : []
  const shared = parameters['group-address'] === 'true' && { groupAddress: 'shared' as const }
  const options = { nodes: 3, settings, ...shared } as const
  const nameServerSettings = { standInEnable: String(parameters.alias) }
  const cluster = await Cluster.start({ ...options, together, nameServerSettings })
  const groups = [cluster.name, ...together]
  const names = groups.flatMap((group) => clients.map((client) => `${client} at ${group}`))
  const table = new PauseTable(context)
  let other: Cluster | undefined
  try {
    const beside = { cluster, name: 'OtherGroup' }
    if (parameters['two-groups'] === 'true') other = await Cluster.start({ ...options, beside })
    await cluster.createTopic(WARM_TOPIC)
    const round = { cluster, other, event, groups, clients, parameters, watchMs }
    for (let time = 1; time <= context.rounds; time++) {
      try {
        for (const [at, pauses] of (await play(round)).entries()) {
          table.add(names[at] as string, pauses, event.bars)
        }
      } catch (error) {
        process.stderr.write(`  round ${time} does not count: ${error}\n`)
      }
      await repair(cluster)
    }
  } finally {
    await other?.stop()
    await cluster.stop()
  }
  table.summarize()
}
