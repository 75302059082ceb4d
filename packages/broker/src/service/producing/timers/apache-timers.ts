/**
 * Reads the timer progress of a stopped Apache RocketMQ broker from `config/timercheck`. The fields
 * are int64: at byte 0 the time up to which all messages were delivered, at byte 16 the offset up
 * to which it had read the timer topic's queue.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { withDescriptor } from '@ringledger/base'

const READ_TIME_AT = 0
const QUEUE_OFFSET_AT = 16

export interface ApacheTimers {
  /** The offset up to which it had read the timer topic. */
  readonly readTo: number
  hasDelivered(queueOffset: number, outMs: number): boolean
}

/** Without the file nothing counts as delivered. */
export function readApacheTimers(rootDirectory: string): ApacheTimers {
  let bytes: Buffer
  try {
    bytes = withDescriptor(() => readFileSync(join(rootDirectory, 'config', 'timercheck')))
  } catch {
    return { readTo: 0, hasDelivered: () => false }
  }
  const isWhole = bytes.length >= QUEUE_OFFSET_AT + 8
  const deliveredMs = isWhole ? Number(bytes.readBigInt64BE(READ_TIME_AT)) : 0
  const readTo = isWhole ? Number(bytes.readBigInt64BE(QUEUE_OFFSET_AT)) : 0
  return {
    readTo,
    hasDelivered: (queueOffset, outMs) => queueOffset < readTo && outMs < deliveredMs,
  }
}
