/** What `RetryMover` moves, and the copy that it makes of one message. */
import type { MessageView } from '@ringledger/protocol'
import { encodeRetry, type RetryCause } from '../../../common/retries/retry-copy.ts'
import type { RetryTarget } from '../../../common/retries/retry-writer.ts'
import type { Needs } from '../../context.ts'

/** A queue that the consumer group may have left. */
export interface Move {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  /** For a POP retry topic: the topic that was popped. */
  readonly source?: string
  /** For a move that is offered. Asked before each batch; undefined ends the move. */
  readonly converter?: () => Convert | undefined
}

/** `skip`: it needs no copy. `wait`: the move ends before it. */
export type Convert = (message: MessageView) => [RetryTarget, RetryCause] | 'skip' | 'wait'
export type MovedRetry = { readonly target: RetryTarget; readonly bytes: Buffer }

/** Changes nothing, so it may throw. */
export function convertedCopy(
  context: Needs<'storeHost'>,
  message: MessageView,
  convert: Convert,
): MovedRetry | 'skip' | 'wait' {
  const outcome = convert(message)
  if (typeof outcome === 'string') return outcome
  const [target, cause] = outcome
  const bytes = Buffer.from(encodeRetry(context, message, target, cause))
  return { target, bytes }
}
