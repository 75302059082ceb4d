/** The client's side of TLS. */
import type { ConnectionOptions } from 'node:tls'
import { readPemFiles } from './pem-files.ts'
import type { TlsClientSettings } from './settings.ts'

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
