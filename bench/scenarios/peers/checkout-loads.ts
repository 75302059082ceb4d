/** The loads that compare checkouts and size a cluster, by name, and their measurement. */
import { leaderOf } from '../../../test/harness/name-server.ts'
import { LAYOUT_VARIABLE } from '../../../test/harness/thread-layout.ts'
import {
  type Protocol,
  SHAPES,
  type Shape,
  type StartApplications,
  startCosts,
} from '../../load/applications/applications.ts'
import { startGenerator } from '../../load/applications/generator.ts'
import { javaApplications } from '../../load/applications/java-clients.ts'
import { HEADLINE_PER_SECOND } from '../../load/flow/cases.ts'
import { measureFlow } from '../../load/flow/flow.ts'
import type { AccessMode, KindBroker } from '../../load/kinds/broker.ts'
import { CELLS, type Cell, prepareCell, settingsFor } from '../../load/kinds/cells.ts'
import { medians } from '../../reports/median.ts'
import { type Context, type MetricsSnapshot, numberParameter } from '../scenario.ts'

export interface Clients {
  /** Does what is not to be measured, and returns the measurement. */
  prepare(seconds: number): Promise<() => Promise<MetricsSnapshot>>
  stop?(): Promise<void>
}

export interface Load {
  readonly settings?: Readonly<Record<string, string>>
  /** Two loads at a fixed rate would overload a small host, and measure a backlog instead. */
  readonly takesTurns?: boolean
  readonly warmFactor?: number
  /** Replaces the modes of `--with access`. */
  readonly access?: AccessMode
  start(broker: KindBroker): Promise<Clients>
}

/** Single messages come last on their brokers, because their many queues leave background work. */
export const DEFAULT_LOADS: readonly string[] = [
  'remoting-ordinary',
  'remoting-pull',
  'remoting-full',
  'grpc-full',
  'grpc-key-order',
  'remoting-lite-pop',
  'java-steady',
  'remoting-single',
  'grpc-single',
  'secured-remoting-ordinary',
  'secured-grpc-ordinary',
  'secured-grpc-full',
]

export const LOAD_SETTINGS: Readonly<Record<string, string>> = {
  threads: process.env[LAYOUT_VARIABLE] || 'separate',
  // Replicas and loads delay each other's threads, which must not cause an election.
  electionTimeoutMs: '4000',
}

const QUICK_SECONDS = 0.1
const LIVE = { messagesPerSecond: HEADLINE_PER_SECOND, consumerGroups: 1, warmupSeconds: 0.2 }
const END_TO_END: Load = {
  takesTurns: true,
  start: async (broker) => ({
    prepare: async (seconds) => () => measureFlow(broker, { ...LIVE, seconds }),
  }),
}

const OF_ANY_ACCESS: readonly (readonly [string, Load])[] = [
  ...CELLS.map((cell) => [`${cell.protocol}-${cell.kind}`, cellLoad(cell)] as const),
  ...applicationLoads('java', 'grpc', javaApplications, 2),
  ...applicationLoads('java-remoting', 'remoting', javaApplications, 2),
  ...applicationLoads('generator-grpc', 'grpc', startGenerator, 1),
  ...applicationLoads('generator-remoting', 'remoting', startGenerator, 1),
  ['end-to-end', END_TO_END],
]

export const LOADS: ReadonlyMap<string, Load> = new Map([
  ...OF_ANY_ACCESS,
  ...OF_ANY_ACCESS.map(
    ([name, load]) => [`secured-${name}`, { ...load, access: 'secured' }] as const,
  ),
])

function cellLoad(cell: Cell): Load {
  return {
    settings: settingsFor(cell),
    start: async (broker) => ({ prepare: (seconds) => prepareCell(broker, cell, { seconds }) }),
  }
}

function applicationLoads(
  prefix: string,
  protocol: Protocol,
  start: StartApplications,
  warmFactor: number,
): [string, Load][] {
  const loadOf = (shape: Shape): Load => ({
    takesTurns: shape.perSecond !== undefined,
    warmFactor,
    start: async (broker) => {
      const { measure, stop } = await startCosts(start, broker, protocol, shape)
      return { prepare: async (seconds) => () => measure(seconds), stop }
    },
  })
  return Object.entries(SHAPES).map(([name, shape]) => [`${prefix}-${name}`, loadOf(shape)])
}

/**
 * Warms up and measures loads together, each on its leader. Either all of them take turns or none.
 * @throws Error when a message fails
 */
export async function measureLoads(
  runs: readonly (readonly [name: string, broker: KindBroker])[],
  context: Pick<Context, 'quick' | 'seconds' | 'parameters'>,
): Promise<MetricsSnapshot[]> {
  const [names, brokers] = [runs.map(([name]) => name), runs.map(([, broker]) => broker)]
  const { takesTurns, warmFactor = 1 } = LOADS.get(names[0] as string) as Load
  const starts = runs.map(([name, broker]) => (LOADS.get(name) as Load).start(broker))
  try {
    const all = await Promise.all(starts)
    const { quick, seconds } = context
    if (!quick) await together(all, warmFactor * numberParameter(context, 'warmSeconds'))
    const results = await (takesTurns ? inTurns : together)(all, quick ? QUICK_SECONDS : seconds)
    await Promise.all(brokers.map(checkLeads))
    if (results.some(({ visibleShare = 1, failed = 0 }) => visibleShare !== 1 || failed > 0)) {
      throw new Error(`${names[0]}: messages were rejected, or did not become visible`)
    }
    return results
  } finally {
    await stopAll(starts)
  }
}

async function together(all: readonly Clients[], seconds: number): Promise<MetricsSnapshot[]> {
  const measures = await Promise.all(all.map((clients) => clients.prepare(seconds)))
  return await Promise.all(measures.map((measure) => measure()))
}

/** The turns take a second each, so that the host's noise changes little between them. */
async function inTurns(all: readonly Clients[], seconds: number): Promise<MetricsSnapshot[]> {
  const sides = all.map((clients) => ({ clients, results: [] as MetricsSnapshot[] }))
  for (let turn = 0; turn < seconds; turn++) {
    for (const { clients, results } of sides) results.push(...(await together([clients], 1)))
  }
  return sides.map(({ results }) => medians(results))
}

export async function stopAll(starts: readonly Promise<Pick<Clients, 'stop'>>[]): Promise<void> {
  for (const start of await Promise.allSettled(starts)) {
    if (start.status === 'fulfilled') await start.value.stop?.()
  }
}

/** A former leader forwards requests, so its load would not notice a failover. */
async function checkLeads({ nameServer, brokerName, address }: KindBroker): Promise<void> {
  if ((await leaderOf(nameServer, brokerName)) === address) return
  throw new Error(`${address} lost its leadership; measure again on an idle machine`)
}
