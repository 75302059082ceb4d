import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { newDriver } from '../harness/client-test.ts'
import { BROKER_NAME, CLUSTER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { assertNoneLost } from '../harness/messages.ts'
import { ask, brokerIds } from '../harness/name-server.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'
import { freeBasePort } from '../support/ports.ts'
import { ROOT, runCommand } from '../support/run-command.ts'

const cluster = useCluster({ nodes: 1 })
const SECOND = 'SecondGroup'
const TOPIC = 'Shared'
const QUEUES = 4

async function mqadmin(...args) {
  const program = join(ROOT, 'packages/cli/bin/mqadmin.mjs')
  const env = { ...process.env, NAMESRV_ADDR: cluster().nameServer }
  const { code, stdout, stderr } = await runCommand(process.execPath, [program, ...args], { env })
  assert.equal(code, 0, `mqadmin ${args.join(' ')}\n${stderr}`)
  return stdout
}

/** Starts a second group in the process of the first one, and resolves with its address. */
async function addGroup() {
  const { directory, nameServer } = cluster()
  const port = await freeBasePort([-2, 0, 1])
  const path = join(directory, 'second.conf')
  const lines = [
    `brokerClusterName=${CLUSTER_NAME}`,
    `brokerName=${SECOND}`,
    'brokerIP1=127.0.0.1',
    'bindAddress=127.0.0.1',
    `listenPort=${port}`,
    `namesrvAddr=${nameServer}`,
    `dLegerPeers=n0-127.0.0.1:${port + 1}`,
    'dLegerSelfId=n0',
    `storePathRootDir=${join(directory, 'second')}`,
    'mappedFileSizeCommitLog=67108864',
  ]
  writeFileSync(path, `${lines.join('\n')}\n`)
  await mqadmin('addBroker', '-c', cluster().addressOf('n0'), '-b', path)
  const address = `127.0.0.1:${port}`
  await eventually(async () => (await brokerIds(nameServer, SECOND)).get(0), {
    what: 'the registration of the second group',
  })
  return address
}

/** Resolves when producers write to the topic there. */
async function hasMessages(address) {
  await eventually(
    async () => {
      const queues = Array.from({ length: QUEUES }, (_, id) => ({ topic: TOPIC, queueId: `${id}` }))
      const code = RequestCode.GET_MAX_OFFSET
      const responses = await Promise.all(queues.map((ext) => ask(address, { code, ext })))
      return responses.some(({ ext }) => Number(ext.offset) > 0) || undefined
    },
    { what: 'messages on the second group' },
  )
}

test('a second group takes its share, and the first one is switched off, under load', {
  skip: missingTools('java', 'mvn'),
}, async (context) => {
  await cluster().createTopic(TOPIC, QUEUES)
  const driver = newDriver(context, cluster(), (home) => javaClient('5.4.0', home))
  await driver.call('join', { topic: TOPIC, group: 'readers', member: 'reader' })
  const producer = new LiveProducer({ driver, values: { topic: TOPIC, mode: 'sync' }, round: 50 })
  await producer.more(100)

  const second = await addGroup()
  const said = await mqadmin('spread', '-b', SECOND, '--now')
  assert.match(said, /now serves 1 topic \(Shared\)/)
  assert.match(await mqadmin('spread', '-b', SECOND), /already has all topics/)
  await hasMessages(second)

  await mqadmin('drain', '-b', BROKER_NAME, '--stop')
  await producer.more(100)
  const sent = await producer.stop()
  await driver.until('everything is consumed', () => {
    const got = new Set(driver.deliveries.map(({ key }) => key))
    return sent.every(({ key }) => got.has(key))
  })
  assertNoneLost(driver.deliveries, sent)
  assert.equal((await brokerIds(cluster().nameServer, BROKER_NAME)).size, 0)
})
