/**
 * How long default Java producers pause after `kill -9` of the leader: with three data replicas,
 * and with two and a witness. Before every fifth kill, the follower that is no witness misses more
 * of the log than its socket holds, so that only the third replica can be elected.
 */
import { setTimeout } from 'node:timers/promises'
import { RequestCode } from '@ringledger/protocol'
import { newDriver, newName, type Owner, produce } from '../../test/harness/client-test.ts'
import type { Cluster } from '../../test/harness/cluster.ts'
import { ask } from '../../test/harness/name-server.ts'
import { defaultJavaClient } from '../../test/harness/tools.ts'
import { sendLoad } from '../load/send-load.ts'
import { quantiles } from '../resilience/gaps.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { QUEUES, target } from '../scenario/measure-send.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'
import { longestPauseMs, pausesOf, slowestSenderMs, startJavaSteady } from './steady.ts'

const THIRD = 'n2'
const MAX_RATIO = 1.5
const LAGGING_EVERY = 5
/** More than the 8 MiB that a leader sends ahead. */
const MISSED = { bodyBytes: 256 * 1024, messages: 40 }
/** Before and after a kill. */
const WATCH_MS = 1_000

interface Kill {
  readonly fromMs: number
  readonly toMs: number
}

export const scenario: Scenario = {
  title: 'pauses of Java producers when the leader is killed, without and with a witness',
  plots: [],
  parameters: { kills: '50' },
  run: async (context) => {
    const full = await measure('three data replicas', {}, context)
    const witnessed = await measure('a witness', { dLegerWitnesses: THIRD }, context)
    for (const name of Object.keys(full)) {
      const ratio = (witnessed[name] ?? Number.NaN) / (full[name] ?? Number.NaN)
      context.ratio(`${name}, three data replicas / a witness`, 1 / ratio)
      if (!(ratio <= MAX_RATIO)) context.missed([`${name} is ${ratio.toFixed(2)} times as long`])
    }
  },
}

/**
 * The slowest sender's p99 is usually the client's timeout (docs/operate/failover.md). The
 * asynchronous sender waits for no response, so it shows when the broker group accepts sends again.
 */
function measure(
  group: string,
  settings: Readonly<Record<string, string>>,
  context: Context,
): Promise<MetricsSnapshot> {
  const options = { nodes: 3, settings, queues: QUEUES, groupAddress: 'shared' } as const
  return withBrokers(options, async (cluster) => {
    const ends: (() => Promise<void>)[] = []
    const owner: Owner = { after: (end) => ends.push(end) }
    const driver = newDriver(owner, cluster, (home) => defaultJavaClient('5.5.0', home))
    try {
      const topic = newName('Steady')
      await cluster.createTopic(topic)
      await produce(driver, { topic: TOPIC, mode: 'sync', count: 500 })
      const stop = await startJavaSteady(driver, { topic, group: newName('steady') })
      const kills: Kill[] = []
      while (kills.length < numberParameter(context, 'kills')) {
        context.show(`${group}: kill ${kills.length + 1}`)
        kills.push(await killLeader(cluster, kills.length % LAGGING_EVERY === LAGGING_EVERY - 1))
      }
      const response = await stop()
      const { syncFailed = 0 } = pausesOf(response, 0)
      const witnessTerms = cluster.logOf(THIRD).split('passing on the log').length - 1
      const slowestMs = kills.map(({ fromMs, toMs }) => slowestSenderMs(response, fromMs, toMs))
      const asyncMs = kills.map(({ fromMs, toMs }) =>
        longestPauseMs(response, 'async', fromMs, toMs),
      )
      const lagging = asyncMs.filter((_, at) => at % LAGGING_EVERY === LAGGING_EVERY - 1)
      const [slowest, async] = [quantiles(slowestMs), quantiles(asyncMs)]
      const figures = { ...slowest, witnessTerms, syncFailed }
      context.point({ group, at: 0, label: 'slowest sender', figures })
      context.point({ group, at: 1, label: 'asynchronous sender', figures: async })
      context.point({ group, at: 2, label: 'when a follower lags', figures: quantiles(lagging) })
      return {
        'p50 of the slowest sender': slowest.p50Ms ?? Number.NaN,
        'p99 of the slowest sender': slowest.p99Ms ?? Number.NaN,
        'p50 of the asynchronous sender': async.p50Ms ?? Number.NaN,
        'p99 of the asynchronous sender': async.p99Ms ?? Number.NaN,
      }
    } finally {
      for (const end of ends) await end()
    }
  })
}

async function killLeader(cluster: Cluster, hasLaggingFollower: boolean): Promise<Kill> {
  if ((await cluster.leader()) === THIRD) {
    const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId: '1' } }
    await ask(cluster.addressOf(THIRD), request)
    await cluster.leads('n0')
  }
  await setTimeout(WATCH_MS)
  const leader = await cluster.leader()
  const follower = leader === 'n0' ? 'n1' : 'n0'
  if (hasLaggingFollower) {
    await cluster.kill(follower, 'SIGSTOP')
    const to = target(cluster.addressOf(leader), TOPIC, MISSED.bodyBytes)
    await sendLoad({ ...to, window: 1, warmupSeconds: 0, seconds: 60, messages: MISSED.messages })
  }
  const fromMs = Date.now()
  const killed = cluster.kill(leader, 'SIGKILL')
  if (hasLaggingFollower) await cluster.kill(follower, 'SIGCONT')
  await Promise.all([killed, cluster.leader()])
  await setTimeout(WATCH_MS)
  const toMs = Date.now()
  await cluster.restart(leader)
  return { fromMs, toMs }
}
