/** The workarounds for the Node.js client, with a copy of its arithmetic. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

function start(t, version, config = {}, language = 'HTTP') {
  const cluster = new GrpcCluster(t)
  cluster.a.createTopic('T')
  cluster.a.admin(
    RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
    {},
    { groupName: 'G', ...config },
  )
  const headers = { 'x-mq-language': language, 'x-mq-client-version': version }
  return { cluster, app: new App(cluster, cluster.a, headers) }
}

const commandsOf = (call) => call.read('TelemetryCommand')
const policyOf = (call) => commandsOf(call)[0].settings.backoffPolicy
const listed = (...next) => ({ type: 'CUSTOMIZED', customizedRetryPolicy: { next } })

function askedMs({ exponentialBackoff: { initial, max, multiplier } }, attempt) {
  return Math.min(
    Math.floor(initial / 1_000) * multiplier ** (attempt - 1),
    Math.floor(max / 1_000),
  )
}

async function grantedMs(app, message, durationMs) {
  const call = await app.changeTime(message, durationMs)
  const [{ status, receiptHandle }] = call.read('ChangeInvisibleDurationResponse')
  assert.equal(status.code, GrpcCode.OK)
  return Number(receiptHandle.split(' ')[2])
}

for (const [language, version, isRepeated] of [
  ['HTTP', '1.0.8', true],
  ['HTTP', '1.0.9', true],
  ['JAVA', '1.0.8', false],
]) {
  test(`${language} ${version} gets its settings ${isRepeated ? 'again' : 'once'}`, async (t) => {
    const { cluster, app } = start(t, version, {}, language)
    const calls = [await app.produce(), await app.subscribe()]
    await cluster.pass(20_000)
    const early = commandsOf(calls[0]).length
    await cluster.pass(60_000)
    assert.equal(commandsOf(calls[0]).length > early, isRepeated, 'routes may take long')
    for (const all of calls.map(commandsOf)) {
      assert.deepEqual(all, Array(isRepeated ? 12 : 1).fill(all[0]))
    }
    assert.equal(policyOf(calls[1]).customizedBackoff === undefined, isRepeated)
  })
}

test('a rejection of the settings is repeated too, until the stream ends', async (t) => {
  const { cluster, app } = start(t, '1.0.8')
  const call = await app.call('Telemetry', 'TelemetryCommand', { settings: { clientType: 1 } })
  await cluster.pass(1_000)
  const codes = commandsOf(call).map(({ status }) => status.code)
  assert.deepEqual([codes.length > 1, ...new Set(codes)], [true, GrpcCode.BAD_REQUEST])
  app.channel.cancel(call)
  await cluster.pass(10_000)
  assert.equal(commandsOf(call).length, codes.length)
})

const MINUTES = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 60, 120, 120, 120]
const exponentialRetryPolicy = { initial: 500, max: 10_000, multiplier: 3 }
for (const [name, groupRetryPolicy, delaysMs] of [
  ['default', undefined, [1, 5, 10, 30, ...MINUTES.map((m) => 60 * m)].map((s) => 1_000 * s)],
  ['constant', listed(1_000), [1_000, 1_000, 1_000]],
  ['unsorted', listed(5_000, 0, 60_000, 200), [5_000, 0, 60_000, 200, 200]],
  ['exponential', { type: 'EXPONENTIAL', exponentialRetryPolicy }, [500, 1_500, 4_500, 10_000]],
]) {
  test(`a push consumer's retries have the delays of the ${name} policy`, async (t) => {
    const { app } = start(t, '1.0.8', { groupRetryPolicy })
    const policy = policyOf(await app.subscribe())
    for (const [at, delayMs] of delaysMs.entries()) {
      await app.send(`m${at}`)
      const message = (await app.receive({ autoRenew: true })).find((m) => `${m.body}` === `m${at}`)
      assert.equal(await grantedMs(app, message, askedMs(policy, at + 1)), delayMs)
    }
  })
}

for (const isFixed of [false, true]) {
  for (const delaysMs of [
    [2_000, 2_000],
    [1_000, 30_000, 600_000, 7_200_000],
  ]) {
    test(`a later release retries after ${delaysMs} ms, fixed: ${isFixed}`, async (t) => {
      const { app } = start(t, '1.1.0', { groupRetryPolicy: listed(...delaysMs) })
      const policy = policyOf(await app.subscribe())
      for (const [at, delayMs] of delaysMs.entries()) {
        await app.send(`m${at}`)
        const [message] = await app.receive({ autoRenew: true })
        const durationMs = Math.round(askedMs(policy, at + 1) * (isFixed ? 1_000 : 1))
        assert.equal(await grantedMs(app, message, durationMs), delayMs)
      }
    })
  }
}

test('a later release gets true times for the retries that it times itself', async (t) => {
  const { app } = start(t, '1.1.0', { consumeMessageOrderly: true })
  const policies = [policyOf(await app.produce()), policyOf(await app.subscribe())]
  assert.deepEqual(
    policies.map((one) => one.exponentialBackoff.initial),
    [10, 1_003],
  )
})

test('the retries in queue order, which the client times, last as long as by default', async (t) => {
  const { app } = start(t, '1.0.8', { consumeMessageOrderly: true })
  const policy = policyOf(await app.subscribe())
  const delaysMs = Array.from({ length: policy.maxAttempts - 1 }, (_, at) =>
    askedMs(policy, at + 1),
  )
  const share = delaysMs.reduce((sum, one) => sum + one) / 6_346_000
  assert.ok(share > 0.9 && share < 1.1, `${share}`)
})

test('a simple consumer gets the time that it asks for, and a producer backs off', async (t) => {
  const { app } = start(t, '1.0.8')
  assert.equal(askedMs(policyOf(await app.produce()), 2), 20)
  const subscription = { group: { name: 'G' }, subscriptions: [{ topic: { name: 'T' } }] }
  const settings = { clientType: 3, subscription }
  const policy = policyOf(await app.call('Telemetry', 'TelemetryCommand', { settings }))
  await app.send('m')
  const durationMs = Math.floor(askedMs(policy, 3))
  assert.equal(await grantedMs(app, (await app.receive())[0], durationMs), durationMs)
})

for (const [maxMessageSize, maxBodySize] of [
  [65_536, 65_536],
  [4_194_304, 4_128_768],
]) {
  test(`with maxMessageSize=${maxMessageSize}, Node.js may send ${maxBodySize} bytes`, async (t) => {
    const cluster = new GrpcCluster(t, { maxMessageSize })
    const app = new App(cluster, cluster.a, { 'x-mq-language': 'HTTP' })
    const settings = { clientType: 1, publishing: { topics: [] } }
    const call = await app.call('Telemetry', 'TelemetryCommand', { settings })
    assert.equal(commandsOf(call)[0].settings.publishing.maxBodySize, maxBodySize)
  })
}
