/**
 * Every row of the table of limits holds against concurrent requests, and keeps no store from
 * loading. `SEED` selects another schedule, `TRACE=1` prints all events, and `BUG` plants a bug.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import '../../bugs/preload.ts'
import { makeCapacitiesVariable } from './capacities.ts'

makeCapacitiesVariable()
await (await import('../broker/loader.ts')).loadWorld('')
const { LIMITS } = await import('@ringledger/base')
const { LOADS } = await import('./loads.ts')
const { runTrial } = await import('./trial.ts')
const print = process.env.TRACE ? (line: string) => process.stdout.write(`${line}\n`) : undefined

for (const name of Object.keys(LIMITS)) {
  test(`${name}: requests stop at the limit, and a store above it loads`, async () => {
    assert.ok(name in LOADS, `add the request that uses up ${name} to test/sim/capacity/loads.ts`)
    await runTrial(name, LOADS[name], Number(process.env.SEED ?? 1), print)
  })
}
