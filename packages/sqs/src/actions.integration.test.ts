import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { deflateSync } from 'node:zlib'
import { MessageSysFlag, RequestCode } from '@ringledger/protocol'
import { eventually } from '../../../test/harness/eventually.ts'
import { SqsScene } from '../../../test/support/sqs-scene.ts'

const scene = await SqsScene.start()
const { sqs } = scene
after(async () => {
  const contained = await scene.metric('contained_exceptions_total')
  await scene.close()
  assert.equal(contained, 0, scene.lines.join('\n'))
})

const text = (StringValue, DataType = 'String') => ({ DataType, StringValue })
const FIFO_ENTRY = { MessageBody: 'x', MessageGroupId: 'a', MessageDeduplicationId: 'b' }
const bodiesOf = (messages) => messages.map(({ Body }) => Body)
const entriesOf = (list) => list.map((entry, at) => ({ Id: `e${at}`, ...entry }))
const arnOf = (name) => `arn:aws:sqs:us-east-1:000000000000:${name}`
const policyOf = (name, maxReceiveCount) =>
  JSON.stringify({ deadLetterTargetArn: arnOf(name), maxReceiveCount })
const fails = (promise, name, message = /./) => assert.rejects(promise, { name, message })
const attributesOf = async (QueueUrl) =>
  (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] })).Attributes
const countsBecome = (url, counts) =>
  eventually(async () => String(await scene.counts(url)) === String(counts) || undefined, {
    what: `the counts ${counts}`,
  })

test('a message returns with its body and attributes, and is gone after its deletion', async () => {
  const QueueUrl = await scene.queue('round')
  assert.equal(QueueUrl, `${scene.gateway.url}/000000000000/round`)
  const MessageBody = 'a\r\n\t<b>&amp; ü 😀'
  const MessageAttributes = {
    plain: text('x'),
    lines: text('a\nb\u007f'),
    count: text('-1.50', 'Number.int'),
    UNIQ_KEY: text('reserved'),
    __SQS: text('{}'),
    TAGS: text('red'),
    KEYS: text('k1 k2'),
    größe: text('x'),
    bytes: { DataType: 'Binary', BinaryValue: new Uint8Array([0, 1, 255]) },
  }
  const MessageSystemAttributes = { AWSTraceHeader: text('Root=1') }
  const sent = await sqs.sendMessage({
    QueueUrl,
    MessageBody,
    MessageAttributes,
    MessageSystemAttributes,
  })
  assert.match(sent.MessageId, /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/)
  await countsBecome(QueueUrl, [1, 0, 0])
  const [got] = await scene.receive(QueueUrl, 1)
  assert.deepEqual([got.Body, got.MessageId], [MessageBody, sent.MessageId])
  assert.deepEqual(got.MessageAttributes, MessageAttributes)
  assert.equal(got.MD5OfMessageAttributes, sent.MD5OfMessageAttributes)
  assert.equal(got.Attributes.ApproximateReceiveCount, '1')
  assert.equal(got.Attributes.AWSTraceHeader, 'Root=1')
  assert.deepEqual(await scene.counts(QueueUrl), [0, 1, 0])
  const { ReceiptHandle } = got
  await sqs.changeMessageVisibility({ QueueUrl, ReceiptHandle, VisibilityTimeout: 0 })
  const [again] = await scene.receive(QueueUrl, 1, { MessageAttributeNames: ['pla.*', 'count'] })
  assert.deepEqual(Object.keys(again.MessageAttributes).sort(), ['count', 'plain'])
  assert.equal(again.Attributes.ApproximateReceiveCount, '2')
  const first = 'ApproximateFirstReceiveTimestamp'
  assert.equal(again.Attributes[first], got.Attributes[first])
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
  assert.deepEqual(await scene.counts(QueueUrl), [0, 1, 0], 'an old handle deletes nothing')
  const release = () =>
    sqs.changeMessageVisibility({ QueueUrl, ReceiptHandle, VisibilityTimeout: 0 })
  await release()
  assert.deepEqual(await scene.counts(QueueUrl), [1, 0, 0], 'but it changes the visibility')
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle: again.ReceiptHandle })
  await fails(release(), 'InvalidParameterValue')
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
  assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages, undefined)
})

