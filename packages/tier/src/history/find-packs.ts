/** Tells a restore whether a prefix has a history, which the restored broker group may need. */
import { GROUP_DIRECTORY } from '../backup/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { listAll } from '../objects/retries.ts'

/** Below any group id, because a broker group also reads the packs of its predecessors. */
export async function hasPacks(store: ObjectStore): Promise<boolean> {
  const isClass = (name: string): boolean => /^class-\d+\/$/.test(name)
  const names = await listAll(store, '')
  for (const directory of names.filter((name) => GROUP_DIRECTORY.test(name))) {
    if ((await listAll(store, directory)).some(isClass)) return true
  }
  return names.some(isClass)
}
