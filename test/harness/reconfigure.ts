/** Changes a replica's file, as an operator does between two starts. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from './cluster.ts'

/** Undefined removes a setting. */
export function reconfigure(
  cluster: Cluster,
  id: string,
  settings: Record<string, string | undefined>,
): void {
  const path = join(cluster.directory, `${id}.conf`)
  const kept = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !(line.split('=')[0]! in settings))
  const added = Object.entries(settings).flatMap(([key, value]) =>
    value === undefined ? [] : `${key}=${value}`,
  )
  writeFileSync(path, `${[...kept, ...added].join('\n')}\n`)
}
