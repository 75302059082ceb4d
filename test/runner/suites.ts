/**
 * The fixed set, which every CI run completes, and the release stage. Invariant: every test file is
 * in exactly one suite, and a new file is in the gate unless its folder belongs to another.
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
  /** Parts of `paths` that do not require it, because other tests cover them. */
  readonly except?: readonly string[]
}

/** The gate checks each row of these against the handlers, the permissions and the manual. */
const REQUEST_LISTS = [
  'packages/protocol/src/remoting/codes.ts',
  'packages/protocol/src/remoting/request-table.ts',
]
/** The gate and `clients` cover what only administrators request. */
const ADMIN_REQUESTS = [
  'packages/broker/src/service/access/needs.ts',
  'packages/broker/src/service/admin/requests',
  'packages/broker/src/service/consuming/admin',
  'packages/broker/src/service/registry.ts',
]
/** The gate runs the two lists, and `tools` the cases of commands. */
const REQUEST_CASES = [
  'test/sim/commands',
  'test/sim/model/coverage.ts',
  'test/sim/values/remoting-requests.ts',
]

const LOG_SIM = 'node test/sim/run.ts --jobs 1'
const BROKER_SIM = 'node test/sim/broker/run.ts --jobs 1'
const MODEL = 'node test/sim/model/run.ts --jobs 1'
const VALUES = 'node test/sim/values/run.ts --jobs 1'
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
  return ['conventions', 'unit', 'slow'].includes(kindOf(file)) || file.startsWith('test/promises/')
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
    'test/upgrade/released-stores/',
  ],
  programs: [
    ...QUICK_PROGRAMS,
    'node scripts/build-wasm.mjs --check',
    seeds(LOG_SIM, 61, 40),
    seeds(LOG_SIM, 500_000, 20),
    // The default retention: with users, with moved dead letters, and with users and a backup.
    ...[15_013, 15_374, 65_018].map((seed) => seeds(BROKER_SIM, seed, 1)),
    seeds(BROKER_SIM, 20_000, 2),
    seeds(BROKER_SIM, 50_000, 2),
    seeds(BROKER_SIM, 75_000, 2),
    seeds(BROKER_SIM, 500_000, 2),
    seeds(BROKER_SIM, 1_000_000, 2),
    seeds(BROKER_SIM, 400_000_000, 4),
    seeds(BROKER_SIM, 400_050_000, 3),
    seeds(BROKER_SIM, 500_000_000, 2),
    seeds(BROKER_SIM, 600_000_000, 3),
    seeds(BROKER_SIM, 650_000_000, 1),
    seeds(BROKER_SIM, 700_000_000, 2),
    seeds(BROKER_SIM, 100_000_000, 12),
    seeds(BROKER_SIM, 800_000_000, 6),
    seeds(BROKER_SIM, 900_000_000, 4),
    seeds(BROKER_SIM, 150_000_000, 2),
    seeds(BROKER_SIM, 200_000_000, 4),
    seeds(BROKER_SIM, 300_000_000, 4),
    `${seeds(MODEL, 1, 200)} --coverage`,
    seeds(MODEL, 450_000_000, 12),
    seeds(MODEL, 470_000_000, 4),
    seeds(MODEL, 480_000_000, 10),
    seeds(MODEL, 490_000_000, 10),
    seeds(MODEL, 492_000_000, 4),
    seeds(MODEL, 495_000_000, 12),
    seeds(COMMANDS, 208, 24),
    seeds(VALUES, 1, 6),
  ],
  paths: [],
}

