/**
 * `crash-recovery.ts CHECKOUT [RETRIES…]`: kills a Go push consumer that holds 1,000 messages, and
 * measures the time until another one has got them all. Exit code 1: with the first retry limit,
 * that takes more than 1.5 times as long here as with the broker of the other checkout.
 */
import { join } from 'node:path'
import { RequestCode } from '@ringledger/protocol'
import { ClientDriver } from '../harness/client-driver.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { ask } from '../harness/name-server.ts'

const MESSAGES = 1_000
const SENDERS = 20
const MAX_RATIO = 1.5

async function recoveryMs(cluster: Cluster, retryMaxTimes: number): Promise<number> {
  const { directory } = cluster
  const [topic, group] = [`T${retryMaxTimes}`, `G${retryMaxTimes}`]
  const address = cluster.addressOf(await cluster.leader())
  const body = Buffer.from(JSON.stringify({ groupName: group, retryMaxTimes }))
  await cluster.createTopic(topic, 1)
  await ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  const start = (): ClientDriver =>
    new ClientDriver(GRPC_CLIENTS.go(directory), address, join(directory, 'logs', 'go.log'))
  const [first, second] = [start(), start()]
  const send = (prefix: number) => first.call('send', { topic, prefix, count: MESSAGES / SENDERS })
  await Promise.all(Array.from({ length: SENDERS }, (_, at) => send(at)))
  await first.call('push', { topic, group, hangs: true })
  const ext = { consumerGroup: group, topic, queueId: '0' }
  const holdsAll = async (): Promise<true | undefined> => {
    const response = await ask(address, { code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    return Number(response.ext.offset) === MESSAGES || undefined
  }
  await eventually(holdsAll, { what: 'the first consumer holds all messages' })
  await second.call('push', { topic, group })
  const startMs = performance.now()
  await first.kill()
  await second.until('all messages', () => second.deliveries.length >= MESSAGES)
  const durationMs = Math.round(performance.now() - startMs)
  await second.kill()
  return durationMs
}

async function measure(limits: readonly number[], checkout?: string): Promise<number[]> {
  const cluster = await Cluster.start({ nodes: 1, ...(checkout && { checkout: () => checkout }) })
  try {
    return await Array.fromAsync(limits, (retries) => recoveryMs(cluster, retries))
  } finally {
    await cluster.stop()
  }
}

const [other, ...words] = process.argv.slice(2)
if (other === undefined) throw new Error('usage: crash-recovery.ts CHECKOUT [RETRIES…]')
const limits = words.length > 0 ? words.map(Number) : [16]
// At the same time, so that other load on the host slows both alike.
const [hereMs, thereMs] = await Promise.all([measure(limits), measure(limits, other)])
for (const [at, retries] of limits.entries()) {
  console.log(`${retries} retries: ${hereMs[at]} ms here, ${thereMs[at]} ms with ${other}`)
}
process.exitCode = Number(hereMs[0] > MAX_RATIO * thereMs[0])
