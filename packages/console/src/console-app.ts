/**
 * The console's web server: it serves the page, and mqadmin's commands as JSON. Invariants: only a
 * request from the page itself can change the cluster; the server has no permissions beyond the
 * credentials that its operator configured; a visitor whom the brokers reject sees nothing of the
 * cluster.
 */
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import type { Guard } from '@ringledger/base'
import { LedgerError, shellWord } from '@ringledger/base'
import {
  type Admin,
  AdminError,
  AlreadyExistsError,
  clusterBrokers,
  isTemporary,
  messageFilter,
  type NameServers,
  NotFoundError,
  RejectedError,
  statusAt,
  tailStep,
  UsageError,
} from '@ringledger/mqadmin'
import type { TlsClientSettings } from '@ringledger/network'
import { type Credentials, EXISTED_FIELD, ResponseCode, stringifyJson } from '@ringledger/protocol'
import { type Context, Hono, type MiddlewareHandler } from 'hono'
import { bodyLimit } from 'hono/body-limit'
import { deleteCookie, getCookie, setCookie } from 'hono/cookie'
import { etag } from 'hono/etag'
import { secureHeaders } from 'hono/secure-headers'
import { AnonymousAccess } from './anonymous-access.ts'
import { confinedAdmin, NotAReadError } from './confined-admin.ts'
import {
  findCommand,
  needsSignIn,
  optionsOf,
  type Values,
  withoutSecrets,
} from './console-commands.ts'
import { libraryFile, type PageFile, pageFile } from './page-files.ts'
import { SharedReads } from './shared-reads.ts'
import { SignIns } from './sign-ins.ts'

export interface ConsoleSettings {
  readonly nameServers: NameServers
  readonly isReadOnly: boolean
  /** Accepted host names, in addition to IP addresses and this host's own name. */
  readonly names?: readonly string[]
  /**
   * The operator's credentials. Without them, visitors sign in if the cluster has authentication.
   */
  readonly credentials?: Credentials | undefined
  readonly tls?: TlsClientSettings | undefined
}

interface Visitors {
  readonly signIns: SignIns
  readonly anonymous: AnonymousAccess
}

/** Large enough for a message sent from the page, including its JSON escapes. */
const MAX_REQUEST_BYTES = 16 * 1024 * 1024
const COOKIE = 'ringledger-console'
/**
 * Prevents CSRF: another origin needs a CORS preflight to set it, which this server never allows.
 */
const OWN_HEADER = 'x-ringledger-console'

export function consoleApp(settings: ConsoleSettings, guard: Guard): Hono {
  const signIns = new SignIns()
  const anonymous = new AnonymousAccess((ask) => withAdmin(settings, settings.credentials, ask))
  const app = new Hono()
  app.use(secureHeaders({ contentSecurityPolicy: POLICY, strictTransportSecurity: false }))
  app.use(onlyOwnNames(settings.names ?? []))
  // The page polls, so unchanged responses are not sent again.
  app.use(etag())
  app.post('/api/*', onlyOwnPage, bodyLimit({ maxSize: MAX_REQUEST_BYTES, onError: tooLarge }))
  app.get('/', (context) => send(context, pageFile('index.html')))
  app.get('/page/:name{.+}', (context) => send(context, pageFile(context.req.param('name'))))
  app.get('/library/:name', (context) => send(context, libraryFile(context.req.param('name'))))
  for (const add of [addCommands, addTail, addSignIn]) add(app, settings, { signIns, anonymous })
  app.onError((error, context) => errorResponse(error, context, guard))
  return app
}

