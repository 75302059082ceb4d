import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import type { Arguments, ClientDriver, Program } from '../harness/client-driver.ts'
import { newDriver, newName, patient, produce, QUEUES, useDriver } from '../harness/client-test.ts'
import { BROKER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import {
  assertExactlyOnce,
  assertNoneLost,
  assertOrdered,
  byKey,
  type Sent,
} from '../harness/messages.ts'
import { ask } from '../harness/name-server.ts'
import { aliOnsClient, goClient, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const noJava = missingTools('java', 'mvn')
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })
const java = useDriver(cluster, (home) => javaClient('5.4.0', home))

interface Client {
  readonly name: string
  readonly skip: string | false
  readonly driver: (context: TestContext) => ClientDriver
  readonly mode: string
  /**
   * The least number of messages that it sends before the leader is lost, meanwhile, and
   * afterwards.
   */
  readonly count: number
  /** For each group that consumes these messages, further arguments of the command `join`. */
  readonly groups: readonly Arguments[]
}

const JAVA: Client = {
  name: 'Java 5.4.0',
  skip: noJava,
  driver: java,
  mode: 'async',
  count: 500,
  groups: [{}, { orderly: true }],
}
const CLIENTS: readonly Client[] = [
  JAVA,
  { ...JAVA, name: 'Java 5.4.0 in order', mode: 'ordered', groups: [{ orderly: true }] },
  otherClient('Java 4.9.4', noJava, (home) => javaClient('4.9.4', home)),
  otherClient('Go', missingTools('go'), goClient),
  otherClient('ali-ons', false, aliOnsClient),
]

function otherClient(
  name: string,
  skip: string | false,
  program: (home: string) => Program,
): Client {
  const driver = (context: TestContext): ClientDriver => newDriver(context, cluster(), program)
  return { name, skip, driver, mode: 'sync', count: 300, groups: [{}] }
}

/** A client that sends, and the groups that consume its messages. */
interface Traffic {
  readonly driver: ClientDriver
  readonly values: Arguments
  readonly count: number
  readonly groups: readonly ConsumerGroup[]
  readonly sent: Sent[]
}

async function newMembers(
  driver: ClientDriver,
  topic: string,
  join: Arguments = {},
): Promise<ConsumerGroup> {
  const group = newName('change-group')
  const members = new ConsumerGroup(cluster(), driver, { topic, group, queues: QUEUES, join })
  await members.join('m1', 'm2', 'm3')
  await members.settled()
  return members
}

async function newTopic(): Promise<string> {
  const topic = newName('Change')
  await cluster().createTopic(topic, QUEUES)
  return topic
}

async function newTraffic(client: Client, context: TestContext): Promise<Traffic> {
  const { mode, count } = client
  const driver = client.driver(context)
  const topic = await newTopic()
  const groups = await Promise.all(client.groups.map((join) => newMembers(driver, topic, join)))
  const values = { topic, mode, queues: QUEUES, broker: BROKER_NAME }
  return { driver, values, count, groups, sent: [] }
}

/**
 * All clients send while the leader is lost, until each gets acknowledgements from the next one,
 * and again while the old leader comes back. They do it at the same time, because some need half a
 * minute to learn who leads.
 */
async function acrossLossOfLeader(
  all: readonly Traffic[],
  lose: 'SIGKILL' | 'SIGSTOP',
  bringBack: (id: string) => Promise<void>,
): Promise<void> {
  const producers = all.map(({ driver, values, count }) => {
    return new LiveProducer({ driver, values, round: count })
  })
  await Promise.all(producers.map((producer, at) => producer.more(all[at]!.count)))
  const leader = await cluster().leader()
  await cluster().kill(leader, lose)
  await Promise.all(
    producers.map(async (producer, at) => {
      await producer.more(all[at]!.count)
      all[at]!.sent.push(...(await producer.stop()))
    }),
  )
  assert.notEqual(await cluster().leader(), leader)
  const later = all.map(async ({ driver, values, count, sent }) => {
    sent.push(...(await produce(driver, { ...values, count })))
  })
  await Promise.all([bringBack(leader), ...later])
}

/** Every group gets all acknowledged messages, in order if it consumes in order. */
async function assertNothingLost({ sent, groups }: Traffic): Promise<void> {
  for (const group of groups) {
    await group.got(sent)
    await group.committed()
    await group.leaveAll()
    assertNoneLost(group.deliveries, sent)
    if (group.options.join?.orderly === true) assertOrdered(group.allDeliveries)
  }
}

