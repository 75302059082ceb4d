/**
 * At the first start on a plain log, determines how much of another broker's consume queues and key
 * index can be reused, to avoid rebuilding them from the whole log. Invariant: only data that is
 * proven complete is kept.
 */

import { join } from 'node:path'
import type { Clock, EventLog } from '@ringledger/base'
import type { Disk } from '@ringledger/io/readers'
import type { PlainLog } from '@ringledger/plain-log'
import {
  CQ_UNIT_BYTES,
  KEY_INDEX_DEFAULT_ENTRIES,
  KEY_INDEX_DEFAULT_SLOTS,
  MIN_MESSAGE_BYTES,
  msgPhysicalOffset,
  msgQueueId,
  msgQueueOffset,
  msgTopicRange,
  msgTotalSize,
} from '@ringledger/protocol'
import { DEFAULT_DELAY_LEVELS_MS } from '../../state/delay-levels.ts'
import { EntryPlan } from '../entries/entry-plan.ts'
import type { LogFiles } from '../log/log-files.ts'
import type { ConsumeQueue } from '../queues/consume-queue.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { IndexMark } from '../writer/checkpoint-file.ts'
import type { IndexShape } from '../writer/jobs.ts'
import { LegacyIndex, type Unindexed } from './legacy-index.ts'
import { findQueues, type LegacyQueues } from './legacy-queues.ts'

export interface LegacyStore {
  /** Queues and key index are complete below this position. */
  readonly position: number
  readonly queueEnds: ReadonlyMap<string, number>
  readonly index: IndexMark
}

interface LegacyStoreOptions {
  /** storePathRootDir */
  readonly rootDirectory: string
  readonly disk: Disk
  readonly clock: Clock
  readonly plain: PlainLog
  readonly indexShape: IndexShape
  readonly queues: ConsumeQueues
  readonly delayLevelsMs: readonly number[]
  readonly log: EventLog
}

const REUSE_LEGACY_FROM_BYTES = 1024 * 1024 * 1024
/** At most this much of the log is read, for messages that no file of the index covers. */
const MAX_UNINDEXED_BYTES = 64 * 1024 * 1024
const LOG_EVERY_MS = 5000
const CHECKED_MESSAGE_BYTES = 64 * 1024

/** Recovery's view of the queues and key index that another broker wrote. */
export interface LegacyPart {
  /** Undefined if nothing can be reused. */
  find(): LegacyStore | undefined
  /** Whether the queue's newest unit matches its message: a directory may have been moved. */
  isLastUnitRight(queue: ConsumeQueue): boolean
}

export interface LegacyPartOptions {
  readonly rootDirectory: string
  readonly disk: Disk
  readonly clock: Clock
  readonly files: LogFiles
  readonly indexSlots?: number
  readonly indexEntries?: number
  readonly delayLevelsMs?: readonly number[]
  /** For a shorter log, queues and key index are rebuilt. */
  readonly reuseLegacyFromBytes?: number
}

/** Undefined without a plain log, because no other broker has used the store. */
export function findLegacyPart(
  options: LegacyPartOptions,
  queues: ConsumeQueues,
  log: EventLog,
): LegacyPart | undefined {
  const { rootDirectory, disk, clock, files, delayLevelsMs = DEFAULT_DELAY_LEVELS_MS } = options
  const { plain } = files
  if (plain === undefined) return undefined
  const {
    reuseLegacyFromBytes = REUSE_LEGACY_FROM_BYTES,
    indexSlots: slots = KEY_INDEX_DEFAULT_SLOTS,
    indexEntries: entries = KEY_INDEX_DEFAULT_ENTRIES,
  } = options
  // A rebuilt queue would restart at 0 if all its messages have expired. Plain mode always reuses
  // the queues, so that such a queue continues at its next offset.
  const isUsed = plain.isWholeLog || plain.endPosition - plain.firstPosition >= reuseLegacyFromBytes
  const found = {
    rootDirectory,
    disk,
    clock,
    plain,
    indexShape: { slots, entries },
    queues,
    delayLevelsMs,
    log,
  }
  return {
    find: () => (isUsed ? findStore(found) : undefined),
    isLastUnitRight: (queue) => isLastUnitRight(queue, plain),
  }
}

