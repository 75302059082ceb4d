/**
 * Finds the state from which a replica starts: the application's checkpoint or the snapshot,
 * whichever is newer. Invariants: neither is used unless its last entry is of this log; a
 * checkpoint must also have the id of this replica's state.
 */
import { join } from 'node:path'
import { logContains } from '@ringledger/base'
import { removeDraft, SNAPSHOT_FILE, SnapshotFile, type SnapshotPoint } from '@ringledger/io'
import type { LogTail } from '@ringledger/protocol'
import { type Checkpoint, messageOf, parseCheckpoint } from './applied-state.ts'
import { readStateId, type StateId, wrongStateId } from './state-id.ts'

export interface SavedState {
  /** Verified, unless `checkpoint` makes it unnecessary. The caller closes it. */
  snapshot?: SnapshotFile
  checkpoint?: Checkpoint
  /** Why the file is not usable. */
  snapshotProblem?: string
  /** Why the application's state on disk must be replaced. */
  checkpointProblem?: string
  stateId?: StateId | undefined
  /** @throws Error unless the log had this entry at the start */
  requireInLog(point: SnapshotPoint): void
}

/** Call it before the replica joins its Raft group, which could truncate the log. */
export async function findSaved(
  directory: string,
  log: { readonly tail: LogTail; readonly segmentBytes: number },
  checkpointText: string | undefined,
): Promise<SavedState> {
  const stateId = await readStateId(directory)
  const saved: SavedState = { stateId, requireInLog: (point) => void ofLog(point, log) }
  try {
    if (checkpointText !== undefined)
      saved.checkpoint = ofLog(ofState(checkpointText, stateId), log)
  } catch (error) {
    saved.checkpointProblem = messageOf(error)
  }
  let file: SnapshotFile | undefined
  try {
    await removeDraft(directory)
    file = SnapshotFile.open(join(directory, SNAPSHOT_FILE))
    if (file === undefined) return saved
    const { index } = ofLog(file.point, log)
    if (saved.checkpoint !== undefined && saved.checkpoint.index >= index) {
      return { ...saved, snapshot: file }
    }
    await file.verify()
    const { checkpoint: _older, ...rest } = saved
    return { ...rest, snapshot: file }
  } catch (error) {
    file?.close()
    return { ...saved, snapshotProblem: messageOf(error) }
  }
}

/** A state that ends before the first entry, but includes its index, has another log's entries. */
export function precedesWithMore(
  state: SnapshotPoint,
  first: { readonly index: number; readonly position: number },
): boolean {
  return state.endPosition <= first.position && state.index >= first.index
}

function ofState(text: string, own: StateId | undefined): Checkpoint {
  const checkpoint = parseCheckpoint(text)
  const wrong = wrongStateId(checkpoint.stateId, own)
  if (wrong === undefined) return checkpoint
  throw new Error(wrong)
}

function ofLog<Point extends SnapshotPoint>(
  point: Point,
  { tail, segmentBytes }: { readonly tail: LogTail; readonly segmentBytes: number },
): Point {
  const { index, term, endPosition: position } = point
  const isOfLog =
    index <= tail.lastIndex &&
    logContains({ position, term }, tail.endPosition, { spans: tail.spans, segmentBytes }) &&
    !precedesWithMore(point, { index: tail.firstIndex, position: tail.firstPosition })
  if (isOfLog) return point
  throw new Error(`the log does not have its last entry, ${index}`)
}
