/** The cost of consumer groups that have committed an offset for every queue. */
import { RemotingClient } from '@ringledger/network'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { sendTemplates } from '../resilience/send-connection.ts'
import type { Scenario } from '../suite/scenario.ts'
import { costPlots, measureCost } from './cost.ts'

const QUEUES = 8
const BODY_BYTES = 128
const GROUPS: readonly number[] = [1, 10, 100, 1000, 10_000]
const TIMEOUT_MS = 20_000
/**
 * A broker saves offsets together, a few times a second: one group after another would wait for
 * each.
 */
const AT_A_TIME = 250

export const scenario: Scenario = {
  title:
    'throughput, memory and start with 1 to 10,000 consumer groups that have offsets of 8 queues, one replica',
  plots: costPlots('consumer groups'),
  run: (context) =>
    withBrokers({ nodes: 1, settings: {}, queues: QUEUES }, async (cluster) => {
      const templates = sendTemplates(TOPIC, BODY_BYTES, QUEUES)
      let groups = 0
      for (const count of context.quick ? [10] : GROUPS) {
        const address = cluster.addressOf(await cluster.leader())
        context.show(`${count} consumer groups commit`)
        await commitOffsets(address, groups, count)
        groups = count
        const figures = await measureCost(cluster, templates, context)
        context.point({
          group: 'one replica',
          at: count,
          label: `${count} consumer groups`,
          figures,
        })
      }
    }),
}

/** @throws Error when a commit is rejected. */
async function commitOffsets(address: string, from: number, to: number): Promise<void> {
  const client = new RemotingClient()
  await client.connect(address)
  try {
    for (let first = from; first < to; first += AT_A_TIME) {
      const count = Math.min(AT_A_TIME, to - first)
      await Promise.all(Array.from({ length: count }, (_, at) => addGroup(client, first + at)))
    }
  } finally {
    await client.close()
  }
}

async function addGroup(client: RemotingClient, group: number): Promise<void> {
  await createGroup(client, group)
  await Promise.all(
    Array.from({ length: QUEUES }, (_, queueId) => commitOffset(client, group, queueId)),
  )
}

async function createGroup(client: RemotingClient, group: number): Promise<void> {
  const body = Buffer.from(JSON.stringify({ groupName: `Group${group}` }))
  await request(client, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
}

async function commitOffset(client: RemotingClient, group: number, queueId: number): Promise<void> {
  const ext = {
    consumerGroup: `Group${group}`,
    topic: TOPIC,
    queueId: String(queueId),
    commitOffset: '0',
  }
  await request(client, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
}

/** @throws Error when the request is rejected. */
async function request(
  client: RemotingClient,
  command: Parameters<RemotingClient['request']>[0],
): Promise<void> {
  const { code, remark } = await client.request(command, TIMEOUT_MS)
  if (code === ResponseCode.SUCCESS) return
  throw new Error(`request ${command.code}: code ${code} ${remark ?? ''}`)
}
