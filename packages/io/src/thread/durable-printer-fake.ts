/**
 * The process that `kill.integration.test.ts` kills. It appends entries indefinitely to the store
 * named by its arguments, and prints each position after it has become durable.
 */
import { writeSync } from 'node:fs'
import { NodeDisk } from '../disk/disk-node.ts'
import { StoreFake } from './store-fake.ts'

const [rootDirectory, selfId] = process.argv.slice(2) as [string, string]
const config = {
  rootDirectory,
  selfId,
  segmentBytes: 256 * 1024,
  minimumFreeBytes: 1,
  zeroAheadBytes: 64 * 1024,
  markEveryBytes: 100_000,
}
const io = new StoreFake(config, new NodeDisk())
const term = io.recovered.tail.lastTerm + 1
for (let group = 0; ; group++) {
  io.append(1 + (group % 20), term + Math.floor(group / 30), 300 + (group % 7) * 400)
  for (const event of io.settle()) {
    if (event.kind === 'durable') writeSync(1, `${event.position} ${io.core.end.chainCrc}\n`)
  }
}
