/**
 * Compares what a broker serves, through the protocol, with what was acknowledged to a load: every
 * message at its queue offset and position with its content, no gaps, nothing twice, committed
 * offsets of consumers, and keys.
 */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { queueOffset, type Requester, withClient } from '../harness/queue-reads.ts'
import type { DeliveryChecker } from '../load/checker.ts'
import { messagesIn, readQueue } from '../load/read-topic.ts'
import type { LoadRecord } from '../load/record.ts'
import { CONSUMER_GROUP } from './power-load.ts'

const TIMEOUT_MS = 10_000
const VISIBLE_LIMIT_MS = 20_000
const SHOWN = 5

/** What was found wrong; all zero or empty if every promise was kept. */
export class Findings {
  /** The number of acknowledged messages that were checked. */
  checked = 0
  /** Acknowledged messages that are not there. */
  lost = 0
  /** Messages with other bytes, at another place, in the wrong order or twice. */
  changed = 0
  /** Anything else, such as offsets that went back. */
  other = 0
  /** Descriptions of the first findings. */
  readonly texts: string[] = []

  get wrong(): number {
    return this.lost + this.changed + this.other
  }

  note(kind: 'lost' | 'changed' | 'other', text: string): void {
    this[kind]++
    if (this.texts.length < SHOWN) this.texts.push(`${kind}: ${text}`)
  }

  add(more: Findings): void {
    this.checked += more.checked
    this.lost += more.lost
    this.changed += more.changed
    this.other += more.other
    this.texts.push(...more.texts.slice(0, SHOWN - this.texts.length))
  }
}

export interface NodeToCheck {
  /** The name of the broker in findings. */
  readonly id: string
  readonly address: string
}

/**
 * Reads from where the checker's last read ended, up to the highest offsets acknowledged now.
 * @throws Error when the broker rejects a request
 */
export async function checkQueues(
  node: NodeToCheck,
  record: LoadRecord,
  checker: DeliveryChecker,
): Promise<Findings> {
  const findings = new Findings()
  const { topic } = record
  const ends = [...record.ends]
  findings.checked = record.count
  await withClient(node.address, async (client) => {
    const visible = ends.map((end, queueId) => visibleEnd(client, topic, queueId, end))
    for (const [queueId, max] of (await Promise.all(visible)).entries()) {
      const min = await queueOffset(client, RequestCode.GET_MIN_OFFSET, topic, queueId)
      if (min !== 0) findings.note('other', `${node.id} queue ${queueId} begins at ${min}`)
      const range = { from: checker.next[queueId]!, end: Math.min(ends[queueId]!, max) }
      const queue = { group: CONSUMER_GROUP, topic, queueId, ...range }
      await readQueue(client, queue, (message) => checker.add(queueId, message))
    }
  })
  for (const [kind, text] of checker.problems(ends)) {
    findings.note(kind === 'lost' ? kind : 'changed', `${node.id}: ${kind}: ${text}`)
  }
  return findings
}

/** The range in which the committed offset of a queue must be. */
export interface OffsetRange {
  /** The acknowledged offset. A smaller one must never be seen again. */
  readonly acknowledged: number
  /** The highest offset that was sent up to now. */
  sent(): number
}

/** Checks that the offsets of a group never go back, and that none is invented. */
export async function checkOffsets(
  node: NodeToCheck,
  topic: string,
  offsets: readonly OffsetRange[],
): Promise<Findings> {
  const findings = new Findings()
  await withClient(node.address, async (client) => {
    for (const [queueId, known] of offsets.entries()) {
      const atLeast = known.acknowledged
      const ext = { consumerGroup: CONSUMER_GROUP, topic, queueId: String(queueId) }
      const { code, ext: response } = await client.request(
        { code: RequestCode.QUERY_CONSUMER_OFFSET, ext },
        TIMEOUT_MS,
      )
      const offset = code === ResponseCode.SUCCESS ? Number(response.offset) : -1
      if (offset >= atLeast && offset <= known.sent()) continue
      if (atLeast === 0 && offset <= 0) continue
      const range = `${atLeast} to ${known.sent()}`
      findings.note('other', `${node.id}: the group stands at ${queueId}/${offset}, not ${range}`)
    }
  })
  return findings
}

/** Checks that each key finds its message. */
export async function checkKeys(
  node: NodeToCheck,
  topic: string,
  keys: ReadonlyMap<string, number>,
): Promise<Findings> {
  const findings = new Findings()
  await withClient(node.address, async (client) => {
    for (const [key, position] of keys) {
      const ext = { topic, key, maxNum: '32', beginTimestamp: '0', endTimestamp: FAR_FUTURE }
      const response = await client.request(
        { code: RequestCode.QUERY_MESSAGE, ext, language: 'OTHER' },
        TIMEOUT_MS,
      )
      const found = response.code === ResponseCode.SUCCESS ? messagesIn(response.body) : []
      if (found.some((message) => message?.physicalOffset === position)) continue
      findings.note('other', `${node.id}: key ${key} does not find the message at ${position}`)
    }
  })
  return findings
}

const FAR_FUTURE = String(Number.MAX_SAFE_INTEGER)

/**
 * Waits until a queue has reached `end`, and resolves with its end. Queues follow the log, so a
 * message may be acknowledged a moment before it is in its queue. After a while the present end is
 * returned.
 */
async function visibleEnd(
  client: Requester,
  topic: string,
  queueId: number,
  end: number,
): Promise<number> {
  const ask = (): Promise<number> => queueOffset(client, RequestCode.GET_MAX_OFFSET, topic, queueId)
  const look = async (): Promise<number | undefined> => {
    const max = await ask()
    return max >= end ? max : undefined
  }
  const what = `queue ${queueId} reaches ${end}`
  return await eventually(look, { what, limitMs: VISIBLE_LIMIT_MS }).catch(ask)
}
