import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { newDriver } from '../harness/client-test.ts'
import { BROKER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { assertNoneLost } from '../harness/messages.ts'
import { addBrokerGroup } from '../harness/more-groups.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { ask, brokerIds } from '../harness/name-server.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const cluster = useCluster({ nodes: 1 })
const SECOND = 'SecondGroup'
const TOPIC = 'Shared'
const QUEUES = 4

const mqadmin = (...words: string[]): Promise<string> => mqadminAt(cluster(), words)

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

  const second = await addBrokerGroup(cluster(), SECOND)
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
