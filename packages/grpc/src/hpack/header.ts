/** A request header, classified by HTTP/2's rules for its name. */

/** Bits, so that a request's headers can be checked with one number. */
export type HeaderKind = (typeof HeaderKind)[keyof typeof HeaderKind]
export const HeaderKind = {
  REGULAR: 0,
  METHOD: 1,
  SCHEME: 2,
  PATH: 4,
  AUTHORITY: 8,
  /** Upper case, a header of HTTP/1 connections, or one that only responses have. */
  FORBIDDEN: 16,
} as const

export interface Header {
  readonly name: string
  readonly value: string
  readonly kind: HeaderKind
}

const PSEUDO: ReadonlyMap<string, HeaderKind> = new Map<string, HeaderKind>([
  [':method', HeaderKind.METHOD],
  [':scheme', HeaderKind.SCHEME],
  [':path', HeaderKind.PATH],
  [':authority', HeaderKind.AUTHORITY],
])
const OF_HTTP1: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
])

export function newHeader(name: string, value: string): Header {
  return { name, value, kind: kindOf(name, value) }
}

/** Headers that are the same for most clients, by name and value. */
const ALIKE: ReadonlyMap<string, Map<string, Header>> = new Map(
  [
    ':path',
    ':authority',
    'content-type',
    'te',
    'user-agent',
    'grpc-accept-encoding',
    'x-mq-language',
    'x-mq-client-version',
    'x-mq-protocol',
  ].map((name) => [name, new Map<string, Header>()]),
)
const MAX_ALIKE = 1_000
const MAX_ALIKE_LENGTH = 200

/** For a header that is remembered: the one that other connections have, if there is one. */
export function shared(header: Header): Header {
  const { name, value } = header
  const alike = ALIKE.get(name)
  const known = alike?.get(value)
  if (known !== undefined || alike === undefined) return known ?? header
  if (alike.size < MAX_ALIKE && value.length < MAX_ALIKE_LENGTH) alike.set(value, header)
  return header
}

/** The same name with another value. */
export function withValue({ name, kind }: Header, value: string): Header {
  const isSure = kind === HeaderKind.REGULAR && name !== 'te'
  return isSure ? { name, value, kind } : newHeader(name, value)
}

function kindOf(name: string, value: string): HeaderKind {
  if (name.startsWith(':')) {
    const isEmptyPath = name === ':path' && value === ''
    return isEmptyPath ? HeaderKind.FORBIDDEN : (PSEUDO.get(name) ?? HeaderKind.FORBIDDEN)
  }
  const isForbidden =
    name === '' ||
    OF_HTTP1.has(name) ||
    /[A-Z]/.test(name) ||
    (name === 'te' && value !== 'trailers')
  return isForbidden ? HeaderKind.FORBIDDEN : HeaderKind.REGULAR
}

/** Whether these begin a request: its pseudo headers first and once each, nothing forbidden. */
export function areRequestHeaders(headers: readonly Header[]): boolean {
  let seen = 0
  let isBehindPseudo = false
  for (const { kind } of headers) {
    if (kind === HeaderKind.REGULAR) {
      isBehindPseudo = true
    } else if (isBehindPseudo || (kind & (seen | HeaderKind.FORBIDDEN)) !== 0) {
      return false
    }
    seen |= kind
  }
  const needed = HeaderKind.METHOD | HeaderKind.SCHEME | HeaderKind.PATH
  return (seen & needed) === needed
}
