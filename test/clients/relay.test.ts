/** The Go client, which never fails a request at a reset, behind `ringledger relay`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newDriver, patient, produce, QUEUES } from '../harness/client-test.ts'
import { useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { assertNoneLost } from '../harness/messages.ts'
import { startRelay } from '../harness/relay.ts'
import { goClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const COUNT = 40
const skip = missingTools('go')
const cluster = skip === false ? useCluster({ nodes: 3, groupAddress: 'balanced' }) : undefined

test('Go: sends and pulls that a dead leader has taken reach the next one', { skip }, async (t) => {
  const brokers = cluster()
  const topic = 'Relayed'
  const relay = await startRelay(brokers, '--client-timeout', '30000')
  await brokers.createTopic(topic, QUEUES)
  const driver = newDriver(t, brokers, patient(goClient))
  const members = new ConsumerGroup(brokers, driver, { topic, group: 'relayed', queues: QUEUES })
  await members.join('m1')
  const sent = await produce(driver, { topic, mode: 'sync', count: COUNT })
  await members.got(sent)

  const leader = await brokers.leader()
  await brokers.kill(leader, 'SIGSTOP')
  const producing = produce(driver, { topic, mode: 'async', count: COUNT })
  await eventually(async () => (await relay.metric('leader_changes_total')) > 0 || undefined, {
    what: 'the relay follows the next leader',
  })
  await brokers.kill(leader, 'SIGKILL')
  sent.push(...(await producing))
  assert.equal(sent.length, 2 * COUNT)
  await members.got(sent)
  assertNoneLost(members.deliveries, sent)
  assert.ok((await relay.metric('repeated_requests_total')) > 0)

  await relay.process.end('SIGTERM')
  assert.equal(relay.process.exitCode, 0)
})
