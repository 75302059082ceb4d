/**
 * Starts, supervises and stops the threads of a broker. Invariants: an unexpected thread exit fails
 * the whole broker, and only the first failure is reported.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'
import {
  asLedgerError,
  DESCRIPTOR_PAUSE_MS,
  hasFreeDescriptors,
  LedgerError,
  startWorker,
} from '@ringledger/base'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { threadName } from '../metrics/thread-times.ts'

export interface ThreadStart<Note> {
  readonly name: string
  readonly entry: URL
  readonly data: unknown
  /** The kind of note that the thread sends once it has started. */
  readonly until: string
  /** Absent: a small one. */
  readonly youngGenerationMib?: number | undefined
  onNote(note: Note): void
}

/** For an event loop, and the modules that it loads. */
const START_FILES = 8

type FailureCode = 'CLOSED' | 'DISK_FAILED'
type OnFailed = (reason: string, code: FailureCode) => void

export class BrokerThreads {
  readonly #onFailed: OnFailed
  readonly #place: number
  readonly #all: Worker[] = []
  readonly #pipes = new DisposableStack()
  #ending = false
  #isTerminated = false

  /** `place`: 1 for the first broker of the process. */
  constructor(onFailed: OnFailed, place = 1) {
    this.#onFailed = onFailed
    this.#place = place
  }

  /** For the doorbells of threads with an event loop. `terminate` closes the pipes. */
  addPipes(bells: readonly SharedArrayBuffer[]): void {
    if (!this.#isTerminated) for (const bell of bells) this.#pipes.use(Doorbell.addPipe(bell))
  }

  /** From now on a thread exit is not a failure. */
  expectExits(): void {
    this.#ending = true
  }

  /** Resolves when the thread has started; rejects if it exits before that. */
  start<Note extends { readonly kind: string }>(start: ThreadStart<Note>): Promise<Worker> {
    const { name, entry, data, until } = start
    return new Promise((resolve, reject) => {
      // A thread's last note may ask for another, which nobody would stop.
      if (this.#isTerminated) throw new LedgerError('CLOSED', 'the broker has stopped')
      const worker = startWorker(entry, this.nameOf(name), data, start.youngGenerationMib)
      this.#all.push(worker)
      worker.on('message', (note: Note) => {
        start.onNote(note)
        if (note.kind !== until) return
        this.watch(worker, name)
        resolve(worker)
      })
      worker.once('error', (error) => reject(asLedgerError(error)))
      worker.once('exit', () => reject(new LedgerError('CLOSED', `the ${name} thread exited`)))
    })
  }

  /** For a thread that a running broker adds: waits while the process has no descriptors for it. */
  async startLate<Note extends { readonly kind: string }>(
    start: ThreadStart<Note>,
  ): Promise<Worker> {
    for (; ; await pause(DESCRIPTOR_PAUSE_MS)) {
      if (!this.#isTerminated && !hasFreeDescriptors(START_FILES)) continue
      try {
        return await this.start(start)
      } catch (error) {
        // The module loader reports some files that it cannot open as missing.
        const isShort = /E[MN]FILE/.test(String(error)) || !hasFreeDescriptors(START_FILES)
        if (this.#isTerminated || !isShort) throw error
      }
    }
  }

  /** The operating system's name for a thread that is started elsewhere. */
  nameOf(name: string): string {
    return threadName(name, this.#place)
  }

  /** For a thread that is running already. */
  watch(worker: Worker, name: string): void {
    if (!this.#all.includes(worker)) this.#all.push(worker)
    worker.once('error', (error) => {
      const { message } = asLedgerError(error)
      const diskFailed = (error as { code?: unknown }).code === 'DISK_FAILED'
      this.fail(`the ${name} thread failed: ${message}`, diskFailed ? 'DISK_FAILED' : 'CLOSED')
    })
    worker.once('exit', () => this.fail(`the ${name} thread exited`))
  }

  /** Reports a fatal failure. */
  fail(reason: string, code: FailureCode = 'CLOSED'): void {
    if (this.#ending) return
    this.#ending = true
    this.#onFailed(reason, code)
  }

  /** Terminates all threads immediately. */
  async terminate(): Promise<void> {
    this.#ending = this.#isTerminated = true
    await Promise.all(this.#all.map((worker) => worker.terminate()))
    this.#pipes.dispose()
  }
}
