/**
 * Chooses the thread layout of brokers under test. The default depends on the number of cores, so
 * one machine would only ever test one layout. RINGLEDGER_TEST_THREADS=folded or separate
 * forces it.
 */
import { relative } from 'node:path'
import { ROOT } from '../support/run-command.ts'

export const THREAD_LAYOUTS = ['folded', 'separate'] as const
export type ThreadLayout = (typeof THREAD_LAYOUTS)[number]
export const LAYOUT_VARIABLE = 'RINGLEDGER_TEST_THREADS'

/** The other test files of these two folders run folded. */
export const SEPARATE_FILES: readonly string[] = [
  'test/chaos/bad-disk.test.ts',
  'test/chaos/leader-loss.test.ts',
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

function forcedLayout(): ThreadLayout | undefined {
  const value = process.env[LAYOUT_VARIABLE] || undefined
  const layout = THREAD_LAYOUTS.find((one) => one === value)
  if (layout !== value) throw new Error(`${LAYOUT_VARIABLE}=${value}: it is folded or separate`)
  return layout
}
