/** The sizing guide. Invariant: all its costs and throughputs follow from one measurement. */
import { readFileSync } from 'node:fs'
import { brokerGroupsFor } from '../../../packages/cli/src/commands/configure/broker-group-plan.ts'
import { networkThreadsFor } from '../../../packages/config/src/thread-defaults.ts'
import { type Protocol, SHAPES } from '../../load/applications/applications.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { metricText } from '../figures-table.ts'
import type { Machine } from '../report.ts'
import { table } from './figures.ts'
import { fillTemplate } from './template.ts'

export const SIZING_PAGE = 'docs/operate/sizing.md'
export const SIZING_FILE: URL = new URL('./sizing.json', import.meta.url)
export const SIZING_LOADS = {
  'generator-remoting-send': 'remoting: send',
  'generator-remoting-full': 'remoting: batches',
  'generator-remoting-single': 'remoting: single',
  'generator-grpc-send': 'gRPC: send',
  'generator-grpc-full': 'gRPC: batches',
  'generator-grpc-single': 'gRPC: single',
} as const
export const CHECKED_LOADS: Readonly<Record<Protocol, readonly [java: string, generator: string]>> =
  {
    remoting: ['java-remoting-slow', 'generator-remoting-slow'],
    grpc: ['java-slow', 'generator-grpc-slow'],
  }

export interface Sizing {
  readonly host: Machine
  readonly seconds: number
  /** By the name of the load. */
  readonly costs: Readonly<Record<string, MetricsSnapshot>>
}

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

/** What the generator costs, as a multiple of what Java's clients cost. */
export function checkOf(costs: Sizing['costs'], protocol: Protocol): MetricsSnapshot {
  const [java = {}, generator = {}] = CHECKED_LOADS[protocol].map((name) => costs[name])
  const ratio = (...metrics: string[]): number => {
    const sumUs = (of: MetricsSnapshot) => metrics.reduce((sum, one) => sum + Number(of[one]), 0)
    return sumUs(generator) / sumUs(java)
  }
  const byColumn = Object.keys(COLUMNS).map((metric) => [metric, ratio(metric)])
  return { ...Object.fromEntries(byColumn), replicasUs: ratio('allUs', 'followersUs') }
}

function planOf({ costs }: Sizing, delivery: string, consumerGroups: number, cores: number) {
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

function capacities(sizing: Sizing): string {
  const deliveries = Object.entries(SIZING_LOADS).filter(([name]) => !name.endsWith('send'))
  const rows = deliveries.flatMap(([delivery, label]) =>
    [1, 10].map((count) => [
      `${label}, ${count}`,
      ...CORES.map((cores) => {
        const plan = planOf(sizing, delivery, count, cores)
        const perSecond = Math.min(plan.byThreads, plan.byNetworkThreads, plan.byCores)
        const star = perSecond > Math.min(plan.byDisk, plan.byLink) ? '\\*' : ''
        return perSecond.toLocaleString('en-US') + star
      }),
    ]),
  )
  return table(['load, consumer groups', ...CORES.map((cores) => `${cores} cores`)], rows)
}

export function sizingPage(sizing: Sizing = JSON.parse(readFileSync(SIZING_FILE, 'utf8'))): string {
  const { host, seconds, costs } = sizing
  const cells = (text: (metric: string) => string): string[] => Object.keys(COLUMNS).map(text)
  const rows = Object.entries(SIZING_LOADS).map(([name, label]) => [
    label,
    ...cells((metric) => metricText(metric, costs[name]?.[metric])),
  ])
  const checks = (['remoting', 'grpc'] as const).map((protocol) => [
    `${protocol.replace('rpc', 'RPC')}: generator/Java`,
    ...cells((metric) => Number(checkOf(costs, protocol)[metric]).toFixed(2)),
  ])
  return fillTemplate('sizing', {
    ...host,
    ...planOf(sizing, 'generator-grpc-full', 1, EXAMPLE_CORES),
    seconds,
    exampleCores: EXAMPLE_CORES,
    capacities: capacities(sizing),
    costs: table(['load', ...Object.values(COLUMNS)], [...rows, ...checks]),
    checkPerSecond: Number(SHAPES.slow.perSecond),
    checkGroups: SHAPES.slow.groups,
    checkBrokerUs: Math.round(Number(costs[CHECKED_LOADS.grpc[0]]?.brokerUs)),
    batchBytes: Math.ceil(Number(costs['generator-grpc-full']?.logBytesEach)),
    singleBytes: Math.ceil(Number(costs['generator-grpc-single']?.logBytesEach)),
  })
}
