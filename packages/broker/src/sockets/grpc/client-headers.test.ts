import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { App } from './grpc-app-fake.ts'
import { GrpcCluster } from './grpc-cluster-fake.ts'

const { OK, FORBIDDEN } = GrpcCode

test('the headers that a connection keeps serve no other caller, and outlast no revocation', async (t) => {
  const cluster = new GrpcCluster(t)
  cluster.a.createTopic('T')
  const channel = cluster.a.connect()
  const [shop, other, forger] = ['shop', 'other', 'shop:guessed'].map((user) =>
    Object.assign(new App(cluster, cluster.a, { user }), { channel }),
  )
  await shop.send('one')
  const [message] = await shop.receive()
  const ackBy = async (app) => (await app.ack(message)).code
  assert.deepEqual([await ackBy(forger), await ackBy(shop)], [FORBIDDEN, OK])
  cluster.a.admin(RequestCode.AUTH_DELETE_ACL, { subject: 'User:shop' })
  assert.deepEqual([await ackBy(shop), await ackBy(other)], [FORBIDDEN, OK])
  cluster.a.admin(
    RequestCode.AUTH_UPDATE_USER,
    { username: 'other' },
    { password: 'a-new-password' },
  )
  assert.equal(await ackBy(other), FORBIDDEN)
})
