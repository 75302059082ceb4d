/**
 * Three replicas of `key-value-store.ts` in one process. Writes go through the log, reads are
 * linearizable on every replica, and both survive a failover.
 * See `node register.ts --help`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { AppendError, type ErrorCode, LedgerError, type LedgerMember } from '@ringledger/engine'
import { openStore, type Store } from './key-value-store.ts'

/** After these errors the call can be repeated at the next leader. */
const RETRYABLE: ReadonlySet<ErrorCode> = new Set([
  'NOT_LEADER',
  'NOT_SERVING',
  'HANDING_OVER',
  'LEADERSHIP_LOST',
  'TIMEOUT',
])

const { values } = parseArgs({ options: { help: { type: 'boolean', short: 'h' } } })
if (values.help) {
  console.log(`Usage: node register.ts

Three replicas in one process: writes and linearizable reads, a leadership transfer and a
failover. Files are in a temporary directory that is removed at the end.`)
} else {
  const directory = mkdtempSync(join(tmpdir(), 'register-'))
  try {
    await run(directory)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function run(directory: string): Promise<void> {
  const members = await localMembers(3)
  const stores = await Promise.all(
    members.map(({ id }) => openStore({ directory: join(directory, id), selfId: id, members })),
  )
  await atLeader(stores, async (leader) => {
    await leader.propose({ key: 'colour', value: 'blue' })
    console.log(`leader ${nameOf(leader)}: wrote blue, read ${await leader.get('colour')}`)
  })

  await atLeader(stores, (leader) => leader.ledger.transferLeadership())
  await atLeader(stores, async (leader) => {
    console.log(`leader ${nameOf(leader)} after a transfer: read ${await leader.get('colour')}`)
    await leader.propose({ key: 'colour', value: 'green' })
  })

  const leader = await leaderOf(stores)
  for (const store of stores) {
    if (store === leader) continue
    try {
      await store.propose({ key: 'colour', value: 'red' })
    } catch (error) {
      if (!(error instanceof AppendError)) throw error
      console.log(
        `write on follower ${nameOf(store)}: ${error.code}, the leader is ${error.leaderId}`,
      )
    }
  }

  await leader.close()
  const left = stores.filter((store) => store !== leader)
  await atLeader(left, async (next) => {
    console.log(
      `${nameOf(leader)} is closed, leader ${nameOf(next)}: read ${await next.get('colour')}`,
    )
    await next.propose({ key: 'shape', value: 'ring' })
  })
  for (const store of left) console.log(`${nameOf(store)}: shape = ${await store.get('shape')}`)
  await Promise.all(left.map((store) => store.close()))
}

function nameOf(store: Store): string {
  return store.ledger.status().selfId
}

/** Resolves with the store of the leader once all replicas follow it. */
function leaderOf(stores: readonly Store[]): Promise<Store> {
  return new Promise((resolve) => {
    const look = (): void => {
      const views = stores.map(({ ledger }) => ledger.status())
      const at = views.findIndex(({ role }) => role === 'leader')
      if (
        !views.every(({ leaderId }) => leaderId !== undefined && leaderId === views[at]?.selfId)
      ) {
        return
      }
      for (const stop of stops) stop()
      resolve(stores[at] as Store)
    }
    const stops = stores.map(({ ledger }) => ledger.subscribe({ onRole: look }))
    look()
  })
}

/**
 * Runs a call on the leader, and repeats it on the next one when leadership moves. The only
 * writer can do that, because a repeated put does no harm. Others must check `mayCommit` first.
 */
async function atLeader<Value>(
  stores: readonly Store[],
  call: (leader: Store) => Promise<Value>,
): Promise<Value> {
  for (;;) {
    try {
      return await call(await leaderOf(stores))
    } catch (error) {
      if (!(error instanceof LedgerError) || !RETRYABLE.has(error.code)) throw error
    }
  }
}

/** Addresses of replicas on free local ports. */
async function localMembers(count: number): Promise<LedgerMember[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => new Promise((done) => server.once('listening', done))))
  const members = servers.map((server, at) => {
    return { id: `n${at}`, host: '127.0.0.1', port: (server.address() as { port: number }).port }
  })
  await Promise.all(servers.map((server) => new Promise((done) => server.close(done))))
  return members
}