function addCommands(app: Hono, settings: ConsoleSettings, { signIns, anonymous }: Visitors): void {
  const reads = new SharedReads()
  const run = async (context: Context, changes: boolean, values: Values): Promise<Response> => {
    const command = findCommand(context.req.param('name') ?? '', changes)
    if (command === undefined) return context.json({ error: 'unknown command' }, 404)
    const options = optionsOf(command, values)
    const signedIn = signIns.find(getCookie(context, COOKIE))
    if (signedIn === undefined && needsSignIn(command)) {
      return context.json({ error: 'sign in to see or change users and ACLs' }, 401)
    }
    if (signedIn === undefined) await anonymous.check(command.name)
    const credentials = signedIn ?? settings.credentials
    const ask = async (signal?: AbortSignal): Promise<string> => {
      const run = async (admin: Admin): Promise<unknown> =>
        withoutSecrets(command, (await command.run(admin, options)).json)
      return stringifyJson(await withAdmin(settings, credentials, run, signal, changes))
    }
    const question = JSON.stringify([credentials, command.name, values])
    const json = changes ? await ask() : await reads.ask(question, context.req.raw.signal, ask)
    return context.body(json, 200, {
      'content-type': 'application/json',
      'cache-control': 'private, no-cache',
    })
  }
  app.get('/api/commands/:name', (context) => run(context, false, context.req.query()))
  app.post('/api/commands/:name', async (context) => {
    const rejection = { error: 'this console was started with --read-only' }
    if (settings.isReadOnly) return context.json(rejection, 403)
    return await run(context, true, await context.req.json<Values>())
  })
}

/** It only reads. It is a POST because the cursor of many queues does not fit into a URL. */
function addTail(app: Hono, settings: ConsoleSettings, { signIns, anonymous }: Visitors): void {
  app.post('/api/tail', async (context) => {
    const signedIn = signIns.find(getCookie(context, COOKIE))
    if (signedIn === undefined) await anonymous.check('tail')
    const { topic, cursor, ...parts } = (await context.req.json<Values | null>()) ?? {}
    if (typeof topic !== 'string' || typeof cursor !== 'object' || cursor === null) {
      throw new UsageError('a tail needs a topic and a cursor')
    }
    const filter = messageFilter(parts)
    const step = (admin: Admin): Promise<object> => tailStep(admin, topic, cursor as Values, filter)
    const credentials = signedIn ?? settings.credentials
    return context.json(await withAdmin(settings, credentials, step, context.req.raw.signal))
  })
}

function addSignIn(app: Hono, settings: ConsoleSettings, { signIns, anonymous }: Visitors): void {
  const { nameServers, isReadOnly } = settings
  app.get('/api/about', (context) => {
    const user = signIns.find(getCookie(context, COOKIE))?.accessKey
    const { addresses } = nameServers
    const isAdmitted = user !== undefined || anonymous.wasAccepted
    return context.json({ nameServers: isAdmitted ? addresses : [], isReadOnly, user })
  })
  // It is apart from `about`, which must not wait for brokers that are down.
  app.get('/api/sign-in', async (context) => {
    const isOffered = !(await anonymous.isAccepted()) || settings.credentials !== undefined
    return context.json({ isOffered })
  })
  app.post('/api/sign-in', async (context) => {
    const { accessKey, secretKey } = await context.req.json<Values>()
    const credentials = { accessKey: String(accessKey ?? ''), secretKey: String(secretKey ?? '') }
    await withAdmin(settings, credentials, checkKeys)
    const options = { httpOnly: true, sameSite: 'Strict', path: '/' } as const
    setCookie(context, COOKIE, signIns.add(credentials), options)
    return context.json({ user: credentials.accessKey })
  })
  app.post('/api/sign-out', (context) => {
    signIns.remove(deleteCookie(context, COOKIE))
    return context.json({})
  })
}

/** Each request has its own connections, because visitors sign with different credentials. */
async function withAdmin<Result>(
  { nameServers, tls }: ConsoleSettings,
  credentials: Credentials | undefined,
  ask: (admin: Admin) => Promise<Result>,
  signal?: AbortSignal,
  mayChange = false,
): Promise<Result> {
  const admin = confinedAdmin(nameServers, { credentials, tls, signal }, mayChange)
  try {
    return await ask(admin)
  } finally {
    await admin.close()
  }
}

/**
 * All replicas have the same users, so one response is enough. A valid user without permissions on
 * the cluster is also rejected, but with a different reason.
 */
