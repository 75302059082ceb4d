/** The queues of the last release open whole, with their periods. The gateway is upgraded first. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { lacksRelease, releasedCheckout } from '../harness/released.ts'
import { sqsClient, startGateway } from '../harness/sqs-gateway.ts'
import { ROOT } from '../support/run-command.ts'

const POLICY = {
  deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:dead',
  maxReceiveCount: 3,
}
const QUEUES = {
  dead: {},
  jobs: { MessageRetentionPeriod: '7200', RedrivePolicy: JSON.stringify(POLICY) },
  'orders.fifo': { MessageRetentionPeriod: '3600', FifoQueue: 'true' },
}
const NAMES = Object.keys(QUEUES)

const attributesOf = async (sqs, QueueUrl) =>
  (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] })).Attributes

function send(sqs, QueueUrl, bodies) {
  const Entries = bodies.map((Id) => {
    const ids = QueueUrl.endsWith('.fifo') && { MessageGroupId: 'g', MessageDeduplicationId: Id }
    return { Id, MessageBody: Id, ...ids }
  })
  return sqs.sendMessageBatch({ QueueUrl, Entries })
}

async function drain(sqs, QueueUrl, count) {
  const found = []
  while (found.length < count) {
    const request = { QueueUrl, WaitTimeSeconds: 20, MessageSystemAttributeNames: ['All'] }
    for (const one of (await sqs.receiveMessage(request)).Messages ?? []) {
      found.push(`${one.Body}:${one.Attributes.ApproximateReceiveCount}`)
      await sqs.deleteMessage({ QueueUrl, ReceiptHandle: one.ReceiptHandle })
    }
  }
  return QueueUrl.endsWith('.fifo') ? found : found.sort()
}

test('SQS queues of the last release keep their messages, attributes and periods', {
  skip: lacksRelease(),
}, async (t) => {
  let checkout = releasedCheckout()
  const cluster = await Cluster.start({ nodes: 1, checkout: () => checkout })
  t.after(() => cluster.stop())
  const connect = async (from: string) => {
    const client = sqsClient((await startGateway(cluster, {}, from)).endpoint)
    t.after(() => client.destroy())
    return client
  }
  const older = await connect(checkout)
  const before = {}
  for (const [name, Attributes] of Object.entries(QUEUES)) {
    await older.createQueue({ QueueName: name, Attributes })
    await send(older, name, ['a', 'b'])
    await older.receiveMessage({ QueueUrl: name, VisibilityTimeout: 0 })
    const all = Object.entries(await attributesOf(older, name))
    before[name] = Object.fromEntries(all.filter(([key]) => !/^(Approximate|FifoQueue)/.test(key)))
  }

  const upgraded = await connect(ROOT)
  for (const name of NAMES) assert.equal((await send(upgraded, name, ['c', 'd'])).Failed, undefined)
  await upgraded.createQueue({ QueueName: 'meanwhile' })
  await cluster.kill('n0', 'SIGTERM')
  checkout = ROOT
  await cluster.restart('n0')

  const sqs = await connect(ROOT)
  for (const [name, Attributes] of Object.entries(QUEUES)) {
    await sqs.createQueue({ QueueName: name, Attributes })
    assert.partialDeepStrictEqual(await attributesOf(sqs, name), before[name])
    assert.deepEqual(await drain(sqs, name, 4), ['a:2', 'b:1', 'c:1', 'd:1'], name)
    const longer = { MessageRetentionPeriod: '1209600' }
    await sqs.setQueueAttributes({ QueueUrl: name, Attributes: longer })
    assert.partialDeepStrictEqual(await attributesOf(sqs, name), longer)
  }
})
