/**
 * The log of a command, for its main thread only. Each event is one line for people, or one line of
 * pino's JSON with RINGLEDGER_LOG=json.
 */
import { writeSync } from 'node:fs'
import { type FieldLogger, releaseText, visible } from '@ringledger/base'

export interface Logger extends FieldLogger {
  /** A log that adds `fields` to every line. */
  child(fields: object): Logger
}

const STDOUT = 1
export const STDERR = 2

/** Opens a log on a file descriptor. It passes every level: the servers apply `logLevel`. */
export async function openLog(descriptor: number = STDOUT): Promise<Logger> {
  if (process.env.RINGLEDGER_LOG !== 'json') return textLog(descriptor, {})
  const { pino } = await import('pino')
  return pino({ level: 'debug' }, pino.destination({ dest: descriptor, sync: true })) as Logger
}

function textLog(descriptor: number, common: object): Logger {
  const at = (level: string) => (fields: object, message: string) =>
    writeFully(descriptor, formatLine(Date.now(), level, message, { ...common, ...fields }))
  return {
    debug: at('DEBUG'),
    info: at('INFO'),
    warn: at('WARN'),
    error: at('ERROR'),
    child: (fields) => textLog(descriptor, { ...common, ...fields }),
  }
}

/** The first line of a server's log. */
export function sayRelease(log: Logger): void {
  log.info({}, `RingLedger ${releaseText()}, Node.js ${process.versions.node}`)
}

/**
 * Formats an event as `2026-11-23 06:18:00.123 INFO message key=value`. Any part may quote a
 * client, so control characters are escaped here, where all lines pass.
 */
export function formatLine(timeMs: number, level: string, message: string, all: object): string {
  const { err, ...fields } = all as Record<string, unknown>
  const stamp = new Date(timeMs).toISOString().replace('T', ' ').replace('Z', '')
  const text = [stamp, level.padEnd(5), message]
  for (const [key, value] of Object.entries(fields)) {
    if (value === undefined) continue
    text.push(`${key}=${typeof value === 'object' ? JSON.stringify(value) : value}`)
  }
  // Only the indented frames of a stack get their own lines; they cannot pass for an event.
  const lines = [text.join(' '), ...stacksOf(err).flatMap((stack) => stack.split(/\n(?= +at )/))]
  return `${lines.map(visible).join('\n')}\n`
}

/** The stack of an error, and those of its causes. */
function stacksOf(error: unknown): string[] {
  const stacks: string[] = []
  const seen = new Set<Error>()
  let one = error as Error | undefined
  for (; typeof one?.stack === 'string' && !seen.has(one); one = one.cause as Error | undefined) {
    stacks.push(one === error ? one.stack : `caused by: ${one.stack}`)
    seen.add(one)
  }
  return stacks
}

/** Ignores a closed pipe, so that a broker continues when the reader of its log has ended. */
function writeFully(descriptor: number, text: string): void {
  try {
    writeSync(descriptor, text)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (code !== 'EPIPE' && code !== 'EAGAIN') throw error
  }
}
