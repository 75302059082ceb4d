/**
 * Finds the open pops that Apache's broker would never redeliver: it skips `pops` records, and
 * resumes at the consumer offset. A reset, a pull consumer or an orderly pop can move that offset
 * past them before the leader has rewritten them, and the log ends there if the leader is killed.
 * Invariant: the store is only read.
 */
import { join } from 'node:path'
import { decodeMessage, type ScannedLog, type StoredMessage } from '@ringledger/protocol'
import { StateFiles, StoppedQueues } from '@ringledger/store/offline'
import { ReplicatedState } from '@ringledger/store/state'
import { REVIVE_GROUP } from '../../../common/messages/migrated-pops.ts'
import { REVIVE_PREFIX } from '../../groups/revive-queue.ts'
import { Checkpoint, type DoneMark, type PoppedQueue } from '../model/checkpoint.ts'
import { reviveRecordsOf } from './revive-records.ts'

/** The queues with such pops in the stopped store at `directory`, whose commit log is `log`. */
export function passedPopsIn(directory: string, log: ScannedLog): PoppedQueue[] {
  const state = new ReplicatedState(new StateFiles(join(directory, 'config')).load())
  const queues = new StoppedQueues(join(directory, 'consumequeue'))
  function* records(topic: string, end: number): Generator<StoredMessage> {
    for (let offset = state.offset(topic, REVIVE_GROUP, 0) + 1; offset < end; offset++) {
      const unit = queues.unitAt(topic, 0, offset)
      if (unit === undefined) continue
      const bytes = Buffer.alloc(unit.sizeBytes)
      // Retention may have deleted the record.
      if (log.read(unit.physicalOffset, bytes, 0, bytes.length) > 0) yield decodeMessage(bytes, 0)
    }
  }
  return [...queues.ends(Number.MAX_SAFE_INTEGER)]
    .filter(({ topic, queueId }) => topic.startsWith(REVIVE_PREFIX) && queueId === 0)
    .flatMap(({ topic, maxOffset }) => passedPops(records(topic, maxOffset), state))
}

export function passedPops(
  messages: Iterable<StoredMessage>,
  state: Pick<ReplicatedState, 'offset'>,
): PoppedQueue[] {
  const popsOnly = new Map<number | undefined, Checkpoint>()
  const finish = ({ id, mask }: DoneMark): void => popsOnly.get(id)?.markDone(mask)
  for (const message of messages) {
    for (const read of reviveRecordsOf(message)) {
      if (read.kind === 'done') read.marks.forEach(finish)
      if (read.kind !== 'checkpoint') continue
      const { id, messages: popped, replaces } = read.record
      if (replaces !== undefined) finish(replaces)
      if (read.isInPops) popsOnly.set(id, new Checkpoint(popped, 0))
      else popsOnly.delete(id)
    }
  }
  return [...popsOnly.values()].flatMap(({ queue, firstOutstanding = Number.POSITIVE_INFINITY }) =>
    firstOutstanding < state.offset(queue.topic, queue.group, queue.queueId) ? queue : [],
  )
}
