/**
 * Locates Java and the jars of Apache RocketMQ's proxy. The jars come from a release that the user
 * has unpacked, or are downloaded with Maven into a per-user cache.
 */
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { LedgerError } from '@ringledger/base'

const VERSION = '5.5.0'
const JAR = /^rocketmq-proxy-.*\.jar$/
const FETCH_LIMIT_MS = 10 * 60_000
const SHOWN_LINES = 8
const RELEASE = `RocketMQ's binary release (rocketmq-all-${VERSION}-bin-release.zip, from the download page of Apache RocketMQ)`

const PROJECT = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ringledger</groupId>
  <artifactId>proxy</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-proxy</artifactId>
      <version>${VERSION}</version>
    </dependency>
  </dependencies>
</project>
`

export interface ProxyRelease {
  readonly java: string
  /** The directory of the jars. */
  readonly jars: string
}

type Environment = Readonly<Record<string, string | undefined>>

/**
 * `named` is the release directory that the user specified; the default is ROCKETMQ_HOME.
 * @throws LedgerError BAD_CONFIG naming the missing prerequisite and how to get it
 */
export function findProxyRelease(
  named: string | undefined,
  onFetch: (text: string) => void,
  environment: Environment = process.env,
): ProxyRelease {
  const java = findJava(environment)
  const folder = named ?? (environment.ROCKETMQ_HOME || undefined)
  if (folder !== undefined) {
    const jars = [join(folder, 'lib'), folder].find(hasProxy)
    if (jars !== undefined) return { java, jars: resolve(jars) }
    const source = named === undefined ? `ROCKETMQ_HOME (${folder})` : folder
    throw missing(`${source} has no lib/rocketmq-proxy-*.jar; RocketMQ 5.0 or newer is required`)
  }
  const cache = environment.XDG_CACHE_HOME || join(homedir(), '.cache')
  const jars = join(cache, 'ringledger', `rocketmq-proxy-${VERSION}`)
  if (!hasProxy(jars)) fetchJars(jars, onFetch)
  return { java, jars }
}

function findJava({ JAVA_HOME }: Environment): string {
  const java = JAVA_HOME ? join(JAVA_HOME, 'bin', 'java') : 'java'
  if (spawnSync(java, ['-version']).status === 0) return java
  const what = JAVA_HOME
    ? `JAVA_HOME is ${JAVA_HOME}, but ${java} does not run`
    : 'java is not found'
  const text = `RocketMQ's proxy is a Java program, and ${what}: install Java 8 or newer, or start without --proxy`
  throw new LedgerError('BAD_CONFIG', text)
}

function hasProxy(directory: string): boolean {
  return existsSync(directory) && readdirSync(directory).some((name) => JAR.test(name))
}

function missing(what: string): LedgerError {
  const remedies = [
    `unpack ${RELEASE},\n    and specify its folder: --proxy <folder>, or ROCKETMQ_HOME`,
    'or install Maven (mvn), and pass --proxy without a value to download the proxy',
  ]
  return new LedgerError('BAD_CONFIG', `${what}\n  ${remedies.join('\n  ')}`)
}

/** The directory appears atomically, even if two clusters start at the same time. */
function fetchJars(directory: string, onFetch: (text: string) => void): void {
  if (spawnSync('mvn', ['-version']).status !== 0) {
    throw missing("neither RocketMQ's proxy nor mvn, which could download it, is installed")
  }
  onFetch(`download of RocketMQ's proxy ${VERSION} with Maven (first use only)`)
  const parent = join(directory, '..')
  mkdirSync(parent, { recursive: true })
  using made = mkdtempDisposableSync(join(parent, 'new-'))
  writeFileSync(join(made.path, 'pom.xml'), PROJECT)
  const copy = ['-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=jars']
  const options = { cwd: made.path, encoding: 'utf8', timeout: FETCH_LIMIT_MS } as const
  const { status, stdout, stderr, error } = spawnSync('mvn', copy, options)
  if (status !== 0) {
    const output = `${stdout}${stderr}`.trim().split('\n').slice(0, SHOWN_LINES).join('\n    ')
    throw missing(`mvn could not download RocketMQ's proxy: ${error?.message ?? output}`)
  }
  if (!hasProxy(directory)) renameSync(join(made.path, 'jars'), directory)
}
