/**
 * The runs with several broker groups. In one, each broker group has its own faults, and some their
 * own clients, as if they were alone. In the other, an operator adds and removes broker groups. In
 * both, clients that follow routes use all broker groups, and a whole broker group can fail.
 */
import { randomBetween } from '@ringledger/base'
import { isWriteable, RequestCode, ResponseCode } from '@ringledger/protocol'
import { LOCK_EXPIRY_MS } from '../../../../packages/broker/src/service/consuming/groups/locks.ts'
import { type Request, SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import type { BrokerGroup } from '../broker-group.ts'
import type { Shared } from '../environment.ts'
import { ROUTE_INTERVAL_MS } from '../limits.ts'
import { createGroup, createTopic, Operator } from '../operator.ts'
import { ADMIN, type Fault, pick } from '../settings.ts'
import { keptFor } from '../tiered/history-operator.ts'
import { keepDisksTight } from '../tiered/tiering.ts'
import { Readers, Routed, STATIC_TOPIC, WITH_HISTORY } from './deliveries.ts'
import { startGrpcClients } from './grpc-clients.ts'
import { type Exit, type Invocation, runMqadmin } from './mqadmin.ts'
import { Outside } from './outside.ts'
import { sendLongTimer, startRemotingClients } from './remoting-clients.ts'
import { StaticTopic } from './static-topic.ts'

/** None of them deletes or corrupts data, or steps a clock. */
const FAULTS: readonly Fault[] = ['kill', 'power', 'stop', 'transfer', 'partition', 'stall']
/** A command in a healthy cluster must end within this time. */
const COMMAND_LIMIT_MS = 90_000

export async function runSideBySide(shared: Shared, groups: readonly BrokerGroup[]): Promise<void> {
  const world = new Outside(shared, groups)
  const operators = await Promise.all(
    groups.map(async (group) => {
      if (group.scenario.hasOwnClients) return await group.setUp()
      await new Operator(group).admitApplications()
      return undefined
    }),
  )
  // The name servers learn of the topics in this order.
  const hosts = world.random() < 0.5 ? groups : groups.toReversed()
  const fixed = await StaticTopic.create(world, hosts)
  await startClients(world, hosts)
  fixed?.startClients()
  const routing = async (): Promise<void> => {
    await world.loop.pass(world.random() * 2_500)
    // The bounds of a gray seed are those of its one fault.
    if (world.scenario.gray === undefined) {
      pick(world.random, groups).nemesis.takeAllDown(randomBetween(world.random, 1_000, 5_000))
      world.nameServers.restartOne(world.random() * 1_000)
    }
    await fixed?.grow(hosts)
    while (groups.some(({ phase }) => phase === 'trouble')) await world.loop.pass(100)
    await finish(world, fixed)
  }
  const routed = routing()
  const lives = groups.map(async (group, at) => {
    group.commonClientsHaveLeft = routed
    const operator = operators[at]
    if (operator === undefined) return await group.workForOthers(routed)
    const timelines = await group.work(operator)
    await routed
    await group.age(operator, timelines)
  })
  await Promise.all([routed, ...lives])
}

export async function runScaling(shared: Shared, groups: readonly BrokerGroup[]): Promise<void> {
  const world = new Outside(shared, groups)
  const { random, loop, deliveries } = world
  // Keys move differently when the new broker group sorts before the old one.
  const first = pick(random, groups)
  const serving = new Set([first])
  await new Operator(first).admitApplications()
  const fixed = await StaticTopic.create(world, [first])
  await startClients(world, [first])
  fixed?.startClients()
  for (const { bucket } of groups) bucket?.beginTrouble()
  for (const group of groups.filter(({ tiering }) => tiering !== undefined)) {
    keepDisksTight(group, () => world.phase === 'trouble')
  }
  await loop.pass(1_500)
  for (let steps = groups.length + (random() < 0.3 ? 1 : 0); steps > 0; steps--) {
    const spare = groups.find((group) => !serving.has(group))
    const group = spare ?? pick(random, groups)
    if (spare === undefined && fixed?.hasQueuesOn(group)) {
      await demandRejection(world, group)
      await fixed.delete()
    }
    // Only in half of the seeds: the wait for it hides whether `drain` waits for everything else.
    const hasTimer = world.has('plain') && [3, 5].includes(world.scenario.seed % 8)
    if (spare === undefined && hasTimer) await sendLongTimer(world, group)
    deliveries.drained.delete(group.name)
    world.added.delete(group.name)
    deliveries.switches++
    await scale(world, spare === undefined ? 'drain' : 'spread', group.name)
    deliveries.switches++
    if (spare !== undefined) checkConsumerGroups(group)
    if (spare === undefined) deliveries.drained.add(group.name)
    else world.added.add(group.name)
    if (!serving.delete(group)) serving.add(group)
    await withFaults(world, async () => {
      await fixed?.checkMappings()
      if (spare !== undefined) await fixed?.grow([...serving])
      await loop.pass(1_000 + random() * 2_000)
    })
  }
  for (const { bucket } of groups) bucket?.endTrouble()
  for (const { name, nodes } of groups.filter((group) => !serving.has(group))) {
    world.say('operator', `switches ${name} off`)
    for (const node of nodes) node.switchOff()
    loop.spawn(loop.director, () => forget(world, name))
  }
  await finish(world, fixed)
  // In so long a run the records of locks begin to expire, and the brokers note their progress.
  if (fixed !== undefined && loop.nowMs > LOCK_EXPIRY_MS - 15_000) await loop.pass(LOCK_EXPIRY_MS)
  await Promise.all([...serving].map((group) => group.checkAtRest()))
  for (const { tiering } of serving)
    if (tiering !== undefined) await tiering.auditOnly(WITH_HISTORY)
}

/** Repeats the command until it succeeds: first under faults, and killed now and then. */
async function scale(world: Outside, command: Invocation['command'], brokerName: string) {
  const { random } = world
  const run = (ordered: boolean, killAfterMs: number) => {
    return runMqadmin(world, { command, brokerName, ordered }, killAfterMs)
  }
  if (random() < 0.4) {
    const { outcome } = await run(false, COMMAND_LIMIT_MS)
    ensure(command === 'spread' || outcome === 'failed', 'drain accepts ordered topics')
  }
  for (let runs = randomBetween(random, 0, 3); runs > 0; runs--) {
    const killAfterMs = random() * pick(random, [300, 4 * ROUTE_INTERVAL_MS])
    if ((await withFaults(world, () => run(true, killAfterMs))).outcome === 'done') return
  }
  for (let runs = 0; ; runs++) {
    const { outcome } = await withinLimit(world, (limitMs) => run(true, limitMs))
    if (outcome === 'done') return
    ensure(outcome === 'failed' && runs < 20, `${command} never ends, although nothing fails`)
    await world.loop.pass(500)
  }
}

/**
 * The command waits for consumers, whose backlog may be in a faulty bucket. If it takes long, those
 * faults pause, and the limit counts from then.
 * docs/guarantees.md: "the bucket is unavailable | only readers of tiered storage wait"
 */
async function withinLimit(world: Outside, run: (limitMs: number) => Promise<Exit>): Promise<Exit> {
  const { loop, groups } = world
  const buckets = groups.flatMap(({ bucket, tiering }) => (tiering && bucket ? [bucket] : []))
  if (buckets.length === 0) return await run(COMMAND_LIMIT_MS)
  let isPaused = false
  const pause = loop.plan(loop.director, COMMAND_LIMIT_MS, () => {
    isPaused = true
    world.say('world', 'the faults of the buckets pause')
    for (const bucket of buckets) bucket.endTrouble()
  })
  const exit = await run(2 * COMMAND_LIMIT_MS)
  pause.cancel()
  if (isPaused) for (const bucket of buckets) bucket.beginTrouble()
  return exit
}

/** As `drain --stop` does. Until then, a restarted name server takes the group for failed. */
async function forget(world: Outside, brokerName: string): Promise<void> {
  const invocation = { command: 'forgetBroker', brokerName, ordered: false } as const
  // Faults may last this long, and the command reaches only the name servers that run.
  await world.loop.pass(6_000)
  await runMqadmin(world, invocation, COMMAND_LIMIT_MS)
}

/** Also if a consumer has reached the broker group before `spread`. */
function checkConsumerGroups({ name, leader }: BrokerGroup): void {
  const groups = leader?.store?.state.groups
  if (groups === undefined) return
  const isBound = groups.get(Readers.LITE)?.attributes['lite.bind.topic'] === Routed.LITE
  const isOrderly = groups.get(Readers.FIFO)?.consumeMessageOrderly === true
  ensure(isBound && isOrderly, `${name} lacks the settings of a consumer group after spread`)
}

/** `drain` must name the static topic, and leave the other topics as they are. */
async function demandRejection(world: Outside, group: BrokerGroup): Promise<void> {
  const invocation = { command: 'drain', brokerName: group.name, ordered: true } as const
  for (let runs = 0; ; runs++) {
    const { outcome, text } = await runMqadmin(world, invocation, COMMAND_LIMIT_MS)
    ensure(outcome === 'failed' && runs < 20, 'drain does not reject a static topic')
    if (text.includes(STATIC_TOPIC)) break
    await world.loop.pass(500)
  }
  for (const topic of Object.values(Routed)) {
    const config = group.leader?.store?.state.topics.get(topic)
    const isOpen = config === undefined || isWriteable(config.perm)
    ensure(isOpen, `a rejected drain has closed ${topic}`)
  }
  world.count('staticRejections')
}

async function withFaults<Result>(world: Outside, work: () => Promise<Result>): Promise<Result> {
  const { loop, random, groups, scenario } = world
  let isOver = false
  loop.spawn(loop.director, async () => {
    for (;;) {
      await loop.pass(1 + random() * 6 * scenario.faultMs)
      if (isOver) return
      const { nemesis } = pick(random, groups)
      const dice = random()
      if (dice < 0.15) nemesis.takeAllDown(randomBetween(random, 1_000, 6_000))
      else nemesis.strike(dice < 0.35 ? 'nameServer' : pick(random, FAULTS))
    }
  })
  const result = await work()
  isOver = true
  // An outage may reach into the next command.
  if (random() < 0.5) for (const { nemesis } of groups) nemesis.healAll()
  return result
}

/** A gray or unsynced seed may leave out tiered storage in only some of its broker groups. */
function setUpRequestsOf({ scenario }: BrokerGroup): Request[] {
  const history = scenario.tiering ? [keptFor('90d')] : []
  const marked = createTopic(Routed.MARKED, ...history)
  return [
    createTopic(Routed.PLAIN, ...history),
    createTopic(Routed.LISTED, ...history),
    { ...marked, ext: { ...marked.ext, order: true } },
    createTopic(Routed.FIFO, ['+message.type=FIFO', ...history].join()),
    createTopic(Routed.LITE, '+message.type=LITE'),
    ...[Readers.PULL, Readers.POP, Readers.GRPC, Readers.LOCKING].map((name) => createGroup(name)),
    createGroup(Readers.LITE, { '+lite.bind.topic': Routed.LITE }),
    { ...createGroup(''), body: { groupName: Readers.FIFO, consumeMessageOrderly: true } },
  ]
}

/** Creates what the clients need on `hosts`, and starts them once both name servers know it. */
async function startClients(world: Outside, hosts: readonly BrokerGroup[]): Promise<void> {
  for (const host of hosts) {
    const client = new SimClient(host, 'topicAdmin')
    if (world.scenario.hasUsers) client.credentials = ADMIN
    for (const request of setUpRequestsOf(host)) await client.insist(request)
    for (const topic of Object.values(Routed)) world.hostsOf(topic).add(host.name)
  }
  const client = new SimClient(world, 'topicAdmin')
  const value = hosts.map(({ name }) => `${name}:2`).join(';')
  const ext = { namespace: 'ORDER_TOPIC_CONFIG', key: Routed.LISTED, value }
  for (const address of world.nameServers.addresses) {
    const response = await client.ask({ code: RequestCode.PUT_KV_CONFIG, ext }, '', address)
    ensure(response?.code === ResponseCode.SUCCESS, `${address} rejects the list of queues`)
  }
  await world.loop.pass(200)
  world.phase = 'trouble'
  startRemotingClients(world)
  startGrpcClients(world)
}

async function finish(world: Outside, fixed: StaticTopic | undefined): Promise<void> {
  world.say('world', 'the clients that follow routes finish')
  const open = () => world.groups.map((group) => group.openTransactions()).find(Boolean)
  await Promise.all([world.finish(open), fixed?.finish()])
}
