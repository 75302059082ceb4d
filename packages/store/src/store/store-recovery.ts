/**
 * Decides at startup where dispatch resumes, and restores consume queues and key index to that
 * position. Invariant: the log is authoritative; data that cannot be proven complete is deleted and
 * rebuilt from it.
 */
import { type EventLog, LedgerError, type LogTerms, logContains } from '@ringledger/base'
import type { KeyIndex } from './index/key-index.ts'
import type { LegacyPart } from './legacy/legacy-store.ts'
import type { ConsumeQueues } from './queues/consume-queues.ts'
import type { EndVisitor, SavedQueues } from './queues/saved-queues.ts'
import type { Checkpoint, DispatchMark } from './writer/checkpoint-file.ts'

export interface RecoveryInput {
  queues: ConsumeQueues
  index: KeyIndex
  /** The last run's checkpoint; undefined if it is missing or corrupt. */
  checkpoint: Checkpoint | undefined
  bootId: string
  logFirstPosition: number
  logEndPosition: number
  logTerms: LogTerms | undefined
  isPlain: boolean
  /** Light queues must have every message that belongs there. */
  needsLightQueues: boolean
  /**
   * Files may have units of messages that the log has permanently lost. Apache's broker would
   * mistake them for units of new messages, so all queues are opened and truncated.
   */
  mayHaveStaleUnits: boolean
  lastExitWasClean: boolean
  /** With up to this many queues, all are opened. */
  eagerQueues: number
  log: EventLog
  /** Queues and key index that another broker may have written. */
  found: LegacyPart | undefined
}

/** Queues and key index are complete below `mark.position`, and empty from there on. */
export interface RecoveryResult {
  mark: DispatchMark
  /** Set if only this earlier mark is on disk; the rest is in the page cache. */
  synced?: DispatchMark | undefined
  rebuilt: boolean
  /** Another broker's queues and index were reused, and the log below the mark was not read. */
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
    return { mark: reuseLegacyStore(input), rebuilt: false, unread: true }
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
    throw new LedgerError(
      'CORRUPT',
      'light queues are enabled, but the release that built the queues did not support them',
    )
  }
  // This only holds after our first checkpoint: the log of a store of RocketMQ's may begin
  // anywhere.
  if (checkpoint.synced.position < logFirstPosition) {
    throw new LedgerError('CORRUPT', 'the log starts after the dispatch checkpoint')
  }
  const sameBoot = checkpoint.bootId === bootId
  const mark = sameBoot ? checkpoint.handedOver : checkpoint.synced
  if (!input.isPlain && !logContains(mark, logEndPosition, input.logTerms)) {
    throw new LedgerError('CORRUPT', `the log no longer has their entry before ${mark.position}`)
  }
  // A plain log may have lost its tail. It has no other history, and no deletion of a topic.
  const position = Math.min(mark.position, logEndPosition)
  const saved = queues.readList(mark.list)
  const isExact = position === mark.position
  const isLazy = isExact && mark.queueTotal > input.eagerQueues && !input.mayHaveStaleUnits
  // A full disk can stop dispatch inside the entry at `position`. The list counts its units.
  const limit = saved !== undefined && isExact ? logEndPosition : position
  if (saved !== undefined && isLazy) queues.recoverLazily(saved, mark)
  else queues.recover(limit, sameBoot, saved)
  if (isExact) checkTotals(queues, mark)
  if (saved !== undefined && !input.lastExitWasClean) queues.removeLeftovers(saved)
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
    `found ${units} units in ${queueTotal} queues, but the checkpoint has ${expected}`,
  )
}

/**
 * A killed process leaves the units between its two marks in the page cache. They must be synced
 * before a checkpoint declares them durable.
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

function reuseLegacyStore({ queues, index, found: part }: RecoveryInput): DispatchMark {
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
      `the unit of offset ${maxOffset - 1} in ${topic}/${queueId} points to a different ` +
        'message',
    )
  })
  const { units: unitTotal, queues: queueTotal } = queues.totals
  return { position: found.position, unitTotal, queueTotal, index: found.index, stateEnd: 0 }
}