/** What best notices a broken broker. It does not depend on the change. */
export const FIXED_SUITES: readonly Suite[] = [
  GATE,
  {
    name: 'upgrade',
    files: [
      ...testsIn('upgrade', 'downgrade downgraded-store open-pops greatest-retry-count'),
      ...testsIn('upgrade', 'controller-mode pending-state plain-mode kept-position'),
    ],
    programs: [],
    paths: [
      'packages/migration',
      'packages/plain-log',
      'packages/protocol',
      'packages/store',
      'packages/broker/src/service/storage/migration',
      'test/upgrade',
    ],
    except: REQUEST_LISTS,
  },
  {
    name: 'clients',
    files: [
      'test/clients/',
      'test/messaging/',
      'test/procedures/',
      ...testsIn('console', 'console'),
      ...testsIn('deploy', 'alert-rules schemas three-servers'),
      ...testsIn('examples', 'examples'),
      ...testsIn('quick-start', 'commands first-messages'),
    ],
    programs: [],
    paths: [
      'packages/protocol',
      'packages/grpc',
      'packages/messaging',
      'packages/name-server',
      'packages/broker/src/service',
      'packages/settings',
      'packages/acl',
      'packages/relay',
      'packages/config',
      'packages/mqadmin',
      'packages/console',
      'packages/cli',
      'deploy',
      'docs/operate',
      'examples',
      'test/clients',
      'test/console',
      'test/harness',
      'test/procedures',
    ],
  },
  {
    name: 'faults',
    files: [
      'test/chaos/',
      'test/linear/',
      'test/load/',
      'test/power/',
      'test/sim/capacity/',
      'test/sim/drain/',
      'test/tier/',
    ],
    programs: [
      // All kinds of gRPC sends and cold lite topics, with users, two broker groups and retention.
      seeds(BROKER_SIM, 400_006_424, 1),
      // The leader's writer thread hangs.
      seeds(BROKER_SIM, 100_000_277, 1),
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
      'test/chaos',
      'test/load',
      'test/power',
      'test/sim',
      'test/tier',
    ],
    except: [...ADMIN_REQUESTS, ...REQUEST_CASES],
  },
  {
    name: 'gray',
    files: ['test/gray/'],
    programs: [],
    paths: [
      'packages/consensus',
      'packages/io',
      'packages/network',
      'packages/engine',
      'packages/broker',
      'packages/config',
      'packages/cli',
      'test/deploy/namespaces.ts',
      'test/gray',
    ],
  },
  {
    name: 'mutants',
    files: [],
    // In parts, so that a job ends within its time limit even if it has to search.
    programs: [
      ...[1, 2, 3, 4].map((part) => `broker --part ${part}/4`),
      ...['log', 'model', 'access test search values', 'linear'],
    ].map((bugs) => `node test/bugs/run.ts --jobs 1 ${bugs}`),
    paths: ['test/bugs', 'test/sim', 'test/search', 'test/linear', 'test/support/source-edits.ts'],
    except: REQUEST_CASES,
  },
]

