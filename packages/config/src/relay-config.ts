/**
 * The settings of `ringledger relay`, which are those of TLS. Other keys of its file are ignored,
 * so that it can share a broker's.
 */
import type { ConfigRemarks } from '@ringledger/base'
import type { TlsClientSettings } from '@ringledger/network'
import type { RelayTls } from '@ringledger/relay'
import { formatRemarks, readConfigSource, reject } from './source.ts'
import { isTlsKey, lacksCa, readTlsSettings, warnOfMissingCa } from './tls/tls-config.ts'

export interface RelayConfig {
  readonly tls: RelayTls
  /** Absent: plaintext. */
  readonly nameServerTls: TlsClientSettings | undefined
  readonly warnings: readonly string[]
}

/**
 * `isLocal`: it has a name server port, at which TLS must end.
 * @throws LedgerError BAD_CONFIG naming every problem with file and line
 */
export function loadRelayConfig(
  path: string | undefined,
  overrides: Readonly<Record<string, string>>,
  variables: Readonly<Record<string, string | undefined>>,
  isLocal: boolean,
): RelayConfig {
  const source = readConfigSource(path, overrides)
  const remarks: ConfigRemarks = { problems: [...source.problems], warnings: [] }
  const isOwn = (key: string): boolean => isTlsKey(key) && !key.startsWith('tls.peer.')
  for (const key of Object.keys(overrides).filter((key) => !isOwn(key))) {
    const message = `${key} is no setting of a relay, which takes tls.* and proxyProtocolFrom`
    remarks.problems.push({ line: 0, message })
  }
  const entries = [
    ...source.entries.filter(({ key }) => isOwn(key)),
    { key: 'tls.peer.mode', value: 'disabled', line: 0 },
  ]
  const unreported = { problems: [], warnings: [] }
  const asked = readTlsSettings(entries, variables, unreported).client
  // A client with TLS gets TLS to the broker, whatever the name servers need.
  const withTls = [...entries, { key: 'tls.enable', value: 'true', line: 0 }]
  const given = readTlsSettings(withTls, variables, unreported)
  // gRPC clients use TLS by default, and brokers then have generated certificates. Without any TLS
  // setting, the relay could not verify those, so it leaves the handshake to the client.
  const isConfigured = asked !== undefined || !given.server.selfSigned || !lacksCa(given.client)
  const defaults = isConfigured || isLocal ? {} : { 'tls.server.mode': 'disabled' as const }
  const { server, client } = readTlsSettings(withTls, variables, remarks, defaults)
  const endsTls = isConfigured && server.mode !== 'disabled'
  if (asked !== undefined || endsTls) warnOfMissingCa(client, remarks)
  if (remarks.problems.length > 0) reject(source, remarks.problems)
  return {
    tls: { server, client: client as TlsClientSettings },
    nameServerTls: asked,
    warnings: formatRemarks(source, remarks.warnings),
  }
}
