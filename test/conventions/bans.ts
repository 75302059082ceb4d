/**
 * Calls and forms that the conventions ban, each with the reason and what to use in its place.
 */
import { isTest, packageOf, type SourceFile } from './sources.ts'

export interface Ban {
  readonly name: string
  readonly pattern: RegExp
  readonly instead: string
  /** Where it counts; everywhere when absent. */
  readonly where?: (path: string) => boolean
  /** Which view of the file is searched; `code` (no strings, no comments) when absent. */
  readonly view?: 'text' | 'uncommented'
}

/** Files that run per message; one JSON.parse there costs more than everything else together. */
export const HOT_FILES: readonly string[] = [
  'ring/src/',
  'consensus/src/core/',
  ...['connection', 'outbox', 'listener', 'turn'].map((name) => `network/src/${name}.ts`),
  ...['remoting/frame.ts', 'dledger/', 'message/'].map((name) => `protocol/src/${name}`),
  ...['send-responses', 'log-appender', 'network-worker-port', 'worker-sends'].map(
    (name) => `broker/src/core/${name}.ts`,
  ),
  'broker/src/sockets/client-gate.ts',
  'broker/src/network/socket-reads.ts',
  ...['core-port-frames', 'frame-parts', 'read-frames'].map((one) => `broker/src/shared/${one}.ts`),
  ...['files/segment-files', 'thread/io-agent'].map((name) => `io/src/${name}.ts`),
  ...['request-handler', 'pending-appends'].map((name) => `engine/src/thread/${name}.ts`),
  ...['importer/request-queue', 'shared/ledger-frames'].map((name) => `engine/src/${name}.ts`),
].map((start) => `packages/${start}`)

function isHot(path: string): boolean {
  return !isTest(path) && HOT_FILES.some((start) => path.startsWith(start))
}

/** Packages that are commands: stdout and the process are theirs. */
const COMMAND_PACKAGES: readonly string[] = ['cli', 'mqadmin', 'console', 'ledger-cli']

function isLibrary(path: string): boolean {
  const home = packageOf(path)
  return home !== undefined && !COMMAND_PACKAGES.includes(home) && !isTest(path)
}

/** The broker's store, without its test helpers and the tool that builds a store for Apache. */
function isSimulatedStore(path: string): boolean {
  const isHelper = /-fake\.ts$|\/(sample-store|plain-sample)\.ts$|\/rollback\//.test(path)
  return /^packages\/store\/src\//.test(path) && !isTest(path) && !isHelper
}

/** The readers of queues, and the accounting that must answer without the bucket. */
const KNOWS_TIERS =
  /\/(history-reader|queue-reader|find-messages|lag-samples|filtered-messages|retry-owners)\.ts$/

const PLATFORM = 'packages/base/src/platform.ts'

