/**
 * Decides at the start where dispatch continues, and brings queues and key index to the state that
 * they had there. Owns the rule: what cannot be proved complete is deleted and built again from the
 * log, which is the only truth.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import type { Checkpoint, DispatchMark } from './dispatch/checkpoint-file.ts'
import type { KeyIndex } from './index/key-index.ts'
import type { LegacyPart } from './legacy/legacy-store.ts'
import type { ConsumeQueues } from './queues/consume-queues.ts'
import type { EndVisitor, SavedQueues } from './queues/saved-queues.ts'

export interface RecoveryInput {
  queues: ConsumeQueues
  index: KeyIndex
  /** What the last run left; undefined when there was none, or when it is damaged. */
  checkpoint: Checkpoint | undefined
  bootId: string
  logFirstPosition: number
  logEndPosition: number
  /** Light queues must have every message that belongs there. */
  needsLightQueues: boolean
  /**
   * Files may have units of messages that the log has lost for good. Apache's broker would take
   * them for those of new messages, so all queues are opened and cleared of them.
   */
  mayHaveStaleUnits: boolean
  /** With up to this many queues, all are opened. */
  eagerQueues: number
  log: EventLog
  /** What another broker may have left. */
  found: LegacyPart | undefined
}

/** Queues and key index have everything below `mark.position`, and nothing from there on. */
export interface RecoveryResult {
  mark: DispatchMark
  /** Set when only this earlier mark is on the disk; the rest is with the kernel. */
  synced?: DispatchMark | undefined
  rebuilt: boolean
  /** They were built by another broker and are kept; the log below was not read. */
  unread: boolean
}

/** Position 0 of an empty store. */
function emptyMark(position: number): DispatchMark {
  return {
    position,
    unitTotal: 0,
    queueTotal: 0,
    index: { fileName: '', indexCount: 0 },
    stateEnd: 0,
  }
}

export function recoverStore(input: RecoveryInput): RecoveryResult {
  const { queues, index, logFirstPosition, log } = input
  queues.logMinPosition = logFirstPosition
  try {
    const { checkpoint } = input
    if (checkpoint !== undefined)
      return { ...resume(input, checkpoint), rebuilt: false, unread: false }
    return { mark: takeOverFound(input), rebuilt: false, unread: true }
  } catch (error) {
    if (!(error instanceof LedgerError) || error.code !== 'CORRUPT') throw error
    if (input.logEndPosition > logFirstPosition) {
      log(
        `rebuilding consume queues and key index from the log: ${error.message}`,
        'store.rebuilding',
        { position: logFirstPosition },
      )
    }
  }
  queues.clear()
  index.clear()
  return { mark: emptyMark(logFirstPosition), rebuilt: true, unread: false }
}

function resume(
  input: RecoveryInput,
  checkpoint: Checkpoint,
): Pick<RecoveryResult, 'mark' | 'synced'> {
  const { queues, index, bootId, logFirstPosition, logEndPosition } = input
  if (input.needsLightQueues && checkpoint.hasLightQueues !== true) {
    throw new LedgerError('CORRUPT', 'light queues are on now, and were unknown before')
  }
  // This only holds after our first checkpoint: the log of a store of RocketMQ's may begin
  // anywhere.
  if (checkpoint.synced.position < logFirstPosition) {
    throw new LedgerError('CORRUPT', 'the log begins behind them now')
  }
  const sameBoot = checkpoint.bootId === bootId
  const mark = sameBoot ? checkpoint.handedOver : checkpoint.synced
  // The log may have lost its end, which other members have committed. It comes again with the same
  // bytes.
  const position = Math.min(mark.position, logEndPosition)
  const saved = queues.readList(mark.list)
  const isExact = position === mark.position
  const isLazy = isExact && mark.queueTotal > input.eagerQueues && !input.mayHaveStaleUnits
  // A lack of space can stop dispatch inside the entry at `position`. The list counts its units.
  const limit = saved !== undefined && isExact ? logEndPosition : position
  if (saved !== undefined && isLazy) queues.recoverLazily(saved, mark)
  else queues.recover(limit, sameBoot, saved)
  if (isExact) checkTotals(queues, mark)
  if (isExact && saved !== undefined && mark.list !== undefined) queues.continueList(mark.list)
  index.recover(mark.index, sameBoot)
  const synced = checkpoint.synced.position < position ? checkpoint.synced : undefined
  if (synced !== undefined) {
    noteUnsyncedQueues(queues, synced, mark, saved)
    index.noteUnsynced(synced.index)
  }
  queues.openSample()
  return { mark: { ...mark, position: Math.max(position, logFirstPosition) }, synced }
}

function checkTotals(queues: ConsumeQueues, mark: DispatchMark): void {
  const { units, queues: queueTotal } = queues.totals
  if (units === mark.unitTotal && queueTotal === mark.queueTotal) return
  const expected = `${mark.unitTotal} units in ${mark.queueTotal} queues`
  throw new LedgerError(
    'CORRUPT',
    `there are ${units} units in ${queueTotal} queues, the checkpoint says ${expected}`,
  )
}

/**
 * A killed process leaves the units between its two marks with the kernel. They must be synced
 * before a checkpoint says that the disk has them.
 */
function noteUnsyncedQueues(
  queues: ConsumeQueues,
  synced: DispatchMark,
  handedOver: DispatchMark,
  saved: SavedQueues | undefined,
): void {
  const syncedEnds = queues.readList(synced.list)
  const note: EndVisitor = (topic, queueId, maxOffset) => {
    const syncedOffset = syncedEnds?.endsOf(Buffer.from(topic))?.get(queueId) ?? 0
    if (syncedOffset !== maxOffset) queues.find(topic, queueId)?.noteUnsynced(syncedOffset)
  }
  const isSameFile = syncedEnds !== undefined && synced.list?.file === handedOver.list?.file
  if (saved !== undefined && isSameFile) saved.forEachEnd(note, synced.list?.sizeBytes)
  else queues.forEachEnd(note)
}

function takeOverFound({ queues, index, found: part }: RecoveryInput): DispatchMark {
  const found = part?.find()
  if (part === undefined || found === undefined) {
    throw new LedgerError('CORRUPT', 'there is no checkpoint of an earlier run')
  }
  queues.recover(found.position, false, found.queueEnds)
  index.recover(found.index, false)
  queues.forEachQueue((queue) => {
    if (part.isLastUnitRight(queue)) return
    const { topic, queueId, maxOffset } = queue
    throw new LedgerError(
      'CORRUPT',
      `the unit of offset ${maxOffset - 1} in ${topic}/${queueId} is that of another message`,
    )
  })
  const { units: unitTotal, queues: queueTotal } = queues.totals
  return { position: found.position, unitTotal, queueTotal, index: found.index, stateEnd: 0 }
}
