import { test } from 'node:test'
import type { ClientDriver } from '../harness/client-driver.ts'
import {
  consumedAcrossChange,
  consumedExactlyOnce,
  newDriver,
  newName,
  patient,
  QUEUES,
  type Scenario,
  useDriver,
} from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { LiveProducer } from '../harness/live-producer.ts'
import { assertNoneLost, byKey } from '../harness/messages.ts'
import { JAVA_VERSIONS, type JavaVersion, javaClient } from '../harness/tools.ts'
import { missingTools } from '../support/external-tools.ts'

const COUNT = 1_000
const skip = missingTools('java', 'mvn')
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })
const drivers: Readonly<Record<(typeof JAVA_VERSIONS)[number], () => ClientDriver>> = {
  '5.5.1': useDriver(
    cluster,
    patient((home) => javaClient('5.5.1', home)),
  ),
  '5.4.0': useDriver(
    cluster,
    patient((home) => javaClient('5.4.0', home)),
  ),
  '4.9.4': useDriver(
    cluster,
    patient((home) => javaClient('4.9.4', home)),
  ),
}

function scenario(version: JavaVersion, orderly: boolean): Scenario {
  return { cluster: cluster(), driver: drivers[version](), count: COUNT, join: { orderly } }
}

for (const version of JAVA_VERSIONS) {
  test(`Java ${version}: sync, async and batch reach three members exactly once`, {
    skip,
  }, async () => {
    await consumedExactlyOnce(scenario(version, false), ['sync', 'async', 'batch'])
  })

  test(`Java ${version}: ordered by queue reaches three members exactly once, in order`, {
    skip,
  }, async () => {
    await consumedExactlyOnce(scenario(version, true), ['ordered'])
  })

  test(`Java ${version}: nothing is lost when members leave and join`, {
    skip,
  }, async () => {
    await consumedAcrossChange(scenario(version, false), 'async')
  })

  test(`Java ${version}: order is kept when members leave and join`, {
    skip,
  }, async () => {
    await consumedAcrossChange(scenario(version, true), 'ordered')
  })
}

test('Java 5.4.0: nothing is lost when the process of a member is killed', {
  skip,
}, async (context) => {
  const driver = drivers['5.4.0']()
  const other = newDriver(
    context,
    cluster(),
    patient((home) => javaClient('5.4.0', home)),
  )
  const topic = newName('Killed')
  await cluster().createTopic(topic, QUEUES)
  const group = newName('killed-group')
  for (const [of, member] of [
    [driver, 'm1'],
    [driver, 'm2'],
    [other, 'm3'],
  ] as const) {
    await of.call('join', { topic, group, member })
  }
  const producer = new LiveProducer({ driver, values: { topic, mode: 'sync' }, round: 100 })
  await other.until('the other process takes part', () => other.deliveries.length > 100)
  await other.kill()
  await producer.more(COUNT)
  const sent = await producer.stop()
  const all = await eventually(
    async () => {
      const deliveries = [driver, other].flatMap((one) => {
        return one.deliveries.filter((delivery) => delivery.topic === topic)
      })
      return byKey(deliveries).size === sent.length ? deliveries : undefined
    },
    { what: 'the delivery of everything' },
  )
  assertNoneLost(all, sent)
})
