/**
 * Starts the cluster to measure: brokers and a name server in processes of their own, with default
 * settings, on free ports and in a temporary directory.
 */
import type { Credentials } from '@ringledger/protocol'
import { Cluster, type ClusterOptions } from '../../test/harness/cluster.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { queueEnds } from '../../test/load/read-topic.ts'

export const TOPIC = 'Resilience'
const START_ATTEMPTS = 5

export interface GroupOptions
  extends Pick<ClusterOptions, 'checkout' | 'groupAddress' | 'together'> {
  readonly nodes: 1 | 3
  /** Lines for every broker.conf. */
  readonly settings: Readonly<Record<string, string>>
  /** More environment variables for every broker. */
  readonly environment?: NodeJS.ProcessEnv
  readonly queues: number
  /** The brokers demand signatures, and this is their super user. */
  readonly credentials?: Credentials
}

export function withBrokerGroup<T>(
  settings: Readonly<Record<string, string>>,
  run: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  return withBrokers({ nodes: 3, settings, queues: 4 }, run)
}

/**
 * Starts a group, calls `run` and stops the group. If `run` fails, it prints the end of the logs.
 */
export async function withBrokers<T>(
  options: GroupOptions,
  run: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const cluster = await startGroup(options)
  try {
    return await run(cluster)
  } catch (error) {
    process.stderr.write(`\n${cluster.logs()}`)
    throw error
  } finally {
    await cluster.stop()
  }
}

export async function startGroup(options: GroupOptions): Promise<Cluster> {
  const { queues, environment = {}, credentials } = options
  const settings = { ...options.settings, ...protection(credentials) }
  for (let attempt = 1; ; attempt++) {
    try {
      const cluster = await Cluster.start({ ...options, settings, environment: () => environment })
      await cluster.createTopic(TOPIC, queues, credentials)
      return cluster
    } catch (error) {
      // Another program may have taken a port before the broker could.
      const portTaken = error instanceof Error && error.message.includes('is in use by')
      if (!portTaken || attempt === START_ATTEMPTS) throw error
    }
  }
}

function protection(credentials: Credentials | undefined): Readonly<Record<string, string>> {
  if (credentials === undefined) return {}
  return {
    authenticationEnabled: 'true',
    authorizationEnabled: 'true',
    innerClientAuthenticationCredentials: JSON.stringify(credentials),
  }
}

export function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, durationMs)
  })
}

/** @throws Error when it takes longer */
export async function within<T>(limitMs: number, what: string, coming: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const limit = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`${what}: it took more than ${limitMs} ms`)), limitMs)
  })
  try {
    return await Promise.race([coming, limit])
  } finally {
    clearTimeout(timer)
  }
}

export function addresses(cluster: Cluster): string[] {
  return cluster.ids.map((id) => cluster.addressOf(id))
}

export function idOf(cluster: Cluster, address: string): string {
  const id = cluster.ids.find((candidate) => cluster.addressOf(candidate) === address)
  if (id === undefined) throw new Error(`${address} is not a broker of the group`)
  return id
}

/** Resolves when `id` has everything that the replica at `leaderAddress` has now. */
export async function caughtUp(
  cluster: Cluster,
  id: string,
  leaderAddress: string,
  limitMs: number,
): Promise<void> {
  const wanted = await queueEnds(leaderAddress, TOPIC)
  await eventually(
    async () => {
      const own = await queueEnds(cluster.addressOf(id), TOPIC)
      return wanted.every((end, queueId) => (own[queueId] ?? 0) >= end) ? true : undefined
    },
    { what: `${id} has caught up`, limitMs },
  )
}
