import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { eventually } from '../../../test/harness/eventually.ts'
import { freeBasePort } from '../../../test/support/ports.ts'
import { SqsScene } from '../../../test/support/sqs-scene.ts'
import { FakeCluster } from '../../mqadmin/src/cluster-fake.ts'
import { nameServersFrom } from '../../mqadmin/src/index.ts'

const scene = await SqsScene.start()
after(() => scene.close())

const METRICS = { metrics: { host: '127.0.0.1', port: 0 } }
const form = async (url, fields, headers = {}) => {
  const response = await fetch(url, { method: 'POST', body: new URLSearchParams(fields), headers })
  return `${response.status} ${await response.text()}`
}
const metricBecomes = (name, value, gateway) =>
  eventually(async () => (await scene.metric(name, gateway)) === value || undefined, {
    what: `${name} ${value}`,
  })
const dial = ({ url }) => connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {})
const head = (length, path = '/') =>
  `POST ${path} HTTP/1.1\r\nHost: h\r\nContent-Length: ${length}\r\n\r\n`

test('forms get XML, in which a message stays text', async () => {
  const created = await form(scene.gateway.url, {
    ...{ Action: 'CreateQueue', Version: '2012-11-05', QueueName: 'forms' },
    ...{ 'Attribute.1.Name': 'VisibilityTimeout', 'Attribute.1.Value': '40' },
  })
  const [, url] = /^200 .*<CreateQueueResult><QueueUrl>(.*)<\/QueueUrl>/.exec(created)
  const entry = 'SendMessageBatchRequestEntry'
  const sent = await form(url, {
    Action: 'SendMessageBatch',
    ...{ [`${entry}.1.Id`]: 'good', [`${entry}.1.MessageBody`]: '</Body><a>&amp;]]>\r+' },
    [`${entry}.1.MessageAttribute.1.Name`]: '__proto__',
    [`${entry}.1.MessageAttribute.1.Value.DataType`]: 'String',
    [`${entry}.1.MessageAttribute.1.Value.StringValue`]: '<b>',
    ...{ [`${entry}.2.Id`]: 'bad', [`${entry}.2.MessageBody`]: '\u0000' },
  })
  assert.match(
    sent,
    /<SendMessageBatchResultEntry><Id>good<.*<BatchResultErrorEntry><Id>bad<\/Id><SenderFault>true</,
  )
  const got = await form(url, { Action: 'ReceiveMessage', 'MessageAttributeName.1': 'All' })
  assert.ok(got.includes('<Body>&lt;/Body&gt;&lt;a&gt;&amp;amp;]]&gt;&#xD;+</Body>'), got)
  const value = '<Value><DataType>String</DataType><StringValue>&lt;b&gt;</StringValue></Value>'
  assert.ok(
    got.includes(`<MessageAttribute><Name>__proto__</Name>${value}</MessageAttribute>`),
    got,
  )
  const [, ReceiptHandle] = /<ReceiptHandle>([^<]*)/.exec(got)
  assert.match(
    await form(url, { Action: 'DeleteMessage', ReceiptHandle }),
    /^200 .*<DeleteMessageResponse [^>]*><ResponseMetadata>/,
  )
  const attributes = await form(url, {
    Action: 'GetQueueAttributes',
    AttributeName: 'VisibilityTimeout',
  })
  assert.match(
    attributes,
    /<Attribute><Name>VisibilityTimeout<\/Name><Value>40<\/Value><\/Attribute>/,
  )
  assert.match(
    await form(`${url}-not`, { Action: 'PurgeQueue' }),
    /^400 .*<Code>AWS.SimpleQueueService.NonExistentQueue</,
  )
  assert.match(
    await form(url, { Action: 'PurgeQueue', Force: 'true' }),
    /^400 .*parameter "Force" is not known/,
  )
})

test('a web page can neither post a form nor get a URL', async () => {
  const { url } = scene.gateway
  assert.match(
    await form(url, { Action: 'ListQueues' }, { origin: 'https://shop.example' }),
    /^403 /,
  )
  assert.equal((await fetch(`${url}/?Action=ListQueues`)).status, 400)
})

const odd = fc.oneof(
  fc.constantFrom(
    '',
    '0',
    '-1',
    0,
    1,
    -1,
    900,
    43_200,
    2 ** 53,
    1.5,
    true,
    null,
    'All',
    '.*',
    '__proto__',
    '\ud800',
    '\u0000',
    ' ',
  ),
  fc.string({ unit: 'binary', maxLength: 6 }),
  fc.jsonValue({ maxDepth: 2 }),
)
const or = (...usual) => fc.oneof({ arbitrary: fc.constantFrom(...usual), weight: 6 }, odd)
const some = (members, ...requiredKeys) => fc.record(members, { requiredKeys })
const keyed = (names, value) =>
  fc.dictionary(
    or(...names).map((one) => (typeof one === 'string' ? one : '')),
    value,
    { maxKeys: 2 },
  )
