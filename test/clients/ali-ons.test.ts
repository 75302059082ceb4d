import { test } from 'node:test'
import {
  consumedAcrossChange,
  consumedExactlyOnce,
  newDriver,
  patient,
  type Scenario,
} from '../harness/client-test.ts'
import { STEADY_LEADER, useCluster } from '../harness/cluster.ts'
import { aliOnsClient } from '../harness/tools.ts'

const COUNT = 1_000
const cluster = useCluster({ nodes: 3, settings: STEADY_LEADER })

function scenario(context: Parameters<typeof newDriver>[0]): Scenario {
  const driver = newDriver(context, cluster(), patient(aliOnsClient))
  return { cluster: cluster(), driver, count: COUNT }
}

test('ali-ons: every message reaches three members exactly once', async (context) => {
  await consumedExactlyOnce(scenario(context), ['sync'])
})

test('ali-ons: nothing is lost when members leave and join', async (context) => {
  await consumedAcrossChange(scenario(context), 'sync')
})
