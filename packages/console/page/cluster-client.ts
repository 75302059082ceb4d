/** The HTTP client for the console's server, which forwards each command to the cluster. */
import { t } from './language.ts'

export type Options = Readonly<Record<string, string | number | boolean | undefined>>

/**
 * `unsigned`: the cluster requires authentication and the visitor has not signed in. `forbidden`:
 * the user lacks the permission. `missing`, `exists` and `invalid`: the request is at fault.
 */
export type RejectionKind = 'unsigned' | 'forbidden' | 'missing' | 'exists' | 'invalid' | 'failed'

/** A failed request. The message is shown to the user. */
export class Rejection extends Error {
  readonly kind: RejectionKind

  constructor(message: string, kind: RejectionKind = 'failed') {
    super(message)
    this.kind = kind
  }
}

const KINDS: Readonly<Record<number, RejectionKind>> = {
  400: 'invalid',
  401: 'unsigned',
  403: 'forbidden',
  404: 'missing',
  409: 'exists',
  413: 'invalid',
  422: 'invalid',
}

export interface About {
  readonly nameServers: readonly string[]
  readonly isReadOnly: boolean
  readonly user?: string
}

export function about(): Promise<About> {
  return request('/api/about') as Promise<About>
}

/** Runs a command of mqadmin that only reads. */
export function read<Result>(
  command: string,
  options: Options = {},
  signal: AbortSignal | null = null,
): Promise<Result> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)]))
  return request(`/api/commands/${command}?${query}`, { signal }) as Promise<Result>
}

/** Runs a command of mqadmin that changes the cluster. */
export function change(command: string, options: Options): Promise<unknown> {
  return post(`/api/commands/${command}`, options)
}

/** The messages after `cursor` that match `filter`, and the cursor for the next call. */
export function tail<Step>(
  topic: string,
  cursor: object,
  filter: Options,
  signal: AbortSignal,
): Promise<Step> {
  return post('/api/tail', { topic, cursor, ...filter }, signal) as Promise<Step>
}

export async function isSignInOffered(): Promise<boolean> {
  return ((await request('/api/sign-in')) as { isOffered: boolean }).isOffered
}

export function signIn(accessKey: string, secretKey: string): Promise<unknown> {
  return post('/api/sign-in', { accessKey, secretKey })
}

export function signOut(): Promise<unknown> {
  return post('/api/sign-out', {})
}

function post(path: string, body: object, signal: AbortSignal | null = null): Promise<unknown> {
  const headers = { 'content-type': 'application/json', 'x-ringledger-console': '1' }
  return request(path, { method: 'POST', headers, body: JSON.stringify(body), signal })
}

async function request(path: string, init?: RequestInit): Promise<unknown> {
  let response: Response
  try {
    response = await fetch(path, init)
  } catch {
    throw new Rejection(t('The console is not running. Restart it with: ringledger console'))
  }
  const body = (await response.json()) as { error?: string; hint?: string }
  if (response.ok) return body
  const text = [body.error, body.hint].filter(Boolean).join('\n')
  const rejection = new Rejection(text, KINDS[response.status])
  // Any unauthenticated request brings up the sign-in form.
  if (rejection.kind === 'unsigned') dispatchEvent(new Event('unsigned'))
  throw rejection
}
