/**
 * A server command that reports when it listens and serves (RINGLEDGER_READY_FD). Only its own
 * process is ever signalled.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'

export class ServerProcess {
  readonly #child: ChildProcess
  #log = ''
  #steps = ''

  constructor(command: string, args: readonly string[]) {
    this.#child = spawn(command, args, {
      stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
      env: { ...process.env, RINGLEDGER_READY_FD: '3' },
    })
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.#log += text
      })
    }
  }

  /**
   * Resolves when the server reports `step`.
   * @throws Error with its log if it ended before
   */
  async reached(step: 'listening' | 'serving'): Promise<void> {
    const ready = this.#child.stdio[3] as Readable
    while (!this.#steps.includes(`${step}\n`)) {
      const chunk: unknown = ready.read()
      if (chunk !== null) this.#steps += String(chunk)
      else if (ready.readableEnded || ready.destroyed) throw new Error(`ended:\n${this.#log}`)
      else await Promise.race([once(ready, 'readable'), once(ready, 'end')])
    }
  }

  get log(): string {
    return this.#log
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const exited = once(this.#child, 'exit')
    this.#child.kill(signal)
    await exited
  }
}
