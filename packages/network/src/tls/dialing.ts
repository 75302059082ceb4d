/** The client's side of TLS. */
import type { Socket } from 'node:net'
import { type ConnectionOptions, connect, createSecureContext, TLSSocket } from 'node:tls'
import { readPemFiles } from './pem-files.ts'
import type { TlsClientSettings } from './settings.ts'

/** A failover connects all clients again, and reading the files for each would delay them. */
const KEPT_FILES_MS = 2_000

const TRUST_ADVICE =
  "set tls.client.trustCertPath to the certificate of the servers' CA, or tls.client.authServer=" +
  'false for a test certificate; mqadmin and the console take both as -D options in JAVA_OPT ' +
  '(docs/operate/tls.md#verification)'

/**
 * Rereads the files for each connection, so that changes take effect. As in RocketMQ, a named CA
 * vouches for any host. Public CAs issue certificates to everybody, so theirs must name the host.
 * @throws LedgerError BAD_CONFIG if the files cannot be used
 */
export function clientOptions(settings: TlsClientSettings): ConnectionOptions {
  return {
    ...readPemFiles(settings),
    rejectUnauthorized: settings.verifiesServer,
    ...(settings.trustCertPath !== '' && { checkServerIdentity: () => undefined }),
  }
}

/** Explains an `error` that ended the handshake, if the server's certificate caused it. */
export function untrustedReason(
  socket: Socket,
  error: NodeJS.ErrnoException,
  advice: string = TRUST_ADVICE,
): string | undefined {
  if (!(socket instanceof TLSSocket) || !socket.authorizationError) return undefined
  // An accepted certificate has an `authorizationError` too, if none is verified.
  if (String(socket.authorizationError) !== error.code) return undefined
  if (error.code === 'CERT_HAS_EXPIRED') return 'its certificate has expired: renew it'
  // Node.js appends advice about its own options.
  return `its certificate is not trusted (${error.message.split(';')[0]}): ${advice}`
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

/**
 * By secure context, so that a session proves the same certificate as a handshake would, and is not
 * used once the files have been read again.
 */
const sessions = new WeakMap<object, { readonly server: object; readonly session: Buffer }>()

/**
 * Starts TLS on `socket` with the options of `keptClientOptions`. It resumes the last session with
 * the same `server` object, which saves both ends the certificates and their signatures.
 */
export function connectResuming(
  socket: Socket,
  options: ConnectionOptions,
  server: { readonly host: string },
): TLSSocket {
  const key = options.secureContext ?? options
  const last = sessions.get(key)
  const resumption = last?.server === server ? { session: last.session } : {}
  const secure = connect({ ...options, ...resumption, socket, host: server.host })
  return secure.once('session', (session: Buffer) => {
    if (!secure.isSessionReused()) sessions.set(key, { server, session })
  })
}
