/** Retries requests above `ObjectStore`, so that every store and the simulation share the rule. */
import { setTimeout as pause } from 'node:timers/promises'
import { type ObjectStore, ObjectStoreError } from './object-store.ts'

const PAUSES_MS: readonly number[] = [100, 400, 1_600]

export type OnFailure = (error: ObjectStoreError) => void

/** `onFailure` is called for every failed attempt. */
export async function retried<Result>(
  request: () => Promise<Result>,
  onFailure?: OnFailure,
  pausesMs: readonly number[] = PAUSES_MS,
): Promise<Result> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      onFailure?.(error)
      const pauseMs = pausesMs[attempt]
      if (error.isPermanent || pauseMs === undefined) throw error
      if (pauseMs > 0) await pause(pauseMs)
    }
  }
}

/** The names in `directory`, from the page `next` on. */
export async function listAll(
  store: ObjectStore,
  directory: string,
  onFailure?: OnFailure,
  next?: string,
): Promise<string[]> {
  const names: string[] = []
  do {
    const page = await retried(() => store.list(directory, next), onFailure)
    for (const name of page.names) names.push(name)
    next = page.next
  } while (next !== undefined)
  return names
}