async function checkKeys(admin: Admin): Promise<void> {
  const members = (await clusterBrokers(admin)).flatMap(({ addresses }) => [...addresses.values()])
  let silence: unknown
  for (const address of members) {
    try {
      await statusAt(admin, address)
      return
    } catch (error) {
      if (error instanceof RejectedError && error.isUnknownCaller) throw error
      if (error instanceof RejectedError && error.isAccessDenied) return
      silence ??= error
    }
  }
  throw silence
}

const POLICY = {
  defaultSrc: ["'none'"],
  scriptSrc: ["'self'"],
  styleSrc: ["'self'"],
  connectSrc: ["'self'"],
  imgSrc: ['data:'],
  baseUri: ["'none'"],
  formAction: ["'none'"],
  frameAncestors: ["'none'"],
}

/**
 * Prevents DNS rebinding: another site can resolve its own name to this host, which makes its page
 * same-origin. It cannot do so with an IP address, or with a name that only this host has.
 */
function onlyOwnNames(names: readonly string[]): MiddlewareHandler {
  const own = ['localhost', hostname(), ...names].map((name) => name.toLowerCase())
  return async (context, next) => {
    const { hostname: name } = new URL(context.req.url)
    const isAddress = isIP(name.replace(/^\[|\]$/g, '')) !== 0
    if (isAddress || own.includes(name)) return next()
    return context.text(
      `Start the console with --name ${shellWord(name)} to open it under this name.\n`,
      403,
    )
  }
}

const onlyOwnPage: MiddlewareHandler = async (context, next) => {
  if (context.req.header(OWN_HEADER) === undefined) {
    return context.json({ error: 'cross-site request rejected' }, 403)
  }
  return next()
}

function tooLarge(context: Context): Response {
  const error = `the request is larger than ${MAX_REQUEST_BYTES / 2 ** 20} MiB: send a smaller message`
  return context.json({ error }, 413)
}

function send(context: Context, file: PageFile | undefined): Response {
  if (file === undefined) return context.notFound() as Response
  return context.body(file.text, 200, { 'content-type': file.type, 'cache-control': 'no-cache' })
}

/** Maps errors to HTTP statuses. A rejection by the cluster is not an internal error. */
function errorResponse(error: Error, context: Context, guard: Guard): Response {
  if (error instanceof RejectedError && error.isAccessDenied) {
    // The page shows the sign-in form for 401, and the missing permission for 403.
    const status = error.isUnknownCaller ? 401 : 403
    return context.json({ error: error.reason }, status)
  }
  if (error instanceof NotAReadError) return context.json({ error: error.message }, 403)
  // Lines that name other commands of mqadmin are for people at a terminal.
  const given = error instanceof AdminError ? error.hint : undefined
  const hint = given?.replace(/^.*mqadmin .*\n?/gm, '').trim() || undefined
  const body = { error: error.message, hint }
  if (error instanceof UsageError || error instanceof SyntaxError) return context.json(body, 400)
  if (error instanceof AdminError) return context.json(body, statusOf(error))
  if (error instanceof LedgerError) return context.json(body, 502)
  guard.contain(error, 'an HTTP request', { protocol: 'http' })
  return context.json({ error: "internal error; see the console's log" }, 500)
}

/** Only 502 says that the cluster may be unhealthy. */
function statusOf(error: AdminError): 404 | 409 | 422 | 502 {
  if (error instanceof NotFoundError) return 404
  if (error instanceof AlreadyExistsError) return 409
  if (!(error instanceof RejectedError) || isTemporary(error)) return 502
  if (error.ext[EXISTED_FIELD] !== undefined) return 409
  return REJECTIONS[error.code] ?? 502
}

const REJECTIONS: Readonly<Record<number, 404 | 422>> = {
  [ResponseCode.TOPIC_NOT_EXIST]: 404,
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST]: 404,
  [ResponseCode.INVALID_PARAMETER]: 422,
  [ResponseCode.MESSAGE_ILLEGAL]: 422,
}
