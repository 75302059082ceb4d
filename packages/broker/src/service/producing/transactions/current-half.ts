/**
 * Finds the message that an END_TRANSACTION refers to. A producer names the position that it was
 * once given, but the message may have moved since, and its segment may be gone.
 */

import { MessageView, patchMessage, SystemTopic } from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { firstOffsetOf } from '../../common/messages/moved-messages.ts'
import { readStoredMessage } from '../../common/messages/read-message.ts'
import type { Needs } from '../context.ts'
import { keyOf, lastMovedTo, readHalf } from './half-message.ts'
import type { OutcomeLog } from './outcome-log.ts'

/** `named` itself, unless a copy has replaced it. See `reusedBuffer`. */
export function currentHalf(
  context: Needs<'store'>,
  { ownFrom, table }: OutcomeLog,
  named: MessageView,
): MessageView | undefined {
  // This leader's own moves end the original along with writing the copy.
  if (named.queueOffset >= ownFrom && !table.hasEnded(named.queueOffset)) return named
  const position = lastMovedTo(context, SystemTopic.TRANS_HALF, keyOf(named), firstOffsetOf(named))
  return position === undefined ? named : readHalf(context, position)
}

/** For a half message that retention has deleted: its moved or abandoned copy, if there is one. */
export function survivingHalf(
  context: Needs<'store'>,
  { table }: OutcomeLog,
  halfOffset: number,
  key: string,
): MessageView | undefined {
  if (halfOffset < 0 || !table.hasEnded(halfOffset)) return undefined
  if (halfOffset >= context.store.queues.minOffset(SystemTopic.TRANS_HALF, 0)) return undefined
  const position = lastMovedTo(context, SystemTopic.TRANS_HALF, key, halfOffset)
  if (position !== undefined) return readHalf(context, position)
  const [abandoned] = messagesWithKey(context, SystemTopic.TRANS_CHECK_MAX_TIME, key)
  const bytes = abandoned && readStoredMessage(context, abandoned.physicalOffset)
  if (abandoned === undefined || bytes === undefined) return undefined
  // It stands in for the half message, whose transaction has ended, in a late commit.
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  patchMessage(view, 0, halfOffset, abandoned.physicalOffset, abandoned.storeTimestampMs)
  return new MessageView(bytes)
}
