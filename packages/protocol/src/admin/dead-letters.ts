/**
 * Lists, resends and discards a consumer group's dead letters, for tools and clients alike.
 * Invariant: a walk covers only the offsets that existed at its start, so it ends even if resent
 * messages fail again.
 */
import { LedgerError } from '@ringledger/base'
import { isRetryTopic, retryTopicOf } from '../names.ts'
import { RequestCode } from '../remoting/codes.ts'
import type { CommandInit, RemotingCommand } from '../remoting/command-types.ts'
import { asJsonObject, parseJsonBody } from '../remoting/json.ts'

/** Sends a request to the leader of a broker group, and rejects unless it succeeds. */
export type CallLeader = (
  brokerName: string,
  request: Pick<CommandInit, 'code' | 'ext'> & { readonly body?: Uint8Array },
) => Promise<RemotingCommand>

/** Offsets in one queue of a dead-letter topic; `to` is excluded. */
export interface LetterRange {
  readonly broker: string
  readonly queueId: number
  readonly from: number
  readonly to: number
}

export interface PendingQueue extends Omit<LetterRange, 'broker'> {
  readonly count: number
}

export interface LetterPlace {
  readonly broker: string
  readonly queueId: number
  readonly queueOffset: number
}

/** Reads a response to GET_DEAD_LETTERS without a queue id. */
export function pendingQueuesIn(body: Buffer): PendingQueue[] {
  const { queues } = asJsonObject(parseJsonBody(body), 'the dead letters')
  return (Array.isArray(queues) ? queues : []).map((value) => {
    const { queueId, fromOffset, toOffset, count } = asJsonObject(value, 'a queue')
    return {
      queueId: Number(queueId),
      from: Number(fromOffset),
      to: Number(toOffset),
      count: Number(count),
    }
  })
}

/** `body` has messages of one queue, by ascending offset, and `rest` is what follows them. */
export async function* letterBatches(
  call: CallLeader,
  group: string,
  ranges: readonly LetterRange[],
): AsyncGenerator<{ broker: string; body: Buffer; rest: LetterRange[] }> {
  const rest = [...ranges]
  for (let range = rest.shift(); range !== undefined; range = rest.shift()) {
    const { broker, queueId, from, to } = range
    const { ext, body } = await call(broker, {
      code: RequestCode.GET_DEAD_LETTERS,
      ext: { group, queueId, fromOffset: from, toOffset: to },
    })
    const next = Number(ext.nextOffset)
    if (next > from && next < to) rest.unshift({ ...range, from: next })
    else if (next !== to) throw new LedgerError('CORRUPT', `${broker} sent the offset ${next}`)
    yield { broker, body, rest: [...rest] }
  }
}

/**
 * `code`: RESEND_DEAD_LETTERS or DISCARD_DEAD_LETTERS. `letters`: some of one batch. Returns how
 * many were still pending.
 */
export async function changeLetters(
  call: CallLeader,
  code: number,
  fields: { readonly group: string; readonly consumeMode?: string | undefined },
  letters: readonly LetterPlace[],
): Promise<number> {
  let left = letters
  let changed = 0
  while (left[0] !== undefined) {
    const { broker, queueId } = left[0]
    const ranges = left.map(({ queueOffset }) => [queueOffset, queueOffset + 1])
    const body = Buffer.from(JSON.stringify({ ranges }))
    const response = await call(broker, { code, ext: { ...fields, queueId }, body })
    const { count, nextOffset } = asJsonObject(parseJsonBody(response.body), 'the response')
    changed += Number(count)
    left = left.filter(({ queueOffset }) => queueOffset >= Number(nextOffset))
  }
  return changed
}

/**
 * The topic to which a dead letter was sent, from its RETRY_TOPIC. That of a popped message may be
 * its retry topic, `%RETRY%group_topic` or `%RETRY%group+topic`.
 */
export function letterOriginOf(named: string | undefined, group: string): string | undefined {
  if (named === undefined || !isRetryTopic(named)) return named
  return named.slice(retryTopicOf(group).length + 1) || named
}