test('a late delete counts until the message is received again', async () => {
  const QueueUrl = await scene.queue('late', { VisibilityTimeout: '0' })
  await sqs.sendMessage({ QueueUrl, MessageBody: 'slow job' })
  const [{ ReceiptHandle }] = await scene.receive(QueueUrl, 1)
  await countsBecome(QueueUrl, [1, 0, 0])
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

test('a FIFO queue rejects a late delete, and keeps the message', async () => {
  const QueueUrl = await scene.queue('late-2.fifo', { ContentBasedDeduplication: 'true' })
  await sqs.sendMessage({ QueueUrl, MessageBody: 'slow job', MessageGroupId: 'a' })
  const [{ ReceiptHandle }] = await scene.receive(QueueUrl, 1, { VisibilityTimeout: 0 })
  await countsBecome(QueueUrl, [1, 0, 0])
  await fails(sqs.deleteMessage({ QueueUrl, ReceiptHandle }), 'InvalidParameterValue', /expired/)
  assert.deepEqual(await scene.counts(QueueUrl), [1, 0, 0])
})

test('each entry of a batch has its own outcome', async () => {
  const QueueUrl = await scene.queue('batches', { MaximumMessageSize: '1024' })
  const sent = await sqs.sendMessageBatch({
    QueueUrl,
    Entries: entriesOf([
      { MessageBody: 'one' },
      { MessageBody: '\u0001' },
      { MessageBody: 'x'.repeat(1025) },
      { MessageBody: 'two', MessageGroupId: 'tenant' },
      { MessageBody: 'later', DelaySeconds: 900 },
      { MessageBody: 'never', DelaySeconds: 901 },
    ]),
  })
  assert.deepEqual(
    sent.Successful.map(({ Id }) => Id),
    ['e0', 'e3', 'e4'],
  )
  assert.deepEqual(
    sent.Failed.map(({ Id, Code, SenderFault }) => `${Id} ${Code} ${SenderFault}`),
    [
      'e1 InvalidMessageContents true',
      'e2 InvalidParameterValue true',
      'e5 InvalidParameterValue true',
    ],
  )
  await countsBecome(QueueUrl, [2, 0, 1])
  const handles = (await scene.receive(QueueUrl, 2)).map(({ ReceiptHandle }) => ({ ReceiptHandle }))
  const Entries = entriesOf([...handles, { ReceiptHandle: 'nonsense' }])
  const longer = Entries.map((entry) => ({ ...entry, VisibilityTimeout: 600 }))
  for (const { Successful, Failed } of [
    await sqs.changeMessageVisibilityBatch({ QueueUrl, Entries: longer }),
    await sqs.deleteMessageBatch({ QueueUrl, Entries }),
  ]) {
    assert.deepEqual(
      [Successful.length, Failed.map(({ Code }) => Code)],
      [2, ['ReceiptHandleIsInvalid']],
    )
  }
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 1])
  await sqs.purgeQueue({ QueueUrl })
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

test('invalid requests get the errors of SQS', async () => {
  const [QueueUrl, fifo] = [await scene.queue('errors'), await scene.queue('errors-2.fifo')]
  const send = (more) => sqs.sendMessage({ QueueUrl, MessageBody: 'x', ...more })
  const batch = (Entries) => sqs.sendMessageBatch({ QueueUrl, Entries })
  const create = (Attributes, QueueName = 'other') => sqs.createQueue({ QueueName, Attributes })
  const many = (count, one) => Array.from({ length: count }, (_, at) => one(at))
  const INVALID = 'InvalidParameterValue'
  const cases = [
    [() => send({ QueueUrl: `${QueueUrl}.fifo` }), 'QueueDoesNotExist', /but errors does/],
    [() => send({ QueueUrl: `${QueueUrl}-not` }), 'QueueDoesNotExist'],
    [() => sqs.getQueueUrl({ QueueName: 'TOOLS_CONSUMER' }), 'QueueDoesNotExist'],
    [() => send({ MessageBody: '' }), 'MissingParameter'],
    [() => send({ MessageBody: '\ud800' }), 'InvalidMessageContents'],
    [() => send({ MessageBody: 'x'.repeat(2 ** 20 + 1) }), INVALID, /1048577 bytes/],
    [() => send({ MessageDeduplicationId: 'a' }), INVALID, /only a FIFO/],
    [() => send({ MessageAttributes: { 'AWS.x': text('x') } }), INVALID],
    [() => send({ MessageAttributes: { a: text('x', 'Number') } }), INVALID, /not a number/],
    [() => send({ MessageAttributes: { a: text('x'.repeat(32_000)) } }), INVALID, /31744/],
    [
      () => send({ MessageAttributes: Object.fromEntries(many(11, (at) => [at, text('x')])) }),
      INVALID,
    ],
    [() => send({ QueueUrl: fifo }), 'MissingParameter', /MessageGroupId/],
    [() => send({ QueueUrl: fifo, MessageGroupId: 'a' }), INVALID, /ContentBased/],
    [() => send({ QueueUrl: fifo, ...FIFO_ENTRY, DelaySeconds: 1 }), INVALID, /DelaySeconds/],
    [() => create({ FifoQueue: 'false' }), 'InvalidAttributeName'],
    [
      () => sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['FifoQueue'] }),
      'InvalidAttributeName',
    ],
    [() => batch([]), 'EmptyBatchRequest'],
    [
      () => batch(entriesOf(many(11, () => ({ MessageBody: 'x' })))),
      'TooManyEntriesInBatchRequest',
    ],
    [() => batch(many(2, () => ({ Id: 'a', MessageBody: 'x' }))), 'BatchEntryIdsNotDistinct'],
    [() => batch([{ Id: 'a b', MessageBody: 'x' }]), 'InvalidBatchEntryId'],
    [
      () => batch(entriesOf(many(2, () => ({ MessageBody: 'x'.repeat(600_000) })))),
      'BatchRequestTooLong',
    ],
    [() => sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 21 }), INVALID],
    [() => sqs.receiveMessage({ QueueUrl, AttributeNames: ['Color'] }), 'InvalidAttributeName'],
    [() => sqs.deleteMessage({ QueueUrl, ReceiptHandle: 'x' }), 'ReceiptHandleIsInvalid'],
    [() => sqs.removePermission({ QueueUrl, Label: 'a' }), 'UnsupportedOperation'],
    [() => create({ KmsMasterKeyId: 'k' }), 'InvalidAttributeName', /not supported/],
    [() => create({ VisibilityTimeout: '43201' }), 'InvalidAttributeValue'],
    [() => create({ MessageRetentionPeriod: '1209601' }), 'InvalidAttributeValue', /1209600/],
    [() => create({ RedrivePolicy: policyOf('nowhere', 1) }), 'InvalidAttributeValue'],
    [() => create({ RedrivePolicy: policyOf('errors-2.fifo', 1) }), 'InvalidAttributeValue'],
    [() => create({ VisibilityTimeout: '31' }, 'errors'), 'QueueNameExists'],
    [() => create({ FifoQueue: 'true' }, 'errors.fifo'), 'QueueNameExists'],
    [() => create({}, 'other.fifo'), INVALID],
    [() => create({}, 'a b'), INVALID],
    [() => create({}, 'TBW102'), INVALID],
    [() => create({}, 'rmq_sys_wheel_timer'), INVALID],
    [() => sqs.getQueueUrl({ QueueName: 'other' }), 'QueueDoesNotExist'],
  ]
  for (const [call, name, message = /./] of cases)
    await assert.rejects(call(), { name, message }, String(call))
  for (const url of [QueueUrl, fifo]) assert.deepEqual(await scene.counts(url), [0, 0, 0])
})

