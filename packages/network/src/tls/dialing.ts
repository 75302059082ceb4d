/** The client's side of TLS. */
import { type ConnectionOptions, createSecureContext } from 'node:tls'
import { readPemFiles } from './pem-files.ts'
import type { TlsClientSettings } from './settings.ts'

/** A failover connects all clients again, and reading the files for each would delay them. */
const KEPT_FILES_MS = 2_000

/**
 * Rereads the files for each connection, so that changes take effect. As in RocketMQ, only the
 * issuer of the server's certificate is verified, not the host name.
 * @throws LedgerError BAD_CONFIG if the files cannot be used
 */
export function clientOptions(settings: TlsClientSettings): ConnectionOptions {
  return {
    ...readPemFiles(settings),
    rejectUnauthorized: settings.verifiesServer,
    checkServerIdentity: () => undefined,
  }
}

/** Like `clientOptions`, for one connection per client. It does not throw. */
export function keptClientOptions(settings: TlsClientSettings): () => ConnectionOptions {
  // If the files were never usable, no server is trusted.
  let options: ConnectionOptions = { ca: [], rejectUnauthorized: true }
  let readMs = Number.NEGATIVE_INFINITY
  return () => {
    if (performance.now() - readMs < KEPT_FILES_MS) return options
    readMs = performance.now()
    try {
      const read = clientOptions(settings)
      options = { ...read, secureContext: createSecureContext(read) }
    } catch {
      // The files are being replaced.
    }
    return options
  }
}
