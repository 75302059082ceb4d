/** A receive takes messages only if the replica with its connection has the memory for them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Share } from '@ringledger/network'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App, bodiesOf, messagesOf } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

const LARGE = 'x'.repeat(300_000)
const POLL = { broker: 'group-b', longPollingTimeout: 5_000, autoRenew: true }
const OTHER_CONNECTION = 999

function setUp(t, endpoint) {
  const cluster = new GrpcCluster(t)
  for (const group of cluster.groups) group.createTopic('T')
  const { budget } = cluster[endpoint].limits.memory
  const occupy = (sign) =>
    budget.add(Share.RESPONSES, OTHER_CONNECTION, sign * budget.capacityBytes(Share.RESPONSES))
  const usedBytes = () => Object.values(Share).reduce((sum, one) => sum + budget.usedBytes(one), 0)
  const app = new App(cluster, cluster[endpoint])
  const other = new App(cluster, cluster.b, { 'x-mq-client-id': 'other' })
  return { cluster, budget, occupy, usedBytes, app, other }
}

for (const [endpoint, kind] of [
  ['b', 'local'],
  ['a', 'forwarded'],
]) {
  test(`a ${kind} receive gets small messages at once, and a large one when memory is free`, async (t) => {
    const { cluster, occupy, usedBytes, app, other } = setUp(t, endpoint)
    occupy(1)
    await other.send('small')
    assert.deepEqual(bodiesOf(await app.receive(POLL)), ['small'])
    await other.send(LARGE)
    const call = await app.poll(POLL)
    assert.equal(call.code, undefined)
    occupy(-1)
    await cluster.pass(1_000)
    assert.deepEqual(bodiesOf(messagesOf(call)), [LARGE])
    assert.equal(usedBytes(), 0)
  })

  test(`the ${kind} receive of a stalled client leaves its message to another consumer`, async (t) => {
    const { cluster, budget, usedBytes, app, other } = setUp(t, endpoint)
    budget.setUnreadSeconds(app.channel.client.id, 10)
    const calls = [await app.poll(POLL), await other.poll(POLL)]
    await other.send(LARGE)
    await cluster.pass(1_000)
    const [message] = messagesOf(calls[1])
    assert.equal(message.systemProperties.deliveryAttempt, 1)
    await cluster.pass(2_000)
    assert.deepEqual([calls[0].isOver, messagesOf(calls[0]), usedBytes()], [true, [], 0])
  })

  test(`a ${kind} receive that is held back takes nothing when it expires or is cancelled`, async (t) => {
    const { cluster, occupy, usedBytes, app, other } = setUp(t, endpoint)
    await other.send(LARGE)
    occupy(1)
    const expired = await app.poll(POLL)
    await cluster.pass(3_000)
    assert.equal(expired.code, GrpcCode.TOO_MANY_REQUESTS)
    app.channel.cancel(await app.poll(POLL))
    await cluster.settle()
    occupy(-1)
    await cluster.pass(1_000)
    const [message] = await app.receive(POLL)
    assert.deepEqual([message.systemProperties.deliveryAttempt, usedBytes()], [1, 0])
  })
}

test('a forwarded receive gives its reservation up if the message has gone meanwhile', async (t) => {
  const { cluster, occupy, usedBytes, app, other } = setUp(t, 'a')
  await other.send(LARGE)
  occupy(1)
  const call = await app.poll(POLL)
  assert.equal((await other.receive()).length, 1)
  occupy(-1)
  await cluster.pass(1_000)
  assert.deepEqual([call.code, usedBytes()], [undefined, 0])
  await other.send('next')
  assert.deepEqual(bodiesOf(messagesOf(call)), ['next'])
})
