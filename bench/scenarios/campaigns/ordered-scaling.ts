/**
 * A long run with real clients and their default settings: ordered topics go from one broker group
 * to three and back, and a static topic spans all three. No key is lost or reordered.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Program } from '../../../test/harness/client-driver.ts'
import { newDriver } from '../../../test/harness/client-test.ts'
import { BROKER_NAME, CLUSTER_NAME, useCluster } from '../../../test/harness/cluster.ts'
import { eventually } from '../../../test/harness/eventually.ts'
import { OwnProcess } from '../../../test/harness/line-process.ts'
import { type Load, loadEventOf } from '../../../test/harness/load.ts'
import { addBrokerGroup } from '../../../test/harness/more-groups.ts'
import { mqadminAt } from '../../../test/harness/mqadmin.ts'
import { grpcLoad } from '../../../test/harness/proxy.ts'
import { goClient, javaAdmin, javaLoad } from '../../../test/harness/tools.ts'

const KEYS = 12
/** One sorts before the first broker group, and one after it. */
const ADDED = ['Added', 'Third']
const cluster = useCluster({ nodes: 1, nameServerSettings: { orderMessageEnable: 'true' } })
const mqadmin = (...words: string[]): Promise<string> => mqadminAt(cluster(), words)

/** Message n has the key n % KEYS, and is sent until it is acknowledged. */
function ordered(topic: string): Load {
  return {
    consumers: [{ group: topic, topic, mode: 'orderly' }],
    senders: [{ kind: 'ordered', topic, mode: 'ordered', pauseMs: 100 }],
    keys: KEYS,
  }
}

function startLoad(context: TestContext, topic: string, program: Program) {
  const got = new Set<number>()
  const overtakers: number[] = []
  let acknowledged = 0
  let failures = 0
  const logPath = join(cluster().directory, 'logs', `${topic}.log`)
  const load = new OwnProcess({ ...program, logPath }, (line) => {
    const { event, number = 0 } = loadEventOf(line) ?? {}
    if (event === 'ack') acknowledged = number + 1
    if (event === 'fail') failures++
    if (event !== 'got') return
    if (number >= KEYS && !got.has(number - KEYS)) overtakers.push(number)
    got.add(number)
  })
  context.after(() => load.end('SIGKILL'))
  /** Resolves when two more messages of each key, and all before them, have been consumed. */
  return async (): Promise<void> => {
    const wanted = [...Array(acknowledged + 2 * KEYS).keys()]
    await eventually(async () => wanted.every((number) => got.has(number)) || undefined, {
      what: `the messages of ${topic}`,
    })
    assert.deepEqual(overtakers, [], `these overtook their predecessors in ${topic}`)
    console.log(`${topic}: ${got.size} in order, ${failures} failed sends`)
  }
}

test('ordered topics go from one broker group to three and back', async (context) => {
  const { directory, nameServer } = cluster()
  const home = join(directory, 'clients')
  const where = ['-c', CLUSTER_NAME, '-r', '2', '-w', '2']
  // The first has an orderTopicConf; the next two are recognized only by their queue locks.
  await mqadmin('updateTopic', ...where, '-t', 'Java4', '-o', 'true')
  for (const topic of ['Java5', 'GoKeyed']) await mqadmin('updateTopic', ...where, '-t', topic)
  await mqadmin('updateTopic', ...where, '-t', 'Grpc', '-a', '+message.type=FIFO')
  await mqadmin('updateSubGroup', '-c', CLUSTER_NAME, '-g', 'Grpc', '-o', 'true')
  const loads = [
    startLoad(context, 'Java4', javaLoad('4.9.4', home, nameServer, ordered('Java4'))),
    startLoad(context, 'Java5', javaLoad('5.5.1', home, nameServer, ordered('Java5'))),
    startLoad(context, 'GoKeyed', { ...goClient(), args: [nameServer, 'keyed', 'GoKeyed', '100'] }),
    startLoad(context, 'Grpc', grpcLoad(home, cluster().addressOf('n0'), ordered('Grpc'))),
  ]
  const check = (): Promise<unknown> => Promise.all(loads.map((load) => load()))
  await Promise.all([check(), ...ADDED.map((name) => addBrokerGroup(cluster(), name))])
  for (const name of ADDED) {
    assert.match(await mqadmin('spread', '-b', name, '--ordered'), /now serves 4 topics/)
    await check()
  }
  for (const name of ADDED) {
    assert.match(await mqadmin('drain', '-b', name, '--ordered'), /is empty/)
    await check()
  }
  const order = await mqadmin('updateOrderConf', '-t', 'Java4', '-m', 'get')
  assert.match(order, new RegExp(`Java4: ${BROKER_NAME}:2\\s*$`))
})

test('a static topic spans three broker groups, grows, and is not remapped', async (context) => {
  const { directory, nameServer } = cluster()
  await Promise.all(ADDED.map((name) => addBrokerGroup(cluster(), name)))
  const admin = newDriver(context, cluster(), (home) => javaAdmin(home, '5.5.0'))
  const apache = async (...words: string[]): Promise<string> => {
    return JSON.stringify(await admin.say('admin', [...words, '-t', 'Static', '-n', nameServer]))
  }
  for (const queues of ['2', '7']) {
    assert.match(
      await apache('updateStaticTopic', '-c', CLUSTER_NAME, '-qn', queues),
      /new mapping/,
    )
  }
  const route = await mqadmin('topicRoute', '-t', 'Static', '--json')
  assert.match(await apache('remappingStaticTopic', '-b', BROKER_NAME), /cannot move/)
  assert.equal(await mqadmin('topicRoute', '-t', 'Static', '--json'), route)
  const program = javaLoad('5.5.1', join(directory, 'clients'), nameServer, ordered('Static'))
  await startLoad(context, 'Static', program)()
  await assert.rejects(mqadmin('drain', '-b', BROKER_NAME), /static topic \(Static\)/)
})
