/**
 * A replica of the examples' key-value store, for histories. Its segments are so small that it
 * trims about every second, and a replica that was away soon needs a snapshot.
 */
import { openStore } from '../../examples/key-value-store.ts'
import { eventually } from '../harness/eventually.ts'
import { say, serveLines } from './line-server.ts'
import type { NodeConfig } from './node.ts'

/** It makes the log grow much faster than the state. */
const PADDING = 'x'.repeat(200)

const config = JSON.parse(process.argv[2] ?? '{}') as NodeConfig
const store = await openStore({
  directory: config.directory,
  selfId: config.id,
  members: config.members,
  segmentBytes: 8192,
  foundingWaitMs: Number.POSITIVE_INFINITY,
  log(level, line, event) {
    process.stderr.write(`${level} ${line}\n`)
    if (line.startsWith('restored the snapshot')) say({ transferred: true })
    if (/^raft\.(halted|snapshot_failed)$/.test(event?.code ?? '')) say({ failed: line })
  },
})

serveLines(config, async ({ op, object: key, value, expected }) => {
  if (op === 'read') return { result: Number(await store.get(key)) }
  const condition = op === 'cas' && { expected: String(expected || '') }
  const result = Number(await store.propose({ key, value: `${value}`, ...condition, PADDING }))
  return op === 'cas' ? { result, applied: result === expected } : {}
})

await store.get('')
await eventually(async () => (store.ledger.status().healing ? undefined : true), {
  what: 'the vote',
})
say({ recovered: true })