test('kill -9 of the leader loses nothing and keeps the order of queues', async (context) => {
  const clients = CLIENTS.filter(({ skip }) => skip === false)
  const all = await Promise.all(clients.map((client) => newTraffic(client, context)))
  await acrossLossOfLeader(all, 'SIGKILL', (leader) => cluster().restart(leader))
  for (const { name, skip } of CLIENTS) {
    const traffic = all[clients.findIndex((client) => client.name === name)]
    await context.test(name, { skip }, () => assertNothingLost(traffic!))
  }
})

test('Java 5.4.0: a leader that stalls loses nothing', { skip: noJava }, async (context) => {
  const traffic = await newTraffic({ ...JAVA, mode: 'sync', groups: [{}] }, context)
  await acrossLossOfLeader([traffic], 'SIGSTOP', (leader) => cluster().kill(leader, 'SIGCONT'))
  await assertNothingLost(traffic)
  await cluster().whole()
})

test('Go: messages that fail while a leader stalls are redelivered', {
  skip: missingTools('go'),
}, async (context) => {
  const driver = newDriver(context, cluster(), goClient)
  const topic = await newTopic()
  const group = newName('failing')
  // This client would learn of the topic that its first heartbeat makes only after 30 s.
  await cluster().createTopic(`%RETRY%${group}`, 1)
  const options = { topic, group, queues: QUEUES, join: { failures: 1 } }
  const members = new ConsumerGroup(cluster(), driver, options)
  await members.join('m1')
  const producing = produce(driver, { topic, mode: 'sync', count: 3_000 })
  await driver.acknowledged(1_000)
  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGSTOP')
  assert.notEqual(await cluster().leader(), leader)
  await driver.acknowledged(driver.sent.length + 1_000)
  await cluster().kill(leader, 'SIGCONT')
  const missing = new Set((await producing).map(({ key }) => key))
  let seen = 0
  await driver.until('every message is consumed a second time', () => {
    const { deliveries } = members
    for (const { key, times } of deliveries.slice(seen)) if (times > 0) missing.delete(key)
    seen = deliveries.length
    return missing.size === 0
  })
  await members.leaveAll()
  await cluster().whole()
})

/** Transfers leadership, as `mqadmin electMaster` does. */
async function transferLeadership(driver: ClientDriver): Promise<void> {
  const leader = await cluster().leader()
  const { ids } = cluster()
  const at = (ids.indexOf(leader) + 1) % ids.length
  const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext: { brokerId: String(at + 1) } }
  await ask(cluster().addressOf(leader), request)
  await driver.acknowledged(driver.sent.length + 1_000)
}

test('Java 5.4.0: a producer that keeps its route for 30 s does not notice a leadership transfer', {
  skip: noJava,
}, async () => {
  const driver = java()
  const topic = await newTopic()
  const group = newName('patient')
  const values = { topic, group, mode: 'sync', count: 6_000, pollMs: 30_000, patienceMs: 0 }
  const before = driver.sent.length
  const producing = produce(driver, values)
  await driver.acknowledged(before + 1_000)
  await transferLeadership(driver)
  assert.equal((await producing).length, 6_000, 'no send has failed')
})

test('topics, groups, offsets and delayed messages are there at the next leader', {
  skip: noJava,
}, async (context) => {
  const program = patient((home) => javaClient('5.4.0', home))
  const driver = newDriver(context, cluster(), program)
  const topic = await newTopic()
  const members = await newMembers(driver, topic)
  const consumed = await produce(driver, { topic, count: 1_000 })
  await members.got(consumed)
  await members.replicated()
  await members.leaveAll()
  const seen = members.deliveries.length
  const waiting = await produce(driver, { topic, count: 200 })
  const delayed = await produce(driver, { topic, count: 20, delay: 2 })

  const leader = await cluster().leader()
  await cluster().kill(leader, 'SIGKILL')
  await members.join('m4', 'm5')
  await members.got([...waiting, ...delayed])
  const later = await produce(driver, { topic, count: 200, mode: 'ordered' })
  await members.got(later)
  await members.committed()
  await members.leaveAll()
  const after = members.deliveries.slice(seen)
  const keys = new Set(consumed.map(({ key }) => key))
  assert.deepEqual(
    after.filter(({ key }) => keys.has(key)),
    [],
    'what was committed is not repeated',
  )
  assertNoneLost(after, [...waiting, ...later])
  const places = byKey(after.filter(({ key }) => delayed.some((one) => one.key === key)))
  for (const [key, times] of places) {
    const stored = new Set(times.map(({ queue, offset }) => `${queue} ${offset}`))
    assert.equal(stored.size, 1, `${key} was stored once when it was due`)
  }
  assert.equal(new Set(later.map(({ queue }) => queue)).size, QUEUES)
  await cluster().restart(leader)
  assertExactlyOnce(members.deliveries.slice(0, seen), consumed)
})
