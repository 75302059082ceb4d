/**
 * A run without faults, in which an operator works on two broker groups. Owns the promise of
 * docs/guarantees.md that no application notices: `CalmOracle` judges every message.
 */
import { dlqTopicOf, RequestCode, retryTopicOf } from '@ringledger/protocol'
import { CalmOracle } from '../../../harness/calm-oracle.ts'
import { SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import { ORDERS, Reader } from '../applications.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { Readers, Routed } from '../cluster/deliveries.ts'
import { Outside } from '../cluster/outside.ts'
import { awaitNoProblem, type Shared } from '../environment.ts'
import { createGroup, createTopic, Operator, plainSend } from '../operator.ts'
import { ADMIN } from '../settings.ts'
import { POPPING } from '../standby/consumers.ts'
import { EVERYONE, LANE, startGrpc } from './grpc.ts'
import { changeKeys, OPERATE } from './operations.ts'
import { startRemoting } from './remoting.ts'

const REMOTING_GROUPS = [Reader.PUSH, POPPING]
const GRPC_GROUPS = [Readers.GRPC, Readers.FIFO]
const PAST_RETENTION_MS = 80 * 3_600_000
const FILLER = Buffer.alloc(3_000, '.')
/** Until every consumer has its routes and queues. */
const WARM_UP_MS = 3_000
/** A delay shows only in a message that is sent while it lasts. */
const AFTERMATH_MS = 6_000
const LAG_LIMIT_MS = 120_000
const CHECK_MS = 250

export async function runCalmDay(shared: Shared, groups: readonly BrokerGroup[]): Promise<void> {
  const world = new Outside(shared, groups)
  const { loop } = world
  const oracle = new CalmOracle(() => loop.nowMs)
  await Promise.all(groups.map(setUp))
  await loop.pass(200)
  for (const one of [world, ...groups]) one.phase = 'calm'
  const senders = [
    ...groups.map((group) => startRemoting(group, oracle)),
    ...startGrpc(world, oracle),
  ]
  await loop.pass(WARM_UP_MS)
  let isOver = false
  const sending = senders.map(async (sendNext) => {
    for (; !isOver; await loop.pass(world.random() * 2 * world.scenario.sendMs)) await sendNext()
  })
  const check = (): void => {
    for (const { history } of groups) {
      for (const name of [...REMOTING_GROUPS, ...GRPC_GROUPS, LANE]) {
        oracle.onDeadLetters(name, history.unitsOf(dlqTopicOf(name), 0).length)
      }
    }
    const [violation] = oracle.violations()
    ensure(violation === undefined, `a calm day has ${violation}`)
  }
  const timer = setInterval(check, CHECK_MS)
  await operate(world, oracle)
  await loop.pass(AFTERMATH_MS)
  isOver = true
  await Promise.all(sending)
  for (const group of groups) await awaitNoLag(group, REMOTING_GROUPS)
  for (const group of groups) group.phase = 'idle'
  for (const group of groups) await awaitNoLag(group, GRPC_GROUPS)
  await awaitNoProblem(loop, () => oracle.missing())
  clearInterval(timer)
  check()
  for (const { reader, operation, delayMs } of oracle.delays()) {
    world.say(reader, `waits up to ${Math.round(delayMs)} ms after ${operation}`)
  }
}

/** Leaves segments that have expired, and that nothing deletes until the operator asks for it. */
async function setUp(group: BrokerGroup): Promise<void> {
  const { scenario, clocks, nodes } = group
  const client = new SimClient(group, 'operator')
  if (scenario.hasUsers) client.credentials = ADMIN
  await new Operator(group).admitApplications()
  const ordered = { groupName: Readers.FIFO, consumeMessageOrderly: true }
  const requests = [
    ...['Old', ORDERS, Routed.PLAIN, retryTopicOf(Reader.PUSH)].map((topic) => createTopic(topic)),
    createTopic(Routed.FIFO, '+message.type=FIFO'),
    ...[Reader.PUSH, POPPING, Readers.GRPC].map((name) => createGroup(name)),
    { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body: ordered },
  ]
  if (scenario.calm.hasDerivedGroups) {
    requests.push(createGroup(Readers.GRPC, { '+lane.property': 'lane' }))
    requests.push(createGroup(EVERYONE, { '+message.model': 'broadcasting' }))
  }
  for (const request of requests) await client.insist(request)
  const oldBytes = 3 * (scenario.broker.mappedFileSizeCommitLog as number)
  for (let bytes = 0; bytes < oldBytes; bytes += FILLER.length) {
    await client.insist(plainSend('Old', FILLER))
  }
  for (const { host } of nodes) clocks.set(host, PAST_RETENTION_MS)
}

async function operate(world: Outside, oracle: CalmOracle): Promise<void> {
  const { groups, loop, random } = world
  const begin = async (what: string, operation: string): Promise<void> => {
    await loop.pass(random() * 5_000)
    world.say('operator', `begins ${what}`)
    world.count(`calm ${operation}`)
    oracle.onOperation(what)
  }
  await Promise.all(
    groups.map(async (group) => {
      for (const operation of group.scenario.calm.operations.filter((one) => one !== 'keys')) {
        await begin(`${operation} of ${group.name}`, operation)
        await OPERATE[operation](group)
      }
    }),
  )
  if (!groups.some(({ scenario }) => scenario.calm.operations.includes('keys'))) return
  await begin('the change of keys', 'keys')
  await changeKeys(world, groups)
}

/** A message that a broker still counts as waiting could be delivered again. */
async function awaitNoLag(group: BrokerGroup, consumerGroups: readonly string[]): Promise<void> {
  const { loop, scenario } = group
  const endMs = loop.nowMs + LAG_LIMIT_MS
  const client = new SimClient(group, 'operator')
  if (scenario.hasUsers) client.credentials = ADMIN
  for (const consumerGroup of consumerGroups) {
    const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup } }
    for (; ; await loop.pass(1_000)) {
      const { isComplete, topics } = JSON.parse(`${(await client.insist(request)).body}`)
      if (isComplete && topics.every(({ waiting }) => waiting === 0)) break
      ensure(loop.nowMs < endMs, `${consumerGroup} keeps a lag on ${group.name}`)
    }
  }
}
