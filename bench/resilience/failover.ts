/** Kills the leader repeatedly and measures for how long no message is acknowledged. */
import type { Cluster } from '../../test/harness/cluster.ts'
import { addresses, caughtUp, idOf, TOPIC, withBrokerGroup, within } from './group.ts'
import { Load } from './load.ts'
import { gapReport, type Report, type Settings, type Show } from './outcome.ts'

/** Messages that must be acknowledged after the kill before the replica is restarted. */
const SETTLED_MESSAGES = 500
const SETTLE_LIMIT_MS = 30_000
const CATCH_UP_LIMIT_MS = 60_000

/** The goals for `--check`, in milliseconds. */
const GOALS = { p50: 250, p99: 800 }

export function measureFailover(settings: Settings, show: Show): Promise<Report> {
  return withBrokerGroup(settings.brokerSettings, (cluster) => run(cluster, settings, show))
}

async function run(cluster: Cluster, settings: Settings, show: Show): Promise<Report> {
  const { times, bodyBytes, connections, window, rate } = settings
  const gaps: number[] = []
  const quiet: number[] = []
  const brokers = addresses(cluster)
  const load = await Load.start({ brokers, topic: TOPIC, bodyBytes, connections, window, rate })
  const { acknowledgements } = load
  await within(
    SETTLE_LIMIT_MS,
    'first messages of the load',
    acknowledgements.more(SETTLED_MESSAGES),
  )
  for (let time = 1; time <= times; time++) {
    const id = idOf(cluster, load.leaderAddress)
    quiet.push(acknowledgements.takeLongestMs())
    await cluster.kill(id, 'SIGKILL')
    const settled = acknowledgements.more(SETTLED_MESSAGES)
    await within(SETTLE_LIMIT_MS, `writes after ${id} was killed`, settled)
    const gapMs = acknowledgements.takeLongestMs()
    gaps.push(gapMs)
    show(`failover ${time} of ${times}: ${id} killed, ${gapMs.toFixed(0)} ms`)
    await cluster.restart(id)
    await caughtUp(cluster, id, load.leaderAddress, CATCH_UP_LIMIT_MS)
  }
  await load.end()
  const { errors, count } = acknowledgements
  return gapReport({ gaps, quiet, errors, acknowledged: count }, GOALS)
}
