/** Running consumers of every kind keep their consumer group from being deleted. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '@ringledger/messaging'
import { newDriver, patient, produce } from '../harness/client-test.ts'
import { CLUSTER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { GRPC_CLIENTS } from '../harness/grpc-clients.ts'
import { mqadminAt, runMqadmin } from '../harness/mqadmin.ts'
import { sqsClient, startGateway } from '../harness/sqs-gateway.ts'
import { javaAdmin, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const cluster = useCluster({ nodes: 3, groupAddress: 'shared', settings: STEADY_LEADER })
const RUNNING = /cannot be deleted while its consumers run/
const TOPIC = 'Orders'
const GROUPS = ['pulls', 'pops', 'grpc', 'messaging', 'jobs']
const IN_CLUSTER = ['-c', CLUSTER_NAME]

const deletionOf = (group) => ['deleteSubGroup', ...IN_CLUSTER, '-g', group, '-r', 'true']
const remove = (group, ...more) =>
  runMqadmin([...deletionOf(group), ...more, '-n', cluster().nameServer])

async function assertAllRejected() {
  for (const { code, stderr } of await Promise.all(GROUPS.map((group) => remove(group)))) {
    assert.equal(code, 1, stderr)
    assert.match(stderr, RUNNING)
  }
}

/** Resolves when its first receive has returned. */
async function pollQueue(context) {
  const sqs = sqsClient((await startGateway(cluster())).endpoint)
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'jobs' })
  const receive = () => sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1 })
  await receive()
  const polls = setInterval(() => receive().catch(() => {}), 1_000)
  context.after(() => clearInterval(polls))
  return () => sqs.deleteQueue({ QueueUrl })
}

test('mqadmin deletes a consumer group only once its consumers have stopped, or by force', {
  skip: missingTools('java', 'mvn', 'go'),
}, async (context) => {
  const { directory, groupAddress, nameServer } = cluster()
  await cluster().createTopic(TOPIC, 1)
  for (const group of GROUPS.slice(0, -1)) {
    await mqadminAt(cluster(), ['updateSubGroup', ...IN_CLUSTER, '-g', group])
  }
  await mqadminAt(cluster(), [
    'setConsumeMode',
    ...IN_CLUSTER,
    '-g',
    'pops',
    '-t',
    TOPIC,
    '-m',
    'POP',
  ])
  const java = newDriver(
    context,
    cluster(),
    patient((home) => javaClient('5.5.1', home)),
  )
  const go = newDriver(context, { directory, nameServer: groupAddress }, GRPC_CLIENTS.go)
  const client = await connect({ nameServers: nameServer, onError: () => {} })
  context.after(() => client.close())
  const received = Promise.withResolvers()
  const [deleteQueue] = await Promise.all([
    pollQueue(context),
    java.call('join', { topic: TOPIC, group: 'pulls', member: 'pulls' }),
    java.call('join', { topic: TOPIC, group: 'pops', member: 'pops', assigned: true }),
    go.call('push', { topic: TOPIC, group: 'grpc', member: 'grpc' }),
    client.topic(TOPIC).consume({ group: 'messaging' }, received.resolve),
  ])
  await produce(java, { topic: TOPIC, prefix: 'first', count: 1 })
  await received.promise
  await java.until('both consumers have the message', () => java.deliveries.length >= 2)
  await go.until('the consumer has the message', () => go.deliveries.length >= 1)
  await assertAllRejected()
  const apache = newDriver(context, cluster(), javaAdmin)
  const isRejected = async () => {
    const { output } = await apache.say('admin', [...deletionOf('pulls'), '-n', nameServer])
    return RUNNING.test(String(output)) || undefined
  }
  await eventually(isRejected, { what: "the rejection of Apache's mqadmin" })

  await java.call('leave', { member: 'pulls' })
  assert.equal((await remove('pulls')).code, 0)
  await java.call('join', { topic: TOPIC, group: 'pulls', member: 'again' })
  await cluster().kill(await cluster().leader(), 'SIGKILL')
  await cluster().whole()
  await assertAllRejected()
  assert.equal((await remove('grpc', '--force')).code, 0)
  await deleteQueue()
})
