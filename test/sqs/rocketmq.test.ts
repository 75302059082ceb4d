/** SQS clients and Java's RocketMQ clients share a topic. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newDriver, patient, produce, QUEUES } from '../harness/client-test.ts'
import { CLUSTER_NAME, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { grpcClient } from '../harness/proxy.ts'
import { sqsClient, startGateway } from '../harness/sqs-gateway.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const topic = 'orders'
const cluster = useCluster({ nodes: 1 })

test('an existing topic is a queue, and messages pass in both directions', { skip }, async (t) => {
  await cluster().createTopic(topic, QUEUES)
  const remoting = newDriver(
    t,
    cluster(),
    patient((home) => javaClient('5.5.1', home)),
  )
  const endpoint = { directory: cluster().directory, nameServer: cluster().addressOf('n0') }
  const grpc = newDriver(t, endpoint, grpcClient)
  // The remoting client compresses bodies of this size.
  const fromRemoting = await produce(remoting, { topic, mode: 'sync', count: 10, size: 8_000 })
  await grpc.call('send', { topic, prefix: 'grpc', count: 10 })

  const group = ['updateSubGroup', '-c', CLUSTER_NAME, '-g']
  await mqadminAt(cluster(), [...group, 'billing', '--attributes', `+sqs.topic=${topic}`])
  await mqadminAt(cluster(), [...group, 'grpc-readers'])
  const sqs = sqsClient((await startGateway(cluster())).endpoint)
  t.after(() => sqs.destroy())
  const { QueueUrl } = await sqs.getQueueUrl({ QueueName: 'billing' })
  const received: string[] = []
  await eventually(
    async () => {
      const wanted = { MaxNumberOfMessages: 10, VisibilityTimeout: 600, WaitTimeSeconds: 1 }
      const { Messages = [] } = await sqs.receiveMessage({
        QueueUrl,
        ...wanted,
        MessageAttributeNames: ['All'],
      })
      for (const { Body, MessageAttributes: { KEYS, TAGS } = {} } of Messages) {
        received.push(`${KEYS?.StringValue} ${TAGS?.StringValue} ${Body}`)
      }
      return received.length >= 20 || undefined
    },
    { what: "Java's messages" },
  )
  const expected = [
    ...fromRemoting.map(({ key }) => `${key} T ${key} ${'x'.repeat(8_000)}`),
    ...grpc.sent.map(({ key }) => `${key} A ${key}`),
  ]
  assert.deepEqual(received.sort(), expected.sort())

  await remoting.call('join', { topic, group: 'remoting-readers', member: 'reader' })
  await grpc.call('push', { topic, group: 'grpc-readers' })
  const text = (StringValue: string) => ({ DataType: 'String', StringValue })
  const MessageAttributes = { KEYS: text('from-sqs'), TAGS: text('paid') }
  await sqs.sendMessage({ QueueUrl, MessageBody: 'größer', MessageAttributes })
  const found = (driver) => driver.deliveries.find(({ key }) => key === 'from-sqs')
  for (const driver of [remoting, grpc]) {
    await driver.until("the SQS client's message", () => found(driver) !== undefined)
    assert.equal(found(driver).body, 'größer')
  }
  assert.equal(found(remoting).tag, 'paid')
})
