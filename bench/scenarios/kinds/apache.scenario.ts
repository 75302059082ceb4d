/**
 * Compares the throughput of one replica with that of one Apache broker, both with `SYNC_FLUSH`.
 * Both keep running, so that the JVM stays warm, and are measured in turn.
 *
 * Apache is warmed up for half of `--warm` with each kind. `visible %` is below 100 if a broker
 * drops one-way commits. `--with kinds=backlog` compares the first read of a dense backlog, beside
 * a live topic. Each round writes `--log-mib` to each broker, and reads for at most `--seconds`.
 * A read of a second or two mostly measures compilation.
 */

import { someOf } from '../../arguments.ts'
import { catchUpLoad, measureCatchUp } from '../../load/flow/catch-up.ts'
import { type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { COMPARED_KINDS, measureCell } from '../../load/kinds/cells.ts'
import { median, medians } from '../../reports/median.ts'
import { startSingleApache } from '../peers/apache.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'

/** The parts of `--warm` for each kind. */
const WARM_SHARES = { ours: 0.1, theirs: 0.5 }
/** The times of single threads say nothing about a JVM. */
const METRICS = ['messagesPerSecond', 'allUs', 'visibleShare', 'failed']
const KINDS = [...COMPARED_KINDS, 'backlog'] as const
const BACKLOG_METRICS = ['backlogPerSecond', 'backlogSeconds', 'aloneP99Ms', 'besideP99Ms']

type Kind = (typeof KINDS)[number]
type Rounds = Record<'ours' | 'theirs', MetricsSnapshot[]>

export const scenario: Scenario = {
  title: 'one replica against one Apache RocketMQ 5.5.0 broker: messages until they are visible',
  plots: [],
  parameters: { kinds: COMPARED_KINDS.join() },
  run: async (context) => {
    const kinds = someOf('with kinds', context.parameters.kinds, KINDS)
    const ours = await startBroker({ settings: context.settings })
    let theirs: KindBroker | undefined
    try {
      context.show('starting Apache RocketMQ')
      theirs = await startSingleApache()
      for (const kind of kinds) await compare({ ours, theirs }, kind, context)
    } finally {
      await Promise.all([ours.stop(), theirs?.stop()])
    }
  },
}

async function compare(
  brokers: Readonly<Record<'ours' | 'theirs', KindBroker>>,
  kind: Kind,
  context: Context,
): Promise<void> {
  const sides = ['theirs', 'ours'] as const
  const rounds: Rounds = { ours: [], theirs: [] }
  context.show(`${kind}: warming up`)
  for (const side of context.warmSeconds > 0 ? sides : []) {
    const cell = { kind: kind === 'backlog' ? 'pull' : kind, protocol: 'remoting' } as const
    await measureCell(brokers[side], cell, context.warmSeconds * WARM_SHARES[side])
  }
  for (let round = 1; round <= context.rounds; round++) {
    context.show(`${kind}: round ${round}`)
    for (const side of round % 2 === 1 ? sides : sides.toReversed()) {
      rounds[side].push(await measure(brokers[side], kind, context))
    }
  }
  const { ours, theirs } = rounds
  context.point({ group: kind, at: 0, label: 'RingLedger', figures: medians(ours) })
  context.point({ group: kind, at: 1, label: 'Apache RocketMQ', figures: medians(theirs) })
  const metric = kind === 'backlog' ? 'backlogPerSecond' : 'messagesPerSecond'
  const ratios = ours.map((own, at) => Number(own[metric]) / Number(theirs[at]?.[metric]))
  context.ratio(`${kind}: throughput, RingLedger / Apache`, median(ratios))
  if (ours.some(({ visibleShare = 1 }) => visibleShare !== 1)) {
    context.missed([`${kind}: visible and acknowledged messages differ`])
  }
}

async function measure(broker: KindBroker, kind: Kind, context: Context): Promise<MetricsSnapshot> {
  if (kind === 'backlog') {
    const load = { ...catchUpLoad('dense', context), skipsSolo: true }
    const all = await measureCatchUp(broker, broker.pid, load)
    return Object.fromEntries(BACKLOG_METRICS.map((name) => [name, all[name] ?? Number.NaN]))
  }
  const all = await measureCell(broker, { kind, protocol: 'remoting' }, context.seconds)
  return Object.fromEntries(METRICS.map((name) => [name, all[name] ?? Number.NaN]))
}