test('an entry without its ids fails the whole batch of a FIFO queue', async () => {
  const QueueUrl = await scene.queue('no-ids.fifo')
  const batch = (ids) =>
    sqs.sendMessageBatch({
      QueueUrl,
      Entries: entriesOf([FIFO_ENTRY, { MessageBody: 'x', ...ids }]),
    })
  await fails(batch({ MessageDeduplicationId: 'a' }), 'MissingParameter', /MessageGroupId/)
  await fails(batch({ MessageGroupId: 'a' }), 'InvalidParameterValue', /ContentBased/)
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

test('the largest message and the largest attributes pass', async () => {
  const QueueUrl = await scene.queue('q'.repeat(80), { DelaySeconds: '1' })
  const MessageAttributes = { a: text('y'.repeat(31 * 1024 - 3)) }
  const MessageBody = 'x'.repeat(2 ** 20 - 31 * 1024 - 4)
  await sqs.sendMessage({
    QueueUrl,
    MessageBody,
    MessageAttributes,
    MessageGroupId: 'g'.repeat(128),
  })
  await scene.receive(QueueUrl, 1, { VisibilityTimeout: 0 })
  const [got] = await scene.receive(QueueUrl, 1)
  assert.ok(
    got.Body === MessageBody &&
      got.MessageAttributes.a.StringValue === MessageAttributes.a.StringValue,
  )
})

test('a standard queue returns a message group, and ignores an attempt id', async () => {
  const QueueUrl = await scene.queue('tenants')
  await sqs.sendMessage({ QueueUrl, MessageBody: 'x', MessageGroupId: 'shop' })
  const [got] = await scene.receive(QueueUrl, 1, { ReceiveRequestAttemptId: 'one' })
  assert.deepEqual([got.Attributes.MessageGroupId, got.MessageAttributes], ['shop', undefined])
})

for (const suffix of ['', '.fifo']) {
  test(`the largest attributes of a${suffix} queue reach its dead-letter queue unchanged`, async () => {
    const [name, deadName] = ['f', 'd'].map((one) => one.repeat(70 + suffix.length) + suffix)
    const dead = await scene.queue(deadName)
    const QueueUrl = await scene.queue(name, { RedrivePolicy: policyOf(deadName, 1) })
    const ids = { MessageGroupId: 'g'.repeat(128), ...(suffix && { MessageDeduplicationId: 'd' }) }
    const MessageAttributes = { KEYS: text('k1 k2'), a: text('y'.repeat(31 * 1024 - 14)) }
    await sqs.sendMessage({ QueueUrl, MessageBody: 'full', MessageAttributes, ...ids })
    const [first] = await scene.receive(QueueUrl, 1, { VisibilityTimeout: 0 })
    await countsBecome(QueueUrl, [1, 0, 0])
    assert.equal((await sqs.receiveMessage({ QueueUrl, VisibilityTimeout: 0 })).Messages, undefined)
    const [moved] = await scene.receive(dead, 1)
    for (const got of [first, moved]) {
      assert.deepEqual(got.MessageAttributes, MessageAttributes)
      assert.equal(got.Attributes.MessageGroupId, ids.MessageGroupId)
    }
    assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
  })
}

test('a FIFO queue keeps the order of a batch, and stores a repetition once', async () => {
  const QueueUrl = await scene.queue('ordered.fifo', { ContentBasedDeduplication: 'true' })
  const bodies = ['1', '2', '1', '3']
  const Entries = entriesOf(bodies.map((MessageBody) => ({ MessageBody, MessageGroupId: 'a' })))
  const { Successful } = await sqs.sendMessageBatch({ QueueUrl, Entries })
  assert.deepEqual({ ...Successful[2], Id: 'e0' }, Successful[0])
  for (const at of [0, 1, 3]) {
    const attempt = { ReceiveRequestAttemptId: `attempt-${at}` }
    const [got] = await scene.receive(QueueUrl, 1, attempt)
    assert.deepEqual([got.Body, got.MessageAttributes], [bodies[at], undefined])
    assert.equal(got.Attributes.SequenceNumber, Successful[at].SequenceNumber)
    assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages, undefined)
    const [same] = await scene.receive(QueueUrl, 1, attempt)
    assert.equal(same.MessageId, got.MessageId)
    assert.equal(same.ReceiptHandle, got.ReceiptHandle)
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle: got.ReceiptHandle })
  }
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

for (const suffix of ['', '.fifo']) {
  test(`a message of a${suffix} queue that is received too often moves to its dead-letter queue`, async () => {
    const [name, deadName] = ['failing', 'dead'].map((one) => `${one}${suffix.length}${suffix}`)
    const dead = await scene.queue(deadName)
    const QueueUrl = await scene.queue(name, {
      RedrivePolicy: policyOf(deadName, 2),
      VisibilityTimeout: '0',
    })
    assert.deepEqual((await sqs.listDeadLetterSourceQueues({ QueueUrl: dead })).queueUrls, [
      QueueUrl,
    ])
    const MessageAttributes = { n: text('1', 'Number') }
    const ids = suffix && { MessageGroupId: 'a', MessageDeduplicationId: 'b' }
    const { MessageId } = await sqs.sendMessage({
      QueueUrl,
      MessageBody: 'bad',
      MessageAttributes,
      ...ids,
    })
    for (const _ of [1, 2]) await scene.receive(QueueUrl, 1)
    await countsBecome(QueueUrl, [1, 0, 0])
    assert.equal(
      (await sqs.receiveMessage({ QueueUrl, VisibilityTimeout: 60 })).Messages,
      undefined,
    )
    const [got] = await scene.receive(dead, 1)
    assert.deepEqual([got.MessageId, got.MessageAttributes], [MessageId, MessageAttributes])
    assert.equal(got.Attributes.DeadLetterQueueSourceArn, arnOf(name))
    assert.equal(got.Attributes.ApproximateReceiveCount, '3')
    assert.deepEqual(
      [await scene.counts(QueueUrl), await scene.counts(dead)],
      [
        [0, 0, 0],
        [0, 1, 0],
      ],
    )

    await sqs.deleteQueue({ QueueUrl: dead })
    await sqs.sendMessage({
      QueueUrl,
      MessageBody: 'kept',
      ...ids,
      ...(suffix && { MessageDeduplicationId: 'c' }),
    })
    for (const _ of [1, 2, 3])
      assert.deepEqual(bodiesOf(await scene.receive(QueueUrl, 1)), ['kept'])
    assert.match(scene.lines.join('\n'), new RegExp(`warn moving .* of ${name} .* does not exist`))
    await sqs.setQueueAttributes({ QueueUrl, Attributes: { RedrivePolicy: '' } })
    assert.equal((await attributesOf(QueueUrl)).RedrivePolicy, undefined)
  })
}

test('queues are listed, changed, purged and deleted', async () => {
  const urls = [
    await scene.queue('life-1'),
    await scene.queue('life-2.fifo'),
    await scene.queue('life-3'),
  ]
  const [QueueUrl] = urls
  const page = await sqs.listQueues({ QueueNamePrefix: 'life', MaxResults: 2 })
  const rest = await sqs.listQueues({
    QueueNamePrefix: 'life',
    MaxResults: 2,
    NextToken: page.NextToken,
  })
  assert.deepEqual(
    [page.QueueUrls, rest.QueueUrls, rest.NextToken],
    [urls.slice(0, 2), urls.slice(2), undefined],
  )
  assert.equal((await attributesOf(QueueUrl)).MessageRetentionPeriod, '345600')
  const Attributes = {
    VisibilityTimeout: '77',
    ReceiveMessageWaitTimeSeconds: '0',
    MessageRetentionPeriod: '3600',
  }
  await sqs.setQueueAttributes({ QueueUrl, Attributes })
  assert.partialDeepStrictEqual(await attributesOf(QueueUrl), {
    ...Attributes,
    QueueArn: arnOf('life-1'),
  })
  assert.equal(await scene.queue('life-1', { ...Attributes, DelaySeconds: '0' }), QueueUrl)
  for (const MessageBody of ['in flight', 'waiting'])
    await sqs.sendMessage({ QueueUrl, MessageBody })
  await scene.receive(QueueUrl, 1)
  await countsBecome(QueueUrl, [1, 1, 0])
  await sqs.purgeQueue({ QueueUrl })
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
  await sqs.sendMessage({ QueueUrl, MessageBody: 'of the old queue' })
  const waiting = fails(
    sqs.receiveMessage({ QueueUrl: urls[1], WaitTimeSeconds: 20 }),
    'QueueDoesNotExist',
  )
  for (const url of urls) await sqs.deleteQueue({ QueueUrl: url })
  await waiting
  await fails(sqs.deleteQueue({ QueueUrl }), 'QueueDoesNotExist')
  assert.equal((await sqs.listQueues({ QueueNamePrefix: 'life' })).QueueUrls, undefined)
  await scene.queue('life-1')
  await sqs.sendMessage({ QueueUrl, MessageBody: 'new' })
  assert.deepEqual(bodiesOf(await scene.receive(QueueUrl, 1)), ['new'])
})

test("a queue on another producer's topic reads all of its messages, and leaves the topic", async () => {
  const QueueUrl = await scene.queue('orders')
  await scene.mqadmin('updateSubGroup', {
    groupName: 'billing',
    attributes: { '+sqs.topic': 'orders' },
  })
  const billing = (await sqs.getQueueUrl({ QueueName: 'billing' })).QueueUrl
  const send = (body, f, i) =>
    scene.admin.invokeBroker(scene.brokers.get('a').address, {
      code: RequestCode.SEND_MESSAGE_V2,
      ext: { a: 'p', b: 'orders', c: 'TBW102', d: 4, e: 0, f, g: Date.now(), h: 0, i },
      body,
    })
  await send(
    deflateSync('zipped'),
    MessageSysFlag.COMPRESSED,
    'TAGS\u0001red\u0002__SQS\u0001[\u0002',
  )
  await send(Buffer.of(0, 255), 0, 'odd\u0001\u0003\u0002')
  const [zipped, binary] = await scene.receive(billing, 2)
  assert.deepEqual(
    [zipped.Body, zipped.MessageAttributes],
    ['zipped', { TAGS: text('red'), __SQS: text('[') }],
  )
  assert.equal(binary.Body, 'AP8=')
  assert.deepEqual(binary.MessageAttributes, {
    odd: { DataType: 'Binary', BinaryValue: Uint8Array.of(3) },
    'ringledger.encoding': text('base64'),
  })
  const others = (await attributesOf(billing)).MessageRetentionPeriod
  await sqs.setQueueAttributes({ QueueUrl, Attributes: { MessageRetentionPeriod: '60' } })
  const other = scene.client(undefined, await scene.addGateway())
  const request = { QueueUrl: billing, AttributeNames: ['MessageRetentionPeriod'] }
  assert.equal((await other.getQueueAttributes(request)).Attributes.MessageRetentionPeriod, others)
  await sqs.deleteQueue({ QueueUrl })
  await sqs.sendMessage({ QueueUrl: billing, MessageBody: 'still here' })
  await countsBecome(billing, [1, 2, 0])
})

test('CreateQueue takes no consumer group that is in use', async () => {
  await scene.mqadmin('updateTopic', { topic: 'events' })
  await scene.mqadmin('updateSubGroup', { groupName: 'readers' })
  const ext = { consumerGroup: 'readers', topic: 'events', queueId: 0, commitOffset: 0 }
  await scene.admin.invokeBroker(scene.brokers.get('a').address, {
    code: RequestCode.UPDATE_CONSUMER_OFFSET,
    ext,
  })
  await fails(scene.queue('readers'), 'QueueNameExists', /consumer group of RocketMQ clients/)
  await scene.mqadmin('updateSubGroup', { groupName: 'unused' })
  assert.deepEqual(await scene.counts(await scene.queue('unused')), [0, 0, 0])
})
