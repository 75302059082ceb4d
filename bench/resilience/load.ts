/**
 * A load that continues when leadership moves. The client knows the address of every broker and
 * sends to one of them over several connections, each with a window. When that broker rejects a
 * message or a connection ends, one message is sent to all brokers in turn until one acknowledges
 * it, with a pause of 5 ms after each round. Then all connections go to that broker.
 */
import { Acknowledgements } from './gaps.ts'
import { SendConnection, sendTemplates } from './send-connection.ts'

export interface LoadOptions {
  /** `host:port` of every broker. */
  readonly brokers: readonly string[]
  readonly topic: string
  readonly bodyBytes: number
  readonly connections: number
  /** Messages in flight per connection. */
  readonly window: number
  /** Messages per second; 0 means as many as possible. */
  readonly rate: number
}

const CONNECT_TIMEOUT_MS = 500
const RESPONSE_TIMEOUT_MS = 1500
const ROUND_PAUSE_MS = 5
const PACE_MS = 2
/** After a pause, at most this much of the missed time is made up for. */
const MAX_BURST_MS = 20

export class Load {
  readonly acknowledgements: Acknowledgements = new Acknowledgements()
  /** The index of the broker that acknowledged a message last. */
  leader = 0
  readonly #options: LoadOptions
  readonly #templates: ReturnType<typeof sendTemplates>
  #connections: (SendConnection | undefined)[]
  /**
   * Counts the leaders, so that responses on connections to an earlier one do not start new
   * messages.
   */
  #epoch = 0
  #searching: Promise<void> | undefined
  #ended = false
  #credit = 0
  #paced: number[] = []
  readonly #pacer: NodeJS.Timeout | undefined

  private constructor(options: LoadOptions) {
    this.#options = options
    this.#templates = sendTemplates(options.topic, options.bodyBytes)
    this.#connections = []
    if (options.rate > 0) this.#pacer = this.#startPacer()
  }

  /** Resolves when the first message is acknowledged. */
  static async start(options: LoadOptions): Promise<Load> {
    const load = new Load(options)
    await load.#search()
    return load
  }

  get leaderAddress(): string {
    return this.#options.brokers[this.leader] as string
  }

  /** Sends to this broker from now on, as a client does after it has refreshed its route. */
  async turnTo(address: string): Promise<void> {
    await this.#searching
    if (address === this.leaderAddress) return
    this.#drop()
    this.leader = this.#options.brokers.indexOf(address)
    await this.#follow()
  }

  async end(): Promise<void> {
    this.#ended = true
    clearInterval(this.#pacer)
    await this.#searching
    this.#drop()
  }

  #search(): Promise<void> {
    this.#searching ??= this.#find().finally(() => {
      this.#searching = undefined
    })
    return this.#searching
  }

  async #find(): Promise<void> {
    const { brokers } = this.#options
    this.#drop()
    for (let tried = 1; !this.#ended; tried++) {
      const candidate = (this.leader + tried) % brokers.length
      if (await this.#probe(candidate)) {
        this.leader = candidate
        await this.#follow()
        return
      }
      if (tried % brokers.length === 0) await pause(ROUND_PAUSE_MS)
    }
  }

  /** Sends one message to a broker. True when it was acknowledged. */
  #probe(candidate: number): Promise<boolean> {
    const address = this.#options.brokers[candidate] as string
    return new Promise((resolve) => {
      let connection: SendConnection | undefined
      let over = false
      const done = (error: string | undefined): void => {
        if (over) return
        over = true
        clearTimeout(timer)
        connection?.close()
        if (error === undefined) this.acknowledgements.add(performance.now())
        else this.acknowledgements.addError(error)
        resolve(error === undefined)
      }
      const timer = setTimeout(() => done('no response in time'), RESPONSE_TIMEOUT_MS)
      const handlers = {
        onResponse: (_lane: number, code: number, remark: string) =>
          done(code === 0 ? undefined : errorText(code, remark)),
        onClosed: () => done('connection closed'),
      }
      SendConnection.open(address, this.#templates, handlers, CONNECT_TIMEOUT_MS).then(
        (opened) => {
          connection = opened
          if (over) opened.close()
          else opened.send(0)
        },
        (error: NodeJS.ErrnoException) => done(`not connected: ${error.code ?? error.message}`),
      )
    })
  }

  /** Opens the connections to the new leader and sends on all of them. */
  async #follow(): Promise<void> {
    const { connections, window } = this.#options
    const epoch = ++this.#epoch
    const address = this.leaderAddress
    const opened = Array.from({ length: connections }, async (_, number) => {
      const handlers = {
        onResponse: (lane: number, code: number, remark: string) =>
          this.#onResponse(epoch, lane, code, remark),
        onClosed: () => this.#onFailure(epoch, 'connection closed'),
      }
      const connection = await SendConnection.open(
        address,
        this.#templates,
        handlers,
        CONNECT_TIMEOUT_MS,
      )
      if (this.#epoch !== epoch || this.#ended) return connection.close()
      this.#connections[number] = connection
      for (let at = 0; at < window; at++) this.#sendNext(number * window + at)
    })
    await Promise.all(opened).catch(() => this.#onFailure(epoch, 'not connected'))
  }

  #onResponse(epoch: number, lane: number, code: number, remark: string): void {
    if (code === 0) {
      this.acknowledgements.add(performance.now())
      if (epoch === this.#epoch) this.#sendNext(lane)
    } else {
      this.acknowledgements.addError(errorText(code, remark))
      this.#onFailure(epoch)
    }
  }

  #onFailure(epoch: number, error?: string): void {
    if (epoch !== this.#epoch || this.#ended) return
    if (error !== undefined) this.acknowledgements.addError(error)
    this.#epoch++
    // Lets a search end first that has just found this leader.
    setImmediate(() => void this.#search())
  }

  #sendNext(lane: number): void {
    if (this.#ended) return
    if (this.#pacer === undefined) this.#connections[this.#connectionOf(lane)]?.send(lane)
    else this.#paced.push(lane)
  }

  #connectionOf(lane: number): number {
    return Math.floor(lane / this.#options.window)
  }

  #startPacer(): NodeJS.Timeout {
    const { rate } = this.#options
    let beforeMs = performance.now()
    return setInterval(() => {
      const nowMs = performance.now()
      const burst = (rate * MAX_BURST_MS) / 1000
      this.#credit = Math.min(burst, this.#credit + ((nowMs - beforeMs) * rate) / 1000)
      beforeMs = nowMs
      while (this.#credit >= 1 && this.#paced.length > 0) {
        this.#credit--
        const lane = this.#paced.shift() as number
        this.#connections[this.#connectionOf(lane)]?.send(lane)
      }
    }, PACE_MS)
  }

  #drop(): void {
    this.#epoch++
    for (const connection of this.#connections) connection?.close()
    this.#connections = []
    this.#paced = []
  }
}

/** Replaces numbers in the text, so that errors of one kind are counted together. */
function errorText(code: number, remark: string): string {
  return `code ${code} ${remark.replace(/\d+/g, '#')}`.trim()
}

function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, durationMs)
  })
}
