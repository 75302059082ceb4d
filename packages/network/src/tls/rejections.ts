/**
 * Log lines about clients that a port refuses. A client with wrong settings comes back many times a
 * second. Owns the rule that the same problem of the same host gets two lines a minute: one at
 * once, and one that says how often it was repeated.
 */
import type { LineLimiter } from '../line-limiter.ts'

const MINUTE_MS = 60_000
const MAX_REMEMBERED = 100

export class Rejections {
  readonly #lines: LineLimiter
  readonly #repeated = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined

  constructor(lines: LineLimiter) {
    this.#lines = lines
  }

  /** `remoteAddress` is `host:port`. */
  tell(remoteAddress: string, reason: string): void {
    const problem = `${remoteAddress.replace(/:\d+$/, '')}: ${reason}`
    const repeated = this.#repeated.get(problem)
    if (repeated !== undefined) {
      this.#repeated.set(problem, repeated + 1)
      return
    }
    this.#lines.warn(`closed the connection of ${remoteAddress}: ${reason}`)
    if (this.#repeated.size >= MAX_REMEMBERED) return
    this.#repeated.set(problem, 0)
    this.#timer ??= setTimeout(() => this.close(), MINUTE_MS).unref()
  }

  /** Tells what was repeated until now. */
  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    for (const [problem, count] of this.#repeated) {
      if (count > 0) this.#lines.warn(`closed ${count} more connections of ${problem}`)
    }
    this.#repeated.clear()
  }
}
