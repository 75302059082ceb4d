/** Starts the server of each job queue with a new store. All sync a write before they confirm it. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '../../../../test/harness/eventually.ts'
import { OwnProcess } from '../../../../test/harness/line-process.ts'
import { freeBasePort } from '../../../../test/support/ports.ts'
import { createConsumerGroups } from '../../../load/flow/consumer-group.ts'
import { withBrokers } from '../../../load/resilience/group.ts'
import { HOST } from './queues.ts'

type Use<T> = (port: number, directory: string) => Promise<T>

/** The default of a new topic. */
const QUEUES = 8
/** Debian keeps the server's programs off the PATH, in a folder for each major version. */
const POSTGRESQL = '/usr/lib/postgresql'
/** PostgreSQL does not run as root. */
const AS_POSTGRES =
  process.getuid?.() === 0 ? 'setpriv --reuid=postgres --regid=postgres --clear-groups' : 'env'

/** One replica, with a topic and a consumer group for each name. */
export function withRingLedger<T>(names: readonly string[], use: Use<T>): Promise<T> {
  return withBrokers({ nodes: 1, settings: {}, queues: QUEUES }, async (cluster) => {
    const broker = { address: cluster.addressOf(await cluster.leader()), brokerName: cluster.name }
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [1] } }
    const group = { kind: 'pop', config: { groupRetryPolicy }, starts: [], consumers: 1 } as const
    for (const name of names) await cluster.createTopic(name, QUEUES)
    await createConsumerGroups(
      names.map((one) => ({ ...broker, ...group, topic: one, group: one })),
    )
    return await use(Number(cluster.nameServer.split(':').at(-1)), cluster.directory)
  })
}

export function withRedis<T>(use: Use<T>): Promise<T> {
  return withServer(use, (port, directory) => [
    ...['redis-server', '--bind', HOST, '--port', `${port}`, '--dir', directory],
    ...['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''],
  ])
}

export function withPostgreSql<T>(use: Use<T>): Promise<T> {
  return withServer(use, (port, directory) => {
    const [command = '', ...asUser] = AS_POSTGRES.split(' ')
    const data = join(directory, 'data')
    if (asUser.length > 0) execFileSync('chown', ['postgres', directory])
    const init = [postgreSqlProgram('initdb'), '-D', data, '-U', 'bench', '-A', 'trust', '-N']
    execFileSync(command, [...asUser, ...init], { cwd: directory, stdio: 'pipe' })
    const listen = ['-h', HOST, '-p', `${port}`, '-k', '']
    return [command, ...asUser, postgreSqlProgram('postgres'), '-D', data, ...listen]
  })
}

export function serverVersions(): { redis: string; postgreSql: string } {
  const versionOf = (program: string): string =>
    /\d+(\.\d+)+/.exec(execFileSync(program, ['--version']).toString())?.[0] ?? 'unknown'
  return { redis: versionOf('redis-server'), postgreSql: versionOf(postgreSqlProgram('postgres')) }
}

function postgreSqlProgram(name: string): string {
  return join(POSTGRESQL, `${Math.max(...readdirSync(POSTGRESQL).map(Number))}`, 'bin', name)
}

async function withServer<T>(
  use: Use<T>,
  commandLine: (port: number, directory: string) => string[],
): Promise<T> {
  const port = await freeBasePort([0])
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-job-queue-'))
  const logPath = join(directory, 'server.log')
  let server: OwnProcess | undefined
  try {
    const [command = '', ...args] = commandLine(port, directory)
    server = new OwnProcess({ command, args, cwd: directory, logPath })
    const hasStarted = async (): Promise<true | undefined> =>
      !server?.runs || /ready to accept conn/i.test(readFileSync(logPath, 'utf8')) || undefined
    await eventually(hasStarted, { what: `the start of ${command}` })
    if (!server.runs) throw new Error(`${command} has exited: ${readFileSync(logPath, 'utf8')}`)
    return await use(port, directory)
  } finally {
    await server?.end('SIGINT')
    rmSync(directory, { recursive: true, force: true })
  }
}
