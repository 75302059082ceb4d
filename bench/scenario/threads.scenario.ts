/**
 * Compares both layouts of threads, each with the WebAssembly module and with the broker thread for
 * every send: so a regression of one of the four send paths is seen.
 */
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Context, Scenario } from '../suite/scenario.ts'
import { closedResults, measurePeak, QUEUES, target } from './measure-send.ts'

const LAYOUTS = ['folded', 'separate'] as const

export const scenario: Scenario = {
  title: 'peak with both layouts of threads, each with and without WebAssembly',
  plots: [{ title: 'Peak by layout', x: 'WebAssembly', figures: ['acknowledgedPerSecond'] }],
  run: async (context) => {
    for (const layout of LAYOUTS) {
      const plain = await peak(layout, false, context)
      const module = await peak(layout, true, context)
      context.ratio(`WebAssembly / JavaScript, threads=${layout}`, module / plain)
    }
  },
}

function peak(threads: string, withModule: boolean, context: Context): Promise<number> {
  const label = `threads=${threads}, ${withModule ? 'WebAssembly' : 'JavaScript'}`
  context.show(label)
  const environment = withModule ? {} : { RINGLEDGER_WASM: 'off' }
  const options = { nodes: 3, settings: { threads }, environment, queues: QUEUES } as const
  return withBrokers(options, async (cluster) => {
    const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
    const result = await measurePeak(to, context)
    const at = withModule ? 1 : 0
    context.point({ group: `threads=${threads}`, at, label, figures: closedResults(result) })
    return result.acknowledgedPerSecond
  })
}
