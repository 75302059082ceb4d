/** Options on the command lines of the simulations. */

/** Ticks of 25 ms that a run of the log lasts at least. */
export const DEFAULT_TICKS = 10_000

export function wholeNumber(name: string, text: string, low: number, high: number): number {
  const value = Number(text)
  if (Number.isSafeInteger(value) && value >= low && value <= high) return value
  throw new Error(`--${name} is a whole number from ${low} to ${high}, not ${text}`)
}
