/**
 * The tables of docs/performance.md. Invariant: every result comes from the measurements, and no
 * sentence of the template depends on how they turned out.
 */

import { NEIGHBOUR_QUOTA } from '../../load/flow/neighbours.ts'
import { COMPARED_KINDS } from '../../load/kinds/cells.ts'
import { ROUND_TRIPS_MS } from '../../scenarios/operations/distance.scenario.ts'
import { JAVA_LOADS } from '../../scenarios/peers/java-flow.ts'
import { SYSTEMS as JOB_QUEUES } from '../../scenarios/peers/job-queues.scenario.ts'
import { IN_FLIGHT } from '../../scenarios/peers/node-clients.scenario.ts'
import { BATCHES, batchGroup, CLIENTS, WAKE_UP_GROUP } from '../../scenarios/peers/sqs.scenario.ts'
import { backlogOf, JOB_SECONDS, KILLS, THREAD_SECONDS, WARM } from './effort.ts'
import { JOB_LOADS, NODE_CLIENTS, OTHER_TENANTS, ofPhase } from './feature-sessions.ts'
import { type Figures, OVERLOADED_P50_MS, type Row, table } from './figures.ts'
import { Load, System } from './names.ts'
import type { Conditions } from './results.ts'
import { costsOf, LAST_SIZING_LOAD, threadCostTable } from './sizing-page.ts'
import { fillTemplate } from './template.ts'

export const GROUPS: readonly string[] = [
  System.GROUP,
  System.GROUP_SEPARATE,
  System.APACHE,
  System.NATS_SYNCED,
  System.NATS,
]
const KIND_LABELS: Readonly<Record<(typeof COMPARED_KINDS)[number], string>> = {
  ordinary: 'ordinary',
  delay: 'delay level',
  timer: 'timer',
  transaction: 'transaction',
}

const FLOW_ROWS: readonly Row[] = [
  { label: '4 × 64', name: Load.SENDS, metric: 'acknowledgedPerSecond' },
  { label: 'its p99, ms', name: Load.SENDS, metric: 'p99Ms' },
  { label: '1 × 1, p50, ms', name: Load.SINGLE_SEND, metric: 'p50Ms' },
  { label: 'end-to-end p50, ms', name: Load.END_TO_END, metric: 'p50Ms' },
  { label: 'end-to-end p99, ms', name: Load.END_TO_END, metric: 'p99Ms' },
]

const BACKLOG_ROWS: readonly Row[] = [
  { label: 'backlog, msg/s', name: Load.BACKLOG, metric: 'backlogPerSecond' },
  { label: 'live p99 just before the read, ms', name: Load.BACKLOG, metric: 'aloneP99Ms' },
  { label: 'live p99 during it, ms', name: Load.BACKLOG, metric: 'besideP99Ms' },
]

const SMOKE_WARNING = '**A smoke test wrote this page. Its results mean nothing.**\n\n'

export function performancePage(figures: Figures, conditions: Conditions): string {
  const warmUps = Object.entries(WARM).map(([name, seconds]) => [`warm.${name}`, seconds])
  const gapRows = [
    ['median, ms', figures.cell(System.FAILOVER, Load.FAILOVER, 'p50Ms')],
    ['longest, ms', figures.cell(System.FAILOVER, Load.FAILOVER, 'maxMs')],
  ]
  return fillTemplate('performance', {
    ...conditions,
    ...Object.fromEntries(warmUps),
    warning: conditions.quick ? SMOKE_WARNING : '',
    overloadedMs: OVERLOADED_P50_MS,
    backlogMessages: backlogOf(conditions).logMessages,
    oneReplica: oneReplica(figures),
    javaClients: javaClients(figures),
    threeReplicas: figures.comparison('', GROUPS, [...FLOW_ROWS, ...BACKLOG_ROWS]),
    secured: figures.comparison('load', [System.GROUP, System.SECURED], FLOW_ROWS),
    kills: KILLS,
    failover: table(['pause', 'result'], gapRows),
    threadSeconds: THREAD_SECONDS,
    threadCosts: threadCostTable(costsOf(figures)),
    residentMib: figures.text(System.THREADS, LAST_SIZING_LOAD, 'residentBytes'),
    sqsClients: CLIENTS,
    sqs: sqs(figures),
    jobSeconds: JOB_SECONDS,
    jobQueues: jobQueues(figures),
    nodeClients: nodeClients(figures),
    quota: NEIGHBOUR_QUOTA,
    isolation: isolation(figures),
    distance: distance(figures),
  })
}

