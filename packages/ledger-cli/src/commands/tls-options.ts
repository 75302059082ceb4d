/** Options for TLS between `ledger server` and its clients, on both sides. */
import { LedgerError } from '@ringledger/base'
import {
  NO_TLS_FILES,
  TLS_MODES,
  type TlsClientSettings,
  type TlsMode,
  type TlsServerSettings,
} from '@ringledger/network'
import { type Command, Option } from 'commander'

interface TlsFileOptions {
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly tlsTrust?: string
}

export interface ServerTlsOptions extends TlsFileOptions {
  readonly tls: TlsMode
}

export interface ClientTlsOptions extends TlsFileOptions {
  readonly tls?: boolean
  readonly tlsInsecure?: boolean
}

/** Adds `--tls <mode>`, `--tls-cert`, `--tls-key` and `--tls-trust`. */
export function withServerTls(command: Command): Command {
  return command
    .addOption(
      new Option('--tls <mode>', 'TLS for clients; permissive also accepts plaintext')
        .choices(TLS_MODES)
        .default('permissive'),
    )
    .option('--tls-cert <file>', 'server certificate (PEM; default: a generated one)')
    .option('--tls-key <file>', 'key of that certificate')
    .option('--tls-trust <file>', 'admit only clients with a certificate from this CA')
}

/** Adds `--tls`, `--tls-insecure`, `--tls-trust`, `--tls-cert` and `--tls-key`. */
export function withClientTls(command: Command): Command {
  const file = (flags: string, what: string, variable: string): Option =>
    new Option(flags, what).env(variable)
  return command
    .option('--tls', 'use TLS to the servers; without --tls-trust, a public CA must certify them')
    .addOption(
      new Option('--tls-insecure', 'use TLS, and accept any certificate').conflicts('tlsTrust'),
    )
    .addOption(
      file(
        '--tls-trust <file>',
        'CA certificate that verifies the servers (PEM)',
        'LEDGER_TLS_TRUST',
      ),
    )
    .addOption(
      file(
        '--tls-cert <file>',
        'client certificate, if the server requests one',
        'LEDGER_TLS_CERT',
      ),
    )
    .addOption(file('--tls-key <file>', 'key of that certificate', 'LEDGER_TLS_KEY'))
}

/** @throws LedgerError BAD_CONFIG */
export function serverTlsOf({ tls, ...options }: ServerTlsOptions): TlsServerSettings {
  const { tlsCert = '', tlsKey = '', tlsTrust = '' } = options
  if (tls === 'disabled' && tlsCert + tlsKey + tlsTrust !== '') {
    throw new LedgerError(
      'BAD_CONFIG',
      '--tls disabled conflicts with the certificate options: remove one of them',
    )
  }
  if (tlsTrust !== '' && tls !== 'enforcing') {
    const why = 'plaintext clients present no certificate'
    throw new LedgerError('BAD_CONFIG', `--tls-trust needs --tls enforcing: ${why}`)
  }
  return {
    ...NO_TLS_FILES,
    mode: tls,
    certPath: tlsCert,
    keyPath: tlsKey,
    trustCertPath: tlsTrust,
    selfSigned: tlsCert === '' && tlsKey === '',
    clientCertificate: tlsTrust === '' ? 'none' : 'require',
    verifiesClients: tlsTrust !== '',
  }
}

/** Undefined for plaintext. Any certificate option implies TLS. */
export function clientTlsOf(options: ClientTlsOptions): TlsClientSettings | undefined {
  const { tls = false, tlsInsecure = false, tlsCert = '', tlsKey = '', tlsTrust = '' } = options
  if (!tls && !tlsInsecure && tlsCert + tlsKey + tlsTrust === '') return undefined
  return {
    ...NO_TLS_FILES,
    certPath: tlsCert,
    keyPath: tlsKey,
    trustCertPath: tlsTrust,
    verifiesServer: !tlsInsecure,
    trustAdvice: "pass the certificate of the servers' CA as --tls-trust, or use --tls-insecure",
  }
}
