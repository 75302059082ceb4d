/**
 * A long run with real clients and their default settings: each sends and consumes as fast as its
 * quotas allow, for a minute before a failover and for another after it.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Program } from '../../../test/harness/client-driver.ts'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { OwnProcess } from '../../../test/harness/line-process.ts'
import { type Load, type LoadEvent, loadEventOf } from '../../../test/harness/load.ts'
import { mqadminAt } from '../../../test/harness/mqadmin.ts'
import { grpcLoad } from '../../../test/harness/proxy.ts'
import { goClient, javaLoad } from '../../../test/harness/tools.ts'

/** Low enough that the Go producer, which waits for each response, reaches it on a busy machine. */
const RATES = { ack: 24, got: 16 } as const
const WINDOW_MS = 60_000
const TOLERANCE = 0.05
const LIMIT_MS = 180_000
const TOPICS = ['Java4', 'Java5', 'Go', 'Grpc'] as const
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })
const update = (command: string, ...words: string[]): Promise<string> =>
  mqadminAt(cluster(), [command, '-c', CLUSTER_NAME, ...words])

function unpaced(topic: string): Load {
  return {
    consumers: [{ group: `${topic}Group`, topic }],
    senders: ['one', 'two', 'three'].map((kind) => ({ kind, topic, pauseMs: 0 })),
  }
}

function startLoads(context: TestContext): Map<string, LoadEvent[]> {
  const { directory, nameServer, ids } = cluster()
  const home = join(directory, 'clients')
  const endpoints = ids.map((id) => cluster().addressOf(id)).join(';')
  const programs: Record<(typeof TOPICS)[number], Program> = {
    Java4: javaLoad('4.9.4', home, nameServer, unpaced('Java4')),
    Java5: javaLoad('5.5.1', home, nameServer, unpaced('Java5')),
    Go: { ...goClient(), args: [nameServer, 'keyed', 'Go', '0'] },
    Grpc: grpcLoad(home, endpoints, unpaced('Grpc')),
  }
  const loads = new Map(TOPICS.map((topic): [string, LoadEvent[]] => [topic, []]))
  for (const topic of TOPICS) {
    const logPath = join(directory, 'logs', `${topic}.log`)
    const load = new OwnProcess({ ...programs[topic], logPath }, (line) => {
      const event = loadEventOf(line)
      if (event !== undefined) loads.get(topic)?.push(event)
    })
    context.after(() => load.end('SIGKILL'))
  }
  return loads
}

/** Resolves when every client has sent and consumed for so many seconds' worth since `sinceMs`. */
async function progress(loads: Map<string, LoadEvent[]>, sinceMs: number, seconds: number) {
  for (const [topic, events] of loads) {
    for (const [name, rate] of Object.entries(RATES)) {
      const count = () => events.filter(({ event, atMs }) => event === name && atMs > sinceMs)
      const what = `${name} events of ${topic}`
      await eventually(async () => count().length > rate * seconds || undefined, {
        what,
        limitMs: LIMIT_MS,
      })
    }
  }
}

async function checkRates(loads: Map<string, LoadEvent[]>): Promise<void> {
  await progress(loads, Date.now(), 3)
  const startMs = Date.now()
  await progress(loads, startMs + WINDOW_MS, 0)
  const misses: string[] = []
  for (const [topic, events] of loads) {
    const within = events.filter(({ atMs }) => atMs >= startMs && atMs < startMs + WINDOW_MS)
    for (const [name, rate] of Object.entries(RATES)) {
      const share = within.filter(({ event }) => event === name).length / rate / (WINDOW_MS / 1000)
      const line = `${topic}, ${name}: ${share.toFixed(3)} of the quota`
      console.log(line)
      if (Math.abs(share - 1) > TOLERANCE) misses.push(line)
    }
    const failure = within.find(({ event }) => event === 'fail')
    if (failure !== undefined) misses.push(`${topic}: ${failure.detail}`)
  }
  assert.deepEqual(misses, [])
}

test('real clients keep to their quotas without errors, and lose nothing in a failover', async (t) => {
  const limitGroup = (topic: string, change: string) =>
    update('updateSubGroup', '-g', `${topic}Group`, '--attributes', change)
  for (const topic of TOPICS) {
    await update('updateTopic', '-t', topic, '-a', `+quota.send.messages=${RATES.ack}`)
    await limitGroup(topic, `+quota.receive.messages=${RATES.got}`)
  }
  const loads = startLoads(t)
  await checkRates(loads)
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await checkRates(loads)
  for (const topic of TOPICS) await limitGroup(topic, '-quota.receive.messages')
  for (const [topic, events] of loads) {
    const namesOf = (wanted: string) =>
      new Set(events.filter(({ event }) => event === wanted).map((one) => one.kind + one.number))
    const acknowledged = namesOf('ack')
    await eventually(async () => acknowledged.isSubsetOf(namesOf('got')) || undefined, {
      what: `the acknowledged messages of ${topic}`,
      limitMs: LIMIT_MS,
    })
    console.log(`${topic}: ${acknowledged.size} acknowledged, and all consumed`)
  }
})
