/**
 * Mutual TLS between replicas. Invariant: in `enforcing` mode, log bytes are exchanged only with
 * peers that present a trusted certificate.
 */
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { type ConnectionOptions, createSecureContext, type SecureContext } from 'node:tls'
import { LedgerError } from '@ringledger/base'
import type { NetworkLog } from '../log.ts'
import { TlsAcceptor } from './acceptor.ts'
import { readPemFiles } from './pem-files.ts'
import type { PeerTlsSettings } from './settings.ts'

/** Without a configured CA, the replicas' shared certificate is the trust anchor. */
function withAuthority(settings: PeerTlsSettings): PeerTlsSettings {
  const { certPath, trustCertPath } = settings
  return { ...settings, trustCertPath: trustCertPath || certPath }
}

/** @throws LedgerError BAD_CONFIG if replicas cannot use TLS with these settings */
export function checkPeerTls(settings: PeerTlsSettings): void {
  const { mode, certPath, trustCertPath } = settings
  if (mode === 'disabled') return
  if (certPath === '') {
    throw new LedgerError('BAD_CONFIG', 'replicas need a certificate and its key to use TLS')
  }
  readPemFiles(withAuthority(settings))
  if (trustCertPath !== '') return
  const certificate = new X509Certificate(readFileSync(certPath))
  if (certificate.verify(certificate.publicKey)) return
  const what = `${certPath} was signed by a CA: configure the CA's certificate too`
  throw new LedgerError('BAD_CONFIG', what)
}

export class PeerTls {
  readonly acceptor: TlsAcceptor
  /** Two replicas that accept both TLS and plaintext use TLS if the other side supports it. */
  readonly isOptional: boolean
  #context: SecureContext | undefined

  /** @throws LedgerError BAD_CONFIG */
  constructor(settings: PeerTlsSettings, log: NetworkLog) {
    checkPeerTls(settings)
    this.isOptional = settings.mode === 'permissive'
    const server = {
      ...withAuthority(settings),
      selfSigned: false,
      clientCertificate: 'require',
      verifiesClients: true,
    } as const
    this.acceptor = new TlsAcceptor(server, {
      log,
      onCertificate: (certificate) => {
        this.#context = createSecureContext(certificate)
      },
    })
  }

  /** Options for connecting to another replica. Its host name is not verified. */
  get dialOptions(): ConnectionOptions {
    return {
      ...(this.#context !== undefined && { secureContext: this.#context }),
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined,
    }
  }
}
