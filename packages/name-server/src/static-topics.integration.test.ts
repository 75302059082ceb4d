import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

test('a route has the mappings of a static topic, unless they would hide queues', async (t) => {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1' })
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  const register = async (brokerName: string, queueNums: number, mapping?: object) => {
    const queues = { perm: 6, readQueueNums: queueNums, writeQueueNums: queueNums }
    const topicConfigSerializeWrapper = {
      dataVersion: { counter: 1 },
      topicConfigTable: { T: queues, TBW102: queues, [brokerName]: queues },
      topicQueueMappingInfoMap: { T: mapping },
    }
    const addresses = { brokerAddr: `${brokerName}:1`, haServerAddr: `${brokerName}:2` }
    const ext = { ...addresses, brokerName, clusterName: 'C', brokerId: 0 }
    const body = Buffer.from(JSON.stringify({ topicConfigSerializeWrapper }))
    assert.equal((await client.request({ code: 103, ext, body })).code, 0)
  }
  const route = async () => {
    return JSON.parse(String((await client.request({ code: 105, ext: { topic: 'T' } })).body))
  }
  const common = { dirty: false, epoch: 7, scope: '__global__', topic: 'T', totalQueues: 2 }
  const a = { ...common, bname: 'a', currIdMap: { 1: 0 } }
  const b = { ...common, bname: 'b', currIdMap: { 0: 0 } }
  await register('b', 1, b)
  await register('a', 1, a)
  await register('empty', 0)
  await register('invalid', 1, { ...common, currIdMap: { 2: 0 } })
  assert.deepEqual((await route()).topicQueueMappingByBroker, { a, b })
  assert.equal((await route()).queueDatas.length, 3)
  await register('ordinary', 2)
  assert.equal((await route()).topicQueueMappingByBroker, undefined)
})
