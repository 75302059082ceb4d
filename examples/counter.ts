/**
 * A counter whose log stays bounded (log compaction). Its state machine saves snapshots and deletes
 * the entries that they cover. A restart loads the snapshot and applies the entries after it.
 * See `node counter.ts --help`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { openStateMachine, type StateMachine } from '@ringledger/engine'

class Counter implements StateMachine<number, number> {
  value = 0

  apply(amount: number): number {
    this.value += amount
    return this.value
  }

  snapshot(): Uint8Array {
    return Buffer.from(String(this.value))
  }

  restore(snapshot: Uint8Array): void {
    this.value = Number(Buffer.from(snapshot).toString())
    console.log(`  loaded the snapshot: ${this.value}`)
  }
}

const { values } = parseArgs({
  options: { help: { type: 'boolean', short: 'h' }, directory: { type: 'string', short: 'd' } },
})
if (values.help) {
  console.log(`Usage: node counter.ts [--directory <directory>]

Counts up, saves snapshots, deletes the entries that they cover, and restarts from the last one.
  -d, --directory  directory for log and snapshot, kept so that the next run continues (default: a
                   temporary one, which is deleted)`)
} else {
  const directory = values.directory ?? mkdtempSync(join(tmpdir(), 'counter-'))
  try {
    await run(directory)
  } finally {
    if (values.directory === undefined) rmSync(directory, { recursive: true, force: true })
  }
}

async function run(directory: string): Promise<void> {
  // With small files some of them are deleted even in this short run.
  const options = { directory, segmentBytes: 4096 }
  const counter = new Counter()
  const machine = await openStateMachine(options, counter)
  console.log(`starting at ${await machine.read(() => counter.value)}`)
  for (let round = 0; round < 45; round++) {
    await Promise.all(Array.from({ length: 100 }, () => machine.propose(1)))
  }
  console.log(`counted to ${counter.value}`)
  await machine.close()

  const restored = new Counter()
  const again = await openStateMachine(options, restored)
  const value = await again.read(() => restored.value)
  const { first } = again.ledger.status()
  console.log(`after a restart: ${value}; the log begins at index ${first.index}`)
  await again.close()
}
