/** Writes and reads a history for benchmarks. Its bodies compress to about half, like JSON's. */
import { randomBytes } from 'node:crypto'
import { RequestCode } from '@ringledger/protocol'
import { eventually } from '../../test/harness/eventually.ts'
import { ask, statusAt } from '../../test/harness/name-server.ts'
import { accepted } from '../../test/load/load.ts'
import { processorSeconds } from '../../test/load/process-memory.ts'
import { BODY_BYTES, QUEUES } from '../scenarios/cluster/measure-send.ts'
import { fillWith } from './fill.ts'
import { writeBacklog } from './flow/backlog.ts'
import { endsOf, readable } from './pull-load.ts'
import { pause } from './resilience/group.ts'
import { CHANGING_KEY, type SendTemplate, sendTemplate } from './resilience/send-connection.ts'
import { createTopics } from './topics.ts'

export const HISTORY_ATTRIBUTE = '+tiered.retention.time=90d'
/** No block of a pack has the same body twice, unless there are very many queues. */
const TEMPLATES_PER_QUEUE = 128
const ENOUGH_TEMPLATES = 65_536
const FILL_LOAD = { connections: 1, window: 1_024, warmupSeconds: 0, seconds: 1, drainMs: 60_000 }
const IDLE_MS = 1_000
const IDLE_SHARE = 0.15
const SEGMENT_BYTES = 32 * 2 ** 20
/** Retention keeps the newest segments. */
const FILLER_MESSAGES = (3 * SEGMENT_BYTES) / BODY_BYTES

/** For {@link deleteLogBelow}. */
export const RETENTION_SETTINGS: Readonly<Record<string, string>> = {
  mappedFileSizeCommitLog: String(SEGMENT_BYTES),
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  cleanResourceInterval: '250',
}

export interface WrittenHistory {
  /** Of each queue. */
  readonly ends: readonly number[]
  /** Where its last message ends in the log. */
  readonly position: number
}

/** Each message has two keys. All queues get a turn. */
export function historyTemplates(topics: readonly string[], queues: number): SendTemplate[] {
  const all = topics.length * queues
  const perQueue = Math.min(TEMPLATES_PER_QUEUE, Math.ceil(ENOUGH_TEMPLATES / all))
  return Array.from({ length: perQueue * all }, (_, at) => {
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

/** Like `fill`, which would begin with the first template in each second and on each connection. */
export function fillInTurn(
  address: string,
  templates: readonly SendTemplate[],
  count: number,
  onProgress: (acknowledged: number) => void,
): Promise<number> {
  return fillWith(
    (acknowledged) => {
      const next = acknowledged % templates.length
      const turned = [...templates.slice(next), ...templates.slice(0, next)]
      return { ...FILL_LOAD, address, templates: turned }
    },
    count,
    onProgress,
  )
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

/** Appends at least `mib` of bodies to `topic`, and then enough to let retention delete them. */
export async function writeHistory(
  address: string,
  topic: string,
  mib: number,
  onProgress: (messages: number) => void,
): Promise<WrittenHistory> {
  const source = { address, topic, queues: QUEUES, connections: 1 }
  await createTopics(address, [topic], QUEUES, HISTORY_ATTRIBUTE)
  const earlier = (await endsOf(source)).reduce((sum, end) => sum + end, 0)
  const templates = historyTemplates([topic], QUEUES)
  const sent = await fillInTurn(address, templates, (mib * 2 ** 20) / BODY_BYTES, onProgress)
  await readable(source, earlier + sent)
  const written = { ends: await endsOf(source), position: await logEnd(address) }
  await writeBacklog(address, 'Later', FILLER_MESSAGES, 1)
  return written
}

export async function logEnd(address: string): Promise<number> {
  return (await statusAt(address)).require('commitLogMaxOffset')
}

export async function deleteLogBelow(address: string, position: number): Promise<void> {
  const retain = async (hours: number): Promise<void> => {
    const body = Buffer.from(`fileReservedTime=${hours}`)
    accepted(await ask(address, { code: RequestCode.UPDATE_BROKER_CONFIG, body }))
  }
  const isDeleted = async (): Promise<true | undefined> =>
    (await statusAt(address)).require('commitLogMinOffset') >= position || undefined
  await retain(0)
  await eventually(isDeleted, { what: 'the deletion of the backlog', limitMs: 600_000 })
  await retain(1)
}

export async function backupLagBytes(address: string): Promise<number> {
  return (await statusAt(address)).optional('backupLagBytes') ?? 0
}

export async function untilBackedUp(address: string): Promise<void> {
  const isUploaded = async () => (await backupLagBytes(address)) === 0 || undefined
  await eventually(isUploaded, { what: 'the end of the upload' })
}
