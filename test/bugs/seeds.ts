/** The seed that last found each bug. They have their own file, because a program rewrites it. */
import { readFileSync, writeFileSync } from 'node:fs'
import { BUGS } from './registry.ts'

const FILE = new URL('./seeds.json', import.meta.url)

/** By id. */
export function storedSeeds(): Record<string, number> {
  return JSON.parse(readFileSync(FILE, 'utf8'))
}

/** Also drops the seeds of bugs that no longer exist. */
export function storeSeed(id: string, seed: number): void {
  const ids = BUGS.map((bug) => bug.id)
  writeFileSync(FILE, `${JSON.stringify({ ...storedSeeds(), [id]: seed }, ids, 2)}\n`)
}
