/**
 * Startup notification and shutdown of a server process. The first SIGTERM or SIGINT starts a
 * graceful shutdown; a second signal or a shutdown timeout exits at once.
 */
import { spawn } from 'node:child_process'
import { closeSync, writeSync } from 'node:fs'
import { LedgerError, logEvent, sinkOf } from '@ringledger/base'
import type { Logger } from '../log.ts'

export interface Closeable {
  close(): Promise<void>
}

/** A broker transfers leadership and syncs its files in this time. */
const CLOSE_LIMIT_MS = 15_000
const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143 } as const

/** `graceMs` extends the shutdown timeout. */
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
 * Notifies the parent process, such as the quick start, of a startup step: writes a line to the
 * file descriptor in RINGLEDGER_READY_FD, if it is set.
 */
export function announce(step: 'listening' | 'serving'): void {
  if (step === 'listening') notifySystemd()
  const descriptor = Number(process.env.RINGLEDGER_READY_FD ?? '')
  if (!Number.isInteger(descriptor) || descriptor < 3) return
  try {
    writeSync(descriptor, `${step}\n`)
    if (step === 'serving') closeSync(descriptor)
  } catch (error) {
    // The reader has exited. The server continues.
    const { code = '' } = error as NodeJS.ErrnoException
    if (!['EPIPE', 'EBADF', 'EOF'].includes(code)) throw error
  }
}

let isSystemdNotified = false

/** Reports readiness to a unit with `Type=notify`. Node cannot write to systemd's socket itself. */
export function notifySystemd(): void {
  if (process.env.NOTIFY_SOCKET === undefined || isSystemdNotified) return
  isSystemdNotified = true
  const options = ['--ready', `--pid=${process.pid}`]
  spawn('systemd-notify', options, { stdio: ['ignore', 'ignore', 'inherit'] }).on(
    'error',
    (error) => {
      process.stderr.write(`cannot notify systemd of readiness: ${error.message}\n`)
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
