/**
 * Start and end of a server's process. Owns three rules: the first SIGTERM or SIGINT closes the
 * server, the second ends the process at once, and so does a close that takes too long.
 */
import { spawn } from 'node:child_process'
import { closeSync, writeSync } from 'node:fs'
import { LedgerError, logEvent, sinkOf } from '@ringledger/base'
import type { Logger } from '../log.ts'

export interface Closeable {
  close(): Promise<void>
}

/** A broker hands over its leadership and syncs its files in this time. */
const CLOSE_LIMIT_MS = 15_000
const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143 } as const

/** `graceMs` tells how much longer than others this server may take. */
export function closeOnSignals(
  server: Closeable,
  log: Logger,
  graceMs: () => number = () => 0,
): void {
  let closing = false
  const onSignal = (signal: keyof typeof SIGNAL_EXIT_CODES): void => {
    if (closing) {
      logEvent(
        sinkOf(log),
        'second signal: exiting without a clean shutdown',
        'process.shutdown_forced',
        { signal },
      )
      process.exit(SIGNAL_EXIT_CODES[signal])
    }
    closing = true
    const limitMs = CLOSE_LIMIT_MS + graceMs()
    log.info({ signal }, 'closing; a second signal exits immediately')
    const limit = setTimeout(() => {
      logEvent(
        sinkOf(log),
        `shutdown timed out after ${limitMs / 1000} s: exiting`,
        'process.shutdown_failed',
        { limitMs },
      )
      process.exit(1)
    }, limitMs)
    limit.unref()
    server.close().then(
      () => {
        log.info({}, 'closed')
        process.exit(0)
      },
      (error: unknown) => {
        logEvent(sinkOf(log), 'shutdown failed', 'process.shutdown_failed', { err: error as Error })
        process.exit(1)
      },
    )
  }
  process.on('SIGTERM', onSignal)
  process.on('SIGINT', onSignal)
}

/**
 * Tells whoever started the process, such as the quick start, that it has reached a step: writes a
 * line to the file descriptor in RINGLEDGER_READY_FD, if there is one.
 */
export function announce(step: 'listening' | 'serving'): void {
  if (step === 'listening') tellSystemd()
  const descriptor = Number(process.env.RINGLEDGER_READY_FD ?? '')
  if (!Number.isInteger(descriptor) || descriptor < 3) return
  try {
    writeSync(descriptor, `${step}\n`)
    if (step === 'serving') closeSync(descriptor)
  } catch (error) {
    // Nobody reads any more. The server goes on.
    const code = (error as NodeJS.ErrnoException).code
    if (code !== 'EPIPE' && code !== 'EBADF') throw error
  }
}

let isSystemdTold = false

/** Ends the start of a unit with `Type=notify`. Node has no way to write to systemd's socket. */
export function tellSystemd(): void {
  if (process.env.NOTIFY_SOCKET === undefined || isSystemdTold) return
  isSystemdTold = true
  const options = ['--ready', `--pid=${process.pid}`]
  spawn('systemd-notify', options, { stdio: ['ignore', 'ignore', 'inherit'] }).on(
    'error',
    (error) => {
      process.stderr.write(`systemd does not learn that the start is over: ${error.message}\n`)
    },
  )
}

/**
 * Writes why a command could not start to stderr; a stack only for unexpected errors. Returns the
 * exit code.
 */
export function sayFailure(command: string, error: unknown): number {
  const known = error instanceof LedgerError
  const text = known ? error.message : error instanceof Error ? error.stack : String(error)
  for (const line of String(text).split('\n')) process.stderr.write(`${command}: ${line}\n`)
  return 1
}
