import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

test('a replica is told while routes do not name its group address', async (t) => {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1' })
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  const isUnused = async (brokerName: string, id: number, groupAddress?: string) => {
    const ext = {
      brokerName,
      clusterName: 'c',
      brokerAddr: `${brokerName}${id}:10911`,
      haServerAddr: '',
      brokerId: String(id),
      followerId: String(id || 1),
      ...(groupAddress && { groupAddress }),
    }
    const dataVersion = { stateVersion: 1, timestamp: 1, counter: 1 }
    const wrapper = { topicConfigSerializeWrapper: { dataVersion, topicConfigTable: {} } }
    const body = Buffer.from(JSON.stringify(wrapper))
    const response = await client.request({ code: 103, ext, body })
    assert.equal(response.code, 0)
    return response.ext.groupAddressUnused === 'true'
  }
  assert.equal(await isUnused('a', 2), false)
  assert.equal(await isUnused('a', 0, 'vip:10901'), true, 'the follower does not have it yet')
  assert.equal(await isUnused('a', 2, 'vip:10901'), false)
  assert.equal(await isUnused('b', 0, 'vip:10901'), true, 'it leads to another broker group')
})
