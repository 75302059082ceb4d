/**
 * The step `emptyNameServer`. CHANGELOG.md: "A name server with an empty disk does not move the
 * keys of FIFO topics while another one responds."
 */
import { type Random, randomBetween } from '@ringledger/base'
import { framed } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import { Type } from '../broker/cluster/grpc-clients.ts'
import { APPLICATION, pick } from '../broker/settings.ts'
import { Client } from '../clients/script-client.ts'
import { ensure } from '../failure.ts'
import type { Cluster } from './cluster.ts'
import type { Step } from './script.ts'
import type { Site } from './site.ts'

const TOPIC = 'Sequenced'
const KEYS = 8
const REGISTRATION_MS = 60_000
const POLL_MS = 500
/** These close a broker group for sends, or store something that an empty disk lacks. */
const CONFLICTING = /^drain|WritePerm|brokerPermission|KvConfig|OrderConf|updateQuota/

/** Adds the step to half of the scripts with two broker groups. */
export function withEmptyNameServer(script: readonly string[], random: Random): string[] {
  if (!script[0]?.includes('brokers=2') || random() < 0.5) return [...script]
  const conflict = script.findIndex((line) => CONFLICTING.test(line))
  const at = randomBetween(random, 2, (conflict < 0 ? script.length : conflict) + 1)
  const how = pick(random, ['kill', 'stop', 'power'])
  return script.toSpliced(at, 0, `emptyNameServer ${how} broker=${randomBetween(random, 0, 2)}`)
}

/**
 * `emptyNameServer HOW broker=N`: after retention has run, the first name server is replaced. Only
 * this broker group reaches it, and fails over, so that its leader has to ask for a first route.
 */
export async function replaceNameServer(
  cluster: Cluster,
  sites: readonly Site[],
  step: Step,
  perform: (line: string) => Promise<void>,
): Promise<void> {
  const at = step.number('broker', 0)
  const [site, other] = [sites[at], sites[1 - at]]
  if (site === undefined || other === undefined) return
  const client = new Client(cluster, 'keyed-producer', APPLICATION)
  await cluster.administer(`updateTopic -t ${TOPIC} -r 2 -w 2 -a +message.type=FIFO`)
  const before = await sendEachKey(client, site, other)
  await perform('age 80 busy')
  const [address = ''] = cluster.nameServers.addresses
  cluster.isBlocked = (from, to) =>
    address.startsWith(`${to.address}:`) && other.broker.nodes.some(({ host }) => host === from)
  cluster.nameServers.replaceAt(address)
  await perform(`failover ${step.word(0)} broker=${at}`)
  const after = await sendEachKey(client, site, other)
  ensure(after === before, `an empty name server moves keys from ${before} to ${after}`)
  cluster.isBlocked = () => false
  for (let waitedMs = 0; !(await client.queuesOf(other.broker, TOPIC))?.writable;) {
    ensure(waitedMs < REGISTRATION_MS, `${other.broker.name} never registers at ${address}`)
    await cluster.loop.pass(POLL_MS)
    waitedMs += POLL_MS
  }
  await client.close()
  await cluster.administer(`deleteTopic -t ${TOPIC}`)
}

/** Returns the broker group of each key. */
async function sendEachKey(client: Client, site: Site, other: Site): Promise<string> {
  const owners: string[] = []
  for (let key = 0; key < KEYS; key++) {
    const countBefore = await site.countOf(TOPIC)
    const messageGroup = `key${key}`
    const systemProperties = { messageId: messageGroup, messageType: Type.FIFO, messageGroup }
    const messages = [{ topic: { name: TOPIC }, systemProperties, body: Buffer.from(messageGroup) }]
    const request = framed('SendMessageRequest', { messages })
    const [response] = await client.call(site.broker.address, 'SendMessage', request, 'Response')
    ensure(response?.status.code === GrpcCode.OK, `a FIFO send fails: ${response?.status.text}`)
    owners.push(((await site.countOf(TOPIC)) > countBefore ? site : other).broker.name)
  }
  return owners.join()
}
