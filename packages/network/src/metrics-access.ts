/**
 * Decides who may read `/metrics`, which names topics, consumer groups and users. Invariant: unless
 * the port is open to all, a caller has the token, or is a program on this host.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isLoopbackHost } from '@ringledger/base'
import { isLoopback } from './remote-host.ts'

/** Older releases ignore a variable, and Kubernetes can fill it from a Secret. */
const TOKEN_VARIABLE = 'RINGLEDGER_METRICS_TOKEN'
const REMEDY =
  'metrics need the header "Authorization: Bearer TOKEN", except for a request from this host to ' +
  `127.0.0.1 or localhost. The server takes its token from ${TOKEN_VARIABLE}, and a broker also ` +
  'from metricsToken (docs/operate/metrics.md#access)\n'

/** Without either field, only programs on this host have access. */
export interface MetricsAccess {
  readonly token?: string
  readonly isOpen?: boolean
}

/** `written`: a token from a file, which takes precedence. */
export function metricsAccessOf(
  server: { readonly host: string; readonly hasUsers: boolean },
  variables: Readonly<Record<string, string | undefined>>,
  written = '',
): MetricsAccess {
  const token = (written || (variables[TOKEN_VARIABLE] ?? '')).trim()
  if (token !== '') return { token }
  return server.hasUsers || isLoopbackHost(server.host) ? {} : { isOpen: true }
}

/** Responds with an error, and returns true, unless the request may read the metrics. */
export function rejectScrape(
  request: IncomingMessage,
  response: ServerResponse,
  { token, isOpen }: MetricsAccess = {},
): boolean {
  if (isOpen || isLocal(request) || (token !== undefined && hasToken(request, token))) return false
  const headers = { 'www-authenticate': 'Bearer', 'content-type': 'text/plain; charset=utf-8' }
  response.writeHead(401, headers).end(REMEDY)
  return true
}

/** A web page can point its own name at 127.0.0.1, but its requests then carry that name. */
function isLocal({ socket, headers }: IncomingMessage): boolean {
  const host = URL.parse(`http://${headers.host ?? 'localhost'}`)?.hostname ?? ''
  return isLoopback(socket.remoteAddress ?? '') && isLoopbackHost(host)
}

function hasToken({ headers }: IncomingMessage, token: string): boolean {
  const [, given = ''] = /^Bearer (.*)$/i.exec(headers.authorization ?? '') ?? []
  return timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', token, 'buffer'))
}
