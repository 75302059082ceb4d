/**
 * The settings of `ringledger sqs`: those of TLS, the name servers and the inner credentials.
 * Other keys of its file are ignored, so that it can share a broker's.
 */
import { type ConfigRemarks, pushAll, readSettings } from '@ringledger/base'
import type { TlsSettings } from '@ringledger/network'
import { SignerSchema, usersIn } from '@ringledger/settings'
import { formatRemarks, readConfigSource, reject, writtenEntry } from './source.ts'
import { isTlsKey, readTlsSettings, warnOfMissingCa } from './tls/tls-config.ts'

export interface SqsConfig {
  readonly tls: TlsSettings
  readonly namesrvAddr: string | undefined
  readonly credentials: { readonly accessKey: string; readonly secretKey: string } | undefined
  readonly metricsToken: string | undefined
  readonly warnings: readonly string[]
}

const CREDENTIALS = 'innerClientAuthenticationCredentials'

/** @throws LedgerError BAD_CONFIG naming every problem with file and line. */
export function loadSqsConfig(
  path: string | undefined,
  overrides: Readonly<Record<string, string>>,
  variables: Readonly<Record<string, string | undefined>>,
): SqsConfig {
  const source = readConfigSource(path, overrides)
  const remarks: ConfigRemarks = { problems: [...source.problems], warnings: [] }
  const isOwn = (key: string): boolean => isTlsKey(key) && !key.startsWith('tls.peer.')
  // Other users of the host can see a command line, so it takes no secret key.
  for (const key of Object.keys(overrides).filter((key) => !isOwn(key))) {
    const message = `${key} is no setting of the gateway's command line, which takes tls.* and proxyProtocolFrom`
    remarks.problems.push({ line: 0, message })
  }
  const entries = source.entries.filter(({ key }) => isOwn(key))
  const withoutPeers = [...entries, { key: 'tls.peer.mode', value: 'disabled', line: 0 }]
  const tls = readTlsSettings(withoutPeers, variables, remarks)
  warnOfMissingCa(tls.client, remarks)
  const written = source.entries.filter(({ key }) => key === CREDENTIALS)
  const signers = readSettings({ ...new SignerSchema() }, written, new Set())
  pushAll(remarks.problems, signers.problems)
  if (remarks.problems.length > 0) reject(source, remarks.problems)
  return {
    tls,
    namesrvAddr: writtenEntry(source, 'namesrvAddr')?.value || undefined,
    credentials: usersIn(signers.values)[0],
    metricsToken: writtenEntry(source, 'metricsToken')?.value,
    warnings: formatRemarks(source, remarks.warnings),
  }
}
