/** Retention periods, tags, move tasks and FIFO modes through the SDK, with users and two broker groups. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { addUser, ROOT_USER, SqsScene, WITH_USERS } from '../support/sqs-scene.ts'

const scene = await SqsScene.start({ groups: ['a', 'b'], settings: WITH_USERS })
const { sqs } = scene
after(async () => {
  const contained = await scene.metric('contained_exceptions_total')
  await scene.close()
  assert.equal(contained, 0, scene.lines.join('\n'))
})

const fails = (promise, name, message = /./) => assert.rejects(promise, { name, message })
const arnOf = (name) => `arn:aws:sqs:us-east-1:000000000000:${name}`
const bodiesOf = (messages) => messages.map(({ Body }) => Body)
const numbers = (count) => Array.from({ length: count }, (_, at) => String(at))
const attributesOf = async (QueueUrl) =>
  (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] })).Attributes
const countsBecome = (url, counts) =>
  eventually(async () => String(await scene.counts(url)) === String(counts) || undefined, {
    what: `the counts ${counts} of ${url}`,
  })

function sendAll(QueueUrl, bodies) {
  const Entries = bodies.map((Id) => {
    const ids = QueueUrl.endsWith('.fifo') && { MessageGroupId: 'g', MessageDeduplicationId: Id }
    return { Id, MessageBody: Id, ...ids }
  })
  return sqs.sendMessageBatch({ QueueUrl, Entries })
}

/** A queue whose `count` messages have all become dead letters. */
async function withDeadLetters(name, count) {
  const dead = await scene.queue(`dead-${name}`)
  const policy = { deadLetterTargetArn: arnOf(`dead-${name}`), maxReceiveCount: 1 }
  const url = await scene.queue(name, { RedrivePolicy: JSON.stringify(policy) })
  await sendAll(url, numbers(count))
  const haveMoved = async () => {
    await sqs.receiveMessage({ QueueUrl: url, MaxNumberOfMessages: 10, VisibilityTimeout: 0 })
    return (await scene.counts(dead))[0] === count || undefined
  }
  await eventually(haveMoved, { what: 'the dead letters' })
  return { url, dead, SourceArn: arnOf(`dead-${name}`) }
}

function taskBecomes(SourceArn, status) {
  const look = async () => {
    const [task] = (await sqs.listMessageMoveTasks({ SourceArn })).Results
    return task?.Status === status ? task : undefined
  }
  return eventually(look, { what: `the status ${status}` })
}

test("the calls of Terraform's queue resource succeed, and read back what they have set", async () => {
  for (const name of ['planned', 'planned-keys.fifo']) {
    const Attributes = {
      ...{ DelaySeconds: '0', MaximumMessageSize: '262144', MessageRetentionPeriod: '345600' },
      ...{ ReceiveMessageWaitTimeSeconds: '0', VisibilityTimeout: '30' },
      ...(name.endsWith('.fifo') && { FifoQueue: 'true' }),
    }
    const tags = { Team: 'shop', 'cost center': ' a=b ', größe: '', 'a:b/c': '+-@' }
    const create = (more) => sqs.createQueue({ QueueName: name, Attributes, tags, ...more })
    const { QueueUrl } = await create()
    assert.equal((await create()).QueueUrl, QueueUrl)
    await fails(create({ tags: { Team: 'other' } }), 'QueueNameExists')
    assert.partialDeepStrictEqual(await attributesOf(QueueUrl), Attributes)
    assert.deepEqual((await sqs.listQueueTags({ QueueUrl })).Tags, tags)
    await sqs.setQueueAttributes({ QueueUrl, Attributes: { MessageRetentionPeriod: '1209600' } })
    assert.equal((await attributesOf(QueueUrl)).MessageRetentionPeriod, '1209600')
    await sqs.untagQueue({ QueueUrl, TagKeys: ['cost center', 'größe', 'a:b/c', 'unknown'] })
    await sqs.tagQueue({ QueueUrl, Tags: { Team: 'billing' } })
    const other = scene.client(ROOT_USER, await scene.addGateway())
    assert.deepEqual((await other.listQueueTags({ QueueUrl })).Tags, { Team: 'billing' })
    await sqs.deleteQueue({ QueueUrl })
    await fails(sqs.listQueueTags({ QueueUrl }), 'QueueDoesNotExist')
  }
})

