/** Starts a cluster or one of its processes, and waits until it is ready. */
import { LedgerError, shellWord } from '@ringledger/base'
import { hasBucket, makeBucket } from './bucket.ts'
import { clientOptions, isSecure, makeCertificates } from './certificates.ts'
import {
  createSampleTopic,
  isComplete,
  type Registrations,
  waitForRegistrations,
} from './cluster-view.ts'
import { writeConfigFiles } from './config-files.ts'
import {
  type ClusterLayout,
  type ClusterProcess,
  clusterProcesses,
  dataBrokers,
  HOST,
  readClusterOptions,
} from './layout.ts'
import type { Output } from './output.ts'
import {
  awaitClosedConnections,
  checkClusterOptions,
  checkPorts,
  checkWritable,
} from './preflight.ts'
import { logTail, runningPid, type StartedProcess, startProcess } from './processes.ts'
import { stopProcess } from './stop.ts'
import { makeUsers } from './users.ts'

const READY_LIMIT_MS = 30_000
const LOG_LINES = 15

/**
 * Starts all processes, and returns the console's URL if it has started. Servers that were started
 * before an error keep running.
 * @throws LedgerError with the cause and the remedy
 */
export async function startCluster(
  layout: ClusterLayout,
  output: Output,
  { secure, tiered }: { secure: boolean; tiered: boolean },
): Promise<string | undefined> {
  const there = readClusterOptions(layout.directory)
  checkClusterOptions(layout, there)
  const makesSecure = secure && !isSecure(layout)
  if (makesSecure && there !== undefined) throw createdWithout('certificates', layout, output)
  const makesBucket = tiered && !hasBucket(layout)
  if (makesBucket && there !== undefined) throw createdWithout('a bucket', layout, output)
  const running = clusterProcesses(layout).filter((member) => runningPid(member) !== undefined)
  if (running.length === clusterProcesses(layout).length) {
    output.line('The cluster is already running.')
    return await startConsole(layout)
  }
  if (running.length > 0) throw partiallyRunning(layout, running, output)
  checkWritable(layout.directory)
  await awaitClosedConnections(clusterProcesses(layout), output.step)
  await checkPorts(layout)
  if (makesSecure) {
    makeCertificates(layout)
    makeUsers(layout)
  }
  if (makesBucket) makeBucket(layout)
  writeConfigFiles(layout, output.command)
  // It needs no cluster to start, and loads on a core that the name server leaves idle.
  const page = startConsole(layout)
  try {
    await Promise.all([startServers(layout, output), page])
  } catch (error) {
    await page
    await stopProcess(layout.console)
    throw error
  }
  return await page
}

async function startServers(layout: ClusterLayout, output: Output): Promise<void> {
  output.step(`name server on ${HOST}:${layout.nameServer.port}`)
  await startListening(layout.nameServer)
  const count = dataBrokers(layout).length
  const witness = layout.witness === undefined ? '' : ' and a witness'
  const groups = layout.groups === 1 ? 'one broker group' : `${layout.groups} broker groups`
  output.step(`${count === 1 ? 'one broker' : `${count} brokers`}${witness} in ${groups}`)
  const known = await startBrokers(layout, layout.brokers, (now) => isComplete(layout, now))
  await ensureSampleTopic(layout, leaderOf(known), output)
  if (layout.relayProcess === undefined) return
  output.step(`relay on ${HOST}:${layout.relayProcess.port}`)
  await startListening(layout.relayProcess)
}

/** Creates the sample topic. A failure is not fatal, because the first send also creates it. */
async function ensureSampleTopic(
  layout: ClusterLayout,
  leader: string,
  output: Output,
): Promise<void> {
  try {
    await createSampleTopic(layout, leader)
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error
    output.line(`  cannot create the topic (${error.message}); the first message will create it`)
  }
}

/**
 * Starts one stopped process. Returns false if it is listening but no majority is running, so that
 * no leader can be elected.
 */
export async function startOne(layout: ClusterLayout, member: ClusterProcess): Promise<boolean> {
  if (member.peerPort === undefined) {
    await startListening(member)
    return true
  }
  const running = layout.brokers.filter((broker) => runningPid(broker) !== undefined).length
  if ((running + 1) * 2 <= layout.brokers.length) {
    await startListening(member)
    return false
  }
  const address = `${HOST}:${member.port}`
  await startBrokers(
    layout,
    [member],
    (known) => member.id === layout.witness || known.has(address),
  )
  return true
}