export const BANS: readonly Ban[] = [
  {
    name: 'process.platform',
    pattern: /\bprocess\.platform\b/g,
    where: (path) => packageOf(path) !== undefined && !isTest(path) && path !== PLATFORM,
    instead: `${PLATFORM}, which has all that differs between systems`,
  },
  {
    name: 'real files or real time in the store',
    pattern: /'node:fs(\/promises)?'|\b(onDisk|(performance|Date)\.now\(|Math\.random\()/g,
    view: 'uncommented',
    where: isSimulatedStore,
    instead: "the store's Disk, Clock and Random: simulated faults reach nothing else",
  },
  {
    name: 'repair outside of the read interface',
    pattern: /\.repairUnit\(/g,
    where: (path) =>
      /^packages\/broker\/src\/service\/(?!common\/messages)/.test(path) && !isTest(path),
    instead: 'readOrRepair, checkedUnit or recover, so that all readers treat corruption alike',
  },
  {
    name: 'tiered storage outside of the read interface',
    pattern: /\.(isInHistory|mustFetch|runAt)\(/g,
    where: (path) => packageOf(path) === 'broker' && !isTest(path) && !KNOWS_TIERS.test(path),
    instead: 'queue-reader.ts or findMessages, which read a message wherever it is stored',
  },
  {
    name: 'sleep in a test',
    pattern: /\bsetTimeout\(\s*(resolve|done|r|res|ok)\b|timers\/promises|\bsleep\(|\bdelay\(/g,
    view: 'uncommented',
    // Two give the shipped code its timers in virtual time. Slow clients and jobs are pauses.
    where: (path) =>
      isTest(path) &&
      !/^test\/(sim\/broker\/(loader|timers)|load\/paced-clients|clients\/(grpc-node|messaging)\/(calm|driver))\.ts$/.test(
        path,
      ),
    instead:
      'wait for the event itself (a reply, once(), a promise): a sleep is too short or too long',
  },
  {
    name: 'time limit of a test',
    pattern: /^\s*timeout: /gm,
    where: isTest,
    instead: 'none: a busy machine reaches it. The whole run has a limit for what hangs',
  },
  {
    name: 'list spread into the arguments of a built-in function',
    pattern:
      /\.(push|unshift|splice|toSpliced|concat|of|max|min|assign|fromCharCode|fromCodePoint)\(([^()[\]{}]|\([^()]*\))*\.\.\.|\.apply\((null|undefined|this|Math)\b/g,
    where: (path) => packageOf(path) !== undefined && !isTest(path) && !path.endsWith('-fake.ts'),
    instead: 'pushAll, maxOf or minOf of base, or a loop: a long list overflows the stack',
  },
  {
    name: 'Atomics.wait',
    pattern: /\bAtomics\.wait\(/g,
    where: (path) => packageOf(path) !== 'ring' && path !== PLATFORM,
    instead: 'Doorbell.wait: it is bounded and looks again after a missed notification',
  },
  {
    name: 'JSON.parse on the hot path',
    pattern: /\bJSON\.(parse|stringify)\(/g,
    where: isHot,
    instead: 'read and write bytes at offsets; text costs an allocation per field and message',
  },
  {
    name: 'console',
    pattern: /\bconsole\.\w+\(/g,
    where: isLibrary,
    instead: 'the log function that the component is given; stdout belongs to commands',
  },
  {
    name: 'warning or error without an event code',
    pattern:
      /\b(log|say|report)(\?\.)?\(\s*'(warn|error)'|\blog\.(warn|error)\(|\blog\[level\]|'log',\s+level: '/g,
    view: 'uncommented',
    where: (path) => packageOf(path) !== undefined && !isTest(path),
    instead: 'logEvent or an EventLog, with a code of base/src/log/events.ts',
  },
  {
    name: 'process.exit',
    pattern: /\bprocess\.exit\(/g,
    where: isLibrary,
    instead: 'throw or report; only the command knows what else must be closed first',
  },
  {
    name: 'default export',
    pattern: /^export default\b/gm,
    instead: 'a named export, so that one thing has one name everywhere',
  },
  {
    name: 'enum',
    pattern: /^\s*(export\s+)?(declare\s+)?(const\s+)?enum\s+\w/gm,
    instead: 'an `as const` object and its union: Node strips types, it does not compile',
  },
  {
    name: 'namespace',
    pattern: /^\s*(export\s+)?(declare\s+)?namespace\s+\w/gm,
    instead: 'a module: Node strips types, it does not compile',
  },
  {
    name: 'note for later',
    pattern: new RegExp(
      `\\b(${['TO' + 'DO', 'FIX' + 'ME', 'XX' + 'X', 'HA' + 'CK'].join('|')})\\b`,
      'g',
    ),
    view: 'text',
    instead: 'do it, or open an issue: a note in the source is read by nobody',
  },
  {
    name: 'silenced type check',
    pattern: /@ts-(ignore|expect-error|nocheck)/g,
    view: 'text',
    instead: 'the true type; a silenced line hides the next mistake as well',
  },
  {
    name: 'focused test',
    pattern: /\b(test|it|describe)\.only\(/g,
    instead: 'all tests: one left in switches the others off',
  },
]

/** Uses of banned things, as `path:line: what, and what instead`. */
export function banProblems(file: SourceFile): string[] {
  const problems: string[] = []
  for (const ban of BANS) {
    if (ban.where !== undefined && !ban.where(file.path)) continue
    const view = ban.view === undefined ? file.code : file[ban.view]
    for (const match of view.matchAll(ban.pattern)) {
      if (ban.view === 'uncommented' && isWord(file, match.index, ban)) continue
      const line = file.text.slice(0, match.index).split('\n').length
      problems.push(`${file.path}:${line}: ${ban.name}; use ${ban.instead}`)
    }
  }
  return problems
}

/** A call that only stands in a string is none; a module's name always does. */
function isWord(file: SourceFile, index: number, ban: Ban): boolean {
  return file.code[index] === ' ' && !/^timers/.test(file.text.slice(index)) && ban.view !== 'text'
}
