/**
 * The file that ties a state on disk to this replica's log: checkpoints carry its random id.
 * Invariant: a new id is durable before a restore changes the state. No checkpoint has that id
 * until the restore is complete, so an interrupted one is repeated, whatever it has left behind.
 */
import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '@ringledger/io'

export const STATE_ID_FILE = 'ringledger-state-id'

export interface StateId {
  readonly id: string
  /** `adopted`: the state had a checkpoint of 0.6.0, which has no id. */
  readonly origin: 'new' | 'adopted' | 'restored'
}

/** Undefined if there is no file. An unreadable one matches no checkpoint. */
export async function readStateId(directory: string): Promise<StateId | undefined> {
  const text = await readFile(join(directory, STATE_ID_FILE), 'latin1').catch((error) =>
    error.code === 'ENOENT' ? undefined : '',
  )
  if (text === undefined) return undefined
  const [, id, origin] = /^([0-9a-f]{16}) (new|adopted|restored)\n$/.exec(text) ?? []
  return id === undefined ? randomId('restored') : { id, origin: origin as StateId['origin'] }
}

/** @throws LedgerError DISK_FULL, DISK_FAILED */
export async function renewStateId(directory: string, origin: StateId['origin']): Promise<string> {
  const { id } = randomId(origin)
  const bytes = Buffer.from(`${id} ${origin}\n`)
  await replaceFile(join(directory, STATE_ID_FILE), (draft) => draft.write(bytes, 0))
  return id
}

/** Why a checkpoint with `id` is not to be trusted; undefined if it is. */
export function wrongStateId(id: string | undefined, own: StateId | undefined): string | undefined {
  const isOfOlderRelease = id === undefined && (own === undefined || own.origin === 'adopted')
  if (isOfOlderRelease || id === own?.id) return undefined
  const why = 'it was written beside another log, or by an older release'
  return own?.origin === 'restored' ? `a restore was interrupted, or ${why}` : why
}

function randomId(origin: StateId['origin']): StateId {
  return { id: randomBytes(8).toString('hex'), origin }
}
