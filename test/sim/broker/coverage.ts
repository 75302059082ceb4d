/**
 * Reports which lines of the store, the tables and the delivery services the seeds reach, or of the
 * gRPC service for seeds with several broker groups.
 */
import { type FileCoverage, measureCoverage } from '../coverage.ts'
import type { Features } from './features/table.ts'
import { sourcePath } from './limits.ts'
import { loadWorld } from './loader.ts'

const FOLDERS = [
  'store',
  'state',
  'service/common/messages',
  'service/storage/retention',
  ...['send', 'timers', 'transactions'].map((name) => `service/producing/${name}`),
  ...['pull', 'pop', 'lite', 'locks', 'scan'].map((name) => `service/consuming/${name}`),
]
const CLUSTER_FOLDERS = ['service/grpc']
/** They unpack sample stores for unit tests, and no shipped code imports them. */
const FIXTURES = ['store/sample-store.ts', 'store/legacy/plain-sample.ts'].map(sourcePath)
const MIN_PERCENT = 80

/** Resolves with true if every seed passes, and they reach enough lines of each folder. */
export async function checkCoverage(
  from: number,
  seeds: number,
  features: Features | undefined,
): Promise<boolean> {
  let folders = FOLDERS
  const paths = [...FOLDERS, ...CLUSTER_FOLDERS].map(sourcePath)
  const measured = await measureCoverage(paths, async () => {
    const { World, scenarioOf } = await loadWorld('')
    if (scenarioOf(from, features).groups > 1) folders = CLUSTER_FOLDERS
    for (let seed = from; seed < from + seeds; seed++) {
      const { failure } = await new World(seed, features).run()
      if (failure !== '') throw new Error(`seed ${seed} failed: ${failure}`)
    }
  })
  const isIn = (folder: string, file: string) => file.startsWith(`${sourcePath(folder)}/`)
  const files = measured.filter(({ file }) => {
    return !FIXTURES.includes(file) && folders.some((folder) => isIn(folder, file))
  })
  for (const one of files.filter(({ gaps }) => gaps.length > 0)) {
    const places = new Set(one.gaps.map(({ within }) => within || '(whole file)'))
    console.log(`${lineOf(one.file, [one])}; gaps in ${[...places].join(' ')}`)
  }
  console.log('')
  let lowestPercent = 100
  for (const folder of folders) {
    const own = files.filter(({ file }) => isIn(folder, file))
    console.log(lineOf(folder, own))
    lowestPercent = Math.min(lowestPercent, percentOf(own))
  }
  console.log(lineOf('all', files))
  return lowestPercent >= MIN_PERCENT
}

function linesOf(files: readonly FileCoverage[]): number {
  return files.reduce((sum, { codeLines }) => sum + codeLines, 0)
}

function percentOf(files: readonly FileCoverage[]): number {
  const missed = files.flatMap(({ gaps }) => gaps.flatMap(({ lines }) => lines)).length
  return 100 * (1 - missed / linesOf(files))
}

function lineOf(name: string, files: readonly FileCoverage[]): string {
  return `${name}: ${percentOf(files).toFixed(1)}% of ${linesOf(files)} lines`
}
