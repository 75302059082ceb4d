/**
 * A client's connections and pauses. Invariants: a broker gets a request only after it has answered
 * a heartbeat, so a send is never in doubt merely because its broker is frozen or unreachable; and
 * `close` leaves no socket and no timer.
 */
import { randomUUID } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import { clearTimeout, setTimeout } from 'node:timers'
import { DEDUPLICATE_EACH_FIELD, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { type ClientOptions, MessagingError } from './api.ts'
import { Connection, type ConnectionOwner, type Request } from './connection.ts'
import { asError, isTransient } from './errors.ts'
import { soon } from './soon.ts'

const DEFAULT_TIMEOUT_MS = 10_000
const FIRST_BACKOFF_MS = 10
const MAX_BACKOFF_MS = 500
/** A pause is at most about 30% of the outage so far. */
const BACKOFF_GROWTH = 1.3
const ASK_NEXT_MS = 500
const NAME_SERVER_TIMEOUT_MS = 5_000
const WARNING_INTERVAL_MS = 1_000

export class Servers implements ConnectionOwner {
  readonly options: ClientOptions
  /** The producer groups whose transactions this client checks. */
  readonly producerGroups: Set<string> = new Set()
  onRequest: ConnectionOwner['onRequest'] = () => {}
  readonly #clientId = `${process.pid}@${randomUUID()}`
  readonly nameServers: readonly string[]
  readonly #connections = new Map<string, Connection>()
  readonly #greeted = new WeakMap<Connection, Promise<Connection>>()
  readonly #pauses = new Set<() => void>()
  #nameServerAt: number
  #warnedMs = Number.NEGATIVE_INFINITY
  #closed: MessagingError | undefined

  constructor(options: ClientOptions, nameServers: readonly string[]) {
    this.options = options
    this.nameServers = nameServers
    this.#nameServerAt = Math.floor(Math.random() * nameServers.length)
  }

  /** Of a send, and of each other request that the application awaits. */
  get timeoutMs(): number {
    return this.options.sendTimeoutMs ?? DEFAULT_TIMEOUT_MS
  }

  /** Repeats `attempt` after transient errors. It gets the time that is left. */
  async retrying<Result>(
    attempt: (leftMs: number) => Promise<Result>,
    timeoutMs: number = this.timeoutMs,
    recover = (failures: number, _error: MessagingError): Promise<void> => this.backOff(failures),
  ): Promise<Result> {
    const untilMs = performance.now() + timeoutMs
    for (let failures = 1; ; failures++) {
      try {
        return await attempt(untilMs - performance.now())
      } catch (thrown) {
        const error = asError(thrown)
        if (!isTransient(error) || performance.now() >= untilMs) throw error
        await recover(failures, error)
      }
    }
  }

  probe(): Request {
    const producerDataSet = [...this.producerGroups].map((groupName) => ({ groupName }))
    const body = JSON.stringify({ clientID: this.#clientId, producerDataSet, consumerDataSet: [] })
    return { code: RequestCode.HEART_BEAT, body: Buffer.from(body) }
  }

  broker(address: string): Promise<Connection> {
    const connection = this.#connection(address)
    let greeted = this.#greeted.get(connection)
    if (greeted === undefined) {
      const greeting = { ...this.probe(), ext: { [DEDUPLICATE_EACH_FIELD]: true } }
      greeted = connection.request(greeting, Number.POSITIVE_INFINITY).then(({ ext }) => {
        connection.deduplicatesEach = ext[DEDUPLICATE_EACH_FIELD] === 'true'
        return connection
      })
      this.#greeted.set(connection, greeted)
    }
    return greeted
  }

  /**
   * The first success, or else any response. A slow name server does not delay the question to the
   * next one for long, and the next call starts with another, because this one may be outdated.
   */
  askNameServers(request: Request): Promise<RemotingCommand> {
    const count = this.nameServers.length
    const first = this.#nameServerAt++
    return new Promise((resolve, reject) => {
      let [asked, ended, isAnswered] = [0, 0, false]
      let [response, failure]: [RemotingCommand?, MessagingError?] = []
      const askNext = async (): Promise<void> => {
        if (isAnswered || asked === count) return
        const at = first + asked++
        const timer = setTimeout(askNext, ASK_NEXT_MS)
        try {
          const connection = this.#connection(this.nameServers[at % count] as string)
          response = await connection.request(request, NAME_SERVER_TIMEOUT_MS)
          isAnswered ||= response.code === 0
        } catch (error) {
          failure = asError(error)
        }
        clearTimeout(timer)
        ended += 1
        if (!isAnswered && ended < count) askNext()
        else if (response === undefined) reject(failure)
        else resolve(response)
      }
      askNext()
    })
  }

  backOff(failures: number): Promise<void> {
    const mostMs = Math.min(MAX_BACKOFF_MS, FIRST_BACKOFF_MS * BACKOFF_GROWTH ** (failures - 1))
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer)
        this.#pauses.delete(end)
        resolve()
      }
      const timer = setTimeout(end, mostMs * (0.5 + Math.random() / 2))
      if (this.#closed) end()
      else this.#pauses.add(end)
    })
  }

  report(error: MessagingError): void {
    const { onError } = this.options
    if (this.#closed) return
    // What it throws is the application's unhandled rejection, and does not stop the caller.
    if (onError !== undefined) soon(() => onError(error))
    else if (performance.now() - this.#warnedMs >= WARNING_INTERVAL_MS) {
      this.#warnedMs = performance.now()
      process.emitWarning(error)
    }
  }

  close(): void {
    this.#closed ??= new MessagingError('CLOSED', 'the client is closed')
    for (const connection of this.#connections.values()) connection.close(this.#closed)
    for (const end of this.#pauses) end()
  }

  #connection(address: string): Connection {
    if (this.#closed) throw this.#closed
    const known = this.#connections.get(address)
    if (known !== undefined && known.failure === undefined) return known
    for (const [other, { failure }] of this.#connections)
      if (failure) this.#connections.delete(other)
    const connection = new Connection(address, this)
    this.#connections.set(address, connection)
    return connection
  }
}
