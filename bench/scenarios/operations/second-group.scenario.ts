/**
 * A second group of brokers takes its share of a cluster by `mqadmin spread`, and the first one is
 * drained and switched off, while applications with default settings send and consume. Prints what
 * they saw. Fails when a producer gave the second group its share later than after
 * `SHARE_LIMIT_MS`, when a message was lost or a send failed, or when a message came twice although
 * no group had come or gone lately.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { parseOffsetMessageId } from '@ringledger/protocol'
import type { ClientDriver, Program } from '../../../test/harness/client-driver.ts'
import { newDriver, type Owner } from '../../../test/harness/client-test.ts'
import { BROKER_NAME, Cluster } from '../../../test/harness/cluster.ts'
import { LiveProducer } from '../../../test/harness/live-producer.ts'
import type { Delivery } from '../../../test/harness/messages.ts'
import { defaultJavaClient, goClient, type JavaVersion } from '../../../test/harness/tools.ts'
import { ROOT } from '../../../test/support/run-command.ts'
import type { Scenario } from '../scenario.ts'
import { startJavaSteady } from './steady.ts'

const TOPIC = 'Shared'
const SECOND = 'SecondGroup'
const QUEUES = 4
const SHARE_LIMIT_MS = 35_000
/** After a change, until every consumer has its queues and has committed an offset. */
const SETTLING_MS = 12_000
const QUIET_MS = 10_000
/** A message that waits longer is named. */
const LONG_WAIT_MS = 3_000
const LOOK_MS = 200
/** Only a run that stands still waits for it. */
const LIMIT_MS = 120_000
/** Of a producer's last messages, which show whom it sends to now. */
const LAST = 40
const LEAST_SHARE = 0.4
/** Each of 8 senders waits for so long after a message. */
const PAUSE_MS = 100
const MEMBERS = 2

interface Application {
  readonly name: string
  readonly driver: ClientDriver
  readonly producers: readonly LiveProducer[]
}

/** A time in which no consumer and no group of brokers comes or goes. */
interface Quiet {
  readonly fromMs: number
  readonly toMs: number
}

/** What one consumer group saw. */
interface GroupResult {
  readonly lost: number
  readonly twice: number
  /** Those that were stored in a quiet time. */
  readonly twiceInQuiet: number
}

class Scene {
  readonly ends: (() => Promise<void>)[] = []
  readonly applications: Application[] = []
  readonly quiets: Quiet[] = []
  readonly #seen = new Map<ClientDriver, number>()
  readonly #timer: NodeJS.Timeout
  /** For each group, the message that waited longest since the last question. */
  #latest = new Map<string, { readonly ms: number; readonly delivery: Delivery }>()
  /** A message that comes again has not waited. */
  readonly #got = new Set<string>()
  #askedMs = Date.now()

