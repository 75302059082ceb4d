/**
 * Deletes the packs that nothing needs: expired ones, those of deleted topics, and those that a
 * leader has uploaded but not recorded. Invariants: what is garbage for a serving leader's rows
 * stays garbage, so a deposed leader may delete it too; unknown keys are kept; nothing is deleted
 * outside the broker group's own id and the ids that it has adopted.
 */
import { LOG_DIRECTORY, logObjectsOf, START_DIRECTORY, startsOf } from '../backup/keys.ts'
import { listAll, type Remover, removeAll, retried } from '../objects/retries.ts'
import { classDirectory, packOfName, packRunsOf, writerOf } from './contract.ts'
import type { HistoryRows } from './uploader-messages.ts'

export interface Leader {
  readonly groupId: string
  readonly term: number
}

export interface PackId extends Leader {
  readonly classId: number
  readonly pack: number
}

/** For packs below the leader's own id, or below an adopted one. */
export function garbageTest(rows: HistoryRows, leader: Leader): (id: PackId) => boolean {
  const needed = [...packRunsOf(rows.topics, rows.classes), ...rows.held]
  return ({ groupId, term, classId, pack }) => {
    const { nextPack = 0, writers = [] } = rows.classes.get(classId) ?? {}
    // This leader or a later one may still record its own.
    if (pack >= nextPack) return groupId !== leader.groupId || term < leader.term
    const writer = writerOf(writers, pack)
    if (writer?.groupId !== groupId || writer.term !== term) return true
    return !needed.some(
      (run) => run.classId === classId && run.firstPack <= pack && pack < run.endPack,
    )
  }
}

export async function collectGarbage(
  collector: Remover,
  rows: HistoryRows,
  leader: Leader,
): Promise<void> {
  const isGarbage = garbageTest(rows, leader)
  for (const groupId of new Set([leader.groupId, ...rows.adoptedIds])) {
    const root = `${groupId}/`
    if (groupId !== leader.groupId) {
      // A restore from a predecessor's backup would lack the packs that are deleted next.
      await sweep(collector, root + START_DIRECTORY, (name) => startsOf([name]).length > 0)
      await sweep(collector, root + LOG_DIRECTORY, (name) => logObjectsOf([name]).length > 0)
    }
    for (const directory of await listAll(collector.store, root, collector.onFailure)) {
      const classId = Number(/\d+/.exec(directory)?.[0])
      if (directory !== classDirectory(classId)) continue
      await sweep(collector, root + directory, (name) => {
        const found = packOfName(name)
        return found !== undefined && isGarbage({ groupId, classId, ...found })
      })
    }
  }
}

/** Page by page, because a directory may have millions of objects. */
async function sweep(
  collector: Remover,
  directory: string,
  isGarbage: (name: string) => boolean,
): Promise<void> {
  const { store, onFailure, hasEnded } = collector
  let next: string | undefined
  do {
    if (hasEnded()) return
    const page = await retried(() => store.list(directory, next), onFailure)
    const keys = page.names.filter(isGarbage).map((name) => directory + name)
    await removeAll(collector, keys)
    next = page.next
  } while (next !== undefined)
}
