/**
 * The client's link to one replica: its address and a lazily opened connection. Every failure
 * reports whether the request may have been executed.
 */
import { LedgerError } from '@ringledger/base'
import { RemotingClient, type TlsClientSettings } from '@ringledger/network'
import { addressText, type MemberAddress } from '../peers.ts'
import { type Body, writeBody } from '../wire/body.ts'
import { readResponse, type WireResponse } from '../wire/messages.ts'

/** Likely causes when a server closes a connection without ever responding. */
const DEMANDS_TLS = '; the server may require TLS (--tls)'
const DEMANDS_CERTIFICATE = '; the server may require a trusted client certificate (--tls-cert)'

/** No response arrived. If `mayBeDone` is set, the request was sent and may have been executed. */
export class NoResponse extends LedgerError {
  readonly mayBeDone: boolean

  constructor(message: string, mayBeDone: boolean, cause: unknown) {
    super(mayBeDone ? 'TIMEOUT' : 'BUSY', message, { cause })
    this.mayBeDone = mayBeDone
  }

  override get mayStillCommit(): boolean {
    return this.mayBeDone
  }
}

/** A response with the remark from its header. */
export interface LinkResponse extends WireResponse {
  readonly remark: string | undefined
}

export class ReplicaLink {
  /** `host:port` of its client port. */
  readonly address: string
  readonly #tls: TlsClientSettings | undefined
  #id: string
  #client: RemotingClient | undefined
  #connecting: Promise<RemotingClient> | undefined
  #hasResponded = false

  constructor(member: MemberAddress, tls?: TlsClientSettings) {
    this.#tls = tls
    this.#id = member.id
    this.address = addressText(member)
  }

  /** Empty until the replica has reported its id. */
  get id(): string {
    return this.#id
  }

  /** Adopts the id that the replica reports, unless the user specified one. */
  identify(id: string): void {
    if (this.#id === '') this.#id = id
  }

  /** The name used in messages. */
  get name(): string {
    return this.id === '' ? this.address : this.id
  }

  /**
   * Sends one request and waits for its response, whatever the response code.
   * @throws NoResponse
   */
  async request(code: number, body: Body, timeoutMs: number): Promise<LinkResponse> {
    const client = await this.#connected(timeoutMs)
    const remoteId = this.id === '' ? undefined : this.id
    try {
      const response = await client.request(
        { code, body: writeBody({ ...body, remoteId }) },
        timeoutMs,
      )
      this.#hasResponded = true
      if (response.body.length === 0) {
        throw new LedgerError(
          'BAD_REQUEST',
          response.remark ?? `the response has code ${response.code} and no body`,
        )
      }
      return { ...readResponse(response.body), remark: response.remark }
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      const isRejection = error.code === 'CLOSED' && !this.#hasResponded
      const hint = this.#tls === undefined ? DEMANDS_TLS : DEMANDS_CERTIFICATE
      throw new NoResponse(
        `${this.name}: ${error.message}${isRejection ? hint : ''}`,
        error.code !== 'BUSY',
        error,
      )
    }
  }

  async close(): Promise<void> {
    await this.#client?.close()
  }

  async #connected(timeoutMs: number): Promise<RemotingClient> {
    if (this.#client?.connected === true) return this.#client
    this.#connecting ??= this.#connect(timeoutMs).finally(() => {
      this.#connecting = undefined
    })
    return await this.#connecting
  }

  async #connect(timeoutMs: number): Promise<RemotingClient> {
    const client = new RemotingClient({ connectTimeoutMs: timeoutMs, tls: this.#tls })
    try {
      await client.connect(this.address)
    } catch (error) {
      const isOwnMistake = !(error instanceof LedgerError) || error.code === 'BAD_CONFIG'
      if (isOwnMistake) throw error
      throw new NoResponse(`${this.name}: ${error.message}`, false, error)
    }
    this.#client = client
    return client
  }
}
