/** Messages for benchmarks of the history: their bodies compress to about half, like JSON's. */
import { randomBytes } from 'node:crypto'
import { processorSeconds } from '../../test/load/process-memory.ts'
import { pause } from '../resilience/group.ts'
import { CHANGING_KEY, type SendTemplate, sendTemplate } from '../resilience/send-connection.ts'
import { BODY_BYTES } from '../scenario/measure-send.ts'

export const HISTORY_ATTRIBUTE = '+tiered.retention.time=90d'
/** No block of a pack has the same body twice, unless there are very many queues. */
const MIN_TEMPLATES = 8_192
const IDLE_MS = 1_000
const IDLE_SHARE = 0.15

/** Each message has two keys. All queues get a turn. */
export function historyTemplates(topics: readonly string[], queues: number): SendTemplate[] {
  const all = topics.length * queues
  return Array.from({ length: Math.ceil(MIN_TEMPLATES / all) * all }, (_, at) => {
    const template = sendTemplate({
      topic: topics[Math.floor(at / queues) % topics.length] as string,
      queues,
      queueId: at % queues,
      bodyBytes: BODY_BYTES,
      properties: `${CHANGING_KEY}KEYS\u0001order-${at}\u0002`,
    })
    const { frame } = template
    frame.write(randomBytes(BODY_BYTES / 2).toString('hex'), frame.length - BODY_BYTES, 'latin1')
    return template
  })
}

/** Waits for the end of the uploads, which begin at most `intervalMs` after the last message. */
export async function untilIdle(pid: number, intervalMs: number): Promise<void> {
  await pause(intervalMs)
  for (let before = Number.NEGATIVE_INFINITY; ; await pause(IDLE_MS)) {
    const seconds = processorSeconds(pid)
    if (seconds - before < (IDLE_SHARE * IDLE_MS) / 1000) return
    before = seconds
  }
}
