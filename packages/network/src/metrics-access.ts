/**
 * Decides who may read `/metrics`, which names topics, consumer groups and users. Invariant: a
 * server with users or a token serves only callers with the token, also those on its own host.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isLoopbackHost } from '@ringledger/base'

/** Older releases ignore a variable, and Kubernetes can fill it from a Secret. */
const TOKEN_VARIABLE = 'RINGLEDGER_METRICS_TOKEN'
const TOKEN_REMEDY =
  'metrics need the header "Authorization: Bearer TOKEN". The server takes its token from ' +
  `${TOKEN_VARIABLE}, or from metricsToken in a broker.conf (docs/operate/metrics.md#access)\n`
const HOST_REMEDY = 'these metrics are served only at 127.0.0.1, [::1] or localhost\n'

export interface MetricsAccess {
  /** Empty: the server has users but no token, so nobody has access. */
  readonly token?: string
  /** Without it and a token, only programs on this host have access. */
  readonly isOpen?: boolean
}

/** `written`: a token from a file, which takes precedence. */
export function metricsAccessOf(
  server: { readonly host: string; readonly hasUsers: boolean },
  variables: Readonly<Record<string, string | undefined>>,
  written = '',
): MetricsAccess {
  const token = (written || (variables[TOKEN_VARIABLE] ?? '')).trim()
  if (token !== '' || server.hasUsers) return { token }
  return isLoopbackHost(server.host) ? {} : { isOpen: true }
}

/** Responds with an error, and returns true, unless the request may read the metrics. */
export function rejectScrape(
  request: IncomingMessage,
  response: ServerResponse,
  { token, isOpen }: MetricsAccess = {},
): boolean {
  if (token === undefined ? isOpen || isLocal(request) : hasToken(request, token)) return false
  const headers = { 'www-authenticate': 'Bearer', 'content-type': 'text/plain; charset=utf-8' }
  response.writeHead(401, headers).end(token === undefined ? HOST_REMEDY : TOKEN_REMEDY)
  return true
}

/** A web page can point its own name at 127.0.0.1, but its requests then carry that name. */
function isLocal({ socket, headers }: IncomingMessage): boolean {
  const host = URL.parse(`http://${headers.host ?? 'localhost'}`)?.hostname ?? ''
  return isLoopbackHost(socket.remoteAddress ?? '') && isLoopbackHost(host)
}

function hasToken({ headers }: IncomingMessage, token: string): boolean {
  const [, given = ''] = /^Bearer (.*)$/i.exec(headers.authorization ?? '') ?? []
  return (
    given !== '' &&
    timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', token, 'buffer'))
  )
}
