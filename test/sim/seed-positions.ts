/**
 * Remembers in a file how far each family's seeds have run. Invariant: a seed that was taken stays
 * open until it has passed, so neither a failure nor an interruption skips it.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import type { Family } from './families.ts'

interface Stored {
  /** By family: the number of seeds that were taken. */
  readonly taken: Record<string, number>
  /** By family: the seeds that failed or did not finish. */
  readonly open: Record<string, number[]>
}

export class SeedPositions {
  readonly #path: string
  readonly #stored: Stored
  /** The open seeds of earlier runs that this run has not repeated yet. */
  readonly #owed: Stored['open']

  /** @throws Error if the file is not one that this class wrote */
  constructor(path: string) {
    this.#path = path
    this.#stored = existsSync(path) ? read(path) : { taken: {}, open: {} }
    this.#owed = structuredClone(this.#stored.open)
  }

  /** The open seeds of earlier runs come first. Undefined if the family has none left. */
  take({ name, seedAt }: Family): number | undefined {
    const owed = this.#owed[name]?.shift()
    if (owed !== undefined) return owed
    const { taken, open } = this.#stored
    const seed = seedAt(taken[name] ?? 0)
    if (seed === undefined) return undefined
    taken[name] = (taken[name] ?? 0) + 1
    open[name] = [...(open[name] ?? []), seed]
    this.#save()
    return seed
  }

  passed({ name }: Family, seed: number): void {
    const { open } = this.#stored
    const others = (open[name] ?? []).filter((one) => one !== seed)
    if (others.length > 0) open[name] = others
    else delete open[name]
    this.#save()
  }

  #save(): void {
    writeFileSync(`${this.#path}.new`, `${JSON.stringify(this.#stored, null, 2)}\n`)
    renameSync(`${this.#path}.new`, this.#path)
  }
}

function read(path: string): Stored {
  try {
    const { taken, open }: Stored = JSON.parse(readFileSync(path, 'utf8'))
    const numbers = [...Object.values(taken), ...Object.values(open).flatMap((some) => [...some])]
    if (numbers.every((one) => Number.isSafeInteger(one) && one >= 0)) return { taken, open }
    throw new Error('a position or seed is not a whole number')
  } catch (error) {
    throw new Error(`${path} has no seed positions: ${(error as Error).message}`)
  }
}
