/**
 * Compares the CPU time of this checkout with that of another one. Both broker groups are loaded at
 * the same time, so that both meet the same noise of the host. Processes of the same code differ
 * by some percent, so each round starts new ones, in the other order.
 */
import { leaderOf } from '../../test/harness/name-server.ts'
import { releasedCheckout } from '../../test/harness/released.ts'
import { LAYOUT_VARIABLE } from '../../test/harness/thread-layout.ts'
import { ACCESS_MODES, type AccessMode, type KindBroker, startBroker } from '../kinds/broker.ts'
import { someOf } from '../suite/arguments.ts'
import { geometricMean, median, medians } from '../suite/median.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'
import { type Clients, DEFAULT_LOADS, LOADS, type Load } from './checkout-loads.ts'

type Side = 'other' | 'this'
type Pair = Readonly<Record<Side, MetricsSnapshot>>

const SIDES: readonly Side[] = ['other', 'this']
const QUICK_SECONDS = 0.1
/** Six replicas and their loads delay each other's threads, which must not cause an election. */
const ELECTION_TIMEOUT_MS = '4000'
const COMPARED: readonly (readonly [title: string, name: string, unit: string])[] = [
  ['broker thread', 'broker', 'Us'],
  ['core thread', 'core', 'Us'],
  ['whole leader', 'all', 'Us'],
  ['both followers', 'followers', 'Us'],
  ['log bytes per delivery', 'logBytes', 'Each'],
  ['messages per receive', 'messages', 'PerReceive'],
  ['throughput', 'messages', 'PerSecond'],
  ['end-to-end p50', 'p50', 'Ms'],
  ['end-to-end p99', 'p99', 'Ms'],
]

export const scenario: Scenario = {
  title: 'another checkout of RingLedger: CPU time per message, with both loaded at the same time',
  plots: [],
  parameters: { loads: DEFAULT_LOADS.join(), access: 'plain', warmSeconds: '5' },
  run: async (context) => {
    const names = someOf('with loads', context.parameters.loads, [...LOADS.keys()])
    const modes = someOf('with access', context.parameters.access, ACCESS_MODES)
    if (names.includes('end-to-end') && modes.some((mode) => mode !== 'plain')) {
      throw new Error('the load end-to-end runs only with access=plain')
    }
    const rows = new Map<string, Pair[]>()
    try {
      for (let round = 1; round <= context.rounds; round++) {
        for (const mode of modes) {
          for await (const [name, pair] of measureStart(names, mode, round, context)) {
            const label = `${name}, ${mode}`
            rows.set(label, [...(rows.get(label) ?? []), pair])
            for (const side of SIDES) {
              const [group, figures] = [`start ${round}, ${mode}`, pair[side]]
              context.point({ group, at: round, label: `${name}, ${side}`, figures })
            }
          }
        }
      }
    } finally {
      report(rows, context)
    }
  },
}

async function* measureStart(
  names: readonly string[],
  mode: AccessMode,
  round: number,
  context: Context,
): AsyncGenerator<readonly [string, Pair]> {
  const common = Object.assign(
    { threads: process.env[LAYOUT_VARIABLE] || 'separate', electionTimeoutMs: ELECTION_TIMEOUT_MS },
    ...names.map((name) => LOADS.get(name)?.settings),
  )
  const options = {
    other: { settings: common, checkout: context.checkout ?? releasedCheckout() },
    this: { settings: { ...common, ...context.settings } },
  }
  const sides = round % 2 === 1 ? SIDES : SIDES.toReversed()
  context.show(`start ${round}, ${mode}`)
  const starts = sides.map((side) => startBroker({ mode, nodes: 3, ...options[side] }))
  try {
    const brokers = await Promise.all(starts)
    for (const name of names) {
      context.show(`start ${round}, ${mode}: ${name}`)
      const results = await measureLoad(LOADS.get(name) as Load, brokers, context)
      await Promise.all(brokers.map(checkLeads))
      if (results.some(({ visibleShare = 1, failed = 0 }) => visibleShare !== 1 || failed > 0)) {
        context.missed([`${name}, ${mode}: messages were rejected, or did not become visible`])
      }
      yield [name, Object.fromEntries(sides.map((side, at) => [side, results[at]])) as Pair]
    }
  } finally {
    await stopAll(starts)
  }
}

async function measureLoad(
  { start, takesTurns, warmFactor = 1 }: Load,
  brokers: readonly KindBroker[],
  context: Context,
): Promise<MetricsSnapshot[]> {
  const starts = brokers.map(start)
  try {
    const both = await Promise.all(starts)
    if (context.quick) return await together(both, QUICK_SECONDS)
    await together(both, warmFactor * numberParameter(context, 'warmSeconds'))
    return await (takesTurns ? inTurns : together)(both, context.seconds)
  } finally {
    await stopAll(starts)
  }
}

async function together(both: readonly Clients[], seconds: number): Promise<MetricsSnapshot[]> {
  const measures = await Promise.all(both.map((clients) => clients.prepare(seconds)))
  return await Promise.all(measures.map((measure) => measure()))
}

/** The turns take a second each, so that the host's noise changes little between them. */
async function inTurns(both: readonly Clients[], seconds: number): Promise<MetricsSnapshot[]> {
  const sides = both.map((clients) => ({ clients, results: [] as MetricsSnapshot[] }))
  for (let turn = 0; turn < seconds; turn++) {
    for (const { clients, results } of sides) results.push(...(await together([clients], 1)))
  }
  return sides.map(({ results }) => medians(results))
}

async function stopAll(starts: readonly Promise<Pick<Clients, 'stop'>>[]): Promise<void> {
  for (const start of await Promise.allSettled(starts)) {
    if (start.status === 'fulfilled') await start.value.stop?.()
  }
}

/** A former leader forwards requests, so its load would not notice a failover. */
async function checkLeads({ nameServer, brokerName, address }: KindBroker): Promise<void> {
  if ((await leaderOf(nameServer, brokerName)) === address) return
  throw new Error(`${address} lost its leadership; measure again on an idle machine`)
}

function report(rows: ReadonlyMap<string, readonly Pair[]>, context: Context): void {
  for (const [group, name, unit] of COMPARED) {
    for (const [at, [label, pairs]] of [...rows].entries()) {
      const valueIn = (results: MetricsSnapshot): number => results[name + unit] ?? Number.NaN
      const ratios = pairs.map((pair) => valueIn(pair.this) / valueIn(pair.other))
      if (ratios.every(Number.isNaN)) continue
      const figures = {
        [`other${unit}`]: median(pairs.map((pair) => valueIn(pair.other))),
        [`this${unit}`]: median(pairs.map((pair) => valueIn(pair.this))),
        meanRatio: geometricMean(ratios),
        lowestRatio: Math.min(...ratios),
        highestRatio: Math.max(...ratios),
      }
      context.point({ group, at, label, figures })
    }
  }
}
