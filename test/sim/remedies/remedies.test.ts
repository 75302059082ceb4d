/**
 * Follows the advice of every finding of `doctor` as it is printed. `SEED` selects another
 * schedule, and `TRACE=1` prints all events.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadCases } from './loader.ts'

const cases = await loadCases()
const { runCase } = await import('./drill.ts')
const seed = Number(process.env.SEED ?? 1)
const print = process.env.TRACE ? (line: string) => process.stdout.write(`${line}\n`) : undefined
/** Each as the kind of its finding and the name of the command, such as `history: tier skip`. */
const [printed, followed] = [new Set<string>(), new Set<string>()]

for (const one of cases) {
  test(`${one.kind}: ${one.name}`, async () => {
    const drill = await runCase(one, seed, print)
    for (const [{ kind, commands }, own] of drill.followed) {
      const nameOf = (command: string): string => `${kind}: ${command.split(' -')[0]}`
      for (const command of commands) printed.add(nameOf(command))
      for (const command of own) followed.add(nameOf(command))
    }
  })
}

test('where an advice has alternatives, a case runs the command of each', () => {
  assert.deepEqual([...printed.difference(followed)], [])
})
