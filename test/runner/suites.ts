/**
 * The gate and the suites behind it. Invariant: every test file is in exactly one of them, and a
 * new file is in the gate unless its folder belongs to a suite.
 */
import { allTestFiles, kindOf } from './files.ts'

export interface Suite {
  readonly name: string
  /** Beginnings of the paths of its test files. The longest match of all suites decides. */
  readonly files: readonly string[]
  /** Command lines. The exit code is the result. */
  readonly programs: readonly string[]
  /** A change below one of these requires the suite, as does a change to one of its test files. */
  readonly paths: readonly string[]
}

const LOG_SIM = 'node test/sim/run.ts --jobs 1'
const BROKER_SIM = 'node test/sim/broker/run.ts --jobs 1'
const MODEL = 'node test/sim/model/run.ts --jobs 1'
const COMMANDS = 'node test/sim/commands/run.ts'

function seeds(simulation: string, from: number, count: number): string {
  return `${simulation} --from ${from} --seeds ${count}`
}

function testsIn(folder: string, names: string): string[] {
  return names.split(/\s+/).map((name) => `test/${folder}/${name}.test.ts`)
}

/** `npm test` is these programs and the files of `isQuick`. */
export const QUICK_PROGRAMS: readonly string[] = [
  'biome check .',
  'tsc -p tsconfig.json --noEmit',
  'tsc -p packages/console/page',
  seeds(LOG_SIM, 1, 60),
  seeds(BROKER_SIM, 1, 12),
]

export function isQuick(file: string): boolean {
  return ['house', 'unit', 'slow'].includes(kindOf(file)) || file.startsWith('test/promises/')
}

export const GATE: Suite = {
  name: 'gate',
  files: [
    '',
    ...testsIn('chaos', 'leader-loss maintenance members disk-full bad-disk hanging-disk'),
    ...testsIn('chaos', 'disaster-recovery'),
    ...testsIn('clients', 'java go features java-features transactions timers grpc users'),
    ...testsIn('linear', 'linear'),
    ...testsIn('pack', 'tarball'),
    ...testsIn('power', 'power-loss'),
    ...testsIn('tier', 'continuous-backup'),
    ...testsIn('upgrade', 'last-release format-2-store single-node other-samples rollback'),
  ],
  programs: [
    ...QUICK_PROGRAMS,
    'node scripts/build-wasm.mjs --check',
    seeds(LOG_SIM, 61, 40),
    seeds(LOG_SIM, 500_000, 20),
    seeds(BROKER_SIM, 20_000, 2),
    seeds(BROKER_SIM, 50_000, 2),
    seeds(BROKER_SIM, 75_000, 2),
    seeds(BROKER_SIM, 500_000, 2),
    seeds(BROKER_SIM, 1_000_000, 2),
    seeds(BROKER_SIM, 400_000_000, 4),
    seeds(BROKER_SIM, 700_000_000, 2),
    seeds(BROKER_SIM, 100_000_000, 12),
    seeds(BROKER_SIM, 800_000_000, 6),
    seeds(BROKER_SIM, 150_000_000, 2),
    seeds(BROKER_SIM, 200_000_000, 4),
    seeds(BROKER_SIM, 300_000_000, 4),
    `${seeds(MODEL, 1, 200)} --coverage`,
    seeds(COMMANDS, 208, 24),
  ],
  paths: [],
}

