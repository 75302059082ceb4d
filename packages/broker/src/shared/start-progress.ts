/**
 * Reports a broker's startup progress: every change goes to its status, and a line to its log every
 * few seconds.
 */

/** Receives every change of the status text; '' when the startup work is done. */
export type TellProgress = (text: string) => void

const LOG_INTERVAL_MS = 5_000
const MB = 1_000_000

export class StartProgress {
  readonly #report: TellProgress
  readonly #log: (line: string) => void
  readonly #nowMs: () => number
  #what = ''
  #startedMs = 0
  #startedBytes = 0
  #loggedMs: number

  /** `tell` gets every change, `say` a log line every few seconds at most. */
  constructor(
    report: TellProgress,
    log: (line: string) => void,
    nowMs: () => number = monotonicMs,
  ) {
    this.#report = report
    this.#log = log
    this.#nowMs = nowMs
    this.#loggedMs = nowMs()
  }

  /** Reports work whose progress is not measured. */
  at(what: string): void {
    this.#what = what
    this.#report(what)
  }

  /** Reports measured work. Its throughput counts from the first call with the same `what`. */
  progress(what: string, doneBytes: number, totalBytes: number): void {
    const nowMs = this.#nowMs()
    if (what !== this.#what) {
      this.#what = what
      this.#startedMs = nowMs
      this.#startedBytes = doneBytes
    }
    if (totalBytes === 0) return
    const text = this.#textOf(doneBytes, totalBytes, nowMs)
    this.#report(text)
    if (nowMs - this.#loggedMs < LOG_INTERVAL_MS) return
    this.#loggedMs = nowMs
    this.#log(text)
  }

  #textOf(doneBytes: number, totalBytes: number, nowMs: number): string {
    const percent = Math.floor((doneBytes / totalBytes) * 100)
    const known = `${this.#what}: ${percent} %, ${megabytes(doneBytes)} of ${megabytes(totalBytes)} MB`
    const bytesPerMs = (doneBytes - this.#startedBytes) / (nowMs - this.#startedMs)
    if (!(bytesPerMs > 0 && Number.isFinite(bytesPerMs))) return known
    const leftSeconds = Math.ceil((totalBytes - doneBytes) / bytesPerMs / 1000)
    return `${known}, ${megabytes(bytesPerMs * 1000)} MB/s, ${leftSeconds} s left`
  }
}

function megabytes(bytes: number): string {
  return (bytes / MB).toFixed(bytes < 100 * MB ? 1 : 0)
}

function monotonicMs(): number {
  return performance.now()
}