  constructor() {
    this.#timer = setInterval(() => this.#look(), LOOK_MS)
    this.ends.push(async () => clearInterval(this.#timer))
  }

  #look(): void {
    const nowMs = Date.now()
    for (const { driver } of this.applications) {
      const { deliveries } = driver
      for (let at = this.#seen.get(driver) ?? 0; at < deliveries.length; at++) {
        const delivery = deliveries[at] as Delivery
        const group = groupOf(delivery.member)
        const name = `${group} ${delivery.key} ${delivery.storedMs}`
        const ms = nowMs - delivery.storedMs
        if (this.#got.has(name)) continue
        this.#got.add(name)
        if (ms > (this.#latest.get(group)?.ms ?? 0)) this.#latest.set(group, { ms, delivery })
      }
      this.#seen.set(driver, deliveries.length)
    }
  }

  /** The longest time that a message waited for each group since the last call. */
  waited(): string {
    const parts = [...this.#latest].map(([group, { ms, delivery }]) => {
      const { storedMs, from, queue, offset } = delivery
      const which = `stored after ${seconds(storedMs - this.#askedMs)}: ${from} ${queue} ${offset}`
      return `${group} ${seconds(ms)}${ms > LONG_WAIT_MS ? ` (${which})` : ''}`
    })
    this.#latest = new Map()
    this.#askedMs = Date.now()
    return parts.join(', ')
  }
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`
}

function groupOf(member: string): string {
  return member.slice(0, member.lastIndexOf('-'))
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}

/** Two consumers of a group, and producers that were started at different times. */
async function startApplication(
  scene: Scene,
  cluster: Cluster,
  name: string,
  program: (home: string) => Program,
): Promise<void> {
  const owner: Owner = { after: (end) => scene.ends.push(end) }
  const driver = newDriver(owner, cluster, program, LIMIT_MS)
  const producers: LiveProducer[] = []
  scene.applications.push({ name, driver, producers })
  for (let member = 0; member < MEMBERS; member++) {
    await enter(driver, `${name}-readers`, member)
    const values = { topic: TOPIC, mode: 'sync', pauseMs: PAUSE_MS, defaults: true }
    const group = `${name}-producers-${member}`
    // The Go client has one producer.
    if (member === 0 || name === 'java') {
      producers.push(new LiveProducer({ driver, values: { ...values, group }, round: 80 }))
    }
    await wait((Math.random() * QUIET_MS) / 2)
  }
}

async function enter(driver: ClientDriver, group: string, member: number): Promise<void> {
  await driver.call('join', { topic: TOPIC, group, member: `${group}-${member}`, defaults: true })
}

/** Resolves when every producer gives the second group its share, with the time of the last one. */
async function shared(scene: Scene, ports: ReadonlySet<number>, fromMs: number): Promise<number> {
  const open = new Set(scene.applications.flatMap(({ producers }) => producers))
  while (open.size > 0) {
    await wait(LOOK_MS)
    for (const producer of open) {
      const last = producer.sent.slice(-LAST)
      const count = last.filter(({ offsetMessageId }) => {
        return ports.has(parseOffsetMessageId(offsetMessageId).port)
      }).length
      if (count / LAST >= LEAST_SHARE) {
        open.delete(producer)
        say(`  a producer shares after ${seconds(Date.now() - fromMs)}`)
      }
    }
    if (Date.now() - fromMs > LIMIT_MS) return Number.POSITIVE_INFINITY
  }
  return Date.now() - fromMs
}

/** Runs to its end, and prints what the command says. @throws Error when it fails */
async function mqadmin(nameServer: string, ...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [join(ROOT, 'packages/cli/bin/mqadmin.mjs'), ...args], {
    env: { ...process.env, NAMESRV_ADDR: nameServer },
    stdio: ['ignore', 'inherit', 'inherit'],
  })
  const code = await new Promise((resolve) => child.on('close', resolve))
  if (code !== 0) throw new Error(`mqadmin ${args.join(' ')} exited with ${code}`)
}

function resultOf(
  deliveries: readonly Delivery[],
  keys: ReadonlySet<string>,
  quiets: readonly Quiet[],
): GroupResult {
  const wanted = deliveries.filter(({ key }) => keys.has(key))
  const got = new Set(wanted.map(({ key }) => key))
  // A producer that waits too long for a response sends a message again, to another place.
  const places = Map.groupBy(wanted, ({ from, queue, offset, key }) => {
    return `${from} ${queue} ${offset} ${key}`
  })
  const twice = [...places.values()].filter((all) => all.length > 1)
  const isQuiet = ([first]: readonly Delivery[]): boolean =>
    quiets.some(({ fromMs, toMs }) => first!.storedMs > fromMs && first!.storedMs < toMs)
  return {
    lost: keys.size - got.size,
    twice: twice.length,
    twiceInQuiet: twice.filter(isQuiet).length,
  }
}

/** Prints how long messages waited while nothing changed. */
async function quietTime(scene: Scene, name: string): Promise<void> {
  scene.waited()
  const fromMs = Date.now()
  await wait(QUIET_MS)
  scene.quiets.push({ fromMs, toMs: Date.now() })
  say(`${name}: messages waited up to ${scene.waited()}`)
}

async function duringChange<Result>(
  scene: Scene,
  name: string,
  happen: (fromMs: number) => Promise<Result>,
): Promise<Result> {
  scene.waited()
  const fromMs = Date.now()
  const result = await happen(fromMs)
  const tookMs = Date.now() - fromMs
  // What has waited comes only when the consumers have their new queues.
  await wait(SETTLING_MS)
  say(`${name}: ${seconds(tookMs)}, messages waited up to ${scene.waited()}`)
  return result
}

async function leaveForAWhile(driver: ClientDriver): Promise<void> {
  await enter(driver, 'away', 0)
  await driver.until('the group that leaves', () => {
    return driver.deliveries.some(({ member }) => member === 'away-0')
  })
  await driver.call('leave', { member: 'away-0' })
}

/** Returns what was missed. */
async function play(scene: Scene, nodes: 1 | 3, clients: readonly string[], java: JavaVersion) {
  const missed: string[] = []
  const cluster = await Cluster.start({ nodes })
  scene.ends.push(() => cluster.stop())
  await cluster.createTopic(TOPIC, QUEUES)
  const programs: Record<string, (home: string) => Program> = {
    java: (home) => defaultJavaClient(java, home),
    go: goClient,
  }
  const [second] = await Promise.all([
    Cluster.start({ nodes, beside: { cluster, name: SECOND } }),
    ...clients.map((name) => startApplication(scene, cluster, name, programs[name] ?? goClient)),
  ])
  scene.ends.push(() => second.stop())
  const { driver } = scene.applications[0]!
  const [steady] = await Promise.all([
    startJavaSteady(driver, { topic: TOPIC, group: 'steady' }),
    leaveForAWhile(driver),
  ])
  say('everything runs')
  await wait(SETTLING_MS)
  await quietTime(scene, 'before')

  const ports = new Set(second.ids.map((id) => Number(second.addressOf(id).split(':')[1])))
  const shareMs = await duringChange(scene, 'spread', async (fromMs) => {
    const [ms] = await Promise.all([
      shared(scene, ports, fromMs),
      mqadmin(cluster.nameServer, 'spread', '-b', SECOND),
    ])
    return ms
  })
  if (shareMs > SHARE_LIMIT_MS) missed.push(`the share came after ${shareMs} ms`)
  await quietTime(scene, 'between')

  await duringChange(scene, 'drain', async () => {
    const drained = mqadmin(cluster.nameServer, 'drain', '-b', BROKER_NAME, '--stop')
    await wait(QUIET_MS)
    await enter(driver, 'away', 1)
    await drained
  })
  await Promise.all(cluster.ids.map((id) => cluster.ended(id)))
  await quietTime(scene, 'after')

  const end = await steady.stop()
  for (const lane of ['sync', 'async', 'oneWay']) {
    const failures = String(end[`${lane}Failures`]).split(' | ').filter(Boolean)
    say(`${lane} sends that failed: ${failures.length} ${failures[0] ?? ''}`)
    if (failures.length > 0) missed.push(`${failures.length} ${lane} sends failed`)
  }
  say(`one-way sends that were lost: ${end.oneWayLost}`)
  if (Number(end.oneWayLost) > 0) missed.push(`${end.oneWayLost} one-way sends were lost`)
  missed.push(...(await compare(scene)))
  return missed
}

/** Every group has to have every message of every application. */
async function compare(scene: Scene): Promise<string[]> {
  const missed: string[] = []
  const producers = scene.applications.flatMap((application) => application.producers)
  const sent = (await Promise.all(producers.map((producer) => producer.stop()))).flat()
  const keys = new Set(sent.map(({ key }) => key))
  const all = (): Map<string, Delivery[]> => {
    const deliveries = scene.applications.flatMap(({ driver }) => driver.deliveries)
    return Map.groupBy(deliveries, ({ member }) => groupOf(member))
  }
  const results = () =>
    [...all()].map(([g, got]) => [g, resultOf(got, keys, scene.quiets)] as const)
  for (const endMs = Date.now() + LIMIT_MS / 2; Date.now() < endMs; await wait(1_000)) {
    if (results().every(([, { lost }]) => lost === 0)) break
  }
  for (const [group, { lost, twice, twiceInQuiet }] of results()) {
    say(
      `${group}: ${keys.size} sent, ${lost} lost, ${twice} twice, ${twiceInQuiet} of them in quiet`,
    )
    if (lost > 0) missed.push(`${group} lost ${lost}`)
    if (twiceInQuiet > 0) missed.push(`${group} got ${twiceInQuiet} twice in quiet`)
  }
  return missed
}

export const scenario: Scenario = {
  title: 'scaling out and in under Java and Go applications; needs java, mvn and go',
  plots: [],
  parameters: { go: 'true', java: '5.5.1', nodes: '3' },
  run: async ({ parameters: { go, java, nodes }, missed }) => {
    const scene = new Scene()
    const clients = go === 'true' ? ['java', 'go'] : ['java']
    try {
      missed(await play(scene, nodes === '1' ? 1 : 3, clients, java as JavaVersion))
    } finally {
      for (const end of scene.ends.reverse()) await end()
    }
  },
}
