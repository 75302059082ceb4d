/** How ordered gRPC consumers get their resent dead letters. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { App, bodiesOf, messagesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

function setUp(t, type, config) {
  const cluster = new GrpcCluster(t)
  const { a } = cluster
  a.createTopic('T', type)
  a.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, { groupName: 'G', ...config })
  const resend = (more) => {
    const ext = { group: 'G', queueId: '0', ...more }
    a.admin(RequestCode.RESEND_DEAD_LETTERS, ext, { ranges: [[0, 9]] })
  }
  return { cluster, resend, app: new App(cluster, a) }
}

for (const level of ['queue', 'key']) {
  test(`in ${level} order, resent dead letters follow later messages, in their own order`, async (t) => {
    const config = { consumeMessageOrderly: true, attributes: { '+order.level': level } }
    const { cluster, app, resend } = setUp(t, 'FIFO', config)
    const next = () => app.receive({ batchSize: 1 })
    for (const body of ['m0', 'm1', 'm2']) await app.send(body, { messageGroup: 'a' })
    for (const settle of ['giveUp', 'giveUp', 'ack']) await app[settle](...(await next()))
    app.channel.close()
    resend()
    app.channel = cluster.a.connect()
    const [first] = await next()
    const { deliveryAttempt, messageGroup } = first.systemProperties
    assert.deepEqual(
      [`${first.body}`, first.topic.name, deliveryAttempt, messageGroup],
      ['m0', 'T', 1, 'a'],
    )
    assert.deepEqual(await next(), [])
    await app.ack(first)
    await app.giveUp(...(await next()))
    const poll = await app.poll({ autoRenew: true, queueId: 1, longPollingTimeout: 5_000 })
    resend()
    await cluster.settle()
    assert.deepEqual(bodiesOf(messagesOf(poll)), ['m1'])
  })
}

test('the dead letters of lite topics stay, whatever consume mode is named', async (t) => {
  const { app, resend } = setUp(t, 'LITE', { attributes: { '+lite.bind.topic': 'T' } })
  await app.subscribeLite('one')
  await app.send('m', { liteTopic: 'one' })
  await app.giveUp(...(await app.receive()))
  for (const more of [{}, { consumeMode: 'PULL' }, { consumeMode: 'POP' }]) {
    assert.throws(() => resend(more), /consumes lite topics/)
  }
})
