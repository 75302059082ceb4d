/**
 * Stands in for `ps` and SIGTERM on Windows. Each server has a record in its user's home directory,
 * and a file beside the record asks it to stop. Invariant: a record counts only while its process
 * keeps it open, so a later process with the same pid is not taken for the server.
 */
import { randomUUID } from 'node:crypto'
import { existsSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { IS_WINDOWS, isKnownClosed, makeDirectory } from '@ringledger/base'

export interface MachineProcess {
  readonly pid: number
  readonly parentPid: number
  readonly words: readonly string[]
  /** Its working directory; undefined if the system does not report it. */
  readonly directory?: string | undefined
}

export interface RecordedProcess extends MachineProcess {
  /** No other process ever has the same one. */
  readonly recordPath: string
}

const STOP_SUFFIX = '.stop'
const STOP_POLL_MS = 100

function recordsDirectory(): string {
  return join(homedir(), '.ringledger', 'processes')
}

/** A new record, for this process or for a child that inherits its descriptor. */
export class ProcessRecord {
  readonly path: string = join(recordsDirectory(), `${randomUUID()}.json`)
  readonly descriptor: number

  constructor() {
    makeDirectory(recordsDirectory())
    this.descriptor = openSync(this.path, 'wx')
  }

  write(pid: number, words: readonly string[], directory: string): this {
    writeFileSync(this.descriptor, JSON.stringify({ pid, words, directory }))
    return this
  }
}

/** Returns the running servers, and deletes the records of the others. */
export function recordedProcesses(): RecordedProcess[] {
  const directory = recordsDirectory()
  const names = existsSync(directory) ? readdirSync(directory) : []
  return names
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => readRecord(join(directory, name)) ?? [])
}

function readRecord(recordPath: string): RecordedProcess | undefined {
  try {
    if (isKnownClosed(recordPath)) {
      for (const path of [recordPath + STOP_SUFFIX, recordPath]) rmSync(path, { force: true })
      return undefined
    }
    const { pid, words, directory } = JSON.parse(readFileSync(recordPath, 'utf8'))
    const isValid = Number.isInteger(pid) && Array.isArray(words) && typeof directory === 'string'
    return isValid ? { pid, parentPid: 0, words, directory, recordPath } : undefined
  } catch {
    // Another command is writing or deleting this record.
    return undefined
  }
}

export function recordPathOf(pid: number): string | undefined {
  return recordedProcesses().find((one) => one.pid === pid)?.recordPath
}

/** Like `process.kill`, whose SIGTERM would leave a server on Windows no time to close. */
export function signalServer(pid: number, signal: NodeJS.Signals): void {
  if (IS_WINDOWS && signal === 'SIGTERM') {
    const path = recordPathOf(pid)
    if (path !== undefined) writeFileSync(path + STOP_SUFFIX, '')
  } else process.kill(pid, signal)
}

/** Lets other commands find and stop this process. */
export function registerServer(): void {
  if (!IS_WINDOWS) return
  const path =
    process.env.RINGLEDGER_PROCESS_RECORD ??
    new ProcessRecord().write(process.pid, process.argv, process.cwd()).path
  const timer = setInterval(() => {
    if (!existsSync(path + STOP_SUFFIX)) return
    clearInterval(timer)
    if (!process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid)
  }, STOP_POLL_MS).unref()
}
