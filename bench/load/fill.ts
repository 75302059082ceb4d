/** Fills a log with messages as fast as possible. */
import type { SendTemplate } from './resilience/send-connection.ts'
import { sendLoad } from './send-load.ts'

const LOAD = { connections: 4, window: 256, warmupSeconds: 0, seconds: 1 }

/** {@link fillWith} the default load. */
export function fill(
  address: string,
  templates: readonly SendTemplate[],
  count: number,
  onProgress: (acknowledged: number) => void,
): Promise<number> {
  return fillWith(() => ({ ...LOAD, address, templates }), count, onProgress)
}

/**
 * Sends until at least `count` messages are acknowledged. Returns how many were.
 * @throws Error when messages are no longer acknowledged.
 */
export async function fillWith(
  nextLoad: (acknowledged: number) => Parameters<typeof sendLoad>[0],
  count: number,
  onProgress: (acknowledged: number) => void,
): Promise<number> {
  let acknowledged = 0
  while (acknowledged < count) {
    const step = await sendLoad(nextLoad(acknowledged))
    if (step.acknowledged === 0) throw new Error('the broker no longer acknowledges messages')
    acknowledged += step.acknowledged
    onProgress(acknowledged)
  }
  return acknowledged
}