export const SUITES: readonly Suite[] = [
  {
    name: 'apache',
    files: ['test/upgrade/', 'test/clients/proxy.test.ts', 'test/quick-start/proxy.test.ts'],
    programs: [],
    paths: [
      'packages/migration',
      'packages/plain-log',
      'packages/protocol',
      'packages/store',
      'packages/broker/src/service/storage/migration',
      'test/upgrade',
    ],
  },
  {
    name: 'clients',
    files: [
      'test/clients/',
      'test/console/',
      'test/examples/',
      'test/procedures/',
      'test/sim/remedies/remedies.test.ts',
    ],
    programs: [],
    paths: [
      'packages/protocol',
      'packages/grpc',
      'packages/name-server',
      'packages/broker/src/service',
      'packages/config',
      'packages/mqadmin',
      'packages/console',
      'packages/cli',
      'examples',
      'test/clients',
      'test/console',
      'test/harness',
      'test/procedures',
    ],
  },
  {
    name: 'deploy',
    files: ['test/deploy/', 'test/kubernetes/', 'test/pack/', 'test/quick-start/', 'test/standby/'],
    programs: [],
    paths: [
      'bin',
      'deploy',
      'docs/operate',
      'scripts',
      'package.json',
      'pnpm-lock.yaml',
      'fast-try.sh',
      'packages/cli/bin',
      'packages/config',
      'packages/cli/src/quick-start',
      'test/deploy',
      'test/kubernetes',
      'test/pack',
      'test/standby',
    ],
  },
  {
    name: 'faults',
    files: [
      'test/chaos/',
      'test/ledger/',
      'test/linear/',
      'test/load/',
      'test/power/',
      'test/sim/capacity/',
      'test/tier/',
    ],
    programs: [
      'node test/search/run.ts --quick',
      ...[101, 351].map((from) => seeds(LOG_SIM, from, 250)),
      seeds(LOG_SIM, 523_320, 20),
      seeds(BROKER_SIM, 13, 28),
      seeds(BROKER_SIM, 20_002, 4),
      seeds(BROKER_SIM, 1_020_000, 1),
      seeds(BROKER_SIM, 50_002, 4),
      seeds(BROKER_SIM, 75_002, 2),
      seeds(BROKER_SIM, 400_000, 4),
      seeds(BROKER_SIM, 500_002, 6),
      seeds(BROKER_SIM, 400_000_004, 8),
      seeds(BROKER_SIM, 700_000_002, 4),
      // All kinds of gRPC sends and cold lite topics, with users, two broker groups and retention.
      seeds(BROKER_SIM, 400_006_424, 1),
      seeds(MODEL, 400_000_000, 24),
      seeds(BROKER_SIM, 100_000_012, 12),
      // Retention on a follower that has restarted, and gets no further entry.
      seeds(BROKER_SIM, 801_037_013, 1),
      // The leader's writer thread hangs.
      seeds(BROKER_SIM, 100_000_277, 1),
      seeds(BROKER_SIM, 150_000_002, 4),
      seeds(BROKER_SIM, 200_000_004, 8),
      seeds(BROKER_SIM, 300_000_060, 12),
    ],
    paths: [
      'packages/ring',
      'packages/consensus',
      'packages/io',
      'packages/network',
      'packages/hot-path',
      'packages/engine',
      'packages/store',
      'packages/tier',
      'packages/broker',
      'packages/ledger-cli',
      'test/chaos',
      'test/load',
      'test/power',
      'test/search',
      'test/sim',
    ],
  },
  {
    name: 'gray',
    files: ['test/gray/'],
    programs: [COMMANDS],
    paths: [
      'packages/consensus',
      'packages/io',
      'packages/network',
      'packages/engine',
      'packages/broker',
      'packages/config',
      'packages/mqadmin',
      'packages/console',
      'packages/cli',
      'test/deploy/namespaces.ts',
      'test/gray',
      'test/sim/commands',
    ],
  },
  {
    name: 'mutants',
    files: [
      'test/linear/mutations.test.ts',
      'test/sim/capacity/bugs.test.ts',
      'test/sim/rare/bugs.test.ts',
      'test/sim/access/mutations.test.ts',
    ],
    programs: [
      `${LOG_SIM} --mutate all`,
      // In parts, so that each ends within the time limit of a job on a slow machine too.
      ...[1, 2, 3].map((part) => `${MODEL} --mutate all --part ${part}/3`),
      ...[1, 2, 3].map((part) => `${BROKER_SIM} --mutate local --part ${part}/3`),
      ...['backup', 'history'].map((part) => `${BROKER_SIM} --mutate ${part}`),
    ],
    paths: ['test/sim', 'test/linear', 'test/support/planted-bugs.ts'],
  },
  {
    name: 'windows',
    files: ['test/windows/'],
    programs: [],
    paths: [
      'bin/js',
      'packages/base',
      'packages/io/src/disk',
      'packages/store',
      'packages/config',
      'packages/cli',
      'test/windows',
    ],
  },
  {
    name: 'bench',
    files: ['bench/'],
    programs: [],
    paths: ['bench', 'test/gray', 'test/harness'],
  },
]

export function suiteOf(file: string): Suite {
  const matchOf = ({ files }: Suite): number => {
    return Math.max(
      -1,
      ...files.filter((start) => file.startsWith(start)).map(({ length }) => length),
    )
  }
  if (isQuick(file)) return GATE
  return SUITES.reduce((best, suite) => (matchOf(suite) > matchOf(best) ? suite : best), GATE)
}

export function filesOf(suite: Suite): string[] {
  return allTestFiles().filter((file) => suiteOf(file) === suite)
}

/** The suites, apart from the gate, that a change to these files requires. */
export function requiredBy(changed: readonly string[]): Suite[] {
  return SUITES.filter((suite) =>
    changed.some((file) => {
      if (file.endsWith('.test.ts')) return suiteOf(file) === suite
      return suite.paths.some((path) => file === path || file.startsWith(`${path}/`))
    }),
  )
}
