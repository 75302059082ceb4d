/**
 * Keeps clients and peers from flooding the log. Each event code has its own budget, so that a
 * frequent event cannot hide a rare one. Invariants: every dropped line is counted in a later
 * summary, and memory is bounded.
 */
import type { Clock } from '../clock.ts'
import { type EventCode, LOG_EVENTS } from './events.ts'
import type { DebugSink, EventLog, LogFields } from './log.ts'

const DEFAULT_LINES = 20
const DEBUG_LINES = 100
const FIRST_WINDOW_MS = 1_000
const MINUTE_MS = 60_000
const MAX_KEYS = 100
const MAX_KEY_LENGTH = 512

export interface LogRateOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>
  /** Lines per event code and window. Default 20. */
  readonly lines?: number
  /** While a flood lasts, the window doubles from 1 s up to this. Default 60 s. */
  readonly maxWindowMs?: number
  /**
   * Writes due summaries from a timer. Otherwise they precede the next line, as they must on a
   * thread without an event loop and in a simulation.
   */
  readonly usesTimer?: boolean
}

interface Window {
  startMs: number
  lengthMs: number
  lines: number
}

interface Repeated {
  readonly atMs: number
  readonly line: string
  readonly code: EventCode
  readonly fields: LogFields | undefined
  count: number
}

export class LogRateLimiter {
  readonly #write: EventLog
  readonly #options: LogRateOptions
  readonly #maxLines: number
  readonly #windows = new Map<EventCode | undefined, Window>()
  /** Oldest first. */
  readonly #repeated = new Map<string, Repeated>()
  #timer: NodeJS.Timeout | undefined

  constructor(write: EventLog, options: LogRateOptions) {
    this.#write = write
    this.#options = options
    this.#maxLines = options.lines ?? DEFAULT_LINES
  }

  readonly log: EventLog = (line, code, fields) => {
    if (this.#admit(code, this.#expire())) this.#write(line, code, fields)
  }

  /**
   * For a problem that recurs with every retry: writes the line, then only counts those with the
   * same `key` for a minute. Repetitions do not use up the budget of other clients.
   */
  logOncePerMinute(key: string, line: string, code: EventCode, fields?: LogFields): void {
    const nowMs = this.#expire()
    const shortKey = key.slice(0, MAX_KEY_LENGTH)
    const known = this.#repeated.get(shortKey)
    if (known !== undefined) {
      known.count += 1
      this.#armTimer()
    } else if (this.#admit(code, nowMs)) {
      this.#write(line, code, fields)
      if (this.#repeated.size >= MAX_KEYS) return
      this.#repeated.set(shortKey, { atMs: nowMs, line, code, fields, count: 0 })
    }
  }

  /** Writes all outstanding summaries. */
  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#expire(Number.POSITIVE_INFINITY)
    this.#windows.clear()
  }

  #admit(code: EventCode | undefined, nowMs: number): boolean {
    const window = this.#windows.get(code) ?? {
      startMs: nowMs,
      lengthMs: FIRST_WINDOW_MS,
      lines: 0,
    }
    this.#windows.set(code, window)
    window.lines += 1
    if (window.lines <= this.#maxLines) return true
    this.#armTimer()
    return false
  }

  /** Ends the windows and repetitions that are due, and returns the time. */
  #expire(nowMs: number = this.#options.clock.monotonicMs()): number {
    for (const [code, window] of this.#windows) {
      if (nowMs - window.startMs >= window.lengthMs) this.#endWindow(code, window, nowMs)
    }
    for (const [key, { atMs, line, code, fields, count }] of this.#repeated) {
      if (nowMs - atMs < MINUTE_MS) break
      this.#repeated.delete(key)
      if (count > 0)
        this.#write(`${line}; repeated ${count} times`, code, { ...fields, repeated: count })
    }
    return nowMs
  }

  #endWindow(code: EventCode | undefined, window: Window, nowMs: number): void {
    const count = window.lines - this.#maxLines
    if (count <= 0) {
      this.#windows.delete(code)
      return
    }
    window.startMs = nowMs
    window.lengthMs = Math.min(2 * window.lengthMs, this.#options.maxWindowMs ?? MINUTE_MS)
    window.lines = 0
    const line = `log rate limit: suppressed ${count} ${code ?? 'info'} lines`
    const level = code === undefined ? 'info' : LOG_EVENTS[code].level
    const summary = level === 'debug' ? 'log.debug_suppressed' : 'log.suppressed'
    if (level === 'info') this.#write(line)
    else this.#write(line, summary, { suppressed: code, count })
  }

  #armTimer(): void {
    if (this.#options.usesTimer !== true) return
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#expire()
      if (this.#windows.size > 0 || this.#repeated.size > 0) this.#armTimer()
    }, FIRST_WINDOW_MS).unref()
  }
}

/** Rate-limited debug output. Callers test `isOn` first, so that nothing is formatted in vain. */
export class DebugLog {
  readonly log: (line: string, code: EventCode, fields: LogFields) => void
  readonly #isOn: () => boolean

  constructor(sink: DebugSink, isOn: () => boolean, clock: Pick<Clock, 'monotonicMs'>) {
    const write: EventLog = (line, code, fields = {}) => {
      if (code !== undefined) sink('debug', line, { code, fields })
    }
    const options = { clock, lines: DEBUG_LINES, maxWindowMs: FIRST_WINDOW_MS }
    this.log = new LogRateLimiter(write, options).log
    this.#isOn = isOn
  }

  get isOn(): boolean {
    return this.#isOn()
  }

  /** The line of `request.completed`, which is the same for all servers. */
  request(fields: CompletedRequest): void {
    const { request, client, responseCode } = fields
    const durationMs = Math.round(fields.durationMs * 1000) / 1000
    const line = `${request} from ${client}: response code ${responseCode} in ${durationMs} ms`
    this.log(line, 'request.completed', { ...fields, durationMs })
  }
}

export interface CompletedRequest {
  /** Name and code. */
  readonly request: string
  readonly client: string
  readonly responseCode: number
  readonly durationMs: number
}
