import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { patient, useDriver } from '../harness/client-test.ts'
import { BROKER_NAME, STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { GrpcScene } from '../harness/grpc-scene.ts'
import { ask } from '../harness/name-server.ts'
import { useProxy } from '../harness/proxy.ts'
import { javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const skip = missingTools('java', 'mvn')
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })
const proxy = useProxy(cluster)
const remoting = useDriver(
  cluster,
  patient((home) => javaClient('5.5.1', home)),
)
const scene = new GrpcScene(cluster, async () => (await proxy()).endpoint)

test('a push consumer of the remoting protocol pops if an administrator wants it', {
  skip,
}, async () => {
  const from = await scene.newGroupWith('', {})
  const address = cluster().addressOf(await cluster().leader())
  const { topic, group } = from
  const mode = { topic, consumerGroup: group, mode: 'POP', popShareQueueNum: 0 }
  const body = Buffer.from(JSON.stringify(mode))
  await ask(address, { code: RequestCode.SET_MESSAGE_REQUEST_MODE, body })
  await remoting().call('join', { ...from, member: 'popping', assigned: true, failures: 1 })
  await remoting().call('produce', {
    topic,
    count: 4,
    prefix: 'r',
    queues: 2,
    broker: BROKER_NAME,
  })
  const got = () => remoting().deliveries.filter(({ member }) => member === 'popping')
  await remoting().until('all messages twice', () => got().length >= 8)
  const times = got().map((delivery) => `${delivery.key} ${delivery.times}`)
  const wanted = ['r-0', 'r-1', 'r-2', 'r-3'].flatMap((key) => [`${key} 0`, `${key} 1`])
  assert.deepEqual(times.sort(), wanted)
})

test(
  'gRPC clients send, receive and acknowledge, and get unacknowledged messages again, though the leader is killed',
  {
    skip,
  },
  () => scene.outlivesLeader(),
)
