import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { connect } from 'node:net'
import { after, test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { eventually } from '../../../test/harness/eventually.ts'
import { addUser, ROOT_USER, SqsScene, WITH_USERS } from '../../../test/support/sqs-scene.ts'
import { serverSettings, TestCa } from '../../network/src/tls/certificates-fake.ts'

const scene = await SqsScene.start({ groups: ['a', 'b'], settings: WITH_USERS })
const { sqs } = scene
after(async () => {
  const contained = await scene.metric('contained_exceptions_total')
  await scene.close()
  assert.equal(contained, 0, scene.lines.join('\n'))
})

const fails = (promise, name, message = /./) => assert.rejects(promise, { name, message })
const clientOf = async (name, grants) => scene.client(await addUser(scene.mqadmin, name, grants))
const brokerOf = ({ ReceiptHandle }) =>
  Buffer.from(ReceiptHandle, 'base64url').toString().split(' ')[6]
const policyOf = (name) =>
  JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:r:1:${name}`, maxReceiveCount: 1 })
const waitingBecome = (count) =>
  eventually(async () => (await scene.metric('open_requests')) === count || undefined, {
    what: `${count} open requests`,
  })

test('only a valid signature of an enabled user passes', async () => {
  const list = (user, options) => scene.client(user, scene.gateway, options).listQueues({})
  await fails(list({ ...ROOT_USER, secretKey: 'wrong' }), 'SignatureDoesNotMatch')
  await fails(list({ accessKey: 'nobody', secretKey: 'undefined' }), 'SignatureDoesNotMatch')
  await fails(list(ROOT_USER, { systemClockOffset: -16 * 60_000 }), 'RequestExpired')
  const unsigned = await fetch(scene.gateway.url, { method: 'POST', body: 'Action=ListQueues' })
  assert.equal(unsigned.status, 403)
  assert.match(await unsigned.text(), /<Code>MissingAuthenticationToken</)
  const user = await addUser(scene.mqadmin, 'leaver', {})
  const client = scene.client(user)
  await client.listQueues({})
  await scene.mqadmin('updateUser', { username: 'leaver', userStatus: 'disable' })
  const rejection = () =>
    client.listQueues({}).then(
      () => undefined,
      ({ name }) => name,
    )
  assert.equal(await eventually(rejection, { what: 'the rejection' }), 'SignatureDoesNotMatch')
})

test('a user can do what its ACLs allow, and a producer reads the counts', async () => {
  const [QueueUrl, hidden] = [await scene.queue('jobs'), await scene.queue('hidden')]
  const producer = await clientOf('producer', { 'Topic:jobs': 'Pub' })
  const worker = await clientOf('worker', { 'Topic:jobs': 'Sub', 'Group:jobs': 'Sub' })
  assert.deepEqual((await producer.listQueues({})).QueueUrls, [QueueUrl])
  assert.equal((await producer.createQueue({ QueueName: 'jobs' })).QueueUrl, QueueUrl)
  await producer.sendMessage({ QueueUrl, MessageBody: 'x' })
  const [{ ReceiptHandle }] = await scene.receive(QueueUrl, 1, {}, worker)
  assert.deepEqual(await scene.counts(QueueUrl, producer), [0, 1, 0])
  for (const call of [
    () => producer.receiveMessage({ QueueUrl }),
    () => producer.deleteMessage({ QueueUrl, ReceiptHandle }),
    () => producer.changeMessageVisibility({ QueueUrl, ReceiptHandle, VisibilityTimeout: 0 }),
    () => producer.getQueueUrl({ QueueName: 'hidden' }),
    () => producer.createQueue({ QueueName: 'hidden' }),
    () => producer.createQueue({ QueueName: 'new' }),
    () => scene.counts(hidden, producer),
    () => worker.sendMessage({ QueueUrl, MessageBody: 'x' }),
    () => worker.sendMessageBatch({ QueueUrl, Entries: [{ Id: 'a', MessageBody: 'x' }] }),
    () => worker.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } }),
    () => worker.purgeQueue({ QueueUrl }),
    () => worker.deleteQueue({ QueueUrl }),
  ]) {
    await assert.rejects(call(), { name: 'AccessDenied' }, String(call))
  }
  assert.deepEqual(await scene.counts(QueueUrl), [0, 1, 0])
  await worker.deleteMessage({ QueueUrl, ReceiptHandle })
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

test('a redrive needs Pub on its target, and loses nothing without it', async () => {
  const grants = {
    'Topic:own*': 'Create,Delete,Update,Pub,Sub',
    'Group:own*': 'Create,Delete,Update,Sub',
  }
  const owner = await clientOf('owner', grants)
  const foreign = await scene.queue('foreign')
  await owner.createQueue({ QueueName: 'own-dead' })
  const { QueueUrl } = await owner.createQueue({
    QueueName: 'own',
    Attributes: { RedrivePolicy: policyOf('own-dead') },
  })
  const change = { QueueUrl, Attributes: { RedrivePolicy: policyOf('foreign') } }
  await fails(owner.setQueueAttributes(change), 'AccessDenied')
  await sqs.setQueueAttributes(change)
  await owner.sendMessage({ QueueUrl, MessageBody: 'x' })
  for (const _ of [1, 2]) await scene.receive(QueueUrl, 1, { VisibilityTimeout: 0 }, owner)
  assert.equal(await scene.metric('messages_total{event="not_redriven"}'), 1)
  assert.deepEqual(await scene.counts(foreign), [0, 0, 0])
  await owner.purgeQueue({ QueueUrl })
  await owner.deleteQueue({ QueueUrl })
})

test('the gateway starts only with the inner credentials', async () => {
  for (const credentials of [undefined, ROOT_USER, { accessKey: 'inner', secretKey: 'wrong' }]) {
    await assert.rejects(scene.addGateway({ credentials }), {
      code: 'BAD_CONFIG',
      message: /innerClientAuthenticationCredentials/,
    })
  }
})

test('a port that enforces TLS serves only clients with a trusted certificate', async (t) => {
  const ca = new TestCa(t)
  const tls = serverSettings(ca.sign('localhost'), {
    clientCertificate: 'require',
    verifiesClients: true,
  })
  const gateway = await scene.addGateway({ tls })
  const own = ca.sign('client')
  const trust = { ca: readFileSync(ca.certPath), checkServerIdentity: () => undefined }
  const clientWith = (keys) =>
    scene.client(ROOT_USER, gateway, {
      requestHandler: { httpsAgent: new Agent({ ...trust, ...keys }) },
    })
  const client = clientWith({ cert: readFileSync(own.certPath), key: readFileSync(own.keyPath) })
  assert.equal(
    (await client.createQueue({ QueueName: 'secure' })).QueueUrl,
    `${gateway.url}/000000000000/secure`,
  )
  assert.match(gateway.url, /^https:/)
  await assert.rejects(clientWith({}).listQueues({}))
  await assert.rejects(fetch(`${gateway.url.replace('https', 'http')}/-/healthy`))
})

test('the gateway reaches the cluster with TLS, and checks its certificate', async (t) => {
  const clusterTls = { ...new TestCa(t).sign('gateway'), verifiesServer: false }
  const client = scene.client(ROOT_USER, await scene.addGateway({ clusterTls }))
  const { QueueUrl } = await client.createQueue({ QueueName: 'encrypted' })
  await client.sendMessage({ QueueUrl, MessageBody: 'x' })
  assert.equal((await scene.receive(QueueUrl, 1, {}, client))[0].Body, 'x')
  const strict = await scene.addGateway({ clusterTls: { ...clusterTls, verifiesServer: true } })
  await fails(scene.client(ROOT_USER, strict).listQueues({}), 'ServiceUnavailable', /certificate/)
})

for (const name of ['spread', 'spread-keys.fifo']) {
  test(`waiting receives of ${name} get one message each, from any broker group`, async () => {
    // A standard queue chooses a broker group at random, so fewer could all get to one.
    const COUNT = 30
    const QueueUrl = await scene.queue(
      name,
      name.endsWith('.fifo') ? { DeduplicationScope: 'messageGroup' } : {},
    )
    const receives = Array.from({ length: COUNT }, () => scene.receive(QueueUrl, 1))
    await waitingBecome(COUNT)
    for (let at = 0; at < COUNT; at++) {
      const id = name.endsWith('.fifo') ? { MessageDeduplicationId: `m${at}` } : {}
      await sqs.sendMessage({ QueueUrl, MessageBody: `m${at}`, MessageGroupId: `key-${at}`, ...id })
    }
    const all = (await Promise.all(receives)).flat()
    assert.equal(new Set(all.map(({ Body }) => Body)).size, COUNT)
    assert.deepEqual(new Set(all.map(brokerOf)), new Set(['a', 'b']))
    assert.ok(all.every(({ Attributes }) => Attributes.ApproximateReceiveCount === '1'))
    assert.deepEqual(await scene.counts(QueueUrl), [0, COUNT, 0])
    const Entries = all.slice(-10).map(({ Body: Id, ReceiptHandle }) => ({ Id, ReceiptHandle }))
    assert.deepEqual((await sqs.deleteMessageBatch({ QueueUrl, Entries })).Failed, undefined)
    assert.deepEqual(await scene.counts(QueueUrl), [0, COUNT - 10, 0])
  })
}

test('a FIFO queue deduplicates across its message groups', async () => {
  const QueueUrl = await scene.queue('once.fifo')
  for (let at = 0; at < 12; at++) {
    const ids = { MessageGroupId: `key-${at}`, MessageDeduplicationId: 'job' }
    await sqs.sendMessage({ QueueUrl, MessageBody: 'x', ...ids })
  }
  await scene.receive(QueueUrl, 1)
  assert.deepEqual(await scene.counts(QueueUrl), [0, 1, 0])
})

test('half-sent uploads without keys give up their memory to users', async (t) => {
  const metrics = { host: '127.0.0.1', port: 0 }
  const gateway = await scene.addGateway({ metrics, maxMemoryBytes: 1024 * 1024 })
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
  const signature = `Credential=root/${time.slice(0, 8)}/any/sqs/aws4_request, SignedHeaders=host, Signature=${'0'.repeat(64)}`
  const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1')
  t.after(() => socket.destroy())
  const head = `POST / HTTP/1.1\r\nhost: h\r\nx-amz-date: ${time}\r\ncontent-length: 400000`
  socket.write(
    `${head}\r\nauthorization: AWS4-HMAC-SHA256 ${signature}\r\n\r\n${'x'.repeat(300_000)}`,
  )
  const isHeld = async () => (await scene.metric('memory_bytes', gateway)) > 900_000 || undefined
  await eventually(isHeld, { what: 'the upload' })
  const [client, QueueUrl] = [scene.client(ROOT_USER, gateway), await scene.queue('uploads')]
  await client.sendMessage({ QueueUrl, MessageBody: 'x'.repeat(100_000) })
  assert.match(String(await once(socket, 'data')), /RequestThrottled/)
})

test('a receive whose client has left takes nothing', async () => {
  const QueueUrl = await scene.queue('left')
  const leaving = new AbortController()
  const receive = sqs.receiveMessage(
    { QueueUrl, WaitTimeSeconds: 20 },
    { abortSignal: leaving.signal },
  )
  await waitingBecome(1)
  leaving.abort()
  await assert.rejects(receive)
  await waitingBecome(0)
  await sqs.sendMessage({ QueueUrl, MessageBody: 'x' })
  assert.equal((await scene.receive(QueueUrl, 1))[0].Attributes.ApproximateReceiveCount, '1')
})

test('repeating CreateQueue completes a partial queue with its attributes', async () => {
  const QueueUrl = await scene.queue('partial', { VisibilityTimeout: '99' })
  const brokerAddr = scene.brokers.get('a').address
  await scene.mqadmin('deleteSubGroup', {
    clusterName: undefined,
    brokerAddr,
    groupName: 'partial',
  })
  await scene.queue('partial')
  const ext = { group: 'partial' }
  assert.match(
    String(
      (
        await scene.admin.invokeBroker(brokerAddr, {
          code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
          ext,
        })
      ).body,
    ),
    /"sqs.visibility.seconds":"99"/,
  )
  assert.deepEqual(await scene.counts(QueueUrl), [0, 0, 0])
})

test('CreateQueue does not spread an existing queue, whose keys would move', async () => {
  const only = { clusterName: undefined, brokerAddr: scene.brokers.get('b').address }
  await scene.mqadmin('updateTopic', { ...only, topic: 'old', readQueueNums: 1, writeQueueNums: 1 })
  const attributes = { '+sqs.topic': 'old' }
  await scene.mqadmin('updateSubGroup', { ...only, groupName: 'old', attributes })
  await scene.queue('old')
  const request = { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic: 'old' } }
  await assert.rejects(
    scene.admin.invokeBroker(scene.brokers.get('a').address, request),
    /No topic/,
  )
})

test('a queue works while one broker group is down, and a change says what is missing', async () => {
  const QueueUrl = await scene.queue('half', { VisibilityTimeout: '3600' })
  await scene.brokers.get('a').close()
  for (const MessageBody of ['1', '2', '3', '4'])
    await sqs.sendMessage({ QueueUrl, MessageBody, MessageGroupId: `tenant${MessageBody}` })
  assert.deepEqual((await scene.receive(QueueUrl, 4)).map(brokerOf), ['b', 'b', 'b', 'b'])
  const isDown = async () => (await scene.metric('broker_group_up{broker_name="a"}')) === 0
  await eventually(async () => (await isDown()) || undefined, { what: 'the outage' })
  assert.equal(await scene.queue('half'), QueueUrl)
  assert.equal((await fetch(`${scene.gateway.url}/-/ready`)).status, 200)
  await fails(scene.queue('during'), 'ServiceUnavailable', /broker group a is/)
  assert.deepEqual(await eventually(() => scene.counts(QueueUrl), { what: 'counts' }), [0, 4, 0])
  await scene.startGroup('a')
  await eventually(() => scene.queue('during'), { what: 'the return of the broker group' })
})
