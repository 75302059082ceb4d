/** Loads the simulated product, and the `CASES` that each file in `cases` exports for its area. */
import { readdirSync } from 'node:fs'
import { loadWorld } from '../broker/loader.ts'
import type { Case } from './drill.ts'
import { makeThresholdsVariable } from './thresholds.ts'

export async function loadCases(): Promise<Case[]> {
  makeThresholdsVariable()
  await loadWorld('')
  const cases: Case[] = []
  for (const file of readdirSync(new URL('./cases', import.meta.url))) {
    cases.push(...(await import(`./cases/${file}`)).CASES)
  }
  return cases
}
