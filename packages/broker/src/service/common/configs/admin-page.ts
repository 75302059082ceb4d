/**
 * Pagination of the topic (21) and consumer group (201) tables. Entries are sorted by name, so that
 * pages are consistent while the table's version is unchanged.
 */

import { LedgerError } from '@ringledger/base'
import { asJsonObject, type DataVersion, extInt, parseLenientJson } from '@ringledger/protocol'
import { readDataVersion } from '@ringledger/store/state'
import { type Steps, sorted } from '../context/sliced-requests.ts'

const MAX_PAGE_ENTRIES = 2_000

/** Names of the request's fields for the first entry of a page and for its size. */
export interface PageFields {
  readonly first: string
  readonly most: string
}

/**
 * A client that names no page gets all entries. When the table has changed since the client's last
 * page, it gets the first page again.
 */
export function* pageOf<Entry>(
  ext: Readonly<Record<string, string>>,
  fields: PageFields,
  version: DataVersion,
  entries: readonly Entry[],
  nameOf: (entry: Entry) => string,
): Steps<Entry[]> {
  const all = yield* sorted(entries, (left, right) => (nameOf(left) < nameOf(right) ? -1 : 1))
  const known = ext.dataVersion
  const isPaged =
    ext[fields.first] !== undefined || ext[fields.most] !== undefined || known !== undefined
  if (!isPaged) return all
  const wanted = extInt(ext, fields.most, MAX_PAGE_ENTRIES)
  const most = wanted <= 0 ? MAX_PAGE_ENTRIES : Math.min(wanted, MAX_PAGE_ENTRIES)
  const asked = Math.max(extInt(ext, fields.first, 0), 0)
  const first = asked > 0 && !isVersion(known, version) ? 0 : asked
  return all.slice(first, first + most)
}

function isVersion(text: string | undefined, version: DataVersion): boolean {
  if (text === undefined || text === '') return true
  let known: DataVersion
  try {
    known = readDataVersion(asJsonObject(parseLenientJson(text), 'dataVersion'))
  } catch (error) {
    if (error instanceof LedgerError) return false
    throw error
  }
  return known.counter === version.counter && known.stateVersion === version.stateVersion
}
