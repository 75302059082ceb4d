/** Builds and drives Flow.java, with RocketMQ's real clients. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { endProcessesIn, OwnProcess } from '../../../test/harness/line-process.ts'
import { jarsOf, OPENED_PACKAGES } from '../../../test/harness/proxy.ts'
import { JAVA_VERSIONS, javaJars } from '../../../test/harness/tools.ts'
import { ProgramCache } from '../../../test/support/program-cache.ts'
import { BODY_BYTES } from '../../scenarios/cluster/measure-send.ts'
import type { Applications, Protocol, StartApplications } from './applications.ts'

const CACHE = new ProgramCache('ringledger-bench', 60_000)
const MAIN: Readonly<Record<Protocol, string>> = { grpc: 'GrpcFlow', remoting: 'RemotingFlow' }
const JVM_OPTIONS = ['-Xms512m', '-Xmx512m', '-XX:+UseSerialGC', ...OPENED_PACKAGES]

/** Fetches and compiles what is missing. @throws Error without java or mvn */
export function flowClassPath(protocol: Protocol): string {
  const jars = join(protocol === 'grpc' ? jarsOf('grpc-java') : javaJars(JAVA_VERSIONS[0]), '*')
  const sources = ['Flow', MAIN[protocol]].map((name) => join(import.meta.dirname, `${name}.java`))
  const classes = CACHE.once(MAIN[protocol], sources, (made) => {
    CACHE.run('javac', ['-nowarn', '-d', made, '-cp', jars, ...sources], made)
  })
  return classes + delimiter + jars
}

/** The JVM does without its optimizing compiler, which needs a long warm-up. */
export const javaApplications: StartApplications = (
  { address, nameServer, access: { credentials, isSecure } = {} },
  protocol,
  subscribed,
) => {
  const names = [subscribed.topics.join(), subscribed.readers.map(({ group }) => group).join()]
  const keys = credentials ? [credentials.accessKey, credentials.secretKey] : []
  const access = [isSecure ? 'tls' : 'plain', ...keys]
  const words = [protocol === 'grpc' ? address : nameServer, ...names, `${BODY_BYTES}`, ...access]
  return startJavaClients(newHome(), protocol, words, false)
}

interface Home {
  readonly directory: string
  /** Also ends the processes whose logs are there. */
  remove(): Promise<void>
}

export function newHome(): Home {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-java-'))
  const removeFiles = (): void => rmSync(directory, { recursive: true, force: true })
  process.once('exit', removeFiles)
  mkdirSync(join(directory, 'logs'))
  const remove = async (): Promise<void> => {
    await endProcessesIn(directory)
    process.off('exit', removeFiles)
    removeFiles()
  }
  return { directory, remove }
}

/** `words` are the arguments of Flow.java. */
export function startJavaClients(
  { directory, remove }: Home,
  protocol: Protocol,
  words: readonly string[],
  optimizes: boolean,
): Applications {
  const logPath = join(directory, 'logs', 'clients.log')
  const options = [...JVM_OPTIONS, ...(optimizes ? [] : ['-XX:TieredStopAtLevel=1'])]
  const program = [`-Duser.home=${directory}`, '-cp', flowClassPath(protocol), MAIN[protocol]]
  const args = [...options, ...program, ...words]
  let counts = Promise.withResolvers<number[]>()
  const clients = new OwnProcess({ command: 'java', args, logPath }, (line) => {
    if (line.startsWith('flow ')) counts.resolve(line.split(' ').slice(1).map(Number))
  })
  const run: Applications['run'] = async (seconds, { perSecond = 0, burstMessages = 0 }) => {
    counts = Promise.withResolvers()
    const startMs = performance.now()
    clients.write(`${Math.ceil(seconds * 1000)} ${perSecond} ${burstMessages}`)
    const result = await Promise.race([counts.promise, clients.ended()])
    if (!result) throw new Error(`the Java clients have exited:\n${readFileSync(logPath, 'utf8')}`)
    const [sent = 0, consumed = 0, receives = 0, failed = 0, missing = 0, ...latenciesMs] = result
    if (missing > 0 || sent === 0) {
      throw new Error(
        `${consumed} messages were consumed, ${missing} were not, and ${failed} sends failed`,
      )
    }
    const messages = consumed || sent
    const messagesPerSecond = (1000 * messages) / (performance.now() - startMs)
    const [p50Ms = Number.NaN, p99Ms = Number.NaN] = latenciesMs
    const latency = perSecond > 0 && { latency: { p50Ms, p99Ms } }
    return { sent, messages, messagesPerSecond, receives, failed, ...latency }
  }
  return { run, stop: remove }
}
