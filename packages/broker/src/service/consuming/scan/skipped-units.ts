/**
 * Compares the units that a tag filter has rejected with their messages, where no checksum vouches
 * for them. Runs as an attempt. Invariant: a corrupt unit never makes a filter skip its message.
 */
import { javaHashCodeOfUtf8, SystemTopic } from '@ringledger/protocol'
import { MessageScan } from '@ringledger/store'
import type { QueueView } from '../../common/context/store-view.ts'
import { isOfQueue, readInto } from '../../common/messages/read-message.ts'
import type { Needs } from '../context.ts'
import type { PullScan, SkippedUnit } from './pull-scan.ts'

/** Their units may have a due time instead of the tag's hash. */
const TIMED_TOPICS: readonly string[] = [SystemTopic.SCHEDULE, SystemTopic.TIMER]

/** Larger messages get a buffer of their own. */
const usualMessage = Buffer.allocUnsafeSlow(64 * 1024)
const message = new MessageScan()

/** Ends the scan at the first wrong unit. Returns the bytes of the cold messages that it read. */
export function verifySkipped(
  scan: PullScan,
  queue: QueueView,
  context: Needs<'log' | 'store'>,
): number {
  const { unverified } = scan
  const coldBytes = context.store.reader.require({
    physicalOffsets: Float64Array.from(unverified, (unit) => unit.physicalOffset),
    sizesBytes: Int32Array.from(unverified, (unit) => unit.sizeBytes),
    count: unverified.length,
  })
  const wrong = unverified.find((unit) => !matchesMessage(unit, queue, context))
  if (wrong !== undefined) scan.endAtCorrupt(wrong.queueOffset)
  return coldBytes
}

function matchesMessage(
  { queueOffset, physicalOffset, sizeBytes, tagsCode }: SkippedUnit,
  queue: QueueView,
  context: Needs<'log' | 'store'>,
): boolean {
  const bytes = sizeBytes <= usualMessage.length ? usualMessage : Buffer.allocUnsafe(sizeBytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset, sizeBytes)
  const isThere =
    readInto(physicalOffset, sizeBytes, bytes, 0, context) &&
    message.scan(bytes, view, 0, sizeBytes, physicalOffset) === 'ok' &&
    isOfQueue(bytes, 0, queue, queueOffset)
  if (!isThere) return false
  return (
    tagsCode === javaHashCodeOfUtf8(bytes, message.tagsStart, message.tagsEnd) ||
    TIMED_TOPICS.includes(bytes.toString('utf8', message.topicStart, message.topicEnd))
  )
}
