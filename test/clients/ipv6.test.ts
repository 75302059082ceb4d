/** A cluster whose servers listen on ::1 and nowhere else. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newDriver, newName, patient, produce, QUEUES } from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { ConsumerGroup } from '../harness/group.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { assertNoneLost } from '../harness/messages.ts'
import { mqadminAt } from '../harness/mqadmin.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const COUNT = 16
const cluster = useCluster({ nodes: 3, ip: '::1', groupAddress: 'shared', settings: STEADY_LEADER })
const grpc = new GrpcScene(cluster, async () => cluster().groupAddress)

test('on IPv6 alone, Java and gRPC clients outlive a failover, and message ids resolve', {
  skip: missingTools('java', 'mvn'),
}, async (context) => {
  const java = newDriver(
    context,
    cluster(),
    patient((home) => javaClient('5.5.1', home)),
  )
  const topic = newName('Six')
  await cluster().createTopic(topic, QUEUES)
  const members = new ConsumerGroup(cluster(), java, { topic, group: 'six', queues: QUEUES })
  await members.join('m1')
  const before = await produce(java, { topic, mode: 'sync', count: COUNT })
  await members.got(before)
  const { key, messageId, offsetMessageId } = before[0]
  const home = cluster().groupAddress
  const port = Number(home.replace('[::1]:', '')).toString(16).padStart(8, '0')
  assert.match(offsetMessageId, new RegExp(`^0{31}1${port}[0-9A-F]{16}$`, 'i'))
  for (const id of [offsetMessageId, messageId]) {
    assert.equal((await java.call('view', { topic, messageId: id })).key, key)
  }

  // docs/design/group-address.md: "With an IPv6 `bindAddress` … connections are refused for some
  // milliseconds."
  await grpc.outlivesLeader({ mayBeRefused: true })

  const after = await produce(java, { topic, mode: 'sync', count: COUNT })
  await members.got(after)
  assertNoneLost(members.deliveries, [...before, ...after])
  const lookUp = async (id) =>
    JSON.parse(await mqadminAt(cluster(), ['queryMsgById', '-t', topic, '-i', id, '--json']))
  const old = await lookUp(offsetMessageId)
  assert.equal(old.storeHost, home)
  assert.match(old.bornHost, /^\[::1\]:\d+$/)
  const viewed = await java.call('view', { topic, messageId: after[0].offsetMessageId })
  assert.equal(viewed.key, after[0].key)
})
