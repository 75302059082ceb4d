/**
 * Reads names and addresses from the header fields of a request. An invalid one is rejected with
 * code 1 and the name of its field.
 */
import { LedgerError } from '@ringledger/base'
import { requireExt } from '@ringledger/protocol'
import { isAddress, isPlainName } from './names.ts'

type Ext = Readonly<Record<string, string>>

/** @throws LedgerError BAD_REQUEST when the field is absent or not a valid name. */
export function requireName(ext: Ext, field: string): string {
  const value = requireExt(ext, field)
  if (!isPlainName(value)) throw invalidField(field, 'a valid name')
  return value
}

/** @throws LedgerError BAD_REQUEST when the field is absent or not `host:port`. */
export function requireAddress(ext: Ext, field: string): string {
  const value = requireExt(ext, field)
  if (!isAddress(value)) throw invalidField(field, 'host:port')
  return value
}

/** Does not repeat the value, which may be long or hold control characters. */
function invalidField(field: string, expected: string): LedgerError {
  return new LedgerError('BAD_REQUEST', `the header field '${field}' is not ${expected}`)
}
