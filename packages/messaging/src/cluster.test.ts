import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { Cluster } from './cluster.ts'

async function refreshedWith(recordsCode: number): Promise<Cluster> {
  const table = { brokerAddrTable: { a: { cluster: 'c', brokerAddrs: { 0: 'host:1' } } } }
  const askNameServers = async ({ code }) =>
    code === RequestCode.GET_BROKER_CLUSTER_INFO
      ? { code: 0, body: Buffer.from(JSON.stringify(table)) }
      : { code: recordsCode, remark: 'no broker has verified the signature' }
  const cluster = new Cluster({ options: {}, askNameServers })
  await cluster.refresh()
  return cluster
}

test('withheld records do not make the running broker groups look like all', async () => {
  assert.equal((await refreshedWith(ResponseCode.QUERY_NOT_FOUND)).groups.size, 1)
  const { groups, failure } = await refreshedWith(ResponseCode.SYSTEM_ERROR)
  assert.deepEqual([groups.size, failure?.code], [0, 'UNAVAILABLE'])
})
