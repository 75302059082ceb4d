/** How well a quota on a heavy tenant protects a quiet one. */
import { NEIGHBOUR_QUOTA, NEIGHBOURS, prepareNeighbours } from '../../load/flow/neighbours.ts'
import { withBrokers } from '../../load/resilience/group.ts'
import { median, medians } from '../../reports/median.ts'
import { type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'
import { QUEUES } from './measure-send.ts'

export const scenario: Scenario = {
  title:
    'a quiet tenant at 2,000 msg/s beside heavy senders or a backlog reader, with and without a quota',
  plots: [],
  parameters: { quota: `${NEIGHBOUR_QUOTA}` },
  run: (context) =>
    withBrokers({ nodes: 3, settings: context.settings, queues: QUEUES }, async (cluster) => {
      const quota = numberParameter(context, 'quota')
      const measure = await prepareNeighbours(cluster, quota, context.quick)
      const rounds = new Map(NEIGHBOURS.map((name): [string, MetricsSnapshot[]] => [name, []]))
      await measure('nothing', context.seconds)
      for (let round = 1; round <= context.rounds; round++) {
        for (const name of round % 2 === 1 ? NEIGHBOURS : NEIGHBOURS.toReversed()) {
          context.show(`round ${round}: beside ${name}`)
          rounds.get(name)?.push(await measure(name, context.seconds))
        }
      }
      const alone = rounds.get('nothing') ?? []
      for (const [at, [label, all]] of [...rounds].entries()) {
        context.point({ group: 'the quiet tenant beside', at, label, figures: medians(all) })
        const ratios = all.map(({ p99Ms = 0 }, round) => (alone[round]?.p99Ms ?? 0) / p99Ms)
        if (all !== alone) context.ratio(`p99, alone / beside ${label}`, median(ratios))
      }
    }),
}
