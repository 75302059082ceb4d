/**
 * The cost of the continuous backup: broker groups without and with it, in turn. The bucket is a
 * server on loopback that discards what it gets, so the leader does all of its work.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Cluster } from '../../test/harness/cluster.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { runtimeInfo } from '../../test/harness/name-server.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Context, Scenario } from '../suite/scenario.ts'
import { BODY_BYTES, QUEUES, target } from './measure-send.ts'
import { comparePairs, measureRound } from './pairs.ts'

const GROUP = { nodes: 3, settings: {}, queues: QUEUES } as const
const EMPTY_LISTING = '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'

export const scenario: Scenario = {
  title: 'the throughput at 4 x 64 without and with a continuous backup, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    const bucket = createServer((request, response) => {
      request.resume().on('end', () => response.end(request.method === 'GET' ? EMPTY_LISTING : ''))
    })
    await once(bucket.listen(0, '127.0.0.1'), 'listening')
    const settings = {
      objectStoreEndpoint: `http://127.0.0.1:${(bucket.address() as AddressInfo).port}`,
      objectStoreBucket: 'bench',
      objectStorePathStyle: 'true',
      objectStoreAccessKey: 'bench',
      objectStoreSecretKey: 'bench',
      // With the default, most of a short round would be uploaded after its end.
      backupIntervalMs: '250',
    }
    const environment = { AWS_EC2_METADATA_DISABLED: 'true' }
    await withBrokers(GROUP, (without) =>
      withBrokers({ ...GROUP, settings, environment }, (backedUp) =>
        comparePairs(context, {
          'no backup': (pair) => measure(without, 'no backup', pair, context),
          backup: (pair) => measure(backedUp, 'backup', pair, context),
        }),
      ),
    ).finally(() => bucket.close())
  },
}

async function measure(
  cluster: Cluster,
  group: string,
  pair: number,
  context: Context,
): Promise<number> {
  const address = cluster.addressOf(await cluster.leader())
  const to = target(address, TOPIC, BODY_BYTES)
  const throughput = await measureRound(cluster, to, group, pair, context)
  // The rest of the upload must not slow down the other broker group.
  const isUploaded = async (): Promise<true | undefined> => {
    const { backupLagBytes = '0' } = await runtimeInfo(address)
    return backupLagBytes === '0' || undefined
  }
  await eventually(isUploaded, { what: 'the end of the upload' })
  return throughput
}
