/** Tells a restore whether a prefix has a history, and a leader whether it has its own. */

import { LedgerError } from '@ringledger/base'
import { GROUP_DIRECTORY, START_DIRECTORY } from '../backup/keys.ts'
import { type ObjectStore, ObjectStoreError } from '../objects/object-store.ts'
import { listAll, type OnFailure, retried } from '../objects/retries.ts'
import { type PackWriter, packKey, packRunsOf, withoutLost, writerOf } from './contract.ts'
import type { Inheritance } from './inherited-packs.ts'
import { orFailure } from './pack-search.ts'
import type { HistoryRows } from './uploader-messages.ts'

/** Below any group id, because a broker group also reads the packs of its predecessors. */
export async function hasPacks(store: ObjectStore): Promise<boolean> {
  const isClass = (name: string): boolean => /^class-\d+\/$/.test(name)
  const names = await listAll(store, '')
  for (const directory of names.filter((name) => GROUP_DIRECTORY.test(name))) {
    if ((await listAll(store, directory)).some(isClass)) return true
  }
  return names.some(isClass)
}

/**
 * Any one pack identifies the bucket, so the loss of others stops no upload. It tries the newest
 * of each run, and older ones at growing distances. A predecessor may have deleted all of its
 * packs. Then its backup identifies the bucket, and packs that have expired here too need none.
 * @throws LedgerError CONFLICT, ObjectStoreError
 */
export async function requirePacks(
  store: ObjectStore,
  { topics, classes }: HistoryRows,
  { inheritance, wallMs }: { readonly inheritance: Inheritance; readonly wallMs: number },
  onFailure: OnFailure,
): Promise<void> {
  const runs = withoutLost(packRunsOf(topics, classes), classes)
  let missing: string | undefined
  for (const { classId, firstPack, endPack, writers } of runs) {
    for (let back = 1, pack = endPack; pack > firstPack; back *= 2) {
      pack = Math.max(firstPack, endPack - back)
      const { groupId, term } = writerOf(writers, pack) as PackWriter
      const key = packKey(groupId, classId, pack, term)
      const found = await orFailure(
        retried(() => store.get(key, { offset: 0, sizeBytes: 1 }), onFailure),
      )
      // Even a truncated pack identifies the bucket.
      if (!(found instanceof ObjectStoreError) || found.code === 'corrupt') return
      if (found.code !== 'missing') throw found
      missing ??= key
    }
  }
  if (missing === undefined) return
  if (runs.every(({ classId, endPack }) => endPack <= (inheritance.get(classId)?.endPack ?? 0))) {
    const areExpired = topics.every(({ spans, retentionMs }) =>
      spans.every(
        ({ classId }) => (inheritance.get(classId)?.storedMs ?? 0) < wallMs - retentionMs,
      ),
    )
    const [predecessorId] = missing.split('/')
    if (areExpired) return
    if ((await listAll(store, `${predecessorId}/${START_DIRECTORY}`, onFailure)).length > 0) return
  }
  throw new LedgerError(
    'CONFLICT',
    `${store.location} lacks the pack ${missing} and the older ones. Set the bucket and the prefix ` +
      'that have the history. If it is lost, list and accept that with mqadmin tier lost',
  )
}
