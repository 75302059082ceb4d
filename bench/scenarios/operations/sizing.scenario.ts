/** Measures the costs from which the sizing guide is calculated, and can rewrite that page. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../test/support/run-command.ts'
import { startBroker } from '../../load/kinds/broker.ts'
import {
  SIZING_FILE,
  SIZING_LOADS,
  SIZING_PAGE,
  sizingPage,
} from '../../reports/publish/sizing-page.ts'
import { busyShare, MAX_BUSY_SHARE, machine } from '../../reports/report.ts'
import { LOAD_SETTINGS, measureLoad } from '../peers/checkout-loads.ts'
import type { MetricsSnapshot, Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: "the costs of the sizing guide: sends, batches and single messages of Java's gRPC client",
  plots: [],
  parameters: { publish: 'false', warmSeconds: '6' },
  run: async (context) => {
    const publishes = context.parameters.publish === 'true'
    if (publishes && context.quick) throw new Error('the results of --quick cannot be published')
    const [host, wasIdle] = [machine(), (await busyShare(3)) <= MAX_BUSY_SHARE]
    if (!wasIdle) process.stdout.write('  WARNING: other programs are busy\n')
    const costs: Record<string, MetricsSnapshot> = {}
    const broker = await startBroker({ mode: 'users', nodes: 3, settings: LOAD_SETTINGS })
    try {
      for (const [at, label] of Object.keys(SIZING_LOADS).entries()) {
        context.show(label)
        const [figures = {}] = await measureLoad(label, [broker], context)
        context.point({ group: 'three replicas with users', at, label, figures })
        costs[label] = figures
      }
    } finally {
      await broker.stop()
    }
    if (!publishes) return
    const sizing = { host, wasIdle, seconds: context.seconds, costs }
    const rounded = (_: string, value: unknown): unknown =>
      typeof value === 'number' ? Number(value.toFixed(2)) : value
    writeFileSync(SIZING_FILE, `${JSON.stringify(sizing, rounded, 2)}\n`)
    writeFileSync(join(ROOT, SIZING_PAGE), sizingPage())
  },
}