const attribute = some(
  { DataType: or('String', 'Number', 'String.x'), StringValue: or('1', 'a b') },
  'DataType',
  'StringValue',
)
const sent = {
  MessageBody: or('x'),
  DelaySeconds: or(0),
  MessageGroupId: or('g'),
  MessageDeduplicationId: or('d'),
  MessageAttributes: keyed(['a', 'TAGS', 'KEYS', 'DELAY', '__SQS', 'constructor'], attribute),
}
const QueueUrl = or('/0/odd', '/0/odd-keys.fifo')
const handle = Buffer.from(`odd 0 ${Date.now()} 1 0 0 a 99 ${'9'.repeat(15)} 0`).toString(
  'base64url',
)
const receipt = { ReceiptHandle: or(handle), VisibilityTimeout: or(1) }
const batch = (entry, ...keys) =>
  some(
    {
      QueueUrl,
      Entries: fc.array(some({ Id: or('a', 'b', 'c'), ...entry }, 'Id', ...keys), {
        maxLength: 2,
      }),
    },
    'QueueUrl',
    'Entries',
  )
const names = fc.array(or('All'), { maxLength: 2 })
const Attributes = keyed(
  ['VisibilityTimeout', 'RedrivePolicy', 'MessageRetentionPeriod', 'FifoQueue'],
  or('60', '{}'),
)
const requests = {
  SendMessage: some({ QueueUrl, ...sent }, 'QueueUrl', 'MessageBody'),
  SendMessageBatch: batch(sent, 'MessageBody'),
  ReceiveMessage: some(
    {
      QueueUrl,
      AttributeNames: names,
      MessageAttributeNames: names,
      MaxNumberOfMessages: or(10),
      VisibilityTimeout: or(0),
      ReceiveRequestAttemptId: or('r'),
    },
    'QueueUrl',
  ),
  DeleteMessage: some(
    { QueueUrl, ReceiptHandle: receipt.ReceiptHandle },
    'QueueUrl',
    'ReceiptHandle',
  ),
  ChangeMessageVisibilityBatch: batch(receipt, 'ReceiptHandle'),
  GetQueueAttributes: some({ QueueUrl, AttributeNames: names }, 'QueueUrl'),
  GetQueueUrl: some(
    { QueueName: or('odd', '%RETRY%odd', '__proto__', 'a'.repeat(255)) },
    'QueueName',
  ),
  SetQueueAttributes: some({ QueueUrl, Attributes }, 'QueueUrl', 'Attributes'),
  CreateQueue: some(
    { QueueName: or('odd', '__proto__', 'SCHEDULE_TOPIC_XXXX'), Attributes },
    'QueueName',
  ),
  TagQueue: some(
    { QueueUrl, Tags: fc.oneof(fc.constant({ a: 'b' }), Attributes) },
    'QueueUrl',
    'Tags',
  ),
  UntagQueue: some({ QueueUrl, TagKeys: names }, 'QueueUrl', 'TagKeys'),
  ListQueueTags: some({ QueueUrl }, 'QueueUrl'),
  StartMessageMoveTask: some({ SourceArn: QueueUrl, DestinationArn: QueueUrl }, 'SourceArn'),
  CancelMessageMoveTask: some({ TaskHandle: or('b2RkIHg') }, 'TaskHandle'),
  ListQueues: some({ QueueNamePrefix: or('o'), MaxResults: or(1), NextToken: or('') }),
}
const calls = fc.oneof(
  ...Object.entries(requests).map(([action, one]) => fc.tuple(fc.constant(action), one)),
)

test('generated values get a result or a clear error, and never an exception', async () => {
  for (const name of ['odd', 'odd-keys.fifo']) await scene.queue(name)
  const isAnswered = fc.property(calls, async ([action, fields]) => {
    const headers = { 'x-amz-target': `AmazonSQS.${action}` }
    const response = await fetch(scene.gateway.url, {
      method: 'POST',
      headers,
      body: JSON.stringify(fields),
    })
    const result = await response.json()
    assert.ok(
      response.status < 500 && !result.Failed?.some((one) => !one.SenderFault),
      JSON.stringify(result),
    )
  })
  await fc.assert(isAnswered, {
    numRuns: Number(process.env.RUNS ?? 250),
    seed: Number(process.env.SEED ?? 1),
  })
  assert.equal(await scene.metric('contained_exceptions_total'), 0, scene.lines.join('\n'))
})

