/**
 * A program that uses the published packages, for the pack test. It is type-checked strictly
 * against their declarations, and runs in an empty project. The argument is the first of three free
 * ports.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  AppendError,
  type Appended,
  type Ledger,
  LedgerError,
  type LedgerMember,
  openLedger,
} from '@ringledger/engine'
import { LedgerClient, startLedgerServer } from '@ringledger/ledger-cli'
import { SpscRing } from 'sharedarraybuffer-ringbuffer'

const PORT = Number(process.argv[2])
const root = mkdtempSync(join(tmpdir(), 'ringledger-consumer-'))

/** Three members in this process. */
async function openGroup(): Promise<Ledger[]> {
  const members: LedgerMember[] = [0, 1, 2].map((at) => {
    return { id: `n${at}`, host: '127.0.0.1', port: PORT + at }
  })
  const open = members.map(({ id }) =>
    openLedger({ directory: join(root, id), group: 'consumer', selfId: id, members }),
  )
  return await Promise.all(open)
}

async function useGroup(): Promise<void> {
  const ledgers = await openGroup()
  await Promise.all(ledgers.map((ledger) => ledger.waitForLeader()))
  const leader = ledgers.find((ledger) => ledger.status().role === 'leader')
  const follower = ledgers.find((ledger) => ledger !== leader)
  assert.ok(leader !== undefined && follower !== undefined)
  const appended: Appended = await leader.append(Buffer.from('from a tarball'))
  const batch = await leader.appendBatch([Buffer.from('a'), new Uint8Array([98])])
  assert.equal(batch[0]?.index, appended.index + 1)
  const rejected = await follower.append(Buffer.from('x')).catch((error: unknown) => error)
  assert.ok(rejected instanceof AppendError && rejected instanceof LedgerError)
  assert.deepEqual([rejected.code, rejected.mayCommit], ['NOT_LEADER', false])
  const end = await leader.readIndex()
  const bodies: string[] = []
  for await (const entry of leader.read({ index: 0 }, { untilIndex: end.index })) {
    bodies.push(Buffer.from(entry.body).toString())
  }
  assert.deepEqual(bodies, ['from a tarball', 'a', 'b'])
  await Promise.all(ledgers.map((ledger) => ledger.close()))
}

async function useServer(): Promise<void> {
  const server = await startLedgerServer({
    ledger: { directory: join(root, 'server'), group: 'g1', selfId: 'n0' },
    clients: [{ id: 'n0', host: '127.0.0.1', port: 0 }],
    log: () => {},
  })
  const address = { id: 'n0', host: '127.0.0.1', port: server.clientPort }
  const client = new LedgerClient({ members: [address], group: 'g1' })
  const { index } = await client.append([Buffer.from('through a port')])
  assert.equal((await client.get(index))?.body.toString(), 'through a port')
  await client.close()
  await server.close()
}

assert.ok(new SpscRing(SpscRing.allocate(64 * 1024)).freeBytes > 0)
await useGroup()
await useServer()
rmSync(root, { recursive: true })
process.stdout.write(`consumer: done on Node ${process.versions.node}\n`)
