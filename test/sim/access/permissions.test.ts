/** `SEEDS=FIRST-LAST` selects other sequences, `BUG` plants a bug, and `TRACE=1` prints all events. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import '../../bugs/preload.ts'
import { loadModel } from '../model/loader.ts'

await loadModel('')
const { runSequence } = await import('./sequence.ts')
const [first, last = first] = (process.env.SEEDS ?? '1-2').split('-').map(Number)
const print = process.env.TRACE ? (line: string) => process.stdout.write(`${line}\n`) : undefined

test('commands and remedies change permissions exactly as they say', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'permissions-'))
  t.after(() => rmSync(directory, { recursive: true }))
  for (let seed = first; seed <= last; seed++) {
    await runSequence(seed, directory, print).catch((cause) => {
      throw new Error(`seed ${seed}: ${cause.message}`, { cause })
    })
  }
})
