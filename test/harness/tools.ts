/**
 * The real clients and tools, fetched through Maven, the Go proxy and npm, and compiled when their
 * sources change. They are kept in ~/.cache/ringledger-test.
 */
import { basename, delimiter, join } from 'node:path'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'
import type { Program } from './client-driver.ts'
import { type Load, loadWords } from './load.ts'

const CLIENTS = join(ROOT, 'test', 'clients')
const FETCH_LIMIT_MS = 8 * 60_000
const CACHE = new ProgramCache('ringledger-test', FETCH_LIMIT_MS)

export const JAVA_VERSIONS = ['5.5.1', '5.4.0', '4.9.4'] as const
/** 5.5.0 is the client and the mqadmin that go with Apache's brokers in the tests. */
export type JavaVersion = (typeof JAVA_VERSIONS)[number] | '5.5.0'

/**
 * Without this, a 4.9.4 client leaves new queues unlocked for up to 20 s. Later ones must not have
 * it: a member that leaves may lock its queues again after it gave them back, and they stay locked
 * for a minute.
 */
const VERSION_OPTIONS: Readonly<Record<JavaVersion, readonly string[]>> = {
  '5.5.1': [],
  '5.5.0': [],
  '5.4.0': [],
  '4.9.4': ['-Drocketmq.client.rebalance.lockInterval=1000'],
}

const DRIVER_SOURCES = [
  'ClientDriver',
  'Producing',
  'Transacting',
  'Consuming',
  'Pulling',
  'Dumping',
  'Replying',
  'Timing',
  'Load',
] as const

/** A small JVM that starts quickly and copes with tens of thousands of messages. */
const SMALL_JVM: readonly string[] = ['-Xmx128m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']

const JVM_OPTIONS: readonly string[] = [
  ...SMALL_JVM,
  // How soon a member asks again for queues that another member still has; 20 s by default.
  '-Drocketmq.client.rebalance.waitInterval=1000',
  '-Drocketmq.client.unlockDelayTimeMills=1000',
]

/** The driver of the Java client of that version. */
export function javaClient(version: JavaVersion, home: string): Program {
  return java(version, 'ClientDriver', DRIVER_SOURCES, home)
}

/** The same driver with nothing set that the client has a default for. */
export function defaultJavaClient(version: JavaVersion, home: string): Program {
  return java(version, 'ClientDriver', DRIVER_SOURCES, home, SMALL_JVM)
}

/** Runs many commands of the real mqadmin in one process (test/clients/java/AdminDriver.java). */
export function javaAdmin(home: string, version: JavaVersion = '5.4.0'): Program {
  return java(version, 'AdminDriver', ['AdminDriver'], home)
}

/** The Java client of a user, who signs (test/clients/java/SigningDriver.java). */
export function signingClient(version: JavaVersion, home: string): Program {
  return java(version, 'SigningDriver', ['SigningDriver'], home)
}

/** The application of the calm day, with default settings. `options` are the JVM's. */
export function calmJavaClient(
  version: JavaVersion,
  home: string,
  options: readonly string[] = [],
): Program {
  return java(version, 'CalmDriver', ['CalmDriver'], home, [...SMALL_JVM, ...options])
}

/** Users who read old messages (test/clients/java/HistoryDriver.java). */
export function historyClient(home: string): Program {
  return java('5.5.1', 'HistoryDriver', [...DRIVER_SOURCES, 'HistoryDriver'], home)
}

/**
 * RocketMQ 4.9's own access control on the files in a directory (test/clients/java/AclDriver.java).
 */
export function javaAcl(rocketmqHome: string, home: string): Program {
  const program = java('4.9.4', 'AclDriver', ['AclDriver'], home)
  return { ...program, args: [`-Drocketmq.home.dir=${rocketmqHome}`, ...program.args] }
}

/** The driver of rocketmq-client-go. Broadcasting consumers store their offsets under `home`. */
export function goClient(home?: string): Program {
  const sources = [
    'main',
    'consuming',
    'keyed',
    'live',
    'producing',
    'replying',
    'signing',
    'transacting',
  ]
  const files = ['go.mod', 'go.sum', ...sources.map((name) => `${name}.go`)]
  const command = goProgram(join(CLIENTS, 'go'), files)
  return {
    command,
    args: [],
    env: { ...process.env, ROCKETMQ_GO_LOG_LEVEL: 'warn', ...(home && { HOME: home }) },
  }
}

/** The driver of the C++ remoting client, which Python's package `rocketmq` contains. */
export function cppClient(home: string): Program {
  const list = join(CLIENTS, 'cpp', 'requirements.txt')
  const modules = CACHE.once('cpp', [list], (made) => {
    CACHE.run('python3', ['-m', 'pip', 'install', '--quiet', '--target', made, '-r', list], made)
  })
  const env = { ...process.env, HOME: home, PYTHONPATH: modules }
  return { command: 'python3', args: [join(CLIENTS, 'cpp', 'driver.py')], env }
}

/** Builds a Go program from these files of a directory, and returns its path. */
export function goProgram(source: string, files: readonly string[]): string {
  const name = basename(source)
  const paths = files.map((file) => join(source, file))
  const directory = CACHE.once(name, paths, (made) => {
    CACHE.run('go', ['build', '-o', join(made, 'driver'), '.'], source)
  })
  return join(directory, 'driver')
}

/** The program that checks how strictly a server keeps to HTTP/2. */
export function h2spec(): string {
  const directory = CACHE.once('h2spec', [], (made) => {
    const program = 'github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible'
    CACHE.run('env', [`GOBIN=${made}`, 'go', 'install', program], made)
  })
  return join(directory, 'h2spec')
}

/** The driver of npm's ali-ons. */
export function aliOnsClient(): Program {
  return { command: process.execPath, args: [join(CLIENTS, 'ali-ons', 'driver.ts')] }
}

/** Applications with default settings (test/clients/java/Load.java). `options` are the JVM's. */
export function javaLoad(
  version: JavaVersion,
  home: string,
  nameServers: string,
  load: Load,
  options: readonly string[] = [],
): Program {
  const { command, args } = java(version, 'Load', DRIVER_SOURCES, home, [...SMALL_JVM, ...options])
  return { command, args: [...args, nameServers, ...loadWords(load)] }
}

function pomOf(version: JavaVersion): string {
  return join(CLIENTS, 'java', `rocketmq-${version}`, 'pom.xml')
}

/** The directory with the jars of the Java client and mqadmin. */
export function javaJars(version: JavaVersion): string {
  return CACHE.jars(`java-${version}`, pomOf(version))
}

function java(
  version: JavaVersion,
  main: string,
  names: readonly string[],
  home: string,
  options: readonly string[] = [...JVM_OPTIONS, ...VERSION_OPTIONS[version]],
): Program {
  const [pom, jars] = [pomOf(version), javaJars(version)]
  const sources = names.map((name) => join(CLIENTS, 'java', `${name}.java`))
  const classes = CACHE.once(`classes-${version}`, [pom, ...sources], (made) => {
    CACHE.run(
      'javac',
      ['-nowarn', '-encoding', 'UTF-8', '-d', made, '-cp', join(jars, '*'), ...sources],
      made,
    )
  })
  // The client writes logs and offsets below the home directory.
  const args = [...options, `-Duser.home=${home}`, '-cp']
  return { command: 'java', args: [...args, [classes, join(jars, '*')].join(delimiter), main] }
}
