/**
 * Sends messages to one broker. In an open loop (`rate`) each starts at its intended time, in a
 * closed loop (`window`) each response starts the next. No message is left out of the result: one
 * without a response counts with the time that it has waited.
 */
import type { Access } from '../../test/harness/queue-reads.ts'
import { Lanes } from './lanes.ts'
import { LatencyRecorder, type LatencySummary } from './latency.ts'
import {
  SendConnection,
  type SendConnectionHandlers,
  type SendTemplate,
} from './resilience/send-connection.ts'
import { Schedule } from './schedule.ts'

export interface SendLoadOptions extends Pick<SendConnectionHandlers, 'followUp'> {
  readonly address: string
  /** Selects TLS. The templates carry the signatures. */
  readonly access?: Access | undefined
  readonly templates: readonly SendTemplate[]
  readonly connections: number
  /** Messages per second in an open loop; undefined for a closed loop. */
  readonly rate?: number
  /** Messages in flight per connection: always in a closed loop, at most in an open one. */
  readonly window?: number
  readonly warmupSeconds: number
  readonly seconds: number
  /** A closed loop ends early when it has sent this many messages. */
  readonly messages?: number
  /** How long to wait for responses after the last message. Default: 5 s. */
  readonly drainMs?: number
  readonly onResponse?: (code: number, remark: string, nowMs: number) => void
}

export interface SendResult {
  /**
   * Open loop: messages that were meant to start in the measured time. Closed loop: messages that
   * have a response.
   */
  readonly due: number
  /** Acknowledgements per second in the measured time. */
  readonly acknowledgedPerSecond: number
  /** All acknowledgements, also those before and after the measured time. */
  readonly acknowledged: number
  readonly latency: LatencySummary
  /**
   * How late the load sent its messages. This is part of `latency`, but the server did not cause
   * it.
   */
  readonly senderDelay: LatencySummary
  /** Rejected messages that were meant to start in the measured time, by reason. */
  readonly failures: ReadonlyMap<string, number>
  /** CPU time that the load itself uses per acknowledged message. */
  readonly processorPerMessageUs: number
  /** Messages that were due but had no response when the load ended. */
  readonly unanswered: number
}

const CONNECT_TIMEOUT_MS = 5000
const DRAIN_MS = 5000
const FIRST_RESPONSE_MS = 30_000
const MAX_LANES = 65_536
const MAX_PENDING_BYTES = 256 * 1024 * 1024
const CONNECTS_AT_A_TIME = 64

/** @throws Error when a connection cannot be opened or ends before the load does. */
export async function sendLoad(options: SendLoadOptions): Promise<SendResult> {
  const load = new SendLoad(options)
  return await load.run()
}

/** Replaces numbers in the remark, so that failures of one kind are counted together. */
export function failureText(code: number, remark: string): string {
  return `code ${code} ${remark.replace(/\d+/g, '#')}`.trim()
}

export class SendLoad {
  readonly #options: SendLoadOptions
  readonly #drainMs: number
  readonly #lanes: Lanes
  readonly #latency = new LatencyRecorder()
  readonly #senderDelay = new LatencyRecorder()
  readonly #failures = new Map<string, number>()
  #connections: SendConnection[] = []
  #sent = 0
  #due = 0
  #unsent = 0
  #acknowledged = 0
  #acknowledgedInTime = 0
  #measuredFromMs: number = Number.POSITIVE_INFINITY
  #measuredToMs: number = Number.POSITIVE_INFINITY
  #ending = false
  #over = false
  #drainTimer: NodeJS.Timeout | undefined
  /** Resolves with the error, if one ended the load. */
  readonly #ended = Promise.withResolvers<Error | undefined>()

  constructor(options: SendLoadOptions) {
    this.#options = options
    this.#drainMs = options.drainMs ?? DRAIN_MS
    this.#lanes = new Lanes(laneCount(options))
  }

