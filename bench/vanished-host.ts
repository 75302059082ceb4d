/**
 * How long default Java clients pause behind the keepalived.conf or haproxy.cfg of `configure`,
 * when the leader's host vanishes without a reset, or its process is killed. The hosts are network
 * namespaces, so it needs root. Exits with 1 when a kind of send pauses for more than 5 s.
 *
 * `node bench/vanished-host.ts keepalived|haproxy [--times 3] [--events vanish,kill]
 * [--clients 5.5.0,4.9.4]`
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { CLIENT, Deployment, NAME_SERVERS } from '../test/deploy/deployment.ts'
import { ClientDriver, type Response } from '../test/harness/client-driver.ts'
import { newName, produce } from '../test/harness/client-test.ts'
import { defaultJavaClient, type JavaVersion } from '../test/harness/tools.ts'

const BAR_MS = 5_000
/**
 * Behind HAProxy a Java 4.9 consumer waits for its long polls to time out, and lost one-way
 * messages can be counted only after that.
 */
const WATCH_MS = { keepalived: 9_000, haproxy: 35_000 } as const
/** The driver sends one one-way message in this time. */
const ONE_WAY_PACE_MS = 20
const SENDS = ['sync', 'async', 'keyed', 'oneWay'] as const
const LANES = [...SENDS, 'push'] as const
type Gaps = Record<string, number>

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    times: { type: 'string', default: '3' },
    events: { type: 'string', default: 'vanish,kill' },
    clients: { type: 'string', default: '5.5.0,4.9.4' },
  },
})
const [front] = positionals
if (front !== 'keepalived' && front !== 'haproxy') throw new Error('name keepalived or haproxy')
const watchMs = WATCH_MS[front]
const events = values.events.split(',')
if (events.some((event) => event !== 'vanish' && event !== 'kill')) {
  throw new Error('the events are vanish and kill')
}
const versions = values.clients.split(',') as JavaVersion[]
const home = mkdtempSync(join(tmpdir(), 'vanished-host-'))
const ends: (() => Promise<void>)[] = []

function startDriver(deployment: Deployment, version: JavaVersion): ClientDriver {
  const program = defaultJavaClient(version, home)
  const args = [...deployment.network.on(CLIENT.name), program.command, ...program.args]
  const logPath = join(home, `${version}.log`)
  return new ClientDriver({ ...program, command: 'ip', args }, NAME_SERVERS, logPath)
}

/** The longest time without a success, in each lane. */
function gapsOf(response: Response, fromMs: number, toMs: number): Gaps {
  const gaps: Gaps = {}
  for (const lane of LANES) {
    const times = String(response[lane]).split(' ').map(Number)
    const within = times.filter((time) => time > fromMs && time < toMs).sort((a, b) => a - b)
    const edges = [fromMs, ...within, toMs]
    gaps[lane] = Math.max(...edges.slice(1).map((time, at) => time - (edges[at] ?? time)))
  }
  // A one-way send also succeeds on a dead connection.
  gaps.oneWay = Math.max(gaps.oneWay ?? 0, Number(response.oneWayLost) * ONE_WAY_PACE_MS)
  return gaps
}

async function play(deployment: Deployment, event: string): Promise<Gaps[]> {
  const drivers = versions.map((version) => startDriver(deployment, version))
  try {
    for (const driver of drivers) {
      const topic = newName('Steady')
      await deployment.createTopic(topic)
      // The first requests of a new JVM may time out, and only these are repeated.
      await produce(driver, { topic, mode: 'sync', count: 200 })
      await driver.call('steady', { topic, group: newName('steady') })
    }
    const { name } = await deployment.settled()
    // The event must not always have the same distance from the probes.
    await setTimeout(1_000 + Math.random() * 1_000)
    const fromMs = Date.now()
    if (event === 'vanish') deployment.network.cut(name)
    else await deployment.killBroker(name)
    await setTimeout(watchMs)
    const toMs = Date.now()
    const responses = await Promise.all(drivers.map((driver) => driver.call('steadyEnd')))
    if (event === 'vanish') deployment.network.heal(name)
    else await deployment.startBroker(name)
    return responses.map((response) => gapsOf(response, fromMs, toMs))
  } finally {
    await Promise.all(drivers.map((driver) => driver.kill()))
  }
}

function say(label: string, metric: (lane: string) => string): void {
  const figures = LANES.map((lane) => `${lane} ${metric(lane)} ms`)
  process.stdout.write(`${front} ${label}: ${figures.join(', ')}\n`)
}

try {
  const deployment = await Deployment.start({ after: (end) => ends.push(end) }, front)
  for (const event of events) {
    const all: Gaps[] = []
    for (let time = 0; time < Number(values.times); time++) {
      for (const [at, gaps] of (await play(deployment, event)).entries()) {
        say(`${event} ${versions[at]}`, (lane) => String(gaps[lane]))
        if (SENDS.some((lane) => (gaps[lane] ?? 0) > BAR_MS)) process.exitCode = 1
        all.push(gaps)
      }
    }
    say(`${event}, median (longest)`, (lane) => {
      const sorted = all.map((gaps) => gaps[lane] ?? 0).sort((a, b) => a - b)
      return `${sorted[Math.floor(sorted.length / 2)]} (${sorted.at(-1)})`
    })
  }
} finally {
  for (const end of ends) await end()
  rmSync(home, { recursive: true, force: true })
}
