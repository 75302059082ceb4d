/** An import of lines into the log, beside the same lines in a plain file, one after the other. */
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openLedger } from '@ringledger/engine'
import type { Scenario } from '../suite/scenario.ts'

const LINES = 2_000_000
const LINE_BYTES = 200
const LINES_A_SYNC = 1_000
const ROUNDS = 3

export const scenario: Scenario = {
  title: 'import of 2,000,000 lines: appendAll, and a plain file synced after every 1,000 lines',
  plots: [],
  run: async (context) => {
    const directory = mkdtempSync(join(tmpdir(), 'ringledger-bench-'))
    const remove = (): void => rmSync(directory, { recursive: true, force: true })
    process.once('exit', remove)
    const count = context.quick ? 20_000 : LINES
    const ratios: number[] = []
    for (let round = 1; round <= (context.quick ? 1 : ROUNDS); round++) {
      context.show(`round ${round}: a plain file`)
      const plain = writeFile(join(directory, 'lines'), count)
      context.show(`round ${round}: the log`)
      const log = await appendLines(join(directory, 'log'), count)
      const figures = { linesPerSecond: log, plainLinesPerSecond: plain }
      context.point({ group: 'one replica', at: round, label: `round ${round}`, figures })
      ratios.push(log / plain)
    }
    context.ratio(
      'appendAll / plain file',
      ratios.sort((left, right) => left - right)[Math.floor(ratios.length / 2)] ?? 0,
    )
    process.off('exit', remove)
    remove()
  },
}

function* lines(count: number): Generator<Buffer> {
  const line = Buffer.alloc(LINE_BYTES, 'x')
  for (let at = 0; at < count; at++) {
    line.writeUInt32LE(at, 0)
    yield Buffer.from(line)
  }
}

function writeFile(path: string, count: number): number {
  const started = performance.now()
  const file = openSync(path, 'w')
  let batch: Buffer[] = []
  for (const line of lines(count)) {
    batch.push(line)
    if (batch.length < LINES_A_SYNC) continue
    writeSync(file, Buffer.concat(batch))
    fdatasyncSync(file)
    batch = []
  }
  closeSync(file)
  const seconds = (performance.now() - started) / 1000
  rmSync(path)
  return count / seconds
}

async function appendLines(directory: string, count: number): Promise<number> {
  const ledger = await openLedger({ directory })
  const started = performance.now()
  await ledger.appendAll(lines(count))
  const seconds = (performance.now() - started) / 1000
  await ledger.close()
  rmSync(directory, { recursive: true })
  return count / seconds
}
