/** Appends with `openLedger` from the same process, without a broker. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { appendLoad, openGroup, readAll } from '../load/append-load.ts'
import {
  type Context,
  type MetricsSnapshot,
  numberParameter,
  type Scenario,
} from '../suite/scenario.ts'

const IN_FLIGHT: readonly number[] = [1, 16, 256, 1024]

export const scenario: Scenario = {
  title:
    'openLedger: appends of 1 KiB from the same process, with one and three replicas (closed loop)',
  plots: [
    {
      title: 'Throughput by appends in flight',
      x: 'appends in flight',
      figures: ['appendedPerSecond'],
      logX: true,
    },
    {
      title: 'Latency by appends in flight',
      x: 'appends in flight',
      figures: ['p50Ms', 'p99Ms'],
      logX: true,
      logY: true,
    },
  ],
  parameters: { body: '1024', durability: 'sync' },
  run: async (context) => {
    const one = await measureGroup(1, context)
    const three = await measureGroup(3, context)
    context.ratio('three members / one', three / one)
  },
}

/** Returns the appends per second with the highest number of appends in flight. */
async function measureGroup(members: number, context: Context): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
  const remove = (): void => rmSync(directory, { recursive: true, force: true })
  process.once('exit', remove)
  const group = members === 1 ? 'one replica' : 'three replicas'
  try {
    const durability = context.parameters.durability === 'memory' ? 'memory' : 'sync'
    const { leader, close } = await openGroup(directory, members, durability)
    const body = Buffer.alloc(numberParameter(context, 'body'), 7)
    let last = Number.NaN
    await appendLoad(leader, body, 256, context.quick ? 0.2 : 1)
    for (const inFlight of context.quick ? [1, 256] : IN_FLIGHT) {
      context.show(`${group}, ${inFlight} unanswered`)
      const result = await appendLoad(leader, body, inFlight, context.seconds)
      const { appendedPerSecond, latency, processorPerAppendUs } = result
      const { p50Ms, p99Ms, p999Ms } = latency
      const figures: MetricsSnapshot = {
        appendedPerSecond,
        p50Ms,
        p99Ms,
        p999Ms,
        processorPerAppendUs,
      }
      context.point({ group, at: inFlight, label: `${inFlight} unanswered`, figures })
      last = appendedPerSecond
    }
    context.show(`${group}: reading it back`)
    const { entries, seconds } = await readAll(leader)
    const figures = { entries, readPerSecond: entries / seconds }
    context.point({ group, at: 0, label: 'read back', figures })
    await close()
    return last
  } finally {
    process.off('exit', remove)
    remove()
  }
}
