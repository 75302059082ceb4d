/**
 * Starts the cluster to measure: brokers and a name server in processes of their own, with default
 * settings, on free ports and in a temporary directory.
 */
import type { Credentials } from '@ringledger/protocol'
import { Cluster, type ClusterOptions } from '../../../test/harness/cluster.ts'

export const TOPIC = 'Resilience'
const START_ATTEMPTS = 5

export interface GroupOptions
  extends Pick<ClusterOptions, 'checkout' | 'groupAddress' | 'prepare' | 'together'> {
  readonly nodes: 1 | 3
  /** Lines for every broker.conf. */
  readonly settings: Readonly<Record<string, string>>
  /** More environment variables for every broker, or by its id. */
  readonly environment?: NodeJS.ProcessEnv | ((id: string) => NodeJS.ProcessEnv)
  readonly queues: number
  /** The brokers demand signatures, and this is their super user. */
  readonly credentials?: Credentials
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
  const { queues, environment: given = {}, credentials } = options
  const environment = typeof given === 'function' ? given : () => given
  const settings = { ...options.settings, ...protection(credentials) }
  for (let attempt = 1; ; attempt++) {
    try {
      const cluster = await Cluster.start({ ...options, settings, environment })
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
