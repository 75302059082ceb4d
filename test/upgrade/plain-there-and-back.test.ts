/**
 * Plain mode between two runs of Apache's broker on the same store. What Apache's broker wrote is
 * served here; what is written here, with a kill -9 in between, is served by Apache's broker again;
 * and every consumer group continues where it was, each time.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { newName, patient, useDriver } from '../harness/client-test.ts'
import { BROKER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { ApacheBroker, type ApacheVersion, RARE_TIMER_FLUSH } from './apache-broker.ts'
import { assertServes, type Served, servedBy } from './broker-content.ts'
import { plainSettingsOf, SMALL_FILES } from './node-settings.ts'
import { assertConsumptionResumes } from './resumed-consumption.ts'
import { DELAYS, QUEUES, type Written, writeMix } from './workload.ts'

const skip = missingTools('java', 'mvn')
const NODE = 'n0'

const VERSION: ApacheVersion = '5.4.0'

describe(`a plain store of Apache's ${VERSION}`, { skip }, () => {
  const cluster = useCluster({
    nodes: 1,
    settings: { ...SMALL_FILES, messageDelayLevel: DELAYS, enableDLegerCommitLog: 'false' },
  })
  let served: Served
  const written: Written[] = []

  const driver = useDriver(
    cluster,
    patient((home) => javaClient(VERSION, home)),
  )

  function write(createTopic: (topic: string) => Promise<void>): Promise<Written> {
    const leader = async (): Promise<string> => cluster().addressOf(NODE)
    return writeMix({ driver: driver(), brokerName: BROKER_NAME, leader, createTopic })
  }

  function startApache(): Promise<ApacheBroker> {
    const directory = join(cluster().directory, 'apache')
    const settings = plainSettingsOf(cluster(), NODE, cluster().storeOf(NODE))
    return ApacheBroker.start({
      version: VERSION,
      directory,
      settings: { ...settings, ...RARE_TIMER_FLUSH },
    })
  }

  /** Runs `use` with Apache's broker in the node's place, and stops it in order. */
  async function withApache(use: (broker: ApacheBroker) => Promise<void>): Promise<void> {
    const broker = await startApache()
    try {
      await broker.registered()
      await use(broker)
      served = await servedBy(broker.address)
      await broker.end('SIGTERM')
    } finally {
      await broker.end('SIGKILL')
    }
  }

  before(async () => {
    await cluster().kill(NODE, 'SIGTERM')
    rmSync(cluster().storeOf(NODE), { recursive: true })
    await withApache(async (broker) => {
      written.push(await write((topic) => broker.createTopic(topic, QUEUES)))
    })
  })

  test('is served here in plain mode, and written to', async () => {
    await cluster().restart(NODE)
    const address = cluster().addressOf(NODE)
    await assertServes(address, served)
    written.push(await write((topic) => cluster().createTopic(topic, QUEUES)))
    served = await servedBy(address)
    assert.ok(!existsSync(join(cluster().storeOf(NODE), 'dledger-n0')))
  })

  test('loses nothing by kill -9', async () => {
    const offsets = join(cluster().storeOf(NODE), 'config', 'consumerOffset.json')
    const group = written.at(-1)?.halfway.group ?? ''
    // That takes some seconds, as with Apache's broker.
    await eventually(
      async () => (readFileSync(offsets, 'utf8').includes(group) ? true : undefined),
      {
        what: 'the saved offset of the group',
      },
    )
    await cluster().kill(NODE, 'SIGKILL')
    await cluster().restart(NODE)
    const address = cluster().addressOf(NODE)
    await assertServes(address, served)
    const topic = written.at(-1)?.halfway.topic ?? ''
    await driver().call('produce', { topic, prefix: newName('late'), count: 100, mode: 'async' })
    served = await servedBy(address)
  })

  test(`is served whole by Apache's broker again, and groups continue`, async () => {
    await cluster().kill(NODE, 'SIGTERM')
    assert.ok(!existsSync(join(cluster().storeOf(NODE), 'abort')))
    const expected = served
    await withApache(async (broker) => {
      await assertServes(broker.address, expected)
      for (const one of written) await assertConsumptionResumes(driver(), one, expected.content)
      const topic = written[0]?.halfway.topic ?? ''
      await driver().call('produce', { topic, prefix: newName('last'), count: 100, size: 3000 })
    })
  })

  test("is served here once more, with what Apache's broker wrote meanwhile", async () => {
    await cluster().restart(NODE)
    await assertServes(cluster().addressOf(NODE), served)
    assert.match(cluster().logOf(NODE), /another broker has run on this store:/)
  })
})
