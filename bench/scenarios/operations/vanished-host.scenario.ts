/**
 * How long default Java clients pause behind the keepalived.conf or haproxy.cfg of `configure`,
 * when the leader's host vanishes without a reset, or its process is killed. The hosts are network
 * namespaces, so it needs root. Fails when a kind of send pauses for more than 5 s.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { CLIENT, Deployment, NAME_SERVERS } from '../../../test/deploy/deployment.ts'
import { ClientDriver } from '../../../test/harness/client-driver.ts'
import { newName, produce } from '../../../test/harness/client-test.ts'
import { defaultJavaClient, type JavaVersion } from '../../../test/harness/tools.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import { finalDelaysOf, PauseTable, pausesOf, startJavaSteady } from './steady.ts'

const BARS = { syncMs: 5_000, asyncMs: 5_000, keyedMs: 5_000, oneWayMs: 5_000 }
/**
 * Behind HAProxy a Java 4.9 consumer waits for its long polls to time out, and lost one-way
 * messages can be counted only after that.
 */
const WATCH_MS = { keepalived: 9_000, haproxy: 35_000 } as const
/** The driver sends one one-way message in this time. */
const ONE_WAY_PACE_MS = 20

export const scenario: Scenario = {
  title: "pauses of Java clients behind keepalived or HAProxy when the leader's host vanishes",
  plots: [],
  parameters: { front: 'keepalived', events: 'vanish,kill', clients: '5.5.1,4.9.4' },
  run,
}

function startDriver(deployment: Deployment, version: JavaVersion, home: string): ClientDriver {
  const program = defaultJavaClient(version, home)
  const args = [...deployment.network.on(CLIENT.name), program.command, ...program.args]
  const logPath = join(home, `${version}.log`)
  return new ClientDriver({ ...program, command: 'ip', args }, NAME_SERVERS, logPath)
}

async function play(
  deployment: Deployment,
  drivers: readonly ClientDriver[],
  event: string,
  watchMs: number,
): Promise<MetricsSnapshot[]> {
  try {
    const applications = []
    for (const driver of drivers) {
      const topic = newName('Steady')
      await deployment.createTopic(topic)
      // The first requests of a new JVM may time out, and only these are repeated.
      await produce(driver, { topic, mode: 'sync', count: 200 })
      applications.push(await startJavaSteady(driver, { topic, group: newName('steady') }))
    }
    const { name } = await deployment.settled()
    // The event must not always have the same distance from the probes.
    await setTimeout(1_000 + Math.random() * 1_000)
    const fromMs = Date.now()
    if (event === 'vanish') deployment.network.cut(name)
    else await deployment.killBroker(name)
    await setTimeout(watchMs)
    const toMs = Date.now()
    const delays = await Promise.all(applications.map((one) => finalDelaysOf(one, fromMs, toMs)))
    const responses = await Promise.all(applications.map((one) => one.stop()))
    if (event === 'vanish') deployment.network.heal(name)
    else await deployment.startBroker(name)
    return responses.map((response, at) => {
      const pauses = pausesOf(response, fromMs, toMs)
      // A one-way send also succeeds on a dead connection.
      const lostMs = Number(response.oneWayLost) * ONE_WAY_PACE_MS
      return { ...delays[at], ...pauses, oneWayMs: Math.max(pauses.oneWayMs ?? 0, lostMs) }
    })
  } finally {
    await Promise.all(drivers.map((driver) => driver.kill()))
  }
}

async function run(context: Context): Promise<void> {
  const { front, events = '', clients = '' } = context.parameters
  if (front !== 'keepalived' && front !== 'haproxy') throw new Error('name keepalived or haproxy')
  if (!/^((vanish|kill)(,|$))+$/.test(events)) throw new Error('the events are vanish and kill')
  const versions = clients.split(',') as JavaVersion[]
  const home = mkdtempSync(join(tmpdir(), 'vanished-host-'))
  const ends: (() => Promise<void>)[] = []
  const table = new PauseTable(context)
  try {
    const deployment = await Deployment.start({ after: (end) => ends.push(end) }, front)
    for (const event of events.split(',')) {
      for (let time = 0; time < context.rounds; time++) {
        const drivers = versions.map((version) => startDriver(deployment, version, home))
        const all = await play(deployment, drivers, event, WATCH_MS[front])
        for (const [at, pauses] of all.entries())
          table.add(`${event} ${versions[at]}`, pauses, BARS)
      }
    }
  } finally {
    for (const end of ends) await end()
    rmSync(home, { recursive: true, force: true })
  }
  table.summarize()
}