test('tags are validated and limited, and a change needs its permission', async () => {
  const QueueUrl = await scene.queue('tagged')
  const tag = (Tags, client = sqs) => client.tagQueue({ QueueUrl, Tags })
  const many = (count, value) => Object.fromEntries(numbers(count).map((key) => [key, value]))
  for (const Tags of [{ 'aws:x': '' }, { a: 'b,c' }, many(51, ''), many(12, 'v'.repeat(256))]) {
    await fails(tag(Tags), 'InvalidParameterValue')
  }
  const reader = scene.client(await addUser(scene.mqadmin, 'reader', { 'Topic:tagged': 'Get' }))
  await fails(tag({ a: 'b' }, reader), 'AccessDenied')
  assert.equal((await reader.listQueueTags({ QueueUrl })).Tags, undefined)
  await tag(many(50, 'v'.repeat(40)))
  assert.deepEqual((await reader.listQueueTags({ QueueUrl })).Tags, many(50, 'v'.repeat(40)))
})

test('a new queue keeps messages for 4 days, and its topic gets no period', async () => {
  await scene.mqadmin('updateTopic', { topic: 'older' })
  for (const topic of ['fresh', 'older']) {
    assert.equal((await attributesOf(await scene.queue(topic))).MessageRetentionPeriod, '345600')
    const request = { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic } }
    const { body } = await scene.admin.invokeBroker(scene.brokers.get('a').address, request)
    assert.doesNotMatch(String(body), /retention/)
  }
})

test("a FIFO queue's delay hides its messages, and a change applies to those that wait", async () => {
  const Attributes = { DelaySeconds: '900', DeduplicationScope: 'messageGroup' }
  const QueueUrl = await scene.queue('delayed.fifo', Attributes)
  const Entries = ['a', 'b', 'a', 'c'].map((MessageBody, at) => {
    return { Id: `${at}`, MessageBody, MessageGroupId: 'g', MessageDeduplicationId: MessageBody }
  })
  const { Successful } = await sqs.sendMessageBatch({ QueueUrl, Entries })
  assert.equal(Successful[2].MessageId, Successful[0].MessageId)
  await countsBecome(QueueUrl, [0, 0, 3])
  assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages, undefined)
  const first = scene.receive(QueueUrl, 1, { VisibilityTimeout: 0 })
  await sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } })
  assert.deepEqual(bodiesOf(await first), ['a'])
  await countsBecome(QueueUrl, [3, 0, 0])
  assert.deepEqual(bodiesOf(await scene.receive(QueueUrl, 3)), ['a', 'b', 'c'])
})

for (const name of ['moved', 'moved-keys.fifo']) {
  test(`a task returns the dead letters of ${name} as new messages`, async () => {
    const { url, dead, SourceArn } = await withDeadLetters(name, 10)
    assert.deepEqual((await sqs.listMessageMoveTasks({ SourceArn })).Results, [])
    await sqs.startMessageMoveTask({ SourceArn })
    const task = await taskBecomes(SourceArn, 'COMPLETED')
    assert.deepEqual(
      [task.ApproximateNumberOfMessagesMoved, task.ApproximateNumberOfMessagesToMove],
      [10, 10],
    )
    const all = await scene.receive(url, 10)
    assert.deepEqual(name.endsWith('.fifo') ? bodiesOf(all) : bodiesOf(all).sort(), numbers(10))
    for (const { Attributes } of all) {
      assert.equal(Attributes.ApproximateReceiveCount, '1')
      assert.equal(Attributes.DeadLetterQueueSourceArn, undefined)
    }
    assert.deepEqual(await scene.counts(dead), [0, 0, 0])
  })
}

