/** The network and the time, as the parts of a live migration see them. A simulation replaces both. */
import { LedgerError } from '@ringledger/base'
import type { RequestInit, TlsClientSettings } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network'
import {
  type Credentials,
  parseJsonBody,
  type RemotingCommand,
  ResponseCode,
  requestName,
  signed,
} from '@ringledger/protocol'
import { isObject } from '@ringledger/store/state'

export type Table = Readonly<Record<string, unknown>>
export type Result = Pick<RemotingCommand, 'code' | 'remark' | 'body'> &
  Partial<Pick<RemotingCommand, 'ext'>>

export interface Remote {
  /** Resolves with any response. @throws LedgerError TIMEOUT, CLOSED */
  request(address: string, request: RequestInit, timeoutMs?: number): Promise<Result>
}

export interface Timers {
  nowMs(): number
  wallMs(): number
  after(delayMs: number): Promise<void>
}

export const systemTimers: Timers = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after: (delayMs) => new Promise((resolve) => setTimeout(resolve, delayMs).unref()),
}

const TIMEOUT_MS = 10_000
const CONNECT_TIMEOUT_MS = 3_000

export class RemoteServers implements Remote {
  readonly #credentials: Credentials | undefined
  readonly #pool: ConnectionPool

  constructor(credentials: Credentials | undefined, tls?: TlsClientSettings) {
    this.#credentials = credentials
    this.#pool = new ConnectionPool({ connectTimeoutMs: CONNECT_TIMEOUT_MS, tls })
  }

  request(address: string, request: RequestInit, timeoutMs: number = TIMEOUT_MS): Promise<Result> {
    return this.#pool.request(address, signed(request, this.#credentials), timeoutMs)
  }

  close(): void {
    void this.#pool.close('the broker is stopping')
  }
}

/** The body of a successful response. @throws LedgerError, BAD_REQUEST for any other */
export async function bodyOf(
  remote: Remote,
  address: string,
  request: RequestInit,
  timeoutMs?: number,
): Promise<Buffer> {
  const { code, remark = '', body } = await remote.request(address, request, timeoutMs)
  if (code === ResponseCode.SUCCESS) return body
  const reason = remark.split('\n')[0]?.trim() || `code ${code}`
  throw new LedgerError(
    'BAD_REQUEST',
    `${address} rejected ${requestName(request.code)}: ${reason}`,
  )
}

/** Empty for anything but a JSON object. */
export function tableOf(value: unknown): Table {
  return isObject(value) ? value : {}
}

export function tableIn(body: Buffer): Table {
  return tableOf(parseJsonBody(body))
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
