/**
 * What `ringledger relay` costs beside HAProxy in TCP mode, both in front of the same leader and in
 * turn with its own address. CPU time is that of the relay or HAProxy alone.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { probePort } from '@ringledger/network'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { OwnProcess } from '../../../test/harness/line-process.ts'
import { runtimeInfo } from '../../../test/harness/name-server.ts'
import { startRelay } from '../../../test/harness/relay.ts'
import { missingTools } from '../../../test/support/external-tools.ts'
import { processorUs } from '../../load/processor-time.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import { sendLoad } from '../../load/send-load.ts'
import { QUEUES, target } from '../cluster/measure-send.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'

const HOST = '127.0.0.1'
const WINDOW = 64
const RATE = 2_000

interface Front {
  readonly address: string
  readonly pid?: number | undefined
}

export const scenario: Scenario = {
  title: "the relay beside HAProxy and the leader's own address, in turn (--rounds)",
  plots: [{ title: 'Throughput', x: 'round', figures: ['acknowledgedPerSecond'] }],
  run: (context) =>
    withBrokers(
      { nodes: 3, settings: {}, queues: QUEUES, groupAddress: 'balanced' },
      async (cluster) => {
        const leader = await cluster.leader()
        const fronts: Record<string, Front> = {
          direct: { address: cluster.addressOf(leader) },
          ...(missingTools('haproxy') === false && {
            HAProxy: await startHaproxy(cluster, leader),
          }),
          relay: { address: cluster.groupAddress, pid: (await startRelay(cluster)).process.pid },
        }
        // Round 0 warms the processes up.
        for (let round = 0; round <= context.rounds; round++) {
          for (const [group, front] of Object.entries(fronts)) {
            context.show(`${group}, round ${round} of ${context.rounds}`)
            const figures = await measure(front, context)
            if (round > 0) context.point({ group, at: round, label: `${round}`, figures })
          }
        }
      },
    ),
}

async function startHaproxy(cluster: Cluster, leader: string): Promise<Front> {
  const address = `${HOST}:${await probePort({ host: HOST, port: 0 })}`
  const path = join(cluster.directory, 'haproxy.cfg')
  const timeouts = ['connect 1s', 'client 150s', 'server 150s'].map((one) => ` timeout ${one}`)
  const server = ` server leader ${HOST}:${cluster.groupPortOf(leader)}`
  const lines = ['global', ' maxconn 100', 'listen group', ' mode tcp', ` bind ${address}`]
  writeFileSync(path, `${[...lines, ...timeouts, server].join('\n')}\n`)
  const logPath = join(cluster.directory, 'logs', 'haproxy.log')
  const { pid } = new OwnProcess({ command: 'haproxy', args: ['-db', '-f', path], logPath })
  await eventually(() => runtimeInfo(address).catch(() => undefined), { what: 'HAProxy forwards' })
  return { address, pid }
}

async function measure({ address, pid }: Front, { seconds }: Context): Promise<MetricsSnapshot> {
  const usedUs = (): number => (pid === undefined ? 0 : processorUs(pid))
  const load = async (pace: { window: number } | { rate: number }) => {
    const beforeUs = usedUs()
    // Without a warm-up, whose CPU time would count but not its messages.
    const result = await sendLoad({ ...target(address, TOPIC), ...pace, warmupSeconds: 0, seconds })
    return { ...result, frontUs: (usedUs() - beforeUs) / result.acknowledged }
  }
  const closed = await load({ window: WINDOW })
  const open = await load({ rate: RATE })
  return {
    acknowledgedPerSecond: closed.acknowledgedPerSecond,
    frontProcessorUs: closed.frontUs,
    p50Ms: open.latency.p50Ms,
    p99Ms: open.latency.p99Ms,
    frontProcessorAtRateUs: open.frontUs,
  }
}
