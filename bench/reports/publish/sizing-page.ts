/** The sizing guide. Invariant: all its costs and throughputs follow from one measurement. */
import { readFileSync } from 'node:fs'
import { brokerGroupsFor } from '../../../packages/cli/src/commands/configure/broker-group-plan.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { metricText } from '../figures-table.ts'
import type { Machine } from '../report.ts'
import { table } from './figures.ts'
import { fillTemplate } from './template.ts'

export const SIZING_PAGE = 'docs/operate/sizing.md'
export const SIZING_FILE: URL = new URL('./sizing.json', import.meta.url)
/** In the order of their measurement. */
export const SIZING_LOADS = {
  'remoting-pull': 'remoting: pull of a backlog',
  'remoting-ordinary': 'remoting: send',
  'java-send': 'Java gRPC: send',
  'java-full': 'Java gRPC: delivery, batches',
  'java-single': 'Java gRPC: delivery, single messages',
} as const

export interface Sizing {
  readonly host: Machine
  readonly wasIdle: boolean
  readonly seconds: number
  /** By the name of the load. */
  readonly costs: Readonly<Record<string, MetricsSnapshot>>
}

/** A thread or a core is planned to be busy for half of each second. */
const PLANNED_US = 500_000
/** Of three. */
const SURVIVING_SERVERS = 2
const CORES = [4, 8, 16, 32, 64]
const EXAMPLE_CORES = 16
const DELIVERIES = { 'java-full': 'batches', 'java-single': 'single messages' }
const COLUMNS = {
  coreUs: 'core thread',
  brokerUs: 'broker thread',
  allUs: 'whole leader',
  followersUs: 'both followers',
  messagesPerReceive: 'messages per receive',
  logBytesEach: 'log bytes',
}
const BUSY_WARNING =
  '**Other programs were busy during the measurement, so the costs below are too high.**\n\n'

function planOf({ costs }: Sizing, delivery: string, consumerGroups: number, cores: number) {
  const sumUs = (metric: string): number =>
    Number(costs['java-send']?.[metric]) + consumerGroups * Number(costs[delivery]?.[metric])
  const busiestUs = Math.round(Math.max(sumUs('coreUs'), sumUs('brokerUs')))
  const replicasUs = Math.round(sumUs('allUs') + sumUs('followersUs') / 2)
  const brokerGroups = brokerGroupsFor(cores)
  const byThreads = Number(((brokerGroups * PLANNED_US) / busiestUs).toPrecision(2))
  const byCores = Number(((SURVIVING_SERVERS * cores * PLANNED_US) / replicasUs).toPrecision(2))
  return { brokerGroups, busiestUs, replicasUs, byThreads, byCores }
}

function capacities(sizing: Sizing): string {
  const rows = Object.entries(DELIVERIES).flatMap(([delivery, label]) =>
    [1, 3, 10].map((count) => [
      `${label}, ${count} consumer group${count === 1 ? '' : 's'}`,
      ...CORES.map((cores) => {
        const { byThreads, byCores } = planOf(sizing, delivery, count, cores)
        return Math.min(byThreads, byCores).toLocaleString('en-US')
      }),
    ]),
  )
  const groups = ['broker groups', ...CORES.map((cores) => String(brokerGroupsFor(cores)))]
  return table(['cores of each server', ...CORES.map(String)], [groups, ...rows])
}

export function sizingPage(sizing: Sizing = JSON.parse(readFileSync(SIZING_FILE, 'utf8'))): string {
  const { host, wasIdle, seconds, costs } = sizing
  const rows = Object.entries(SIZING_LOADS).map(([name, label]) => [
    label,
    ...Object.keys(COLUMNS).map((metric) => metricText(metric, costs[name]?.[metric])),
  ])
  return fillTemplate('sizing', {
    ...host,
    ...planOf(sizing, 'java-full', 1, EXAMPLE_CORES),
    seconds,
    warning: wasIdle ? '' : BUSY_WARNING,
    exampleCores: EXAMPLE_CORES,
    capacities: capacities(sizing),
    costs: table(['load', ...Object.values(COLUMNS)], rows),
    batchBytes: Math.ceil(Number(costs['java-full']?.logBytesEach)),
    singleBytes: Math.ceil(Number(costs['java-single']?.logBytesEach)),
  })
}
