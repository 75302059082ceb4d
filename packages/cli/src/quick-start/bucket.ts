/**
 * The bucket of a quick-start cluster that was started with `--tiered`: a directory that all
 * replicas share. A cluster that was created with it keeps it.
 */
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ClusterLayout } from './layout.ts'

type Cluster = Pick<ClusterLayout, 'directory'>

export const BUCKET = 'bucket'

export function bucketPath({ directory }: Cluster): string {
  return join(directory, BUCKET)
}

export function hasBucket(cluster: Cluster): boolean {
  return existsSync(bucketPath(cluster))
}

export function makeBucket(cluster: Cluster): void {
  mkdirSync(bucketPath(cluster), { recursive: true, mode: 0o700 })
}

/** Lines for the configuration of each broker; none without a bucket. */
export function bucketSettings(cluster: Cluster): [string, string][] {
  if (!hasBucket(cluster)) return []
  return [
    ['objectStoreEndpoint', pathToFileURL(cluster.directory).href],
    ['objectStoreBucket', BUCKET],
  ]
}
