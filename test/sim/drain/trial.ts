/**
 * Go consumers during planned changes that are hard on a drain or a roster: idle connections
 * through a follower, a slow broker thread, a leader that has just started. Owns the promise that
 * no message waits for more than 5 s, and that a Java consumer which then dies in a transfer or
 * with the leader loses its queues after 15 s, while live ones keep theirs.
 */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { BrokerGroup } from '../broker/broker-group.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { ROUTED } from '../broker/history.ts'
import type { SimNode } from '../broker/node.ts'
import { createGroup, createTopic, plainSend } from '../broker/operator.ts'
import { pick } from '../broker/settings.ts'
import { scenarioOf, World } from '../broker/world.ts'
import { SimClient } from '../clients/client.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import { sendRequest } from '../requests.ts'
import { CLIENT_IDS, FEED, GoConsumer, GROUP } from './go-consumer.ts'
import { JavaConsumer } from './java-consumer.ts'

const FIRST_SEED = 500_000
export const FEATURES = ['address'] as const
const LIMIT_MS = 5_000
/** A quiet connection is reset after 500 ms. */
const STALL_MS = 650
/** Until then nothing is sent to the consumers, whose connections may thus be silent. */
const SILENCE_MS = 1_000

/** docs/design/group-address.md: "It has 15 s if its whole consumer group runs Java 5.2". */
const DEAD_MS = 15_000
/** Until a follower notices the crash. */
const NOTICE_MS = 2_000
const HEARTBEAT_MS = 30_000

/** The nth seed with a group address and three replicas. */
export function seedOf(number: number): number {
  for (let seed = FIRST_SEED, count = 0; ; seed++) {
    const { nodes, members, hasUsers, broker } = scenarioOf(seed, FEATURES)
    const suits = nodes === 3 && members === 3 && !hasUsers && broker.followersTakeSends
    if (suits && ++count === number) return seed
  }
}

export async function runTrial(number: number, print?: (line: string) => void): Promise<void> {
  const world = new World(seedOf(number), FEATURES, print)
  const group = world.groups[0] as BrokerGroup
  await world.loop.run(async () => {
    const { loop, random } = world
    world.nameServers.start()
    await group.start()
    const feeder = new SimClient(group, 'feeder')
    for (const topic of [FEED, 'Sink']) await feeder.insist(createTopic(topic))
    await feeder.insist(createGroup(GROUP))
    await loop.pass(1_000)
    const consumers = CLIENT_IDS.map((_, queueId) => new GoConsumer(group, queueId))
    await loop.pass(1_000)
    group.phase = 'calm'
    for (const consumer of consumers) consumer.start()
    const [sender] = consumers as [GoConsumer]
    if (number % 2 === 0) sender.client.run(() => keepSending(group, sender))
    for (const change of OPERATIONS.keys()) {
      await loop.pass(500 + random() * 3_000)
      await OPERATIONS[(number + change) % OPERATIONS.length](group, feeder)
      await loop.pass(SILENCE_MS)
      await probe(group, feeder, consumers, `${ROUTED}${change}`)
    }
    group.phase = 'idle'
    await transferWithConsumers(group, feeder)
    await crashWithConsumer(group, feeder)
  })
}

/**
 * In `Dying`, a consumer with a queue is killed before it has reconnected. In `Living` none is, but
 * one has no queue and stays silent, and one keeps using the former leader's own address.
 */
async function transferWithConsumers(group: BrokerGroup, admin: SimClient): Promise<void> {
  const { loop, random, scenario } = group
  const former = `${group.leader?.host.address}:10911`
  for (const name of ['Dying', 'Living']) await admin.insist(createGroup(name))
  const [dying, ...living] = [
    new JavaConsumer(group, 'dying', 'Dying', scenario.groupAddress, 0),
    new JavaConsumer(group, 'survivor', 'Dying', scenario.groupAddress, 1),
    new JavaConsumer(group, 'moving', 'Living', scenario.groupAddress, 0),
    new JavaConsumer(group, 'staying', 'Living', former, 1),
    new JavaConsumer(group, 'idle', 'Living', scenario.groupAddress),
  ]
  await loop.pass(6_000 + random() * 5_000)
  await elect(group, admin, followerOf(group))
  const endMs = loop.nowMs
  await loop.pass(random() * 400)
  await dying.kill()
  for (; loop.nowMs < endMs + HEARTBEAT_MS; await loop.pass(1_000)) {
    const listed = [
      ...(await listedIn(group, admin, 'Dying')),
      ...(await listedIn(group, admin, 'Living')),
    ]
    for (const { name } of living) ensure(listed.includes(name), `queues move away from ${name}`)
    const isOverdue = loop.nowMs > endMs + DEAD_MS + NOTICE_MS
    ensure(!isOverdue || !listed.includes('dying'), 'a dead Java consumer keeps its queues')
  }
  for (const consumer of living) await consumer.kill()
}