function oneReplica(figures: Figures): string {
  const rows = (unit: string, metric: string): Row[] =>
    COMPARED_KINDS.map((name) => ({ label: `${KIND_LABELS[name]}, ${unit}`, name, metric }))
  const all = [
    ...rows('msg/s', 'messagesPerSecond'),
    ...rows('µs of CPU time', 'allUs'),
    ...BACKLOG_ROWS,
  ]
  const systems = [System.SINGLE, System.SINGLE_SEPARATE, System.SINGLE_APACHE]
  return figures.comparison('load', systems, all)
}

function javaClients(figures: Figures): string {
  const rows = JAVA_LOADS.flatMap(({ name }) => [
    { label: `${name}, µs of CPU time`, name, metric: 'allUs' },
    { label: 'their throughput, msg/s', name, metric: 'messagesPerSecond' },
  ])
  return figures.comparison('load', [System.GRPC, System.GRPC_APACHE], rows)
}

function sqs(figures: Figures): string {
  const rows = [
    ...BATCHES.map(batchGroup).map((name) => {
      return { label: `${name}, msg/s`, name, metric: 'messagesPerSecond' }
    }),
    { label: `${WAKE_UP_GROUP}, ms`, name: WAKE_UP_GROUP, metric: 'p50Ms' },
  ]
  return figures.comparison('load', [System.SQS, System.ELASTIC_MQ], rows)
}

function jobQueues(figures: Figures): string {
  const queues = JOB_QUEUES.map(({ label }) => label)
  const row = (label: string, metric: string): string[] => {
    const places = queues.map((name) => ({ system: System.JOB_QUEUES, name }))
    return [label, ...figures.ranked(places, metric)]
  }
  const rows = [
    ...JOB_LOADS.map(({ label }, at) => row(`${label}, jobs/s`, ofPhase(at, 'jobsPerSecond'))),
    ...['p50', 'p99'].map((one) => row(`latency ${one}, ms`, ofPhase(0, `${one}Ms`))),
  ]
  return table(['load', ...queues], rows)
}

function nodeClients(figures: Figures): string {
  const columns = IN_FLIGHT.flatMap((count, at) =>
    ['send', 'consume'].map((step) => [`${step}, ${count}`, ofPhase(at, `${step}ProcessorUs`)]),
  )
  const names = NODE_CLIENTS.map(({ label }) => label)
  return figures.byLoad('client', System.NODE_CLIENTS, names, Object.fromEntries(columns))
}

function isolation(figures: Figures): string {
  return figures.byLoad('beside', System.TENANTS, OTHER_TENANTS, {
    'p50, ms': 'p50Ms',
    'p99, ms': 'p99Ms',
    'the other tenant, msg/s': 'neighbourPerSecond',
  })
}

function distance(figures: Figures): string {
  const names = ROUND_TRIPS_MS.map((roundTripMs) => `${roundTripMs} ms`)
  return figures.byLoad('round trip', System.DISTANCE, names, {
    'send, ms': 'sendMs',
    'pop, ms': 'popMs',
    'acknowledgement, ms': 'ackMs',
    '4 × 64, msg/s': 'narrowPerSecond',
    '4 × 1,024, msg/s': 'widePerSecond',
  })
}
