/** A local relay in front of a real broker that has a host name, users, and only TLS. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody, RequestCode, signed } from '@ringledger/protocol'
import { TestCa } from '../../packages/network/src/tls/certificates-fake.ts'
import { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask, runtimeInfo } from '../harness/name-server.ts'
import { startLocalRelay } from '../harness/relay.ts'
import { sendRequest } from '../load/load-message.ts'

const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }

test('a plaintext application sends with its signature, and the port is bound to the group id', async (t) => {
  const { certPath, keyPath } = new TestCa(t).sign('broker')
  const cluster = await Cluster.start({
    nodes: 1,
    later: ['n0'],
    settings: {
      brokerIP1: 'localhost',
      authenticationEnabled: 'true',
      initAuthenticationUser: JSON.stringify({ username: 'admin', password: ADMIN.secretKey }),
      innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
      'tls.server.mode': 'enforcing',
      'tls.test.mode.enable': 'false',
      'tls.server.certPath': certPath,
      'tls.server.keyPath': keyPath,
      // The name server generates its certificate.
      'tls.client.authServer': 'false',
    },
  })
  t.after(() => cluster.stop())
  await cluster.boot('n0')
  const relay = await startLocalRelay(cluster, 'tls.enable=true', 'tls.client.authServer=false')
  const route = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: cluster.name } }
  const { body } = await eventually(() => ask(relay.nameServer, route), { what: 'a route' })
  const { 0: master, ...others } = parseJsonBody(body).brokerDatas[0].brokerAddrs
  assert.deepEqual(others, {})
  const send = sendRequest(cluster.name, 0, Buffer.from('m'))
  await eventually(() => ask(master, signed(send, ADMIN)), { what: 'a signed send' })
  await assert.rejects(ask(master, signed(send, { ...ADMIN, secretKey: 'wrong' })), /signature/)
  await assert.rejects(ask(cluster.addressOf('n0'), signed(send, ADMIN)), { code: 'CLOSED' })

  const { raftGroupId } = await runtimeInfo(master, ADMIN)
  const status = await ask(master, signed({ code: RequestCode.GET_RELAY_STATUS }, ADMIN))
  assert.match(raftGroupId, /\w/)
  assert.equal(parseJsonBody(status.body).groupId, raftGroupId)
})
