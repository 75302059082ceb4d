/**
 * What applications with default clients see when a leader goes: the longest time without a
 * success, and how many sends failed. Each round starts new clients, so that they are not about to
 * fetch their routes. Ends with 1 when a bar is missed.
 *
 * `node bench/client-gaps.ts kill|follower|restart|handover|rolling|stand|return [--times 10]
 * [--clients 5.5.0,5.4.0,4.9.4] [--watch-seconds 12] [--stand-in false] [--groups 2] [--together]
 * [--set key=value] [--client-settings name=value,…]`. With two groups, each has the topic, and the
 * event is in one of them. With `--together` three groups share three processes, each leads one,
 * and each group has a topic and clients of its own; the event hits the process that leads the
 * first. `return`: that process was lost, and comes back. `follower`: one is killed soon after a
 * change of leader.
 */
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RequestCode } from '@ringledger/protocol'
import type { Answer } from '../test/harness/client-driver.ts'
import { newDriver, newName, type Owner, produce } from '../test/harness/client-test.ts'
import { Cluster } from '../test/harness/cluster.ts'
import { eventually } from '../test/harness/eventually.ts'
import { ask, brokerIds, createTopic } from '../test/harness/name-server.ts'
import { defaultJavaClient, JAVA_VERSIONS, type JavaVersion } from '../test/harness/tools.ts'

/**
 * The clients ask for routes every 30 s, so the next time is still far away when the leader goes.
 */
const LEAST_AGE_MS = 2_000
const MOST_AGE_MS = 6_000
const WARM_TOPIC = 'Warm'
const LANES = ['sync', 'async', 'oneWay', 'push'] as const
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
    bars: { send: 500, push: 2_000 },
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

function outcomeOf(answer: Answer, fromMs: number): Outcome {
  const perLane = <T>(value: (lane: Lane) => T): Record<Lane, T> =>
    Object.fromEntries(LANES.map((lane) => [lane, value(lane)])) as Record<Lane, T>
  const times = perLane((lane) =>
    String(answer[lane])
      .split(' ')
      .map(Number)
      .sort((left, right) => left - right),
  )
  const endMs = times.sync.at(-1) ?? fromMs
  return {
    gaps: perLane((lane) => longestGap(times[lane], fromMs, endMs)),
    failures: perLane((lane) => String(answer[`${lane}Failures`]).split(' | ').filter(Boolean)),
    oneWayLost: Number(answer.oneWayLost),
    longestWaitMs: Number(answer.longestWaitMs),
  }
}

interface Round {
  readonly cluster: Cluster
  readonly other: Cluster | undefined
  readonly event: Event
  /** Of the group whose clients these are; the first for that of the cluster. */
  readonly groups: readonly string[]
  /** Of each group. */
  readonly clients: readonly JavaVersion[]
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

/**
 * All clients see the same event.
 * @throws Error when one does not start, as happens on a busy machine
 */
async function play(round: Round): Promise<Outcome[]> {
  const { cluster, event, groups, clients, clientSettings, watchMs } = round
  const ends: (() => Promise<void>)[] = []
  const owner: Owner = { after: (end) => ends.push(end) }
  const drivers = groups.flatMap((group) =>
    clients.map((client) => {
      const driver = newDriver(owner, cluster, (home) => defaultJavaClient(client, home))
      return { group, driver }
    }),
  )
  try {
    await event.prepare?.(cluster, groups)
    await Promise.all(
      drivers.map(async ({ group, driver }) => {
        const topic = await newTopic(round, group)
        // Its first steps may take longer than it gives a request.
        await produce(driver, { topic: WARM_TOPIC, mode: 'sync', count: 500 })
        await driver.call('steady', {
          topic,
          group: newName('steady'),
          ...(clientSettings === '' ? {} : { settings: clientSettings }),
        })
      }),
    )
    await setTimeout(LEAST_AGE_MS + Math.random() * (MOST_AGE_MS - LEAST_AGE_MS))
    const fromMs = Date.now()
    await Promise.all([event.happen(cluster), setTimeout(watchMs)])
    const answers = await Promise.all(drivers.map(({ driver }) => driver.call('steadyEnd')))
    return answers.map((answer) => outcomeOf(answer, fromMs))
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
  const figures = LANES.map((lane) => `${lane} ${gaps[lane]} ms, ${failures[lane].length} failed`)
  const rest = `one-way lost ${oneWayLost}; consumed up to ${longestWaitMs} ms late`
  process.stdout.write(`${version.padEnd(6)} ${figures.join('; ')}; ${rest}\n`)
  const reasons = new Set(
    [...failures.sync, ...failures.async].map((text) => text.replace(/^\d+ /, '').slice(0, 160)),
  )
  for (const reason of [...reasons].slice(0, 3)) process.stdout.write(`         ${reason}\n`)
}

function keepsBars({ gaps, failures }: Outcome, bars: Bars): boolean {
  const isQuick = gaps.sync <= bars.send && gaps.async <= bars.send && gaps.push <= bars.push
  return isQuick && failures.sync.length === 0
}

function summary(outcomes: readonly Outcome[]): string {
  const worst = LANES.map((lane) => {
    const sorted = outcomes.map(({ gaps }) => gaps[lane]).sort((left, right) => left - right)
    return `${lane} ${sorted[Math.floor(sorted.length / 2)]} (${sorted.at(-1)}) ms`
  })
  const failed = outcomes.reduce((sum, { failures }) => sum + failures.sync.length, 0)
  const lost = outcomes.reduce((sum, { oneWayLost }) => sum + oneWayLost, 0)
  return `median (worst): ${worst.join(', ')}; failed sync sends ${failed}; one-way lost ${lost}`
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    times: { type: 'string', default: '10' },
    clients: { type: 'string', default: JAVA_VERSIONS.join(',') },
    'watch-seconds': { type: 'string', default: '12' },
    'stand-in': { type: 'string', default: 'true' },
    groups: { type: 'string', default: '1' },
    together: { type: 'boolean', default: false },
    'client-settings': { type: 'string', default: '' },
    set: { type: 'string', multiple: true, default: [] },
  },
})
const event = EVENTS[positionals[0] ?? '']
if (event === undefined) throw new Error(`one of ${Object.keys(EVENTS).join(', ')} is needed`)
const clientSettings = values['client-settings']
const clients = values.clients.split(',') as JavaVersion[]
const settings = Object.fromEntries(values.set.map((pair) => pair.split('=')))
const together = values.together ? TOGETHER : []
const cluster = await Cluster.start({ nodes: 3, settings, together })
const groups = [cluster.name, ...together]
const other =
  values.groups === '2'
    ? await Cluster.start({ nodes: 3, settings, beside: { cluster, name: 'OtherGroup' } })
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
  process.stdout.write(`Java ${version}: ${summary(all[at]!)}\n`)
}
process.exitCode = all.flat().every((outcome) => keepsBars(outcome, event.bars)) ? 0 : 1
