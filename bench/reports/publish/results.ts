/**
 * The file of finished measurements. Invariant: all of them were made under the same conditions,
 * and an interruption leaves the file whole.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { UsageError } from '../../arguments.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'

/** The results that the pages show. */
export const PUBLISHED_FILE = 'bench/reports/publish/results.json'
const STORED_DIGITS = 6

export interface Conditions {
  readonly commit: string
  readonly hostName: string
  readonly processor: string
  readonly cores: number
  readonly memoryGib: number
  readonly kernel: string
  readonly node: string
  /** The versions of the job queues. */
  readonly redis: string
  readonly postgreSql: string
  readonly bullmq: string
  readonly pgBoss: string
  /** Where the brokers have their files. */
  readonly directory: string
  readonly rounds: number
  readonly seconds: number
  readonly quick: boolean
}

export interface Measurement {
  readonly system: string
  readonly name: string
  readonly round: number
  readonly figures?: MetricsSnapshot
  /** Why another system has no result. */
  readonly error?: string
}

export interface Results {
  readonly conditions: Conditions
  readonly measurements: Measurement[]
}

/** @throws UsageError when the file has measurements under other conditions */
export function readResults(
  path: string,
  conditions: Conditions,
  hasSameCode: (commit: string) => boolean,
): Results {
  if (!existsSync(path)) return { conditions, measurements: [] }
  const results = parse(path)
  for (const [name, now] of Object.entries(conditions)) {
    const before = results.conditions[name as keyof Conditions]
    if (before === now || (name === 'commit' && hasSameCode(String(before)))) continue
    const advice = 'Return to that, or delete the file to start again.'
    throw new UsageError(`${path} was measured with ${name} ${before}, not ${now}. ${advice}`)
  }
  return results
}

export function publishedResults(root: string): Results {
  return parse(join(root, PUBLISHED_FILE))
}

export function writeResults(path: string, results: Results): void {
  const rounded = (_: string, value: unknown): unknown =>
    typeof value === 'number' ? Number(value.toPrecision(STORED_DIGITS)) : value
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.new`, `${JSON.stringify(results, rounded, 2)}\n`, { flush: true })
  renameSync(`${path}.new`, path)
}

/** A failure may have left its system degraded, so none of that system's results is kept. */
export function withoutFailedSystems(measurements: readonly Measurement[]): Measurement[] {
  const failed = measurements.filter(({ error }) => error !== undefined)
  return measurements.filter(({ system }) => !failed.some((one) => one.system === system))
}

function parse(path: string): Results {
  try {
    const { conditions, measurements } = JSON.parse(readFileSync(path, 'utf8'))
    if (conditions && Array.isArray(measurements)) return { conditions, measurements }
    throw new Error('it has no measurements')
  } catch (error) {
    throw new UsageError(
      `cannot use ${path}: ${(error as Error).message}. Delete it to start again.`,
    )
  }
}