function createdWithout(what: string, { directory }: ClusterLayout, output: Output): LedgerError {
  const remedy = `remove it with ${output.command('clean')}, or specify another --dir`
  return new LedgerError('BAD_CONFIG', `${directory} contains a cluster without ${what}: ${remedy}`)
}

function partiallyRunning(
  layout: ClusterLayout,
  running: readonly ClusterProcess[],
  output: Output,
): LedgerError {
  const dead = clusterProcesses(layout).filter((member) => !running.includes(member))
  const names = (list: readonly ClusterProcess[]): string => list.map(({ id }) => id).join(', ')
  const remedies = [
    `${output.command(`restart ${shellWord(dead[0]!.id)}`)}   restarts one stopped process`,
    `${output.command('stop')}   stops the running processes; then run start again`,
    `${output.command('clean')}   stops the running processes and deletes the data`,
  ]
  const what = `the cluster is partially running (running: ${names(running)}; stopped: ${names(dead)})`
  return new LedgerError('BAD_REQUEST', `${what}\n  ${remedies.join('\n  ')}`)
}

/** Starts a broker that waits to be added to the broker group. */
export async function startJoining(broker: ClusterProcess): Promise<void> {
  await startListening(broker)
}

export async function startListening(member: ClusterProcess): Promise<void> {
  const started = startProcess(member)
  const listens = await started.reached('listening')
  started.release()
  if (!listens) throw ended(member)
}

async function startBrokers(
  layout: ClusterLayout,
  brokers: readonly ClusterProcess[],
  accept: (known: Registrations) => boolean,
): Promise<Registrations> {
  const started = brokers.map((broker) => startProcess(broker))
  let dead: ClusterProcess | undefined
  // A replica with an empty store registers before it is admitted. Until then, the broker group
  // cannot tolerate another failure.
  const waiting = new Set(brokers)
  for (const { member, reached } of started) {
    void reached('serving').then((serves) => {
      if (serves) waiting.delete(member)
      else dead ??= member
    })
  }
  try {
    await firstSteps(started)
    const stopEarly = (): boolean => dead !== undefined
    const { known, accepted } = await waitForRegistrations(
      layout,
      (now) => waiting.size === 0 && accept(now),
      READY_LIMIT_MS,
      stopEarly,
    )
    if (accepted) return known
    if (dead !== undefined) throw ended(dead)
    throw notReady(layout, known, [...waiting])
  } finally {
    for (const process of started) process.release()
  }
}

/**
 * Waits until the brokers are listening. They register only after that, so there is no need to
 * query the name server earlier.
 */
async function firstSteps(started: readonly StartedProcess[]): Promise<void> {
  await Promise.all(started.map(({ reached }) => reached('listening')))
}

function ended(member: ClusterProcess): LedgerError {
  const log = logTail(member, LOG_LINES).replace(/^/gm, '    ')
  const text = `${member.id} failed to start. Last lines of ${member.logPath}:\n${log}`
  return new LedgerError('CLOSED', text)
}

function notReady(
  layout: ClusterLayout,
  known: Registrations,
  waiting: readonly ClusterProcess[],
): LedgerError {
  const missing = dataBrokers(layout).filter(({ port }) => !known.has(`${HOST}:${port}`))
  const names = missing.map(({ id }) => id).join(', ')
  const problems = [
    ...(names === '' ? [] : [`${names} did not register with the name server`]),
    ...([...known.values()].includes(0) ? [] : ['no broker is the leader']),
    ...waiting.filter((one) => !missing.includes(one)).map(({ id }) => `${id} has not caught up`),
  ]
  const logs = layout.brokers.map(({ logPath }) => `    ${logPath}`).join('\n')
  const what = `the cluster is not ready after ${READY_LIMIT_MS / 1_000} s: ${problems.join('; ')}`
  return new LedgerError('TIMEOUT', `${what}. Logs:\n${logs}`)
}

function leaderOf(known: Registrations): string {
  for (const [address, id] of known) if (id === 0) return address
  throw new LedgerError('BAD_REQUEST', 'no broker is the leader')
}

/**
 * Starts the web console and returns its URL; undefined if it fails, which does not affect the
 * cluster.
 */
async function startConsole(layout: ClusterLayout): Promise<string | undefined> {
  const { console: page } = layout
  const url = `http://${HOST}:${page.port}`
  if (runningPid(page) !== undefined) return url
  const options = clientOptions(layout)
  const started = startProcess(page, options === undefined ? {} : { JAVA_OPT: options })
  const listens = await started.reached('listening')
  started.release()
  return listens ? url : undefined
}
