/**
 * Sends requests to name servers and brokers. Owns the connections of one mqadmin run, and the
 * error messages for servers that are unreachable or reject a request.
 */

import { LedgerError } from '@ringledger/base'
import type { RemotingClient, TlsClientSettings } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network'
import {
  type CommandInit,
  type Credentials,
  type RemotingCommand,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import {
  AdminError,
  lacksPermission,
  NoNameServerError,
  RejectedError,
  type Silence,
  SilentError,
  UsageError,
} from './errors.ts'
import { answerOf, type Fact, factOrDenial } from './fact.ts'
import { LATE_MS, Silences } from './silences.ts'

export const DEFAULT_NAME_SERVER = '127.0.0.1:9876'
const DEFAULT_TIMEOUT_MS = 5_000

export interface AdminRequest {
  readonly code: number
  readonly ext?: CommandInit['ext']
  readonly body?: Uint8Array
  /** Response codes that the caller handles in addition to 0. All others are errors. */
  readonly accept?: readonly number[]
  /** Overrides the timeout of `Admin`, for example for a server that is probably down. */
  readonly timeoutMs?: number | undefined
}

/**
 * The name servers, from `-n`, else from NAMESRV_ADDR, else the default address on this machine.
 */
export interface NameServers {
  readonly addresses: readonly string[]
  readonly source: 'option' | 'environment' | 'default'
}

/** @throws UsageError when an address is not `host:port`. */
export function nameServersFrom(
  option: string | undefined,
  environment: Readonly<Record<string, string | undefined>>,
): NameServers {
  const fromEnvironment = environment.NAMESRV_ADDR?.trim() || undefined
  const text = option ?? fromEnvironment ?? DEFAULT_NAME_SERVER
  const addresses = text
    .split(/[;,]/)
    .map((address) => address.trim())
    .filter((address) => address !== '')
  const wrong = addresses.find((address) => !/^(\[[^\]]+\]|[^:\s]+):\d{1,5}$/.test(address))
  if (wrong !== undefined || addresses.length === 0) {
    const where = option === undefined ? 'NAMESRV_ADDR' : '-n'
    throw new UsageError(`${where}: '${wrong ?? text}' is not host:port; separate several with ;`)
  }
  const source = option !== undefined ? 'option' : fromEnvironment ? 'environment' : 'default'
  return { addresses, source }
}

export interface AdminOptions {
  readonly timeoutMs?: number
  /** Absent: requests are not signed. */
  readonly credentials?: Credentials | undefined
  /** Absent: connections use plaintext. */
  readonly tls?: TlsClientSettings | undefined
  /** Once it is aborted, every further request fails with an AdminError. */
  readonly signal?: AbortSignal | undefined
  /** Runs before every request. If it throws, no connection is opened and nothing is sent. */
  readonly guard?: (address: string, request: AdminRequest) => Promise<void>
}

type Role = 'broker' | 'name server'

interface NameServerResponse {
  readonly address: string
  readonly response: RemotingCommand
}

export class Admin {
  readonly #nameServers: NameServers
  readonly #timeoutMs: number
  readonly #credentials: Credentials | undefined
  readonly #signal: AbortSignal | undefined
  readonly #guard: AdminOptions['guard']
  readonly #pool: ConnectionPool
  readonly #unreachable = new Silences()
  /** Only name servers: a broker may need long for one request, and not for the next. */
  readonly #unresponsive = new Silences()
  /** The name server that responded first to the last query. It is asked first. */
  #preferredNameServer: string | undefined

  constructor(nameServers: NameServers, options: AdminOptions = {}) {
    this.#nameServers = nameServers
    this.#timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.#credentials = options.credentials
    this.#pool = new ConnectionPool({ tls: options.tls })
    this.#signal = options.signal
    this.#guard = options.guard
  }

