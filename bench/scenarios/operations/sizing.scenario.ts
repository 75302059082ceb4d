/**
 * Measures the costs from which the sizing guide is calculated. `access` is `secured` (users, TLS
 * and peer TLS) or `users`. The generator loads warm replicas as fast as they respond. To show that
 * it may stand for Java's clients, both also take turns at a throughput that both reach.
 */
import { oneOf } from '../../arguments.ts'
import { type Protocol, SHAPES } from '../../load/applications/applications.ts'
import { flowClassPath } from '../../load/applications/java-clients.ts'
import { type KindBroker, startBroker } from '../../load/kinds/broker.ts'
import { PROTOCOLS } from '../../load/kinds/cells.ts'
import { LOAD_SETTINGS, measureLoads } from '../peers/checkout-loads.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'

/** Single messages come last, because their many queues leave background work. */
export const SIZING_LOADS = {
  'generator-remoting-send': 'remoting: send',
  'generator-remoting-full': 'remoting: batches',
  'generator-grpc-send': 'gRPC: send',
  'generator-grpc-full': 'gRPC: batches',
  'generator-remoting-single': 'remoting: single',
  'generator-grpc-single': 'gRPC: single',
} as const
const CHECKED_LOADS: Readonly<Record<Protocol, readonly [java: string, generator: string]>> = {
  remoting: ['java-remoting-slow', 'generator-remoting-slow'],
  grpc: ['java-slow', 'generator-grpc-slow'],
}

/** By the name of the load. */
export type Costs = Readonly<Record<string, MetricsSnapshot>>

/** By this factor the replicas' CPU time may differ between the generator and Java's clients. */
const MAX_DEVIATION = 1.5
const MIN_REACHED_SHARE = 0.9

export const scenario: Scenario = {
  title: "the costs of the sizing guide at full load, checked against Java's clients",
  plots: [],
  parameters: { access: 'secured', warmSeconds: '8' },
  run: async (context) => {
    const access = oneOf('with access', context.parameters.access ?? '', ['users', 'secured'])
    for (const protocol of PROTOCOLS) flowClassPath(protocol)
    const broker = await startBroker({ mode: access, nodes: 3, settings: LOAD_SETTINGS })
    const costs = await measureAll(broker, context).finally(() => broker.stop())
    const deviations = PROTOCOLS.flatMap((protocol) => check(costs, protocol, context))
    if (!context.quick) context.missed(deviations)
  },
}

/** Returns why the generator cannot stand for Java's clients. */
function check(costs: Costs, protocol: Protocol, context: Context): string[] {
  const [javaUs = Number.NaN, generatorUs = Number.NaN] = CHECKED_LOADS[protocol].map(
    (name) => Number(costs[name]?.allUs) + Number(costs[name]?.followersUs),
  )
  const ratio = generatorUs / javaUs
  const figures = { replicasRatio: ratio }
  context.point({ group: 'generator / Java', at: 0, label: protocol, figures })
  const { groups, perSecond = 0 } = SHAPES.slow
  const late = CHECKED_LOADS[protocol].filter(
    (name) => Number(costs[name]?.messagesPerSecond) < MIN_REACHED_SHARE * groups * perSecond,
  )
  if (late.length > 0) return [`${late.join(' and ')} did not reach ${perSecond} msg/s`]
  if (Math.max(ratio, 1 / ratio) <= MAX_DEVIATION) return []
  return [`the ${protocol} generator costs ${ratio.toFixed(2)} of Java's clients`]
}

async function measureAll(broker: KindBroker, context: Context): Promise<Costs> {
  const costs: Record<string, MetricsSnapshot> = {}
  const alone = (shapes: RegExp): string[][] =>
    Object.keys(SIZING_LOADS).flatMap((name) => (shapes.test(name) ? [[name]] : []))
  const checks = Object.values(CHECKED_LOADS)
  for (const names of [...alone(/-(send|full)$/), ...checks, ...alone(/-single$/)]) {
    context.show(names.join(' and '))
    const runs = names.map((name) => [name, broker] as const)
    const results = await measureLoads(runs, context)
    for (const [at, label] of names.entries()) {
      const figures = results[at] ?? {}
      const place = Object.keys(costs).length
      context.point({ group: 'three replicas', at: place, label, figures })
      costs[label] = figures
    }
  }
  return costs
}
