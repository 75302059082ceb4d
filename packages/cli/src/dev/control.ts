/**
 * Serves the calls that steer the development broker over HTTP (docs/develop/testing.md).
 * Invariant: no web page can make one, whatever name it has resolved to this host.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Guard } from '@ringledger/base'
import { type Admin, AdminError, RejectedError } from '@ringledger/mqadmin'
import { ResponseCode, STEER_BROKER } from '@ringledger/protocol'

const MAX_REQUEST_BYTES = 4_096
const HOUR_MS = 3_600_000
/** The broker ends each call itself, and says why. */
const RESPONSE_RESERVE_MS = 300_000
const STATUS_BY_CODE: ReadonlyMap<number, number> = new Map([
  [ResponseCode.INVALID_PARAMETER, 400],
  [ResponseCode.CONSUME_MSG_TIMEOUT, 409],
])

type Values = Record<string, string | number | undefined>

interface Parameter {
  readonly expected: string
  accepts(value: unknown): boolean
  /** Present, even as undefined: the parameter is optional. */
  readonly default?: string | number | undefined
}

const NAME: Parameter = {
  expected: 'a name',
  accepts: (value) => typeof value === 'string' && value !== '',
}

function duration(maxMs: number): Parameter {
  return {
    expected: `a whole number of milliseconds from 0 to ${maxMs}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= maxMs,
  }
}

function oneOf(...words: unknown[]): Parameter {
  return { expected: `one of ${words.join(', ')}`, accepts: (value) => words.includes(value) }
}

const CALLS: Readonly<Record<string, Readonly<Record<string, Parameter>>>> = {
  'advance-time': { ms: duration(366 * 24 * HOUR_MS) },
  'wait-until-consumed': {
    group: NAME,
    timeoutMs: { ...duration(HOUR_MS), default: 30_000 },
    retries: { ...oneOf('wait', 'advance', 'ignore'), default: 'wait' },
  },
  messages: {
    topic: NAME,
    state: { ...oneOf('stored', 'delayed', 'half', 'abandoned', 'dead'), default: undefined },
  },
  reset: {},
}

class HttpError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

export interface ControlOptions {
  readonly path: string
  readonly brokerAddr: string
  connect(): Admin
}

/** The handler returns false for a request outside of `path`. */
export function controlHandler(
  options: ControlOptions,
): (request: IncomingMessage, response: ServerResponse, guard: Guard) => boolean {
  return (request, response, guard) => {
    if (!`${request.url}/`.startsWith(`${options.path}/`)) return false
    const send = (status: number, body: string): void => {
      response.writeHead(status, { 'content-type': 'application/json' }).end(body)
    }
    run(options, request, response).then(
      (body) => send(200, body),
      (error: Error) => {
        const isForeseen = error instanceof HttpError || error instanceof AdminError
        if (!isForeseen && !request.errored) guard.contain(error, 'a control call')
        send(
          error instanceof HttpError ? error.status : 500,
          JSON.stringify({ error: reasonOf(error) }),
        )
      },
    )
    return true
  }
}

function reasonOf(error: Error): string {
  if (error instanceof RejectedError) return error.reason
  // The hints of `mqadmin` are about remote brokers.
  return error instanceof AdminError ? 'the broker is not running, or has stalled' : error.message
}

async function run(
  { path, brokerAddr, connect }: ControlOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<string> {
  const { headers, method, url = '' } = request
  // A browser adds the origin to every POST, also to the same origin after DNS rebinding.
  if (headers.origin !== undefined) throw new HttpError(403, 'web pages cannot steer the broker')
  const call = url.slice(path.length + 1)
  const parameters = Object.hasOwn(CALLS, call) ? CALLS[call] : undefined
  if (parameters === undefined) {
    throw new HttpError(404, `unknown call; use ${Object.keys(CALLS).join(', ')}`)
  }
  if (method !== 'POST' || !/^application\/json\s*(;|$)/i.test(headers['content-type'] ?? '')) {
    throw new HttpError(400, 'send a POST with the header Content-Type: application/json')
  }
  const values = valuesOf(await readObject(request), parameters)
  const admin = connect()
  // The broker ends a wait when its connection closes.
  response.once('close', () => void admin.close())
  const { code, remark, body } = await admin.invokeBroker(brokerAddr, {
    code: STEER_BROKER,
    ext: { ...values, call },
    accept: [...STATUS_BY_CODE.keys()],
    timeoutMs: Number(values.timeoutMs ?? 0) + RESPONSE_RESERVE_MS,
  })
  const status = STATUS_BY_CODE.get(code)
  if (status !== undefined) throw new HttpError(status, remark ?? '')
  return String(body) || '{}'
}

async function readObject(request: IncomingMessage): Promise<Values> {
  let body = Buffer.alloc(0)
  for await (const chunk of request) {
    if (body.length <= MAX_REQUEST_BYTES) body = Buffer.concat([body, chunk])
  }
  if (body.length > MAX_REQUEST_BYTES) {
    throw new HttpError(400, `the body exceeds ${MAX_REQUEST_BYTES} bytes`)
  }
  let parsed: unknown
  try {
    parsed = JSON.parse(String(body) || '{}')
  } catch (error) {
    throw new HttpError(400, `the body is not JSON: ${(error as Error).message}`)
  }
  if (parsed instanceof Object && !Array.isArray(parsed)) return parsed as Values
  throw new HttpError(400, 'the body must be a JSON object')
}

function valuesOf(given: Values, parameters: Readonly<Record<string, Parameter>>): Values {
  const unknown = Object.keys(given).find((name) => !Object.hasOwn(parameters, name))
  if (unknown !== undefined) {
    const known = Object.keys(parameters).join(', ') || 'none'
    throw new HttpError(400, `unknown parameter ${unknown}; this call has ${known}`)
  }
  const values: Values = {}
  for (const [name, parameter] of Object.entries(parameters)) {
    const value = given[name] ?? undefined
    const isValid = value === undefined ? 'default' in parameter : parameter.accepts(value)
    if (!isValid) throw new HttpError(400, `${name} must be ${parameter.expected}`)
    values[name] = value ?? parameter.default
  }
  return values
}
