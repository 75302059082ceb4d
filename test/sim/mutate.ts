/** Finds a deliberate bug by its name, and its text in the shipped code. */
import { readFileSync } from 'node:fs'
import { MUTATIONS, type Mutation } from './mutations.ts'

const ROOT = new URL('../../', import.meta.url)

export function mutationNamed(name: string, all: readonly Mutation[] = MUTATIONS): Mutation {
  const mutation = all.find((one) => one.name === name)
  if (mutation !== undefined) return mutation
  const known = all.map((one) => one.name).join(', ')
  throw new Error(`there is no mutation "${name}"; there are ${known}`)
}

/** How often the text to be replaced occurs in its file. It must be once. */
export function occurrences({ file, find }: Mutation): number {
  return readFileSync(new URL(file, ROOT), 'utf8').split(find).length - 1
}