test('memory is bounded, and returns when clients leave', async () => {
  const gateway = await scene.addGateway({ ...METRICS, maxMemoryBytes: 1024 * 1024 })
  const QueueUrl = await scene.queue('memory')
  const small = scene.client(undefined, gateway)
  const large = { QueueUrl, MessageBody: 'x'.repeat(500_000) }
  await assert.rejects(small.sendMessage(large), {
    name: 'RequestThrottled',
    message: /--max-memory/,
  })
  await scene.sqs.sendMessage(large)
  const padded = `Action=ReceiveMessage&WaitTimeSeconds=20&MessageAttributeName=${'x'.repeat(200_000)}`
  const holder = dial(gateway)
  holder.write(head(padded.length, new URL(await scene.queue('empty')).pathname) + padded)
  const isHeld = async () => (await scene.metric('memory_bytes', gateway)) > 600_000 || undefined
  await eventually(isHeld, { what: 'the waiting receive' })
  await assert.rejects(small.receiveMessage({ QueueUrl, VisibilityTimeout: 43_200 }), {
    name: 'RequestThrottled',
  })
  holder.destroy()
  await metricBecomes('memory_bytes', 0, gateway)
  await scene.receive(QueueUrl, 1, {}, small)

  const oversize = dial(gateway)
  oversize.write(head(4 * 1024 * 1024 + 1))
  assert.match(String(await once(oversize, 'data')), /^HTTP\/1.1 413/)
  const [stalled, pipelined] = [dial(gateway), dial(gateway)]
  stalled.write(`${head(100)}Action=`)
  const wait = 'Action=ReceiveMessage&WaitTimeSeconds=20'
  pipelined.write((head(wait.length, '/0/empty') + wait).repeat(12))
  await metricBecomes('open_requests', 13, gateway)
  const isFull = async () => (await scene.metric('memory_bytes', gateway)) > 720 * 1024 || undefined
  await eventually(isFull, { what: 'the long polls' })
  // Further ones cannot wait, but get a message that is ready.
  await small.sendMessage({ QueueUrl, MessageBody: 'ready' })
  await eventually(async () => (await scene.counts(QueueUrl))[0] || undefined, {
    what: 'the message',
  })
  const poll = () => small.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })
  assert.equal((await poll()).Messages[0].Body, 'ready')
  await assert.rejects(poll(), { name: 'RequestThrottled', message: /long polls/ })
  for (const socket of [oversize, stalled, pipelined, dial(gateway)]) socket.destroy()
  small.destroy()
  for (const name of ['memory_bytes', 'connections']) await metricBecomes(name, 0, gateway)
})

test("JSON has Amazon's types for the errors whose Query codes differ", async () => {
  for (const [fields, type, code] of [
    [{}, 'MissingRequiredParameterException', 'MissingParameter'],
    [{ QueueName: 'a b' }, 'InvalidParameterValueException', 'InvalidParameterValue'],
  ]) {
    const headers = { 'x-amz-target': 'AmazonSQS.CreateQueue' }
    const body = JSON.stringify(fields)
    const response = await fetch(scene.gateway.url, { method: 'POST', headers, body })
    assert.equal((await response.json()).__type, `com.amazonaws.sqs#${type}`)
    assert.equal(response.headers.get('x-amzn-query-error'), `${code};Sender`)
  }
})

test('a stop serves the requests in flight, and accepts no more', async () => {
  const gateway = await scene.addGateway({ ...METRICS, publicUrl: 'https://sqs.example' })
  const client = scene.client(undefined, gateway)
  const { QueueUrl } = await client.createQueue({ QueueName: 'stop' })
  assert.equal(QueueUrl, 'https://sqs.example/000000000000/stop')
  const waiting = client.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })
  const [slow, body] = [dial(gateway), 'Action=SendMessage&MessageBody=last']
  slow.write(head(body.length, '/0/stop'))
  await metricBecomes('open_requests', 2, gateway)
  const stopped = gateway.stop()
  assert.equal((await fetch(`${gateway.metricsUrl}/-/ready`)).status, 503)
  assert.equal((await fetch(`${gateway.metricsUrl}/-/healthy`)).status, 200)
  slow.write(body)
  assert.match(await text(slow), /^HTTP\/1.1 200/)
  // On a busy machine, the wait may have ended before the send.
  const [message] = (await waiting).Messages ?? (await scene.receive(QueueUrl, 1))
  assert.equal(message.Body, 'last')
  await stopped
  await assert.rejects(fetch(`${gateway.url}/-/healthy`))
})

test("the gateway does not start with RocketMQ 4's ACLs, and names the way out", async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const config = () => ({ code: 0, body: Buffer.from('aclEnable=true\n') })
  await cluster.addBroker('broker-a', 0, [], [[RequestCode.GET_BROKER_CONFIG, config]])
  const nameServers = nameServersFrom(cluster.nameServerAddress, {})
  await assert.rejects(scene.addGateway({ nameServers }), {
    code: 'BAD_CONFIG',
    message: /importAcl/,
  })
})

test('without a cluster the gateway starts, and says why it cannot serve', async () => {
  const nameServers = nameServersFrom(`127.0.0.1:${await freeBasePort([0])}`, {})
  const { url } = await scene.addGateway({ nameServers })
  const ready = await fetch(`${url}/-/ready`)
  assert.match(`${ready.status} ${await ready.text()}`, /^503 no name server responds/)
  assert.match(await form(url, { Action: 'ListQueues' }), /^503 .*no name server responds/)
})
