/** Starts a cluster or one of its members, and waits until it is ready. */
import { LedgerError } from '@ringledger/base'
import { VIP_PORT_DISTANCE } from '../config/broker-group-conflicts.ts'
import { clientOptions, isSecure, makeCertificates } from './certificates.ts'
import {
  createTryTopic,
  isComplete,
  type Registrations,
  TRY_TOPIC,
  waitForRegistrations,
} from './cluster-view.ts'
import { groupAddressesOf, writeConfigFiles } from './config-files.ts'
import { type ClusterLayout, HOST, type Member, members, readChoices } from './layout.ts'
import { checkChoices, checkPorts, checkWritable } from './preflight.ts'
import { logTail, runningPid, type StartedProcess, startProcess } from './processes.ts'
import type { Say } from './say.ts'
import { makeUsers } from './users.ts'

const READY_LIMIT_MS = 30_000
const LOG_LINES = 15

/**
 * Starts all members. @throws LedgerError with the reason and what to do. Members that were started
 * before the error keep running.
 */
export async function startCluster(
  layout: ClusterLayout,
  say: Say,
  secure: boolean,
): Promise<void> {
  const there = readChoices(layout.directory)
  checkChoices(layout, there)
  const makesSecure = secure && !isSecure(layout)
  if (makesSecure && there !== undefined) throw notSecure(layout, say)
  const running = members(layout).filter((member) => runningPid(member) !== undefined)
  if (running.length === members(layout).length) {
    say.line('The cluster is already running.')
    return
  }
  if (running.length > 0) throw halfStopped(layout, running, say)
  checkWritable(layout.directory)
  await checkPorts(layout)
  if (makesSecure) {
    makeCertificates(layout)
    makeUsers(layout)
  }
  writeConfigFiles(layout, say.command)
  say.step(`name server on ${HOST}:${layout.nameServer.port}`)
  await startListening(layout.nameServer)
  const count = layout.brokers.length
  const groups = layout.groups === 1 ? 'one Raft group' : `${layout.groups} Raft groups`
  say.step(`${count === 1 ? 'one broker' : `${count} brokers`} of ${groups}`)
  sayPorts(layout, say)
  const known = await startBrokers(layout, layout.brokers, (now) => isComplete(layout, now))
  say.line(`  creating the topic ${TRY_TOPIC}`)
  await makeTryTopic(layout, leaderOf(known), say)
}

/**
 * Creates the topic to try. A failure does not matter much, because the first message creates the
 * topic too.
 */
async function makeTryTopic(layout: ClusterLayout, leader: string, say: Say): Promise<void> {
  try {
    await createTryTopic(layout, leader)
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error
    say.line(`  cannot create the topic (${error.message}); the first message will create it`)
  }
}

/**
 * Starts one member that is not running. Returns false when it is listening but there is still no
 * majority, so that no node can lead.
 */
export async function startMember(layout: ClusterLayout, member: Member): Promise<boolean> {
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
  await startBrokers(layout, [member], (known) => known.has(address))
  return true
}

function sayPorts(layout: ClusterLayout, say: Say): void {
  const nodes = layout.brokers.flatMap((broker) => broker.nodes)
  const ports = nodes.map(({ port }) => port)
  const vipPorts = ports.map((port) => port - VIP_PORT_DISTANCE)
  const peerPorts = nodes.map(({ peerPort }) => peerPort)
  const list = [ports, vipPorts, peerPorts].map((each) => each.join(', '))
  say.line(`    ports: clients ${list[0]}; VIP ${list[1]}; DLedger ${list[2]}`)
  const addresses = groupAddressesOf(layout)
  if (addresses.length === 0) return
  say.line(`    group address, which always reaches the leader: ${addresses.join(', ')}`)
}

function notSecure({ directory }: ClusterLayout, say: Say): LedgerError {
  const way = `remove it with ${say.command('clean')}, or name another --dir`
  return new LedgerError('BAD_CONFIG', `${directory} holds a cluster without certificates: ${way}`)
}

function halfStopped(layout: ClusterLayout, running: readonly Member[], say: Say): LedgerError {
  const dead = members(layout).filter((member) => !running.includes(member))
  const names = (list: readonly Member[]): string => list.map(({ id }) => id).join(', ')
  const ways = [
    `${say.command(`restart ${dead[0]!.id}`)}   starts one of them again`,
    `${say.command('stop')}   stops the others; then start again`,
    `${say.command('clean')}   stops the others and deletes the data`,
  ]
  const what = `an earlier cluster is half stopped: ${names(running)} run, ${names(dead)} do not`
  return new LedgerError('BAD_REQUEST', `${what}\n  ${ways.join('\n  ')}`)
}

/** Starts a broker that waits to be added to the group. */
export async function startJoining(broker: Member): Promise<void> {
  await startListening(broker)
}

async function startListening(member: Member): Promise<void> {
  const started = startProcess(member)
  const listens = await started.reached('listening')
  started.release()
  if (!listens) throw ended(member)
}

async function startBrokers(
  layout: ClusterLayout,
  brokers: readonly Member[],
  accept: (known: Registrations) => boolean,
): Promise<Registrations> {
  const started = brokers.map((broker) => startProcess(broker))
  let dead: Member | undefined
  // A broker on a new disk registers before it is admitted, and the group cannot spare another one.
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
 * Waits until the brokers are listening. They register only after that, so there is no need to ask
 * the name server earlier.
 */
async function firstSteps(started: readonly StartedProcess[]): Promise<void> {
  await Promise.all(started.map(({ reached }) => reached('listening')))
}

function ended(member: Member): LedgerError {
  const log = logTail(member, LOG_LINES).replace(/^/gm, '    ')
  const text = `${member.id} failed to start. The end of ${member.logPath}:\n${log}`
  return new LedgerError('CLOSED', text)
}

function notReady(
  layout: ClusterLayout,
  known: Registrations,
  waiting: readonly Member[],
): LedgerError {
  const missing = layout.brokers.filter(({ port }) => !known.has(`${HOST}:${port}`))
  const names = missing.map(({ id }) => id).join(', ')
  const problems = [
    ...(names === '' ? [] : [`${names} did not register at the name server`]),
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

/** Starts the web page; undefined where it cannot start, which does not matter to the cluster. */
export async function startConsole(layout: ClusterLayout): Promise<string | undefined> {
  const { console: page } = layout
  const url = `http://${HOST}:${page.port}`
  if (runningPid(page) !== undefined) return url
  const options = clientOptions(layout)
  const started = startProcess(page, options === undefined ? {} : { JAVA_OPT: options })
  const listens = await started.reached('listening')
  started.release()
  return listens ? url : undefined
}
