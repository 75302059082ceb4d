/** A child process whose output is read line by line. It never outlives this process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { sep } from 'node:path'
import type { Readable } from 'node:stream'

/** Every running child, with its log. They are killed when this process ends, even if stopped. */
const running = new Map<OwnProcess, string>()
process.on('exit', () => {
  for (const child of running.keys()) child.signal('SIGKILL')
})

/** Kills every child whose log is in `directory`, so that none writes there while it is deleted. */
export async function endProcessesIn(directory: string): Promise<void> {
  const inside = [...running].filter(([, logPath]) => logPath.startsWith(directory + sep))
  await Promise.all(inside.map(([child]) => child.end('SIGKILL')))
}

export interface Start {
  readonly command: string
  readonly args: readonly string[]
  readonly cwd?: string
  readonly env?: NodeJS.ProcessEnv
  /** Takes stderr, and stdout too if nobody reads it. */
  readonly logPath: string
}

export class OwnProcess {
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>
  readonly #closed: Promise<unknown>

  /** `onLine` gets the lines of stdout; without it, stdout goes to the log. */
  constructor(start: Start, onLine?: (line: string) => void) {
    const log = openSync(start.logPath, 'a')
    this.#child = spawn(start.command, start.args, {
      ...(start.cwd === undefined ? {} : { cwd: start.cwd }),
      env: start.env ?? process.env,
      stdio: ['pipe', onLine === undefined ? log : 'pipe', log, 'pipe'],
    })
    closeSync(log)
    running.set(this, start.logPath)
    this.#exited = once(this.#child, 'exit').then(() => running.delete(this))
    this.#closed = once(this.#child, 'close')
    // Nobody needs this error: the exit of the process says the same.
    this.#child.stdin?.on('error', () => {})
    if (onLine !== undefined && this.#child.stdout !== null) {
      readLines(this.#child.stdout, onLine)
    }
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  get runs(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Null while it runs, and if a signal ended it. */
  get exitCode(): number | null {
    return this.#child.exitCode
  }

  /** Reads file descriptor 3 of the process line by line. */
  readSteps(onLine: (line: string) => void): void {
    readLines(this.#child.stdio[3] as Readable, onLine)
  }

  write(line: string): void {
    this.#child.stdin?.write(`${line}\n`)
  }

  /** Closes its stdin. */
  endInput(): void {
    this.#child.stdin?.end()
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Resolves when it has exited or was killed. */
  async ended(): Promise<void> {
    await this.#exited
  }

  /** Resolves when it has ended and its last line was read. */
  async closed(): Promise<void> {
    await this.#closed
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    if (this.runs) this.signal(signal)
    await this.#exited
  }
}

function readLines(stream: Readable, onLine: (line: string) => void): void {
  let rest = ''
  stream.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) onLine(line)
  })
}
