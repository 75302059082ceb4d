/**
 * The published measurements of single features, which their scenarios make. The durations are
 * estimates for two slow cores.
 */
import type { Cluster } from '../../../test/harness/cluster.ts'
import { startGateway } from '../../../test/harness/sqs-gateway.ts'
import { residentBytes } from '../../../test/load/process-memory.ts'
import { newHome } from '../../load/applications/java-clients.ts'
import {
  type MeasureBeside,
  NEIGHBOUR_QUOTA,
  NEIGHBOURS,
  type Neighbour,
  prepareNeighbours,
} from '../../load/flow/neighbours.ts'
import { type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { startGroup } from '../../load/resilience/group.ts'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import { measureDistance, ROUND_TRIPS_MS } from '../../scenarios/operations/distance.scenario.ts'
import { SIZING_LOADS } from '../../scenarios/operations/sizing.scenario.ts'
import { LOAD_SETTINGS, measureLoads } from '../../scenarios/peers/checkout-loads.ts'
import { LOADS, measureJobs, SYSTEMS } from '../../scenarios/peers/job-queues.scenario.ts'
import {
  CLIENTS,
  IN_FLIGHT,
  type MeasureClient,
  prepareClients,
} from '../../scenarios/peers/node-clients.scenario.ts'
import {
  BATCHES,
  batchGroup,
  measureBatches,
  type Server,
  startElasticMq,
  WAKE_UP_GROUP,
  wakeUpMs,
} from '../../scenarios/peers/sqs.scenario.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { type Effort, JOB_SECONDS, scaled, THREAD_SECONDS, WARM } from './effort.ts'
import { System } from './names.ts'
import { type Case, type Running, type Session, selfStarting } from './sessions.ts'

/** A system that is measured through `subject`. */
interface Prepared<Subject> extends Running {
  readonly subject: Subject
}

export const JOB_LOADS: typeof LOADS = LOADS.filter(({ name }) => name.startsWith('plain'))
export const NODE_CLIENTS: readonly (typeof CLIENTS)[number][] = CLIENTS.filter(
  ({ client }) => client !== 'keyed',
)
export const OTHER_TENANTS: readonly Neighbour[] = NEIGHBOURS.filter(
  (name) => !name.includes('backlog'),
)

export function featureSessions(effort: Effort): Session[] {
  return [
    threadSession(effort),
    sqsSession(false, effort),
    sqsSession(true, effort),
    jobSession(effort),
    nodeClientSession(effort),
    tenantSession(effort),
    distanceSession(effort),
  ]
}

/** The name of a metric of one phase, in a measurement that has several. */
export function ofPhase(phase: number, metric: string): string {
  return `${phase}.${metric}`
}

function merged(phases: readonly MetricsSnapshot[]): MetricsSnapshot {
  const entries = phases.flatMap((figures, phase) =>
    Object.entries(figures).map(([metric, value]) => [ofPhase(phase, metric), value]),
  )
  return Object.fromEntries(entries)
}

async function prepared<Subject>(
  subject: Promise<Subject>,
  stop: () => Promise<void>,
): Promise<Prepared<Subject>> {
  try {
    return { subject: await subject, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

async function onCluster<Subject>(
  nodes: 1 | 3,
  prepare: (cluster: Cluster) => Promise<Subject>,
): Promise<Prepared<Subject>> {
  const cluster = await startGroup({ nodes, settings: {}, queues: QUEUES })
  return await prepared(prepare(cluster), () => cluster.stop())
}

function threadSession({ quick }: Effort): Session<KindBroker> {
  const context = { quick, seconds: THREAD_SECONDS, parameters: { warmSeconds: `${WARM.threads}` } }
  const settings = { ...LOAD_SETTINGS, threads: 'separate' }
  return {
    system: System.THREADS,
    startSeconds: 12,
    start: () => startBroker({ mode: 'secured', nodes: 3, settings }),
    cases: Object.keys(SIZING_LOADS).map((name) => ({
      name,
      rounds: 1,
      seconds: WARM.threads + THREAD_SECONDS + 8,
      measure: async (broker) => {
        const [figures] = await measureLoads([[name, broker]], context)
        return { ...figures, residentBytes: residentBytes(broker.pid) }
      },
    })),
  }
}

function sqsSession(isPeer: boolean, effort: Effort): Session<Prepared<Server>> {
  const warmSeconds = scaled(isPeer ? WARM.elasticMq : WARM.ours, effort) / BATCHES.length
  const startPeer = (): Promise<Prepared<Server>> => {
    const { directory, remove } = newHome()
    return prepared(startElasticMq(directory), remove)
  }
  const batches = BATCHES.map(
    (batch): Case<Prepared<Server>> => ({
      name: batchGroup(batch),
      seconds: effort.seconds + 0.5,
      warmSeconds,
      warm: ({ subject }) => measureBatches(subject, batch, warmSeconds),
      measure: ({ subject }) => measureBatches(subject, batch, effort.seconds),
    }),
  )
  const wakeUp: Case<Prepared<Server>> = {
    name: WAKE_UP_GROUP,
    seconds: 2.5,
    measure: async ({ subject }) => ({ p50Ms: await wakeUpMs(subject, effort.quick) }),
  }
  return {
    system: isPeer ? System.ELASTIC_MQ : System.SQS,
    isPeer,
    startSeconds: 12,
    start: isPeer ? startPeer : () => onCluster<Server>(3, startGateway),
    cases: [...batches, wakeUp],
  }
}

function jobSession(effort: Effort): Session {
  const cases = SYSTEMS.map(({ system, label }) => ({
    name: label,
    seconds: 18,
    measure: () => measureJobs(system, JOB_LOADS, scaled(JOB_SECONDS, effort)).then(merged),
  }))
  return selfStarting(System.JOB_QUEUES, cases)
}

function nodeClientSession({ quick }: Effort): Session<Prepared<MeasureClient>> {
  return {
    system: System.NODE_CLIENTS,
    startSeconds: 7,
    start: () => onCluster(1, (cluster) => prepareClients(cluster, quick)),
    cases: NODE_CLIENTS.map((client) => ({
      name: client.label,
      rounds: 1,
      seconds: 11 * IN_FLIGHT.length,
      measure: ({ subject }) => subject(client).then(merged),
    })),
  }
}

function tenantSession({ quick, seconds }: Effort): Session<Prepared<MeasureBeside>> {
  return {
    system: System.TENANTS,
    startSeconds: 20,
    start: () => onCluster(3, (cluster) => prepareNeighbours(cluster, NEIGHBOUR_QUOTA, quick)),
    cases: OTHER_TENANTS.map((name, at) => ({
      name,
      seconds: seconds + 2,
      ...(at === 0 && { warmSeconds: seconds + 2, warm: ({ subject }) => subject(name, seconds) }),
      measure: ({ subject }) => subject(name, seconds),
    })),
  }
}

function distanceSession(effort: Effort): Session {
  // These replicas are started from the files of `ringledger configure`, not by the harness.
  const settings = { threads: 'folded' }
  const cases = ROUND_TRIPS_MS.map((roundTripMs) => ({
    name: `${roundTripMs} ms`,
    rounds: 1,
    seconds: 2 * effort.seconds + 20,
    measure: () => measureDistance(roundTripMs, { ...effort, settings }),
  }))
  return selfStarting(System.DISTANCE, cases)
}