  /**
   * Sends a query to the name servers in turn, and resolves with the first response. The next one
   * is asked when one has failed or is late, so that a hanging name server costs no timeout.
   * @throws AdminError when none responds, RejectedError when the request is rejected.
   */
  async invokeNameServer(request: AdminRequest): Promise<RemotingCommand> {
    const rank = (address: string): number => (address === this.#preferredNameServer ? 0 : 1)
    const asked = new Map<string, Promise<NameServerResponse>>()
    const { addresses } = this.#nameServers
    for (const address of addresses.toSorted((a, b) => rank(a) - rank(b))) {
      const latest = this.#query(address, request)
      asked.set(address, latest)
      const next = Promise.race([latest, Promise.any(asked.values())])
      if ((await unlessLate(next)) !== undefined) break
    }
    const { address, response } = await this.#firstOf(
      addresses.flatMap((one) => asked.get(one) ?? []),
    )
    this.#preferredNameServer = address
    return this.#accepted(response, address, request, 'name server')
  }

  /**
   * Sends a query to every name server. Resolves with the first response, and with those that are
   * not late after it.
   * @throws AdminError when none responds, RejectedError when the request is rejected.
   */
  async invokePromptNameServers(request: AdminRequest): Promise<RemotingCommand[]> {
    const asked = this.#nameServers.addresses.map((address) => this.#query(address, request))
    await this.#firstOf(asked)
    return (await Promise.all(asked.map(unlessLate)))
      .filter((one) => one !== undefined)
      .map(({ address, response }) => this.#accepted(response, address, request, 'name server'))
  }

  /** @throws SilentError, RejectedError */
  async invokeNameServerAt(address: string, request: AdminRequest): Promise<RemotingCommand> {
    const response = await this.#invoke(address, request, 'name server')
    return this.#accepted(response, address, request, 'name server')
  }

  /** Sends the request to all name servers at once. @throws NoNameServerError when none responds */
  async askEachNameServer(
    request: AdminRequest,
  ): Promise<{ readonly address: string; readonly fact: Fact<RemotingCommand> }[]> {
    const each = await Promise.all(
      this.#nameServers.addresses.map(async (address) => {
        return { address, fact: await factOrDenial(this.invokeNameServerAt(address, request)) }
      }),
    )
    const reasons = each.flatMap(({ fact }) => (fact.kind === 'silent' ? fact.error.reason : []))
    if (reasons.length === each.length) throw this.#noNameServer(reasons)
    return each
  }

  /**
   * Sends the request to every name server; `response` is undefined for one that does not respond.
   * @throws AdminError when none responds, RejectedError when the request is rejected.
   */
  async invokeEachNameServer(
    request: AdminRequest,
  ): Promise<{ readonly address: string; readonly response: RemotingCommand | undefined }[]> {
    return (await this.askEachNameServer(request)).map(({ address, fact }) => {
      if (fact.kind === 'rejected' || fact.kind === 'unsupported') throw fact.error
      return { address, response: answerOf(fact) }
    })
  }

  /**
   * Sends the request to a broker.
   * @throws SilentError when it does not respond, RejectedError when it rejects the request.
   */
  async invokeBroker(address: string, request: AdminRequest): Promise<RemotingCommand> {
    const response = await this.#invoke(address, request, 'broker')
    return this.#accepted(response, address, request, 'broker')
  }

  /** When the certificate of a connected server expires; undefined without TLS. */
  async certificateEndsAtMs(address: string): Promise<number | undefined> {
    return (await this.#pool.find(address))?.certificateEndsAtMs
  }

  /** Closes the connection, so that the next request to this server opens a new one. */
  forget(address: string): void {
    this.#pool.forget(address, 'mqadmin reconnects, because another request on it failed')
  }

  close(): Promise<void> {
    return this.#pool.close()
  }

  async #query(address: string, request: AdminRequest): Promise<NameServerResponse> {
    return { address, response: await this.#invoke(address, request, 'name server') }
  }

  #firstOf(asked: readonly Promise<NameServerResponse>[]): Promise<NameServerResponse> {
    return Promise.any(asked).catch(({ errors }: AggregateError) => {
      const other = errors.find((error) => !(error instanceof SilentError))
      throw other ?? this.#noNameServer(errors.map(({ reason }) => reason))
    })
  }

  async #invoke(address: string, request: AdminRequest, role: Role): Promise<RemotingCommand> {
    if (this.#guard !== undefined) await this.#guard(address, request)
    if (this.#signal?.aborted) throw new AdminError('the command was cancelled')
    const { code, ext, body, timeoutMs = this.#timeoutMs } = request
    const signedRequest = signed({ code, ext, body }, this.#credentials)
    let client: RemotingClient | undefined
    try {
      client = await this.#unreachable.limit(address, this.#pool.connect(address, timeoutMs))
      // Name servers return producer routes to Java and Go clients.
      const response = client.request({ ...signedRequest, language: 'OTHER' }, timeoutMs)
      return await (role === 'broker' ? response : this.#unresponsive.limit(address, response))
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      const hint = role === 'broker' ? 'list the brokers with: mqadmin clusterList' : undefined
      const silence = silenceOf(error, client !== undefined)
      throw new SilentError(`the ${role} at ${address}`, silence, reasonOf(error), hint)
    }
  }

  #accepted(
    response: RemotingCommand,
    address: string,
    request: AdminRequest,
    role: Role,
  ): RemotingCommand {
    if (response.code === ResponseCode.SUCCESS || request.accept?.includes(response.code)) {
      return response
    }
    const reason = response.remark?.trim() || 'no reason given'
    const name = responseName(response.code)
    const isUnsigned = this.#credentials === undefined && lacksPermission(response.code, reason)
    throw new RejectedError(
      response.code,
      `the ${role} at ${address} rejected request ${request.code}: ${reason} (${name})`,
      reason,
      isUnsigned ? SIGN : undefined,
      response.ext,
    )
  }

  #noNameServer(failures: readonly string[]): NoNameServerError {
    const { addresses, source } = this.#nameServers
    const from = {
      option: '',
      environment: ' (from NAMESRV_ADDR)',
      default: ' (the default)',
    }[source]
    const isInstalled = import.meta.url.endsWith('.js')
    const cluster = isInstalled ? 'ringledger start' : './fast-try.sh start'
    const start = `start one with: mqnamesrv   or a whole cluster with: ${cluster}`
    const other = 'or use another one with: -n host:port, or NAMESRV_ADDR=host:port'
    return new NoNameServerError(
      `no name server responds at ${addresses.join(';')}${from}: ${failures.join('; ')}`,
      // One with a rejected certificate runs, and its failure has the remedy.
      failures.some((text) => text.includes('its certificate')) ? other : `${start}\n${other}`,
    )
  }
}

/** Undefined if the query fails or is late. It continues in that case. */
function unlessLate(query: Promise<NameServerResponse>): Promise<NameServerResponse | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(undefined), LATE_MS)
    query.then(resolve, () => resolve(undefined)).finally(() => clearTimeout(timer))
  })
}

const SIGN =
  'this cluster requires authentication: pass a file with accessKey and secretKey as --credentials <file>, or set ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY'

function silenceOf(error: LedgerError, wasConnected: boolean): Silence {
  if (wasConnected) return error.code === 'TIMEOUT' ? 'noResponse' : 'disconnected'
  const cause = error.cause as NodeJS.ErrnoException | undefined
  return cause?.code === 'ECONNREFUSED' ? 'notListening' : 'noConnection'
}

/** The cause as the operating system reported it, if there is one. */
function reasonOf(error: LedgerError): string {
  const cause = error.cause as NodeJS.ErrnoException | undefined
  if (cause?.code === 'ECONNREFUSED') return 'nothing is listening there'
  if (cause?.code === 'ENOTFOUND') return 'the host name is unknown'
  // A server that closes the connection with a second request unread resets it.
  if (/ended: (closed by the server|\w+ (ECONNRESET|EPIPE))$/.test(error.message)) {
    return 'the server closed the connection without a response; it may require TLS (--tls) or a client certificate'
  }
  return error.message
}

function responseName(code: number): string {
  const found = Object.entries(ResponseCode).find(([, value]) => value === code)
  return found === undefined ? `code ${code}` : `${found[0]}, code ${code}`
}