/** Slow installations, tools and extra seeds. The paths of each are only its own code. */
export const RELEASE_SUITES: readonly Suite[] = [
  {
    name: 'long',
    files: [
      'bench/load/kinds/budget.integration.test.ts',
      ...testsIn('chaos', 'forgotten-group'),
      ...testsIn('clients', 'broadcasting-scale crashing-message subscriptions'),
      ...testsIn('clients', 'canary-lanes protect-group second-group'),
      ...testsIn('gray', 'placement'),
      ...testsIn('load', 'churn footprint'),
      ...testsIn('tier', 'history'),
      ...testsIn('upgrade', 'live-fake replica-secret'),
    ],
    programs: [],
    paths: [
      'packages/broker',
      'packages/migration',
      'packages/network',
      'packages/store',
      'packages/tier',
    ],
    except: ADMIN_REQUESTS,
  },
  {
    name: 'apache',
    files: [
      'test/upgrade/',
      'test/clients/proxy.test.ts',
      'test/messaging/apache.test.ts',
      'test/quick-start/proxy.test.ts',
    ],
    programs: [],
    paths: [
      'packages/migration',
      'packages/plain-log',
      'packages/store/src/store/legacy',
      'packages/store/src/store/rollback',
      'packages/mqadmin/src/upgrade',
      'test/harness/proxy.ts',
      'test/harness/released.ts',
      'test/upgrade',
    ],
  },
  {
    name: 'tools',
    files: [
      'test/console/',
      'test/examples/',
      'test/ledger/',
      'test/messaging/broker-groups.test.ts',
      ...testsIn('clients', 'mqadmin mqadmin-pairs'),
      'test/sim/remedies/remedies.test.ts',
    ],
    programs: [COMMANDS],
    paths: [
      'examples/clients',
      'packages/console',
      'packages/ledger-cli',
      'packages/mqadmin',
      'test/console',
      'test/examples',
      'test/ledger',
      'test/sim/commands',
      'test/sim/remedies',
    ],
  },
  {
    name: 'install',
    files: ['test/pack/', 'test/quick-start/'],
    programs: [],
    paths: [
      'bin',
      'fast-try.sh',
      'package.json',
      'pnpm-lock.yaml',
      'scripts',
      'packages/cli/bin',
      'packages/cli/src/dev',
      'packages/cli/src/quick-start',
      'test/pack',
      'test/quick-start',
    ],
    // No installation runs it, and a convention test checks its output.
    except: ['scripts/remoting-tables.ts'],
  },
  {
    name: 'deploy',
    files: ['test/deploy/', 'test/kubernetes/'],
    programs: [],
    paths: [
      'deploy',
      'docs/operate/three-servers.md',
      'docs/operate/maintenance.md',
      'docs/operate/tls.md',
      'docs/operate/helm.md',
      'docs/operate/containers.md',
      'packages/cli/src/commands/configure',
      'packages/cli/src/commands/install',
      'scripts/site',
      'test/deploy',
      'test/kubernetes',
    ],
  },
  {
    name: 'standby',
    files: ['test/standby/'],
    programs: [],
    paths: [
      'docs/operate/standby.md',
      'packages/mqadmin/src/site',
      'packages/broker/src/core/standby-site-watch.ts',
      'packages/broker/src/process/promotion.ts',
      'test/standby',
    ],
  },
  {
    name: 'calm',
    files: ['test/calm/'],
    programs: [],
    paths: [
      'packages/network/src/group',
      'packages/relay',
      'packages/broker/src/sockets/grpc',
      'packages/broker/src/service/consuming/groups',
      'test/calm',
      'test/harness/calm-oracle.ts',
    ],
  },
  {
    name: 'sqs',
    files: ['test/sqs/', 'test/upgrade/sqs-queues.test.ts'],
    programs: [],
    paths: ['packages/sqs', 'docs/develop/sqs.md', 'test/sqs'],
  },
  {
    name: 'minio',
    files: testsIn('tier', 'minio-backup minio-history'),
    programs: [],
    paths: ['packages/tier/src/objects', 'test/harness/s3-servers.ts'],
  },
  {
    name: 'seeds',
    files: [],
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
      seeds(MODEL, 400_000_000, 24),
      seeds(MODEL, 450_000_012, 60),
      seeds(MODEL, 470_000_004, 30),
      seeds(MODEL, 480_000_010, 50),
      seeds(MODEL, 490_000_010, 80),
      seeds(MODEL, 492_000_004, 40),
      `${seeds(MODEL, 495_000_012, 88)} --coverage`,
      seeds(VALUES, 7, 36),
      seeds(VALUES, 1_000, 8),
      seeds(BROKER_SIM, 650_000_001, 3),
      seeds(BROKER_SIM, 100_000_012, 12),
      seeds(BROKER_SIM, 150_000_002, 4),
      seeds(BROKER_SIM, 200_000_004, 8),
      seeds(BROKER_SIM, 300_000_060, 12),
    ],
    paths: ['packages/consensus', 'test/search', 'test/sim'],
    except: REQUEST_CASES,
  },
  {
    name: 'bench',
    files: ['bench/'],
    programs: [],
    paths: ['bench'],
  },
]

export const SUITES: readonly Suite[] = [...FIXED_SUITES, ...RELEASE_SUITES]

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
      if (file.endsWith('.test.ts')) return suite !== GATE && suiteOf(file) === suite
      const hasFile = (path: string): boolean => file === path || file.startsWith(`${path}/`)
      return suite.paths.some(hasFile) && !suite.except?.some(hasFile)
    }),
  )
}
