/**
 * What `standInEnable` costs while nothing happens: the throughput of a saturated Java producer of
 * three replicas with and without it, in pairs, one right after the other. Exits with 1 when the
 * median of the ratios is below 0.97.
 *
 * `node bench/stand-in-cost.ts [--pairs 10] [--seconds 5] [--client 5.5.0]`
 */
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RequestCode } from '@ringledger/protocol'
import { newDriver, type Owner } from '../test/harness/client-test.ts'
import { Cluster } from '../test/harness/cluster.ts'
import { ask } from '../test/harness/name-server.ts'
import { defaultJavaClient, type JavaVersion } from '../test/harness/tools.ts'

const LEAST_RATIO = 0.97
const TOPIC = 'Saturated'
/** The producer asks for its route every second. */
const ROUTE_MS = 1_500

const { values } = parseArgs({
  options: {
    pairs: { type: 'string', default: '10' },
    seconds: { type: 'string', default: '5' },
    client: { type: 'string', default: '5.5.0' },
  },
})
const seconds = Number(values.seconds)
const cluster = await Cluster.start({ nodes: 3 })
await cluster.createTopic(TOPIC)
const ends: (() => Promise<void>)[] = []
const owner: Owner = { after: (end) => ends.push(end) }
const driver = newDriver(owner, cluster, (home) =>
  defaultJavaClient(values.client as JavaVersion, home),
)

async function rate(standInEnable: boolean): Promise<number> {
  const body = Buffer.from(`standInEnable=${standInEnable}`)
  await ask(cluster.nameServer, { code: RequestCode.UPDATE_NAMESRV_CONFIG, body })
  await setTimeout(ROUTE_MS)
  const load = { topic: TOPIC, mode: 'saturated', prefix: 'm', size: 1_024, count: 32, seconds }
  return Number((await driver.call('produce', load)).sent) / seconds
}

const ratios: number[] = []
try {
  await rate(true)
  await rate(false)
  for (let pair = 0; pair < Number(values.pairs); pair++) {
    const isFirst = pair % 2 === 0
    const first = await rate(isFirst)
    const second = await rate(!isFirst)
    const [on, off] = isFirst ? [first, second] : [second, first]
    ratios.push(on / off)
    process.stdout.write(`with ${on} msg/s, without ${off}: ${(on / off).toFixed(3)}\n`)
  }
} finally {
  await Promise.all(ends.map((end) => end()))
  await cluster.stop()
}
const median = ratios.toSorted((left, right) => left - right)[Math.floor(ratios.length / 2)] ?? 0
process.stdout.write(`median of the ratios: ${median.toFixed(3)}\n`)
process.exitCode = median >= LEAST_RATIO ? 0 : 1