async function listedIn(group: BrokerGroup, admin: SimClient, name: string): Promise<string[]> {
  await awaitNoProblem(group.loop, () => (group.leader ? undefined : 'there is no leader'))
  const request = { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext: { consumerGroup: name } }
  const response = await admin.ask(request, '', `${group.leader?.host.address}:10911`)
  ensure(response !== undefined, 'no leader lists the consumers')
  return response.code === ResponseCode.SUCCESS ? JSON.parse(`${response.body}`).consumerIdList : []
}

async function crashWithConsumer(group: BrokerGroup, admin: SimClient): Promise<void> {
  const { loop } = group
  const leader = group.leader as SimNode
  await admin.insist(createGroup('Java'))
  const dying = new JavaConsumer(group, 'java', 'Java', `${leader.host.address}:10911`)
  await loop.pass(SILENCE_MS)
  leader.stop(Ending.kill, Number.POSITIVE_INFINITY)
  const isListed = async () => (await listedIn(group, admin, 'Java')).includes(dying.name)
  await loop.pass(DEAD_MS - NOTICE_MS)
  ensure(await isListed(), 'queues move before a Java consumer can reconnect')
  await loop.pass(2 * NOTICE_MS)
  ensure(!(await isListed()), 'a dead Java consumer keeps its queues')
}

async function keepSending({ loop, random }: BrokerGroup, sender: GoConsumer): Promise<void> {
  for (; ; await loop.pass(random() * 400)) await sender.ask(sendRequest('Sink', `${ROUTED}own`))
}

/** Each queue gets a message, which must arrive within the limit after the change. */
async function probe(
  { loop }: BrokerGroup,
  feeder: SimClient,
  consumers: readonly GoConsumer[],
  name: string,
): Promise<void> {
  const endMs = loop.nowMs - SILENCE_MS + LIMIT_MS
  for (const e of consumers.keys()) {
    for (const tag of ['B', 'A']) await feeder.insist(plainSend(FEED, name, { e }, tag))
  }
  await awaitNoProblem(loop, () => {
    const waiting = consumers.find(({ receivedMs }) => !receivedMs.has(name))?.client.name
    ensure(!waiting || loop.nowMs < endMs, `${waiting} waits for more than ${LIMIT_MS} ms`)
    return waiting
  })
}

type Operation = (group: BrokerGroup, admin: SimClient) => Promise<void>

const OPERATIONS: readonly Operation[] = [
  (group, admin) => elect(group, admin, followerOf(group)),
  async (group, admin) => {
    const { broker } = group.leader.process.threads
    await elect(group, admin, followerOf(group))
    broker.stalledUntilMs = group.loop.nowMs + STALL_MS
  },
  (group) => restart(group, pick(group.random, group.nodes)),
  async (group, admin) => {
    const node = followerOf(group)
    await restart(group, node)
    await elect(group, admin, node)
  },
]

function followerOf({ random, nodes, leader }: BrokerGroup): SimNode {
  return pick(
    random,
    nodes.filter((node) => node !== leader),
  )
}

/** Resolves as soon as the former leader has stepped down. */
async function elect(group: BrokerGroup, admin: SimClient, next: SimNode): Promise<void> {
  const { loop } = group
  const former = group.leader as SimNode
  group.say('operator', `elects ${next.name}`)
  admin.run(async () => {
    const ext = { brokerId: next.number + 1 }
    const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext, timeoutMs: LIMIT_MS }
    const response = await admin.ask(request, '', `${former.host.address}:10911`)
    ensure(response?.code === ResponseCode.SUCCESS, `electMaster fails: ${response?.remark}`)
  })
  while (former.isServing) await loop.pass(1)
}

async function restart(group: BrokerGroup, node: SimNode): Promise<void> {
  const { process } = node
  group.say('operator', `restarts ${node.name}`)
  node.stopInOrder()
  await awaitNoProblem(group.loop, () => {
    const isBack = node.process !== process && node.process?.registration?.isAdmitted
    return isBack && node.process.isStarted && node.process.registration.leaderId && group.leader
      ? undefined
      : `${node.name} does not return`
  })
}
