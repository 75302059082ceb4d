/**
 * Chooses the thread layout of brokers under test, and the number of cores that they find. The
 * defaults depend on the cores, so one machine would only ever test one layout.
 * RINGLEDGER_TEST_THREADS=folded or separate forces the layout, RINGLEDGER_TEST_CORES the cores.
 */
import { availableParallelism } from 'node:os'
import { relative } from 'node:path'
import { ROOT } from '../support/run-command.ts'

export const THREAD_LAYOUTS = ['folded', 'separate'] as const
export type ThreadLayout = (typeof THREAD_LAYOUTS)[number]
export const LAYOUT_VARIABLE = 'RINGLEDGER_TEST_THREADS'
const CORES_VARIABLE = 'RINGLEDGER_TEST_CORES'
const SMALL_HOST_CORES = 2
/** A broker has six network threads there. */
const LARGE_HOST_CORES = 12

const LARGE_HOST_FILES: readonly string[] = [
  'test/chaos/leader-loss.test.ts',
  'test/chaos/quotas.test.ts',
  'test/clients/grpc.test.ts',
  'test/clients/lite-topics.test.ts',
]

/** The other test files of these two folders run folded. */
export const SEPARATE_FILES: readonly string[] = [
  ...LARGE_HOST_FILES,
  'test/chaos/bad-disk.test.ts',
  'test/clients/go.test.ts',
  'test/clients/tls.test.ts',
]

/** For tests that alternate between cases or replicas: even turns are separate. */
export function layoutOfTurn(turn: number): ThreadLayout {
  return forcedLayout() ?? (turn % 2 === 0 ? 'separate' : 'folded')
}

/** For the file that this process runs; undefined leaves the choice to the broker. */
export function layoutOfFile(path: string = process.argv[1] ?? ''): ThreadLayout | undefined {
  const file = relative(ROOT, path)
  const alternates = /^test\/(chaos|clients)\/.*\.test\.ts$/.test(file)
  if (!alternates) return forcedLayout()
  return forcedLayout() ?? (SEPARATE_FILES.includes(file) ? 'separate' : 'folded')
}

/** For the file that this process runs. Undefined for a benchmark, which uses the real cores. */
export function coresOfFile(path: string = process.argv[1] ?? ''): number | undefined {
  const forced = process.env[CORES_VARIABLE]
  if (forced) {
    if (/^[1-9]\d*$/.test(forced)) return Number(forced)
    throw new Error(`${CORES_VARIABLE}=${forced}: it is a number of cores`)
  }
  if (!path.endsWith('.test.ts')) return undefined
  return LARGE_HOST_FILES.includes(relative(ROOT, path)) ? LARGE_HOST_CORES : SMALL_HOST_CORES
}

/** The options with which a Node.js process finds so many cores. */
export function coreOptions(cores: number | undefined): string[] {
  if (cores === undefined || cores === availableParallelism()) return []
  return [`--import=${new URL(`./reported-cores.mjs?${cores}`, import.meta.url)}`]
}

function forcedLayout(): ThreadLayout | undefined {
  const value = process.env[LAYOUT_VARIABLE] || undefined
  const layout = THREAD_LAYOUTS.find((one) => one === value)
  if (layout !== value) throw new Error(`${LAYOUT_VARIABLE}=${value}: it is folded or separate`)
  return layout
}
