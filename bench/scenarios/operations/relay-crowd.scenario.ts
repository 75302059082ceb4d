/**
 * What a crowd of idle TLS clients costs one active producer behind `ringledger relay`, when the
 * leadership is transferred and when the leader is killed. The same events run without the crowd
 * first.
 */
import { NO_TLS_FILES, RemotingClient } from '@ringledger/network'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Cluster } from '../../../test/harness/cluster.ts'
import { startRelay } from '../../../test/harness/relay.ts'
import { FAILOVER, quantiles, TRANSFER } from '../../load/resilience/gaps.ts'
import { pause, TOPIC, withBrokers } from '../../load/resilience/group.ts'
import { type Context, numberParameter, type Scenario } from '../scenario.ts'

const TLS = { ...NO_TLS_FILES, verifiesServer: false }
const SEND_TIMEOUT_MS = 3_000
const SEND_EVERY_MS = 20
/** Longer than it takes to move the crowd. */
const WATCHED_MS = 5_000
const JOINING_AT_ONCE = 40
const MAX_EXTRA_MS = 1_000

interface Watched {
  readonly slowestMs: number
  readonly failed: number
}

export const scenario: Scenario = {
  title: "a producer's slowest send at a failover behind a relay, beside idle TLS clients",
  plots: [],
  parameters: { clients: '2000' },
  run: (context) =>
    withBrokers(
      { nodes: 3, settings: {}, queues: 1, groupAddress: 'balanced' },
      async (cluster) => {
        const count = context.quick ? 50 : numberParameter(context, 'clients')
        const clients: RemotingClient[] = []
        await startRelay(cluster, 'tls.client.authServer=false')
        try {
          await join(cluster, clients, 1)
          const alone = await measure(cluster, clients, context)
          await join(cluster, clients, count)
          const crowded = await measure(cluster, clients, context)
          const extraMs = crowded.slowestMs - alone.slowestMs
          const lost = clients.filter(({ connected }) => !connected).length
          context.missed([
            ...(crowded.failed > 0 ? [`${crowded.failed} sends failed`] : []),
            ...(lost > 0 ? [`${lost} clients lost their connection`] : []),
            ...(extraMs > MAX_EXTRA_MS && !context.quick
              ? [`the crowd adds ${extraMs.toFixed(0)} ms to a kill`]
              : []),
          ])
        } finally {
          for (const client of clients) client.close()
        }
      },
    ),
}

async function join(cluster: Cluster, clients: RemotingClient[], count: number): Promise<void> {
  const total = clients.length + count
  const joinSome = async (): Promise<void> => {
    while (clients.length < total) {
      const client = new RemotingClient({ tls: TLS, connectTimeoutMs: 30_000 })
      const clientID = `client${clients.push(client)}`
      await client.connect(cluster.groupAddress)
      await client.request(heartbeatOf(clientID), 30_000)
    }
  }
  await Promise.all(Array.from({ length: JOINING_AT_ONCE }, joinSome))
}

function heartbeatOf(clientID: string): { code: number; body: Buffer } {
  const body = jsonBody({ clientID, producerDataSet: [{ groupName: 'P' }], consumerDataSet: [] })
  return { code: RequestCode.HEART_BEAT, body }
}

/** Returns the median of the kills' slowest sends, and the failures of all events. */
async function measure(
  cluster: Cluster,
  clients: readonly RemotingClient[],
  context: Context,
): Promise<Watched> {
  const [active] = clients as [RemotingClient]
  const group = `${clients.length - 1} idle clients`
  let result: Watched = { slowestMs: 0, failed: 0 }
  for (const [at, event] of [TRANSFER, FAILOVER].entries()) {
    const rounds: Watched[] = []
    for (let round = 1; round <= context.rounds; round++) {
      context.show(`${group}: ${event.name} ${round} of ${context.rounds}`)
      // The relay does not move a client that has missed its heartbeats.
      for (const [index, client] of clients.entries()) {
        await client.request(heartbeatOf(`client${index + 1}`), 30_000)
      }
      const leader = await cluster.leader()
      const watching = watch(active, context.quick ? WATCHED_MS / 5 : WATCHED_MS)
      await event.happen(cluster, leader)
      rounds.push(await watching)
      if (!cluster.runningIds.includes(leader)) await cluster.restart(leader)
      await cluster.whole()
    }
    const { p50Ms = 0, maxMs = 0 } = quantiles(rounds.map(({ slowestMs }) => slowestMs))
    const failed = rounds.reduce((sum, one) => sum + one.failed, 0)
    context.point({ group, at, label: event.name, figures: { p50Ms, maxMs, failed } })
    result = { slowestMs: p50Ms, failed: result.failed + failed }
  }
  return result
}

async function watch(client: RemotingClient, durationMs: number): Promise<Watched> {
  const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
  const send = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from('message') }
  let [slowestMs, failed] = [0, 0]
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const startMs = performance.now()
    const response = await client.request(send, SEND_TIMEOUT_MS).catch(() => undefined)
    if (response?.code !== ResponseCode.SUCCESS) failed++
    slowestMs = Math.max(slowestMs, performance.now() - startMs)
    await pause(SEND_EVERY_MS)
  }
  return { slowestMs, failed }
}