test('a task is cancelled through any gateway, and one whose gateway dies loses nothing', async () => {
  const { dead, SourceArn } = await withDeadLetters('slowly', 10)
  const target = await scene.queue('elsewhere')
  const start = (client) =>
    client.startMessageMoveTask({
      ...{ SourceArn, DestinationArn: arnOf('elsewhere') },
      MaxNumberOfMessagesPerSecond: 1,
    })
  const gateway = await scene.addGateway()
  const other = scene.client(ROOT_USER, gateway)
  const { TaskHandle } = await start(other)
  await fails(start(sqs), 'UnsupportedOperation')
  await sqs.cancelMessageMoveTask({ TaskHandle })
  const moved = (await taskBecomes(SourceArn, 'CANCELLED')).ApproximateNumberOfMessagesMoved
  await countsBecome(dead, [10 - moved, 0, 0])
  await fails(sqs.cancelMessageMoveTask({ TaskHandle }), 'ResourceNotFoundException')
  await start(other)
  await gateway.close()
  assert.match((await taskBecomes(SourceArn, 'FAILED')).FailureReason, /start the task again/)
  await eventually(async () => (await scene.counts(dead))[1] === 0 || undefined, {
    what: 'timeouts',
  })
  await sqs.startMessageMoveTask({ SourceArn, DestinationArn: arnOf('elsewhere') })
  await taskBecomes(SourceArn, 'COMPLETED')
  const all = await scene.receive(target, (await scene.counts(target))[0])
  assert.deepEqual([...new Set(bodiesOf(all))].sort(), numbers(10))
})

test('a task that cannot move a message fails with the reason, and leaves it', async () => {
  const { dead, SourceArn } = await withDeadLetters('denied', 1)
  const grants = { 'Topic:dead-denied': 'Sub', 'Group:dead-denied': 'Sub,Update' }
  const limited = scene.client(await addUser(scene.mqadmin, 'limited', grants))
  const start = (more, client = sqs) => client.startMessageMoveTask({ SourceArn, ...more })
  await fails(start({ SourceArn: arnOf('denied') }), 'InvalidParameterValue', /not the dead-letter/)
  await fails(start({ DestinationArn: arnOf('nowhere') }), 'ResourceNotFoundException')
  await fails(start({ DestinationArn: SourceArn }), 'InvalidParameterValue', /another topic/)
  await fails(start({ DestinationArn: arnOf('denied') }, limited), 'AccessDenied')
  await start({}, limited)
  assert.match((await taskBecomes(SourceArn, 'FAILED')).FailureReason, /permission/)
  await countsBecome(dead, [1, 0, 0])
})

test('a FIFO queue that deduplicates by message group spans the broker groups', async () => {
  const Attributes = {
    DeduplicationScope: 'messageGroup',
    FifoThroughputLimit: 'perMessageGroupId',
  }
  const QueueUrl = await scene.queue('scoped.fifo', Attributes)
  assert.partialDeepStrictEqual(await attributesOf(QueueUrl), Attributes)
  for (const MessageGroupId of [...numbers(12), ...numbers(12)]) {
    await sqs.sendMessage({
      QueueUrl,
      MessageBody: 'x',
      MessageGroupId,
      MessageDeduplicationId: 'job',
    })
  }
  const all = await scene.receive(QueueUrl, 12)
  assert.deepEqual(await scene.counts(QueueUrl), [0, 12, 0])
  assert.ok(all.every((one) => one.Attributes.MessageDeduplicationId === 'job'))
  const brokerOf = (one) => Buffer.from(one.ReceiptHandle, 'base64url').toString().split(' ')[6]
  assert.deepEqual(new Set(all.map(brokerOf)), new Set(['a', 'b']))
  const set = (more) =>
    sqs.setQueueAttributes({ QueueUrl, Attributes: { DeduplicationScope: 'queue', ...more } })
  await fails(set({}), 'InvalidAttributeValue', /perQueue/)
  await fails(set({ FifoThroughputLimit: 'perQueue' }), 'InvalidAttributeValue', /spans/)
})
