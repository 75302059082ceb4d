import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RemotingClient } from '@ringledger/network'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

/** Asks for a change that changes nothing until the follower can forward it. */
async function knowsLeader(follower: RemotingClient): Promise<void> {
  const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'none' } }
  while ((await follower.request(request, REQUEST_TIMEOUT_MS)).code !== ResponseCode.SUCCESS);
}

for (const threads of ['folded', 'separate'] as const) {
  test(`with threads=${threads} a follower forwards send-backs, locks and changes to its leader`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(3, { threads, networkThreads: 1 })
    const leader = await group.leader()
    const atLeader = await group.client(leader)
    await atLeader.store('orders', 0, 'fails')
    const message = await atLeader.message('orders', 0, 0)
    const followers = await Promise.all(
      group.nodes.filter((node) => node !== leader).map((node) => group.client(node)),
    )
    for (const { remoting } of followers) await knowsLeader(remoting)
    const back = { offset: String(message.physicalOffset), group: 'readers', delayLevel: '1' }
    for (const { remoting } of followers) {
      const code = RequestCode.CONSUMER_SEND_MSG_BACK
      const response = await remoting.request(
        { code, ext: back, language: 'GO' },
        REQUEST_TIMEOUT_MS,
      )
      assert.equal(response.code, ResponseCode.SUCCESS, response.remark)
    }
    assert.deepEqual(await atLeader.readQueue('%RETRY%readers', 0, 2), ['fails', 'fails'])

    const mqSet = [{ topic: 'orders', brokerName: 'broker-a', queueId: 0 }]
    const lock = async (remoting: RemotingClient, clientId: string) => {
      const body = JSON.stringify({ consumerGroup: 'readers', clientId, mqSet })
      const request = { code: RequestCode.LOCK_BATCH_MQ, body: Buffer.from(body) }
      const response = await remoting.request(request, REQUEST_TIMEOUT_MS)
      return JSON.parse(response.body.toString()).lockOKMQSet
    }
    for (const { remoting } of [atLeader, ...followers]) {
      assert.deepEqual(await lock(remoting, 'holder'), mqSet)
      assert.deepEqual(await lock(remoting, 'rival'), [])
    }

    // As RocketMQ's tools delete a topic: at every broker of the cluster.
    for (const { remoting } of [...followers, atLeader]) {
      const code = RequestCode.DELETE_TOPIC_IN_BROKER
      const response = await remoting.request(
        { code, ext: { topic: 'orders' } },
        REQUEST_TIMEOUT_MS,
      )
      assert.equal(response.code, ResponseCode.SUCCESS, response.remark)
    }
    const code = RequestCode.GET_TOPIC_CONFIG
    const gone = await atLeader.remoting.request(
      { code, ext: { topic: 'orders' } },
      REQUEST_TIMEOUT_MS,
    )
    assert.equal(gone.code, ResponseCode.TOPIC_NOT_EXIST)
  })
}
