/** Each released gRPC client of a broadcasting consumer group gets every message, in queue order. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newDriver } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { forAll, WaveSender } from '../harness/waves.ts'
import { missingTools } from '../support/external-tools.ts'

const LANGUAGES = ['java', 'go', 'python', 'nodejs']
const MEMBERS = ['a', 'b']
const WAVE_MESSAGES = 60
const cluster = useCluster({ nodes: 3, groupAddress: 'shared', settings: STEADY_LEADER })
const scene = new GrpcScene(cluster, async () => '')

function awaitReaders(group, count) {
  const look = async () => {
    const progress = await mqadminAt(cluster(), ['consumerProgress', '-g', group, '--json'])
    const { readers, diffTotal } = JSON.parse(progress)
    return ((readers[0]?.count ?? 0) === count && diffTotal === 0) || undefined
  }
  return eventually(look, { what: `${count} consumers without a lag`, pauseMs: 1_000 })
}

/** The first delivery of each message, because a failover may repeat some. */
function keysOf({ deliveries }, member) {
  return [...new Set(deliveries.filter((one) => one.member === member).map(({ key }) => key))]
}

test('Java, Go, Python and Node.js each get all messages through a failover', {
  skip: missingTools('java', 'mvn', 'go', 'python3'),
}, async (context) => {
  const sender = new WaveSender(context, cluster())
  const { directory, groupAddress } = cluster()
  // A first run builds the client, which would stall the requests of the others.
  for (const language of LANGUAGES) GRPC_CLIENTS[language](directory)
  const { topic, group } = await scene.newGroupWith('', {
    attributes: { '+message.model': 'broadcasting' },
  })
  await sender.send(topic, 'earlier', 10)
  const clients = LANGUAGES.map((language) => {
    return {
      language,
      driver: newDriver(context, { directory, nameServer: groupAddress }, GRPC_CLIENTS[language]),
    }
  })
  await forAll(clients, async ({ driver }) => {
    for (const member of MEMBERS) await driver.call('push', { topic, group, member })
  })
  await awaitReaders(group, LANGUAGES.length * MEMBERS.length)
  const sent = await sender.send(topic, 'first', WAVE_MESSAGES)
  sent.push(
    ...(await sender.send(topic, 'fails1', 2)),
    ...(await sender.send(topic, 'second', WAVE_MESSAGES)),
  )
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  sent.push(...(await sender.send(topic, 'third', WAVE_MESSAGES)))
  const byQueue = (keys) => Object.groupBy(keys, (key) => Number(key.split('-')[1]) % 2)
  await forAll(clients, async ({ language, driver }) => {
    for (const member of MEMBERS) {
      await driver.until(`${language}: all messages`, () =>
        new Set(keysOf(driver, member)).isSupersetOf(new Set(sent)),
      )
      assert.deepEqual(byQueue(keysOf(driver, member)), byQueue(sent), language)
    }
  })
  await awaitReaders(group, LANGUAGES.length * MEMBERS.length)
})