/** Undefined when nothing is proven. */
function findStore(options: LegacyStoreOptions): LegacyStore | undefined {
  const { rootDirectory, disk, clock, plain, indexShape, log } = options
  const index = LegacyIndex.open(disk, join(rootDirectory, 'index'), indexShape)
  if (index === undefined) {
    log('the existing key index is unusable')
    return undefined
  }
  if (!isKeyless(index.unindexed(plain.firstPosition), options)) {
    log('the existing key index is incomplete')
    return undefined
  }
  const limit = Math.min(index.lastOffset, plain.raftFirstPosition)
  if (!isMessageAt(plain, limit)) {
    log(`the existing key index ends at position ${limit}, which is not a message`)
    return undefined
  }
  const startedMs = clock.monotonicMs()
  const found = scanQueues(options, limit)
  const { position } = found
  if (position <= plain.firstPosition) {
    log('the existing consume queues lack messages of the first commit log file')
    return undefined
  }
  const seconds = ((clock.monotonicMs() - startedMs) / 1000).toFixed(1)
  log(
    `the existing consume queues and key index are complete below position ` +
      `${position}: verified ${found.unitBytes / CQ_UNIT_BYTES} units in ${seconds} s`,
  )
  return { position, queueEnds: found.ends, index: index.markBelow(position) }
}

function scanQueues(
  { rootDirectory, disk, clock, plain, log }: LegacyStoreOptions,
  limit: number,
): LegacyQueues {
  let loggedMs = clock.monotonicMs()
  return findQueues({
    directory: join(rootDirectory, 'consumequeue'),
    disk,
    plain,
    limit,
    onProgress: (done, total) => {
      const nowMs = clock.monotonicMs()
      if (nowMs - loggedMs < LOG_EVERY_MS) return
      loggedMs = nowMs
      log(`verifying the existing consume queues: ${done} of ${total}`)
    },
  })
}

function isMessageAt(plain: PlainLog, position: number): boolean {
  if (position >= plain.raftFirstPosition) return true
  const walk = plain.walk()
  walk.look(position)
  return walk.kind === 'message'
}

function isKeyless(stretches: readonly Unindexed[], options: LegacyStoreOptions): boolean {
  const { plain, queues, delayLevelsMs } = options
  const walk = plain.walk()
  const plan = new EntryPlan(queues, delayLevelsMs)
  let left = MAX_UNINDEXED_BYTES
  for (const { from, to, isBehind } of stretches) {
    for (let at = from; at < to; at += walk.sizeBytes) {
      walk.look(at)
      left -= walk.sizeBytes
      if (left < 0) return false
      if (walk.kind !== 'message' || (at === from && isBehind)) continue
      plan.parsePlain(walk.bytes, walk.view, walk.offset, at, walk.sizeBytes, false)
      if (plan.keyCount > 0) return false
    }
  }
  return true
}

function isLastUnitRight(queue: ConsumeQueue, plain: PlainLog): boolean {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const queueOffset = queue.maxOffset - 1
  if (!queue.unitAt(queueOffset, unit)) return true
  const { physicalOffset, sizeBytes } = unit
  if (physicalOffset < plain.firstPosition || physicalOffset >= plain.raftFirstPosition) return true
  const wanted = Math.min(sizeBytes, CHECKED_MESSAGE_BYTES)
  const bytes = Buffer.alloc(wanted)
  if (wanted < MIN_MESSAGE_BYTES) return false
  if (plain.read(physicalOffset, bytes, 0, wanted) < wanted) return false
  const isIts =
    msgTotalSize(bytes, 0) === sizeBytes &&
    msgPhysicalOffset(bytes, 0) === physicalOffset &&
    msgQueueId(bytes, 0) === queue.queueId &&
    msgQueueOffset(bytes, 0) === queueOffset
  if (!isIts || wanted < sizeBytes) return isIts
  const topic = msgTopicRange(bytes, 0)
  return topic.end <= wanted && bytes.toString('utf8', topic.start, topic.end) === queue.topic
}
