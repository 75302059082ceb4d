import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  consumedAcrossChange,
  consumedExactlyOnce,
  newDriver,
  patient,
  QUEUES,
  type Scenario,
} from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { goClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

// Consuming in order is not tested: this client never unlocks a queue, so a second member has to
// wait a minute until the lock expires, with any broker.
const COUNT = 1_000
const skip = missingTools('go')
const cluster = skip === false ? useCluster({ nodes: 3, settings: STEADY_LEADER }) : undefined

function scenario(context: Parameters<typeof newDriver>[0]): Scenario {
  if (cluster === undefined) throw new Error('skipped')
  const driver = newDriver(context, cluster(), patient(goClient))
  return { cluster: cluster(), driver, count: COUNT }
}

test('Go: sync, async and batch reach three members exactly once', { skip }, async (context) => {
  await consumedExactlyOnce(scenario(context), ['sync', 'async', 'batch'])
})

test('Go: nothing is lost when members leave and join', { skip }, async (context) => {
  await consumedAcrossChange(scenario(context), 'async')
})

test('Go: each request gets its own reply', { skip }, async (context) => {
  const { cluster, driver } = scenario(context)
  const topic = 'GoRequests'
  await cluster.createTopic(topic, QUEUES)
  await driver.call('serve', { topic, group: 'go-repliers' })
  await driver.call('ask', { topic, prefix: 'question', count: 10 })
  assert.deepEqual(
    driver.deliveries.map(({ key, body }) => [key, body]),
    Array.from({ length: 10 }, (_, at) => [`question-${at}`, `re:question-${at}`]),
  )
})
