/**
 * The storage and network packages are shared with the broker, so their messages name broker
 * settings. This replaces those names with the options of `openLedger`.
 */
import { LedgerError } from '@ringledger/base'

const OPTIONS: Readonly<Record<string, string>> = {
  dLegerGroup: 'group',
  dLegerPeers: 'members',
  dLegerSelfId: 'selfId',
  dLegerWitnesses: '`witness` in members',
  innerClientAlternateCredentials: 'alternateSecret',
  innerClientAuthenticationCredentials: 'secret',
  logArenaSizeBytes: 'arenaBytes',
  mappedFileSizeCommitLog: 'segmentBytes',
  maxMessageSize: 'maxEntryBytes',
  storePathDLedgerCommitLog: 'directory',
  storePathRootDir: 'directory',
}
const SETTING = new RegExp(`\\b(${Object.keys(OPTIONS).join('|')})\\b`, 'g')

export function withOptionNames(text: string): string {
  return text.replace(SETTING, (name) => OPTIONS[name] ?? name)
}

/**
 * The error for the application, with the original as its `cause`. It keeps its code, except that
 * `IN_USE` becomes `BAD_REQUEST` for compatibility; the cause has the exact code.
 */
export function errorWithOptionNames(error: unknown): unknown {
  if (!(error instanceof LedgerError)) return error
  const message = withOptionNames(error.message)
  const code = error.code === 'IN_USE' ? 'BAD_REQUEST' : error.code
  if (message === error.message && code === error.code) return error
  return new LedgerError(code, message, { cause: error })
}
