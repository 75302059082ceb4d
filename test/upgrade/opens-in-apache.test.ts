/**
 * The way back: what our brokers wrote in DLedger mode is opened by Apache's real brokers. They
 * serve every message of it, and every consumer group continues where it was.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { newDriver, newName, patient } from '../harness/client-test.ts'
import { BROKER_NAME, Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { ApacheBroker, type ApacheVersion, RARE_TIMER_FLUSH } from './apache-broker.ts'
import { assertServes, type Served, servedBy } from './broker-content.ts'
import { aloneSettingsOf, SMALL_FILES } from './node-settings.ts'
import { assertConsumptionResumes } from './resumed-consumption.ts'
import { DELAYS, QUEUES, type Written, writeMix } from './workload.ts'

const skip = missingTools('java', 'mvn')
const [FIRST, SECOND, KILLED] = ['n0', 'n1', 'n2'] as const
/** The store of KILLED as the kill left it. */
const AS_KILLED = 'as-killed'

interface WrittenGroup extends Served {
  readonly written: readonly Written[]
}

let cluster: Cluster | undefined
let served: WrittenGroup | undefined

before(async () => {
  if (skip !== false) return
  cluster = await Cluster.start({
    nodes: 3,
    settings: { ...SMALL_FILES, messageDelayLevel: DELAYS },
  })
  try {
    served = await writeAndStop(cluster)
  } catch (error) {
    process.stderr.write(cluster.logs())
    throw error
  }
})

after(() => cluster?.stop())

/**
 * Two leaders write in turn. Then one node is killed and started again, and all of them stop in
 * order.
 */
async function writeAndStop(cluster: Cluster): Promise<WrittenGroup> {
  const ends: (() => Promise<void>)[] = []
  const owner = { after: (end: () => Promise<void>) => ends.push(end) }
  const write = (options: readonly string[]): Promise<Written> => {
    const driver = newDriver(owner, cluster, (home) => {
      const program = javaClient('5.4.0', home)
      return { ...program, args: [...options, ...program.args] }
    })
    return writeMix({
      driver,
      brokerName: BROKER_NAME,
      leader: async () => cluster.addressOf(await cluster.leader()),
      createTopic: (topic) => cluster.createTopic(topic, QUEUES),
    })
  }
  try {
    const first = await write([])
    const leader = await cluster.leader()
    await cluster.kill(leader, 'SIGTERM')
    await cluster.restart(leader)
    const second = await write(['-Drocketmq.message.compressType=LZ4'])
    // Committed offsets are written to disk some seconds later, as in Apache's broker. Messages
    // need no such wait.
    await eventually(
      async () =>
        offsetsFileOf(cluster, KILLED).includes(second.halfway.group) ? true : undefined,
      { what: 'the saved offset of the second group' },
    )
    const driver = newDriver(
      owner,
      cluster,
      patient((home) => javaClient('4.9.4', home)),
    )
    const topic = first.halfway.topic
    await driver.call('produce', { topic, prefix: newName('late'), count: 100, mode: 'async' })
    const all = await servedBy(cluster.addressOf(await cluster.leader()))
    // A message is acknowledged once a majority has it. Each node must have it before it ends.
    const wholeAt = (id: string): Promise<true> =>
      eventually(
        async () =>
          isDeepStrictEqual(await servedBy(cluster.addressOf(id)), all) ? true : undefined,
        { what: `the whole log at ${id}` },
      )
    for (const id of cluster.ids) await wholeAt(id)
    await cluster.kill(KILLED, 'SIGKILL')
    copyStore(join(cluster.directory, KILLED), join(cluster.directory, AS_KILLED))
    await cluster.restart(KILLED)
    await wholeAt(KILLED)
    for (const id of cluster.ids) await cluster.kill(id, 'SIGTERM')
    return { ...all, written: [first, second] }
  } finally {
    for (const end of ends) await end()
  }
}

function copyStore(from: string, to: string): void {
  execFileSync('cp', ['-a', '--sparse=always', from, to])
}

function offsetsFileOf(cluster: Cluster, id: string): string {
  return readFileSync(join(cluster.directory, id, 'config', 'consumerOffset.json'), 'utf8')
}

async function openedBy(
  context: TestContext,
  version: ApacheVersion,
  id: string,
  from: string = id,
): Promise<ApacheBroker> {
  if (cluster === undefined) throw new Error('skipped')
  const directory = join(cluster.directory, `apache-${version}-${from}`)
  const store = join(directory, 'store')
  mkdirSync(directory)
  copyStore(join(cluster.directory, from), store)
  const settings = aloneSettingsOf(cluster, id, store)
  const broker = await ApacheBroker.start({
    version,
    directory,
    settings: { ...settings, ...RARE_TIMER_FLUSH },
  })
  context.after(() => broker.end('SIGKILL'))
  return broker
}

/** Each group continues after what it got from us, and gets the rest of its topic. */
async function assertGroupsResume(
  context: TestContext,
  version: ApacheVersion,
  { written, content }: WrittenGroup,
): Promise<void> {
  if (cluster === undefined) throw new Error('skipped')
  // A lite pull consumer of 5.4.0 sends requests that a broker of 4.9.4 does not know.
  const driver = newDriver(
    context,
    cluster,
    patient((home) => javaClient(version, home)),
  )
  for (const one of written) await assertConsumptionResumes(driver, one, content)
}

// After a kill, 5.4.0 in DLedger mode cuts the queues of any store too short, see
// docs/reference/files.md. So a killed node is started again and stopped in order before.
for (const [version, id, how, from] of [
  ['5.4.0', FIRST, 'stopped in order', FIRST],
  ['4.9.4', SECOND, 'stopped in order', SECOND],
  ['5.4.0', KILLED, 'killed, started again and stopped in order', KILLED],
  ['4.9.4', KILLED, 'killed', AS_KILLED],
] as const) {
  test(`Apache's ${version} serves all of a node that was ${how}`, { skip }, async (context) => {
    const broker = await openedBy(context, version, id, from)
    if (served === undefined) throw new Error('skipped')
    await assertServes(broker.address, served)
    await broker.registered()
    await assertGroupsResume(context, version, served)
    await broker.end('SIGKILL')
  })
}