  async run(): Promise<SendResult> {
    const before = process.cpuUsage()
    try {
      await this.#open()
      if (!this.#over) this.#start()
      const error = await this.#ended.promise
      if (error !== undefined) throw error
      const { user, system } = process.cpuUsage(before)
      return this.#result((user + system) / Math.max(1, this.#acknowledged))
    } finally {
      this.#over = true
      clearTimeout(this.#drainTimer)
      for (const connection of this.#connections) {
        if (this.#options.followUp === undefined) connection.close()
        else connection.end()
      }
    }
  }

  /** Ends the load now; messages in flight count as unanswered. */
  abort(): void {
    this.#end()
  }

  #start(): void {
    if (this.#options.rate === undefined) this.#startClosed()
    else this.#startOpen(this.#options.rate, performance.now())
  }

  async #open(): Promise<void> {
    const { connections } = this.#options
    for (let at = 0; at < connections; at += CONNECTS_AT_A_TIME) {
      const count = Math.min(CONNECTS_AT_A_TIME, connections - at)
      const opened = await Promise.allSettled(
        Array.from({ length: count }, (_, index) => this.#openOne(at + index)),
      )
      for (const one of opened) if (one.status === 'fulfilled') this.#connections.push(one.value)
      for (const one of opened) if (one.status === 'rejected') throw one.reason
    }
  }

  #openOne(number: number): Promise<SendConnection> {
    const { address, templates, access, followUp } = this.#options
    const handlers = {
      followUp,
      onResponse: (lane: number, code: number, remark: string) =>
        this.#onResponse(number, lane, code, remark),
      onClosed: () => this.#fail('the broker has closed a connection of the load'),
    }
    const first = number % templates.length
    // Each connection begins with another queue.
    const turned = [...templates.slice(first), ...templates.slice(0, first)]
    return SendConnection.open(address, turned, handlers, CONNECT_TIMEOUT_MS, access)
  }

  #setTimes(startMs: number): void {
    this.#measuredFromMs = startMs + this.#options.warmupSeconds * 1000
    this.#measuredToMs = this.#measuredFromMs + this.#options.seconds * 1000
  }

  /**
   * The measured time begins with the first response, so the wake-up of an idle broker is not
   * included.
   */
  #startClosed(): void {
    const { window = 1 } = this.#options
    this.#drainTimer = setTimeout(
      () => this.#fail(`the broker sent no response within ${FIRST_RESPONSE_MS} ms`),
      FIRST_RESPONSE_MS,
    )
    for (const connection of this.#connections) {
      for (let at = 0; at < window; at++) this.#sendNext(connection, performance.now())
    }
  }

  #sendNext(connection: SendConnection | undefined, nowMs: number): void {
    if (this.#ending) return
    connection?.send(this.#lanes.take(nowMs))
    if (++this.#sent === this.#options.messages) this.#ending = true
  }

  #onFirstResponse(nowMs: number): void {
    const { warmupSeconds, seconds } = this.#options
    this.#setTimes(nowMs)
    clearTimeout(this.#drainTimer)
    this.#drainTimer = setTimeout(() => this.#drain(), (warmupSeconds + seconds) * 1000)
  }

  #startOpen(rate: number, startMs: number): void {
    const { warmupSeconds, seconds } = this.#options
    this.#setTimes(startMs)
    const schedule = new Schedule(rate, warmupSeconds + seconds, startMs)
    const timer = setInterval(() => {
      const nowMs = performance.now()
      if (this.#over) return clearInterval(timer)
      this.#sendDue(schedule, nowMs)
      const late = nowMs > this.#measuredToMs + this.#drainMs
      if (this.#sent < schedule.total && !late) return
      clearInterval(timer)
      this.#countUnsent(schedule, nowMs)
      this.#drain()
    }, 1)
  }

  #sendDue(schedule: Schedule, nowMs: number): void {
    const due = schedule.dueBy(nowMs)
    while (this.#sent < due && !this.#lanes.full) {
      const intendedMs = schedule.intendedMs(this.#sent)
      const connection = this.#connections[this.#sent % this.#connections.length]
      this.#sent++
      if (this.#isMeasured(intendedMs)) {
        this.#due++
        this.#senderDelay.record(intendedMs, nowMs)
      }
      connection?.send(this.#lanes.take(intendedMs))
    }
  }

  /** Messages that could not be sent count with the time since they were due. */
  #countUnsent(schedule: Schedule, nowMs: number): void {
    for (; this.#sent < schedule.total; this.#sent++) {
      const intendedMs = schedule.intendedMs(this.#sent)
      if (!this.#isMeasured(intendedMs)) continue
      this.#due++
      this.#unsent++
      this.#latency.record(intendedMs, nowMs)
    }
  }

  #onResponse(connection: number, lane: number, code: number, remark: string): void {
    if (this.#over) return
    const nowMs = performance.now()
    if (this.#measuredToMs === Number.POSITIVE_INFINITY) this.#onFirstResponse(nowMs)
    const intendedMs = this.#lanes.release(lane)
    const measured = this.#isMeasured(intendedMs)
    if (code === 0) this.#acknowledged++
    if (code === 0 && this.#isMeasured(nowMs)) this.#acknowledgedInTime++
    if (code === 0 && measured) this.#latency.record(intendedMs, nowMs)
    if (code !== 0 && measured) this.#countFailure(code, remark)
    if (this.#options.rate === undefined) this.#sendNext(this.#connections[connection], nowMs)
    if (this.#ending && this.#lanes.taken === 0) this.#end()
    this.#options.onResponse?.(code, remark, nowMs)
  }

  #isMeasured(atMs: number): boolean {
    return atMs >= this.#measuredFromMs && atMs < this.#measuredToMs
  }

  #countFailure(code: number, remark: string): void {
    const reason = failureText(code, remark)
    this.#failures.set(reason, (this.#failures.get(reason) ?? 0) + 1)
  }

  #drain(): void {
    this.#ending = true
    if (this.#lanes.taken === 0) this.#end()
    else this.#drainTimer = setTimeout(() => this.#end(), this.#drainMs)
  }

  #end(error?: Error): void {
    this.#over = true
    this.#ended.resolve(error)
  }

  #fail(reason: string): void {
    if (!this.#over) this.#end(new Error(reason))
  }

  #result(processorPerMessageUs: number): SendResult {
    const nowMs = performance.now()
    const waiting = this.#lanes.waiting().filter((at) => this.#isMeasured(at))
    for (const intendedMs of waiting) this.#latency.record(intendedMs, nowMs)
    const latency = this.#latency.summary()
    const due = this.#options.rate === undefined ? latency.count : this.#due
    return {
      due,
      acknowledgedPerSecond: this.#acknowledgedInTime / this.#options.seconds,
      acknowledged: this.#acknowledged,
      latency,
      senderDelay: this.#senderDelay.summary(),
      failures: this.#failures,
      processorPerMessageUs,
      unanswered: waiting.length + this.#unsent,
    }
  }
}

/**
 * The most messages in flight. In an open loop it is bounded, so that a server that does not
 * respond cannot use up the memory of this process.
 */
function laneCount({ rate, window, connections, templates }: SendLoadOptions): number {
  if (rate === undefined || window !== undefined) return (window ?? 1) * connections
  const frameBytes = Math.max(...templates.map(({ frame }) => frame.length))
  return Math.max(1, Math.min(MAX_LANES, Math.floor(MAX_PENDING_BYTES / frameBytes)))
}
