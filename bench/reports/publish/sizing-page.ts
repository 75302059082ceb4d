/**
 * The sizing guide, and the performance page's table with its costs. Invariant: both follow from
 * one measurement.
 */
import { brokerGroupsFor } from '../../../packages/cli/src/commands/configure/broker-group-plan.ts'
import { networkThreadsFor } from '../../../packages/config/src/thread-defaults.ts'
import { type Costs, SIZING_LOADS } from '../../scenarios/operations/sizing.scenario.ts'
import { metricText } from '../figures-table.ts'
import { type Figures, table } from './figures.ts'
import { System } from './names.ts'
import { fillTemplate } from './template.ts'

export const SIZING_PAGE = 'docs/operate/sizing.md'
export const LAST_SIZING_LOAD = Object.keys(SIZING_LOADS).at(-1) as string

/** By protocol, which is not the order in which they are measured. */
const LOADS = Object.entries(SIZING_LOADS).toSorted(
  ([a], [b]) => Number(a.includes('grpc')) - Number(b.includes('grpc')),
)
/** Threads, cores, disks and links are planned to be busy for half of each second. */
const PLANNED_SHARE = 0.5
const PLANNED_US = PLANNED_SHARE * 1_000_000
const SERVERS = 3
const SURVIVING_SERVERS = 2
const CORES = [4, 8, 16, 32, 64]
const EXAMPLE_CORES = 16
const MESSAGE_BYTES = 1_500
const DISK_BYTES_PER_SECOND = 500e6
const LINK_BYTES_PER_SECOND = 1_250e6
const COLUMNS = {
  coreUs: 'core thread',
  brokerUs: 'broker thread',
  networkUs: 'network threads',
  allUs: 'whole leader',
  followersUs: 'both followers',
}

export function costsOf(figures: Figures): Costs {
  const metrics = [...Object.keys(COLUMNS), 'logBytesEach']
  const entries = LOADS.map(([name]) => [name, figures.medians(System.THREADS, name, metrics)])
  return Object.fromEntries(entries)
}

function planOf(costs: Costs, delivery: string, consumerGroups: number, cores: number) {
  const send = costs[delivery.replace(/\w+$/, 'send')]
  const sumUs = (metric: string): number =>
    Number(send?.[metric]) + consumerGroups * Number(costs[delivery]?.[metric])
  const busiestUs = Math.round(Math.max(sumUs('coreUs'), sumUs('brokerUs')))
  const networkUs = Math.round(sumUs('networkUs'))
  const replicasUs = Math.round(sumUs('allUs') + sumUs('followersUs') / 2)
  const brokerGroups = brokerGroupsFor(cores)
  const networkThreads = brokerGroups * networkThreadsFor({ cores, brokerGroups, hosts: SERVERS })
  // A link carries each message in once, and out to the consumers and followers of its leaders.
  const outWith = (servers: number): number =>
    (Math.ceil(brokerGroups / servers) / brokerGroups) * (servers - 1 + consumerGroups)
  const copies = Math.max(1, outWith(SERVERS), outWith(SURVIVING_SERVERS))
  const planned = (perSecond: number): number => Number(perSecond.toPrecision(2))
  return {
    ...{ brokerGroups, busiestUs, networkThreads, networkUs, replicasUs },
    copies: planned(copies),
    byThreads: planned((brokerGroups * PLANNED_US) / busiestUs),
    byNetworkThreads: planned((networkThreads * PLANNED_US) / networkUs),
    byCores: planned((SURVIVING_SERVERS * cores * PLANNED_US) / replicasUs),
    byDisk: planned((PLANNED_SHARE * DISK_BYTES_PER_SECOND) / MESSAGE_BYTES),
    byLink: planned((PLANNED_SHARE * LINK_BYTES_PER_SECOND) / MESSAGE_BYTES / planned(copies)),
  }
}

function capacities(costs: Costs): string {
  const deliveries = LOADS.filter(([name]) => !name.endsWith('send'))
  const rows = deliveries.flatMap(([delivery, label]) =>
    [1, 10].map((count) => [
      `${label}, ${count}`,
      ...CORES.map((cores) => {
        const plan = planOf(costs, delivery, count, cores)
        const perSecond = Math.min(plan.byThreads, plan.byNetworkThreads, plan.byCores)
        const star = perSecond > Math.min(plan.byDisk, plan.byLink) ? '\\*' : ''
        return perSecond.toLocaleString('en-US') + star
      }),
    ]),
  )
  return table(['load, consumer groups', ...CORES.map((cores) => `${cores} cores`)], rows)
}

export function sizingPage(costs: Costs): string {
  return fillTemplate('sizing', {
    ...planOf(costs, 'generator-grpc-full', 1, EXAMPLE_CORES),
    exampleCores: EXAMPLE_CORES,
    capacities: capacities(costs),
    batchBytes: Math.ceil(Number(costs['generator-grpc-full']?.logBytesEach)),
    singleBytes: Math.ceil(Number(costs['generator-grpc-single']?.logBytesEach)),
  })
}

export function threadCostTable(costs: Costs): string {
  const rows = LOADS.map(([name, label]) => [
    label,
    ...Object.keys(COLUMNS).map((metric) => metricText(metric, costs[name]?.[metric])),
  ])
  return table(['load', ...Object.values(COLUMNS)], rows)
}
