/**
 * Decides whether a bug is found. Invariant: only a failure of the expected check counts, in a seed
 * that passes without the bug.
 */
import type { Bug } from './bug.ts'

/** The runs of one bug. Each resolves with its failure, or with '' if it passes. */
export interface Runs {
  withBug(seed: number): Promise<string>
  /** Absent if the same run without the bug is a test of another suite. */
  withoutBug?(seed: number): Promise<string>
  /** The first seed from this one on that suits the bug. Absent if all do. */
  nextSuitable?(seed: number): Promise<number>
}

export interface Verdict {
  readonly outcome: 'found' | 'skipped' | 'MISSED' | 'STALE' | 'FAILED'
  readonly seed?: number
  readonly detail: string
}

/** What JavaScript says about code that does not fit its surroundings. */
const CODE_ERROR =
  /.*(\b(Syntax|Reference|Type)Error\b|is not (defined|a function|a constructor|iterable)|Cannot (read propert|set propert|destructure|find (module|package))|before initialization).*/

/** Replays the stored seed, and searches only if that misses. */
export async function hunt(bug: Bug, storedSeed: number | undefined, runs: Runs): Promise<Verdict> {
  let other = ''
  for await (const seed of seedsOf(bug, storedSeed, runs)) {
    const failure = await runs.withBug(seed)
    if (failure === '') continue
    const codeError = CODE_ERROR.exec(failure)?.[0]
    const detail = (codeError ?? failure.split('\n', 1)[0]!).trim()
    if (codeError !== undefined || bug.failure?.test(failure) === false) {
      other ||= `; seed ${seed} fails for another reason: ${detail}`
      continue
    }
    const own = await runs.withoutBug?.(seed)
    if (own) return { outcome: 'FAILED', seed, detail: `without the bug: ${own}` }
    return { outcome: 'found', seed, detail }
  }
  return { outcome: 'MISSED', detail: `${bug.breaks} (${bug.seeds} seeds searched)${other}` }
}

async function* seedsOf(
  bug: Bug,
  storedSeed: number | undefined,
  runs: Runs,
): AsyncGenerator<number> {
  if (storedSeed !== undefined) yield storedSeed
  for (let seed = bug.from, count = 0; count < bug.seeds; seed++, count++) {
    seed = (await runs.nextSuitable?.(seed)) ?? seed
    if (seed !== storedSeed) yield seed
  }
}
