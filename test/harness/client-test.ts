/**
 * What the tests with real clients share: drivers that end with their test, and whole scenarios.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after } from 'node:test'
import { type Arguments, ClientDriver, type Program } from './client-driver.ts'
import { BROKER_NAME, type Cluster } from './cluster.ts'
import { ConsumerGroup } from './group.ts'
import { assertExactlyOnce, assertNoneLost, assertOrdered, type Sent } from './messages.ts'

export const QUEUES = 8

/** A name that no other test in this process uses. */
let names = 0
export function newName(prefix: string): string {
  return `${prefix}-${++names}`
}

/** A test, or something else at whose end `end` is called. */
export interface Owner {
  after(end: () => Promise<void>): unknown
}

/** Starts a driver that ends with its owner. `program` gets a home directory of its own. */
export function newDriver(
  owner: Owner,
  cluster: Pick<Cluster, 'directory' | 'nameServer'>,
  program: (home: string) => Program,
  limitMs?: number,
): ClientDriver {
  const home = mkdtempSync(join(tmpdir(), 'client-'))
  const logPath = join(cluster.directory, 'logs', `${newName('client')}.log`)
  const driver = new ClientDriver(program(home), cluster.nameServer, logPath, limitMs)
  owner.after(async () => {
    await driver.kill()
    rmSync(home, { recursive: true, force: true })
  })
  return driver
}

/**
 * The same program, whose producers wait for their responses as long as a busy machine needs.
 * Others soon send again, in case the leader stalls, and so may store a message twice.
 */
export function patient(program: (home: string) => Program): (home: string) => Program {
  return (home) => {
    const { env = process.env, ...rest } = program(home)
    return { ...rest, env: { ...env, SEND_TIMEOUT_MS: '60000' } }
  }
}

/** One driver for all tests of a file, started by the first call of the result. */
export function useDriver(
  cluster: () => Cluster,
  program: (home: string) => Program,
  limitMs?: number,
): () => ClientDriver {
  const ends: (() => Promise<void>)[] = []
  const file: Owner = { after: (end) => ends.push(end) }
  let driver: ClientDriver | undefined
  after(async () => {
    for (const end of ends) await end()
  })
  return () => {
    driver ??= newDriver(file, cluster(), program, limitMs)
    return driver
  }
}

/** Sends messages and resolves with their acknowledgements. */
export async function produce(driver: ClientDriver, values: Arguments): Promise<Sent[]> {
  const prefix = newName('key')
  await driver.call('produce', { ...values, prefix, queues: QUEUES, broker: BROKER_NAME })
  return driver.sent.filter(({ key }) => key.startsWith(`${prefix}-`))
}

export interface Scenario {
  readonly cluster: Cluster
  readonly driver: ClientDriver
  readonly count: number
  /** Further arguments of the command `join`. */
  readonly join?: Arguments
}

/**
 * A stable group of three members gets `count` messages of each mode: every message exactly once,
 * and in the order of its queue if the group consumes in order.
 */
export async function consumedExactlyOnce(
  { cluster, driver, count, join = {} }: Scenario,
  modes: readonly string[],
): Promise<void> {
  const topic = newName('Stable')
  await cluster.createTopic(topic, QUEUES)
  const group = newName('stable-group')
  const members = new ConsumerGroup(cluster, driver, { topic, group, queues: QUEUES, join })
  await members.join('m1', 'm2', 'm3')
  await members.settled()
  const sent: Sent[] = []
  for (const mode of modes) sent.push(...(await produce(driver, { topic, mode, count })))
  assert.equal(sent.length, modes.length * count)
  await members.got(sent)
  await members.committed()
  await members.leaveAll()
  assertExactlyOnce(members.deliveries, sent)
  if (join.orderly === true) assertOrdered(members.allDeliveries)
}

/**
 * One member leaves and another joins while messages are produced and consumed. No message is lost,
 * order is kept where it is promised, and messages sent before and after the change are not
 * repeated.
 */
export async function consumedAcrossChange(
  { cluster, driver, count, join = {} }: Scenario,
  mode: string,
): Promise<void> {
  const topic = newName('Changing')
  await cluster.createTopic(topic, QUEUES)
  const group = newName('changing-group')
  const members = new ConsumerGroup(cluster, driver, { topic, group, queues: QUEUES, join })
  await members.join('m1', 'm2', 'm3')
  await members.settled()
  const before = await produce(driver, { topic, mode, count: count / 10 })
  await members.got(before)
  await members.committed()

  // A burst for each change, so that a few messages are enough to overlap with it.
  const during: Sent[] = []
  for (const change of [() => members.leave('m1'), () => members.join('m4')]) {
    const seen = members.deliveries.length
    const producing = produce(driver, { topic, mode, count: count / 2 })
    await members.gotCount(seen + 1)
    await change()
    during.push(...(await producing))
  }
  await members.got(during)
  await members.settled()

  const after = await produce(driver, { topic, mode, count: count / 10 })
  await members.got(after)
  await members.committed()
  await members.leaveAll()
  const all = members.deliveries
  const of = (sent: readonly Sent[]) => {
    const keys = new Set(sent.map(({ key }) => key))
    return all.filter(({ key }) => keys.has(key))
  }
  assertExactlyOnce(of(before), before)
  assertNoneLost(of(during), during)
  assertExactlyOnce(of(after), after)
  if (join.orderly === true) assertOrdered(members.allDeliveries)
}
