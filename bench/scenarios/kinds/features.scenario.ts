/**
 * What a feature costs beside its plain counterpart, in the servers and the client together. The
 * loads of a family run in turn on the same brokers, and round 0 warms them up.
 *
 * `--with families=` takes:
 * - `sends`: `ringledger/messaging` with 256 sends of 1 KiB in flight.
 * - `deliveries`: it acknowledges or fails each message of a backlog.
 * - `sqs-sends`, `sqs-receives`: one client of the SDK, with batches of 10 and a tenth of the
 *   `messages`. A receive includes the deletion.
 * - `searches`: `mqadmin` finds the oldest of the `messages`.
 * - `commands`: the start of `mqadmin`.
 */
import { connect } from '@ringledger/messaging'
import { startGateway } from '../../../test/harness/sqs-gateway.ts'
import { someOf } from '../../arguments.ts'
import { FAMILIES, type Load, type Target, type Work } from '../../load/features/loads.ts'
import { ownProcessorUs, processorUs } from '../../load/processor-time.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { median, medians } from '../../reports/median.ts'
import { type Context, type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'

type Measure = (load: Load) => Promise<MetricsSnapshot>

const FAMILY_NAMES = Object.keys(FAMILIES)
const QUICK_MESSAGES = 200
const RATIOS = { durationUs: 'duration', allUs: 'CPU time' }

export const scenario: Scenario = {
  title: 'duration and CPU time of features, each beside its plain counterpart (--rounds)',
  plots: [],
  parameters: { families: FAMILY_NAMES.join(), messages: '20000', replicas: '1' },
  async run(context) {
    const { parameters, quick, settings } = context
    const families = someOf('with families', parameters.families, FAMILY_NAMES)
    const messages = quick ? QUICK_MESSAGES : Math.ceil(numberParameter(context, 'messages'))
    const nodes = someOf('with replicas', parameters.replicas, ['1', '3'])[0] === '3' ? 3 : 1
    await withBrokers({ nodes, settings, queues: 1 }, async (cluster) => {
      const { nameServer } = cluster
      const gateway = await startGateway(cluster)
      await using client = await connect({ nameServers: nameServer })
      const target: Target = { client, nameServer, sqsEndpoint: gateway.endpoint, messages }
      const pids = [gateway.process.pid ?? 0, ...cluster.ids.map((id) => cluster.pidOf(id))]
      const measure: Measure = async (load) => await costOf(await load.prepare(target), pids)
      const ratios: [string, number][] = []
      for (const family of families) ratios.push(...(await compare(family, measure, context)))
      for (const [name, ratio] of ratios) context.ratio(name, ratio)
    })
  },
}

/** Reports the family's points, and returns its ratios. */
async function compare(
  family: string,
  measure: Measure,
  context: Context,
): Promise<[string, number][]> {
  const variants = Object.entries(FAMILIES[family] ?? {}).map(([label, load]) => {
    return { label, load, rounds: [] as MetricsSnapshot[] }
  })
  for (let round = context.quick ? 1 : 0; round <= context.rounds; round++) {
    for (const { label, load, rounds } of round % 2 === 1 ? variants : variants.toReversed()) {
      context.show(`${family}, ${label}: round ${round} of ${context.rounds}`)
      const figures = await measure(load)
      if (round > 0) rounds.push(figures)
    }
  }
  for (const [at, { label, rounds }] of variants.entries()) {
    context.point({ group: family, at, label, figures: medians(rounds) })
  }
  return variants.flatMap(({ label, load, rounds }) => {
    const plain = variants.find((other) => other.label === load.plain)
    if (plain === undefined) return []
    return Object.entries(RATIOS).map(([metric, name]): [string, number] => {
      const ratios = rounds.map(
        (own, at) => Number(plain.rounds[at]?.[metric]) / Number(own[metric]),
      )
      return [`${family}, ${name}, ${plain.label} / ${label}`, median(ratios)]
    })
  })
}

/** Per message or command. */
async function costOf(work: Work, pids: readonly number[]): Promise<MetricsSnapshot> {
  const allServersUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), 0)
  const before = { serversUs: allServersUs(), clientUs: ownProcessorUs(), ms: performance.now() }
  const count = await work()
  const durationUs = (1_000 * (performance.now() - before.ms)) / count
  const clientUs = (ownProcessorUs() - before.clientUs) / count
  const serversUs = (allServersUs() - before.serversUs) / count
  return { durationUs, serversUs, clientUs, allUs: serversUs + clientUs }
}
