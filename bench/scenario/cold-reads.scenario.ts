/**
 * Reads a whole topic back: from shared memory, and with an arena smaller than the log from its
 * files.
 */
import { writeFileSync } from 'node:fs'
import { fill } from '../load/fill.ts'
import { type PullResult, pullAll, readable } from '../load/pull-load.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import type { Context, MetricsSnapshot, Scenario } from '../suite/scenario.ts'
import { CONNECTIONS, QUEUES, target } from './measure-send.ts'

const SMALL_ARENA = String(16 * 2 ** 20)
/** Large enough for the whole log. */
const LARGE_ARENA = String(512 * 2 ** 20)
/** About 150 MB. */
const MESSAGES = 100_000

export const scenario: Scenario = {
  title: 'reading a whole topic, 32 messages per pull: from the arena, the page cache and the disk',
  plots: [],
  run: async (context) => {
    const hot = await readBack('arena', LARGE_ARENA, false, context)
    const cached = await readBack('files', SMALL_ARENA, false, context)
    context.ratio('files / arena', cached / hot)
    // Dropping the page cache affects the whole machine, so a quick run does not do it.
    if (context.quick || !mayDropPageCache()) return
    const cold = await readBack('disk, page cache dropped', SMALL_ARENA, true, context)
    context.ratio('disk / arena', cold / hot)
  },
}

/** Writes a log and reads it back. Returns messages per second. */
function readBack(
  label: string,
  logArenaSizeBytes: string,
  dropped: boolean,
  context: Context,
): Promise<number> {
  const settings = { logArenaSizeBytes }
  return withBrokers({ nodes: 1, settings, queues: QUEUES }, async (cluster) => {
    const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
    context.show(`${label}: writing the log`)
    const { address, templates } = to
    const options = { address, topic: TOPIC, queues: QUEUES, connections: CONNECTIONS }
    const wanted = context.quick ? 1000 : MESSAGES
    const written = await fill(address, templates, wanted, (count) =>
      context.show(`${label}: ${count} of ${wanted} written`),
    )
    await readable(options, written)
    if (dropped) dropPageCache()
    context.show(`${label}: reading it back`)
    const figures = pullResults(await pullAll(options))
    context.point({ group: 'one replica', at: 0, label, figures })
    return figures.readPerSecond ?? Number.NaN
  })
}

export function pullResults({ messages, bytes, seconds }: PullResult): MetricsSnapshot {
  return { messages, readPerSecond: messages / seconds, megabytesPerSecond: bytes / seconds / 1e6 }
}

const DROP_CACHES = '/proc/sys/vm/drop_caches'

/**
 * Drops the page cache of the whole machine, which only root may do. Pages that are not written to
 * disk yet stay.
 */
function dropPageCache(): void {
  writeFileSync(DROP_CACHES, '1')
}

function mayDropPageCache(): boolean {
  try {
    dropPageCache()
    return true
  } catch {
    return false
  }
}
