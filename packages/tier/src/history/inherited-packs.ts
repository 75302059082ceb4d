/**
 * Dates the packs that a restored broker group has inherited. Its predecessor may have deleted them
 * since the backup, and then they cannot tell their own age. Invariant: a class's packs end below
 * its cursor, so the log at the cursor is at least as new as any of their messages.
 */
import { LedgerError } from '@ringledger/base'
import { type LocalLog, readUpload } from '../backup/local-log.ts'
import { type InheritedPacks, packRunsOf } from './contract.ts'
import type { HistoryProgress, HistoryRows } from './uploader-messages.ts'

/** By class id. */
export type Inheritance = ReadonlyMap<number, InheritedPacks>

/** For the first progress of a term, because later cursors give a later time. */
export async function findInheritance(
  log: LocalLog,
  { topics, classes }: HistoryRows,
  { groupId, wallMs }: Pick<HistoryProgress, 'groupId' | 'wallMs'>,
): Promise<Inheritance> {
  const runs = packRunsOf(topics, classes)
  const inheritance = new Map<number, InheritedPacks>()
  for (const { id, cursor, nextPack, writers } of classes.values()) {
    const endPack = writers.find((one) => one.groupId === groupId)?.firstPack ?? nextPack
    if (!runs.some((run) => run.classId === id && run.firstPack < endPack)) continue
    inheritance.set(id, { endPack, storedMs: (await storedMsAt(log, cursor)) || wallMs })
  }
  return inheritance
}

/** Of the entry that ends at `position`, or else of the next one; 0 if the log cannot tell. */
async function storedMsAt(log: LocalLog, position: number): Promise<number> {
  const { files } = log
  try {
    const before = files.indexOfPosition(position - 1)
    const from = before < 0 ? position : files.entryPositionOfIndex(before)
    if (from < 0 || from >= log.durablePosition()) return 0
    const { endPosition } = files.range(from, log.durablePosition(), 1)
    return (await readUpload(log, from, endPosition)).object.storedMs
  } catch (error) {
    if (error instanceof LedgerError) return 0
    throw error
  }
}
