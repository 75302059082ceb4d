/** Options on the command lines of the simulations. */

/** Ticks of 25 ms that a run of the log lasts at least. */
export const DEFAULT_TICKS = 10_000

export function wholeNumber(name: string, text: string, low: number, high: number): number {
  const value = Number(text)
  if (Number.isSafeInteger(value) && value >= low && value <= high) return value
  throw new Error(`--${name} is a whole number from ${low} to ${high}, not ${text}`)
}

/** The range of `count` items that `--part K/N` selects. @throws Error */
export function partOf(text: string, count: number): { from: number; to: number } {
  const [part = 0, parts = 0] = /^\d+\/\d+$/.test(text) ? text.split('/').map(Number) : []
  if (part < 1 || part > parts) throw new Error(`--part is K/N, such as 1/2, not ${text}`)
  return { from: Math.floor(((part - 1) * count) / parts), to: Math.floor((part * count) / parts) }
}
