/**
 * The types of log callbacks, and the adapters between them. Invariant: a warning or an error gets
 * its level from its event code, so there is none without a code.
 */
import { type EventCode, LOG_EVENTS } from './events.ts'

/** From the fewest lines to the most. */
export const LOG_LEVELS = ['error', 'warn', 'info', 'debug'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]

/** Identifiers such as peer, topic, client or position. Never message bodies or secrets. */
export type LogFields = Readonly<Record<string, string | number | boolean | Error | undefined>>

export interface LogEvent {
  /** Stable across releases, unlike the text of the line. */
  readonly code: EventCode
  readonly fields: LogFields
}

/** Receives log lines. Every warning and error has an `event`. */
export type LogSink = (level: 'info' | 'warn' | 'error', line: string, event?: LogEvent) => void

/** Receives debug lines. It is separate, so that a `LogSink` never gets a level unknown to it. */
export type DebugSink = (level: 'debug', line: string, event: LogEvent) => void

/** Writes a line at the level of its code, or at `info` without one. */
export type EventLog = (line: string, code?: EventCode, fields?: LogFields) => void

/** A log line sent from a worker thread to the thread that writes the log. */
export interface LogNote {
  readonly kind: 'log'
  readonly level: LogLevel
  readonly line: string
  readonly event?: LogEvent | undefined
}

/** A logger in the style of pino. The event code is the field `code`. */
export interface FieldLogger {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  /** Called only while the log level is `debug`. */
  debug?(fields: object, message: string): void
}

/** Writes one line to `sink`, at the level of `code`. Debug events need a `DebugLog`. */
export function logEvent(
  sink: LogSink,
  line: string,
  code: EventCode,
  fields: LogFields = {},
): void {
  const { level } = LOG_EVENTS[code]
  if (level !== 'debug') sink(level, line, { code, fields })
}

export function eventLogOf(sink: LogSink): EventLog {
  return (line, code, fields) => {
    if (code === undefined) sink('info', line)
    else logEvent(sink, line, code, fields)
  }
}

export function sinkOf(logger: FieldLogger): LogSink & DebugSink {
  return (level: LogLevel, line: string, event?: LogEvent) =>
    logger[level]?.(event === undefined ? {} : { code: event.code, ...event.fields }, line)
}

/** Passes a line of another thread to the sink for its level. */
export function writeNote(note: LogNote, log: LogSink, debugLog?: DebugSink): void {
  const { level, line, event } = note
  if (level !== 'debug') log(level, line, event)
  else if (event !== undefined) debugLog?.(level, line, event)
}

/** Whether a line at `level` is written while the log level is `threshold`. */
export function isLogged(level: LogLevel, threshold: LogLevel): boolean {
  return LOG_LEVELS.indexOf(level) <= LOG_LEVELS.indexOf(threshold)
}
