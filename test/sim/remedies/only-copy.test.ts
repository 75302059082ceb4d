/** Random corruption of the only copy. `SEEDS=FIRST-LAST` selects others, and `TRACE=1` prints all events. */
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { loadWorld } from '../broker/loader.ts'

await loadWorld('')
const { pick } = await import('../broker/settings.ts')
const { runCase } = await import('./drill.ts')
const { onlyCopyCase } = await import('./only-copy.ts')
const [first, last = first] = (process.env.SEEDS ?? '4-8').split('-').map(Number)
const print = process.env.TRACE ? (line: string) => process.stdout.write(`${line}\n`) : undefined

for (let seed = first; seed <= last; seed++) {
  const random = seededRandom(Math.imul(seed, 0x9e3779b1))
  const corruption = {
    replicas: pick(random, [
      'replicas=3 witness',
      'replicas=3 witness',
      'replicas=3',
      'replicas=1',
    ]),
    bucket: pick(random, ['none', 'none', 'hasCopy', 'lacksCopy']),
    part: pick(random, ['body', 'body', 'header', 'sector']),
    victim: pick(random, [/^Orders/, /"kind"/, /^SCHEDULE|timer/, /./]),
    restarts: random() < 0.5,
  }
  const name = `seed ${seed}: ${Object.values(corruption).join(', ')}`
  test(name, async () => void (await runCase(onlyCopyCase(name, corruption), seed, print)))
}
