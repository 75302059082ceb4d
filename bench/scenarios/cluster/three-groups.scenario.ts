/** The peak of three broker groups that share three processes, and of one of them alone. */
import { eventually } from '../../../test/harness/eventually.ts'
import { leaderOf } from '../../../test/harness/name-server.ts'
import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import { createTopics } from '../../load/topics.ts'
import type { Scenario } from '../scenario.ts'
import { measurePeak, QUEUES, target } from './measure-send.ts'
import { comparePairs } from './pairs.ts'

/** With the first group's name, each of these prefers another leader. */
const FURTHER: readonly string[] = ['Group2', 'Group0']

export const scenario: Scenario = {
  title:
    'the peak of one broker group, and of three in the same three processes, in pairs (--rounds)',
  plots: [{ title: 'Throughput', x: 'pair', figures: ['acknowledgedPerSecond'] }],
  run: (context) =>
    withBrokers({ nodes: 3, settings: {}, queues: QUEUES, together: FURTHER }, async (cluster) => {
      const leader = (name: string): Promise<string> =>
        eventually(() => leaderOf(cluster.nameServer, name), { what: `a leader of ${name}` })
      for (const name of FURTHER) await createTopics(await leader(name), [TOPIC], QUEUES)
      const measure = async (group: string, names: readonly string[], pair: number) => {
        const peaks = await Promise.all(
          names.map(async (name) => measurePeak(target(await leader(name), TOPIC), context)),
        )
        const acknowledgedPerSecond = peaks.reduce((sum, one) => sum + one.acknowledgedPerSecond, 0)
        const figures = { acknowledgedPerSecond }
        if (pair > 0) context.point({ group, at: pair, label: `${pair}`, figures })
        return acknowledgedPerSecond
      }
      await comparePairs(context, {
        one: (pair) => measure('one', [cluster.name], pair),
        three: (pair) => measure('three', [cluster.name, ...FURTHER], pair),
      })
    }),
}
