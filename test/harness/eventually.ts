/**
 * Waits for a state of another process that sends no event, by asking again and again. The limit
 * only ends a test that has failed.
 */

/** Each question costs both sides CPU time, so a long wait asks less often. */
const PAUSE = { minMs: 25, maxMs: 250, shareOfWait: 0.1 }
/** Long enough for a machine that is several times slower than a developer's. */
const LIMIT_MS = 120_000

export interface Until {
  /** What is waited for; part of the error message. */
  readonly what: string
  readonly limitMs?: number
  /** Between two questions. Default: it grows with the wait. */
  readonly pauseMs?: number
}

/**
 * Resolves with the first result of `look` that is not undefined. An error of `look` counts as "not
 * yet".
 * @throws Error naming what was waited for, with the last error as its cause
 */
export function eventually<T>(
  look: () => Promise<T | undefined>,
  { what, limitMs = LIMIT_MS, pauseMs }: Until,
): Promise<T> {
  const startMs = performance.now()
  const endMs = startMs + limitMs
  const growingMs = (): number => {
    const shareMs = (performance.now() - startMs) * PAUSE.shareOfWait
    return Math.min(PAUSE.maxMs, Math.max(PAUSE.minMs, shareMs))
  }
  return new Promise((resolve, reject) => {
    const again = async (): Promise<void> => {
      let last: unknown
      const response = await look().catch((error: unknown) => {
        last = error
        return undefined
      })
      if (response !== undefined) resolve(response)
      else if (performance.now() > endMs) {
        reject(new Error(`${what}: not after ${limitMs} ms`, { cause: last }))
      } else setTimeout(again, pauseMs ?? growingMs())
    }
    void again()
  })
}

/** Waits for an event that must come. @throws Error when it takes longer than the limit */
export async function within<T>(
  event: Promise<T>,
  { what, limitMs = LIMIT_MS }: Until,
): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>()
  const limit = setTimeout(() => reject(new Error(`${what}: not after ${limitMs} ms`)), limitMs)
  try {
    return await Promise.race([event, promise])
  } finally {
    clearTimeout(limit)
  }
}
