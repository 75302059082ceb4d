/**
 * A counter whose log stays bounded (log compaction). It periodically saves its state as a snapshot
 * and deletes the entries that the snapshot covers. A restart loads the snapshot and applies the
 * entries after it. See `node counter.ts --help`.
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Ledger, openLedger } from '@ringledger/engine'

const SNAPSHOT_EVERY = 1_000

interface Snapshot {
  /** `value` includes all entries up to this index. */
  readonly index: number
  readonly value: number
}

class Counter {
  readonly #ledger: Ledger
  readonly #path: string
  #value = 0
  #appliedIndex = -1
  #snapshotIndex = -1

  private constructor(ledger: Ledger, directory: string) {
    this.#ledger = ledger
    this.#path = join(directory, 'counter-snapshot.json')
  }

  static async open(directory: string): Promise<Counter> {
    // With small files some of them are deleted even in this short run.
    const ledger = await openLedger({ directory, segmentBytes: 64 * 1024, maxEntryBytes: 4096 })
    const counter = new Counter(ledger, directory)
    counter.#load()
    // Catches up with everything that was committed before this start.
    const end = await ledger.readIndex()
    await counter.#applyUntil(end.index)
    return counter
  }

  get value(): number {
    return this.#value
  }

  /** The index of the first entry that is kept. */
  get firstIndex(): number {
    return this.#ledger.status().first.index
  }

  async add(amounts: readonly number[]): Promise<void> {
    const appended = await this.#ledger.appendBatch(amounts.map((n) => Buffer.from(String(n))))
    await this.#applyUntil(appended.at(-1)?.index ?? -1)
    if (this.#appliedIndex - this.#snapshotIndex >= SNAPSHOT_EVERY) await this.#snapshot()
  }

  close(): Promise<void> {
    return this.#ledger.close()
  }

  async #applyUntil(index: number): Promise<void> {
    const from = { index: this.#appliedIndex + 1 }
    for await (const entry of this.#ledger.read(from, { untilIndex: index })) {
      this.#value += Number(Buffer.from(entry.body).toString('utf8'))
    }
    this.#appliedIndex = Math.max(this.#appliedIndex, index)
  }

  /**
   * Writes a snapshot. It is completely on disk under its final name before any entry is deleted.
   */
  async #snapshot(): Promise<void> {
    const snapshot: Snapshot = { index: this.#appliedIndex, value: this.#value }
    const temporary = `${this.#path}.tmp`
    const file = openSync(temporary, 'w')
    writeSync(file, JSON.stringify(snapshot))
    fsyncSync(file)
    closeSync(file)
    renameSync(temporary, this.#path)
    const directory = openSync(dirname(this.#path), 'r')
    fsyncSync(directory)
    closeSync(directory)
    this.#snapshotIndex = snapshot.index
    const { firstIndex } = await this.#ledger.trimPrefix(snapshot.index)
    console.log(`  snapshot at index ${snapshot.index}; the log now begins at index ${firstIndex}`)
  }

  #load(): void {
    if (!existsSync(this.#path)) return
    const snapshot = JSON.parse(readFileSync(this.#path, 'utf8')) as Snapshot
    this.#value = snapshot.value
    this.#appliedIndex = snapshot.index
    this.#snapshotIndex = snapshot.index
    console.log(`  loaded the snapshot at index ${snapshot.index}: ${snapshot.value}`)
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
  const counter = await Counter.open(directory)
  console.log(`starting at ${counter.value}`)
  const before = counter.value
  const hundred = Array.from({ length: 100 }, () => 1)
  for (let round = 0; round < 45; round++) await counter.add(hundred)
  console.log(`counted to ${counter.value}`)
  await counter.close()

  const again = await Counter.open(directory)
  console.log(`after a restart: ${again.value}; the log begins at index ${again.firstIndex}`)
  if (again.value !== before + 4_500) throw new Error('the counter is wrong after the restart')
  await again.close()
}
