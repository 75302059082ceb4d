/**
 * The TLS settings of ports and clients. Plain data that can be sent to a worker: files are named
 * by path, and read where they are used.
 */

/** `permissive` takes clients with and without TLS. */
export const TLS_MODES = ['disabled', 'permissive', 'enforcing'] as const
export type TlsMode = (typeof TLS_MODES)[number]

/** Files in PEM format. An empty path means that there is none. */
export interface TlsFiles {
  /** The certificate, followed by its intermediate certificates. */
  readonly certPath: string
  readonly keyPath: string
  readonly keyPassword: string
  /** The trusted CA certificates; by default, those built into Node.js. */
  readonly trustCertPath: string
}

export interface TlsServerSettings extends TlsFiles {
  readonly mode: TlsMode
  /** Use a certificate that is made in memory. Clients cannot check it. */
  readonly selfSigned: boolean
  readonly clientCertificate: 'none' | 'optional' | 'require'
  /** Whether a client's certificate must be issued by a CA in `trustCertPath`. */
  readonly verifiesClients: boolean
  /**
   * Addresses and networks of load balancers that may name their clients by the PROXY protocol.
   * Absent: none. They may do so under every mode.
   */
  readonly loadBalancers?: readonly string[]
}

export interface TlsClientSettings extends TlsFiles {
  /** Whether the server's certificate must be issued by a CA in `trustCertPath`. */
  readonly verifiesServer: boolean
  /** Ends the error for an untrusted server. Default: it names the settings of `tls.client`. */
  readonly trustAdvice?: string
}

/**
 * TLS between replicas. `permissive` uses TLS with replicas that support it. An empty
 * `trustCertPath` means that all replicas share the certificate in `certPath`.
 */
export interface PeerTlsSettings extends TlsFiles {
  readonly mode: TlsMode
}

/** Of a server process, which is also a client of other servers. */
export interface TlsSettings {
  readonly server: TlsServerSettings
  /** Absent: its own connections are in clear text. */
  readonly client?: TlsClientSettings
  /** If absent, replicas communicate in plaintext. */
  readonly peers?: PeerTlsSettings
}

export const NO_TLS_FILES: TlsFiles = {
  certPath: '',
  keyPath: '',
  keyPassword: '',
  trustCertPath: '',
}
