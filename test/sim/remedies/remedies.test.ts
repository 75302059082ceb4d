/**
 * Follows the advice of every finding of `doctor` as it is printed. Each file in `cases` exports
 * the `CASES` of one area. `SEED` selects another schedule, and `TRACE=1` prints all events.
 */
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { loadWorld } from '../broker/loader.ts'
import type { Case } from './drill.ts'
import { makeThresholdsVariable } from './thresholds.ts'

makeThresholdsVariable()
await loadWorld('')
const { runCase } = await import('./drill.ts')
const seed = Number(process.env.SEED ?? 1)
const print = process.env.TRACE ? (line: string) => process.stdout.write(`${line}\n`) : undefined
const cases: Case[] = []
for (const file of readdirSync(new URL('./cases', import.meta.url))) {
  cases.push(...(await import(`./cases/${file}`)).CASES)
}

for (const one of cases) {
  test(`${one.kind}: ${one.name}`, async () => void (await runCase(one, seed, print)))
}
