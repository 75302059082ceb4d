import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { encodeCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { RawClient } from '../raw-client-fake.ts'
import { runNameServer } from '../server.ts'
import type { Timers } from '../timers.ts'

const QUEUES = { perm: 6, readQueueNums: 4, writeQueueNums: 4, topicSysFlag: 0 }
const TOPICS = { orders: QUEUES, '%RETRY%readers': QUEUES }
const ROUTE = RequestCode.GET_ROUTEINFO_BY_TOPIC
const RETRY = { code: ROUTE, language: 'JAVA', ext: { topic: '%RETRY%readers' } } as const

/** Calls what waits when the test says so. */
class ManualTimers extends EventEmitter implements Timers {
  readonly callbacks = new Set<() => void>()
  after(_delayMs: number, callback: () => void): () => void {
    this.callbacks.add(callback)
    this.emit('after')
    return () => this.callbacks.delete(callback)
  }
}

async function register(broker: RawClient, brokerId: number): Promise<void> {
  const ext = {
    brokerName: 'b',
    clusterName: 'c',
    brokerAddr: `127.0.0.1:3091${brokerId}`,
    haServerAddr: '',
    brokerId: String(brokerId),
    followersTakeSends: 'true',
  }
  const dataVersion = { stateVersion: 1, timestamp: 1, counter: 1 }
  const wrapper = { topicConfigSerializeWrapper: { dataVersion, topicConfigTable: TOPICS } }
  const body = Buffer.from(JSON.stringify(wrapper))
  assert.equal((await broker.request({ code: 103, ext, body })).code, 0)
}

async function start(t: TestContext, settings: object = { standInEnable: true }) {
  const timers = new ManualTimers()
  const server = await runNameServer({
    listenPort: 0,
    host: '127.0.0.1',
    settings,
    timers,
  })
  t.after(() => server.close())
  const dial = async () => {
    const client = await RawClient.connect(server.port)
    t.after(() => client.close())
    return client
  }
  await register(await dial(), 0)
  await register(await dial(), 2)
  return { timers, dial }
}

function brokersIn({ body }: { body: Buffer }): string[] {
  const { brokerDatas } = JSON.parse(body.toString()) as { brokerDatas: { brokerName: string }[] }
  return brokerDatas.map(({ brokerName }) => brokerName)
}

/** Asks for the route, responds to the name server's query with `code`, and returns the route. */
async function asks(client: RawClient, code: number) {
  const question = await client.request(RETRY)
  assert.equal(question.code, RequestCode.GET_CONSUMER_RUNNING_INFO)
  assert.equal(question.ext.consumerGroup, 'readers')
  client.send(encodeCommand({ code, opaque: question.opaque, flag: 1 }))
  return client.receive()
}

test('only a consumer of the group is helped to find the next leader', async (t) => {
  const { dial } = await start(t)
  const consumer = await dial()
  assert.deepEqual(brokersIn(await asks(consumer, ResponseCode.SUCCESS)), ['b', 'b~none'])
  assert.deepEqual(brokersIn(await consumer.request(RETRY)), ['b', 'b~none'], 'not asked again')
  assert.deepEqual(brokersIn(await asks(await dial(), ResponseCode.SYSTEM_ERROR)), ['b'])
})

test('a client that does not respond gets the route as it is, and is not asked again', async (t) => {
  const { timers, dial } = await start(t)
  const client = await dial()
  const isAsked = once(timers, 'after')
  const question = client.request(RETRY)
  await isAsked
  for (const callback of [...timers.callbacks]) callback()
  assert.equal((await question).code, RequestCode.GET_CONSUMER_RUNNING_INFO)
  assert.deepEqual(brokersIn(await client.receive()), ['b'])
  assert.deepEqual(brokersIn(await client.request(RETRY)), ['b'])
})

test('a client that asks for more than routes sees the group as it is', async (t) => {
  const { dial } = await start(t)
  const client = await dial()
  const orders = { ...RETRY, ext: { topic: 'orders' } }
  assert.deepEqual(brokersIn(await client.request(orders)), ['b', 'b~follower'])
  await client.request({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
  assert.deepEqual(brokersIn(await client.request(orders)), ['b'])
  assert.deepEqual(brokersIn(await client.request(RETRY)), ['b'])
})

test('by default routes have no alias, and consumers are asked nothing', async (t) => {
  const { dial } = await start(t, {})
  for (const language of ['JAVA', 'GO'] as const) {
    const client = await dial()
    for (const topic of Object.keys(TOPICS)) {
      const { code, body } = await client.request({ code: ROUTE, language, ext: { topic } })
      assert.equal(code, ResponseCode.SUCCESS)
      const { brokerDatas, queueDatas, orderTopicConf } = JSON.parse(body.toString())
      assert.deepEqual(
        brokerDatas.map(({ brokerAddrs }) => brokerAddrs),
        [{ 0: '127.0.0.1:30910', 2: '127.0.0.1:30912' }],
      )
      assert.deepEqual([queueDatas, orderTopicConf], [[{ brokerName: 'b', ...QUEUES }], undefined])
    }
  }
})
