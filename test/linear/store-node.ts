/**
 * A replica of a store of the examples, for histories. Its segments are so small that it trims
 * about every second, and a replica that was away soon needs a snapshot. A line on stdin is a
 * membership change.
 */
import { createInterface } from 'node:readline'
import { eventually } from '../harness/eventually.ts'
import { say, serveLines } from './line-server.ts'
import type { NodeConfig } from './node.ts'

export interface StoreConfig extends NodeConfig {
  /** The path of `key-value-store.ts` or `sqlite-store.ts`. */
  readonly example: string
  readonly joins: boolean
}

const config = JSON.parse(process.argv[2] ?? '{}') as StoreConfig
const { openStore, openSqliteStore } = await import(config.example)
const options = {
  directory: config.directory,
  selfId: config.id,
  members: config.members.filter(({ id }) => !config.joins || id === config.id),
  joins: config.joins,
  secret: 'the secret of these replicas',
  segmentBytes: 8192,
  foundingWaitMs: Number.POSITIVE_INFINITY,
  log(level, line, event) {
    process.stderr.write(`${new Date().toISOString()} ${level} ${line}\n`)
    if (line.startsWith('restored the snapshot')) say({ transferred: true })
    if (/^raft\.(halted|\w+_failed|state_diverged)$/.test(event?.code ?? '')) say({ failed: line })
  },
}

/** The padding makes the log grow much faster than the state. */
async function inMemory() {
  const machine = await openStore(options)
  const put = (fields) => machine.propose({ ...fields, padding: 'x'.repeat(200) })
  return { machine, get: machine.get, put, applications: () => [] }
}

/** Each transaction also changes a key of its own, whose version counts its applications. */
async function onDisk() {
  const { machine, database } = await openSqliteStore({ ...options, digestIntervalEntries: 20 })
  const counts = "SELECT substr(key, 6), version FROM pairs WHERE key LIKE 'once/%'"
  return {
    machine,
    get: (key) => machine.read(() => database.get(key).value),
    async put(fields) {
      const once = { key: `once/${fields.value}`, value: '', padding: 'x'.repeat(2_000) }
      return (await machine.propose([fields, once]))[0].value
    },
    applications: () => machine.read(() => database.sql(counts).all().map(Object.values)),
  }
}

const { machine, get, put, applications } = await (openStore ? inMemory() : onDisk())

serveLines(config, async ({ op, object: key, value, expected }) => {
  if (op === 'applications') return { applications: await applications() }
  if (op === 'read') return { result: Number(await get(key)) }
  const condition = op === 'cas' && { expected: String(expected || '') }
  const result = Number(await put({ key, value: `${value}`, ...condition }))
  return op === 'cas' ? { result, applied: result === expected } : {}
})

createInterface(process.stdin).on('line', async (line) => {
  const { remove, add } = JSON.parse(line)
  const { ledger } = machine
  // The last fault may have left a replica starting, so that the leader must reject a removal.
  // docs/engine.md: "After a failure, repeat the call to resume the change."
  for (let isRepeated = false; ; isRepeated = true) {
    try {
      await (remove ? ledger.removeMember(remove) : ledger.addMember(add))
      break
    } catch (error) {
      if (isRepeated && /is not a replica/.test(error.message)) break
      if (error.code !== 'BAD_REQUEST' && error.code !== 'TIMEOUT') throw error
      options.log('warn', `the change ${line} is repeated: ${error.message}`)
    }
  }
  say({ changed: true })
})

await get('')
await eventually(async () => (machine.ledger.status().healing ? undefined : true), {
  what: 'the vote',
})
say({ recovered: true })
