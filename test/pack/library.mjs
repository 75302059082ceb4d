/**
 * What a program does with the log in a week, for the pack test: it runs in an empty project, from
 * the packed tarball, and ends with a line that says so. The argument is the first of two free
 * ports.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { AppendError, openLedger, openStateMachine } from 'ringledger'
import { LedgerClient } from 'ringledger/client'
import { findStore, startLedgerServer, verifyStore } from 'ringledger/server'

const PORT = Number(process.argv[2])
const root = mkdtempSync(join(tmpdir(), 'ringledger-library-'))
const directory = join(root, 'log')

/** What was appended survives a `close` that comes at once. */
async function restart() {
  const ledger = await openLedger({ directory })
  const appends = Array.from({ length: 5_000 }, (_, at) => ledger.append(Buffer.from(`${at}`)))
  await ledger.close()
  assert.equal(new Set((await Promise.all(appends)).map(({ index }) => index)).size, 5_000)
  assert.equal(ledger.status().closed, true)
  assert.equal(verifyStore(findStore(directory)).damage.length, 0)
}

async function importAndTrim() {
  const ledger = await openLedger({ directory })
  const { count, last } = await ledger.appendAll(
    Array.from({ length: 20_000 }, (_, at) => Buffer.from(`line ${at}`)),
  )
  assert.equal(count, 20_000)
  const { body } = await ledger.get(last.index)
  assert.ok(String(body) === 'line 19999' && body.buffer.byteLength <= 2 * body.length)
  assert.deepEqual(await ledger.trimPrefix(last.index), { firstIndex: 0 })
  const wrong = await ledger.append('text').catch((error) => error)
  assert.ok(wrong instanceof AppendError && wrong.code === 'BAD_REQUEST')
  await ledger.close()
}

/** A thread that was terminated does not keep its directory. */
async function leaveThread() {
  const entry = import.meta.resolve('ringledger')
  const code = `import(${JSON.stringify(entry)}).then(async ({ openLedger }) => {
    await openLedger({ directory: ${JSON.stringify(directory)} })
    require('node:worker_threads').parentPort.postMessage('open')
  })`
  const worker = new Worker(code, { eval: true })
  await once(worker, 'message')
  const rejection = await openLedger({ directory }).catch((error) => error)
  assert.deepEqual([rejection.code, rejection.cause.code], ['BAD_REQUEST', 'IN_USE'])
  await worker.terminate()
  await (await openLedger({ directory })).close()
}

async function serve() {
  const server = await startLedgerServer({
    ledger: { directory: join(root, 'served'), group: 'g1', selfId: 'n0' },
    clients: [{ id: 'n0', host: '127.0.0.1', port: 0 }],
    log: () => {},
  })
  const members = [{ id: 'n0', host: '127.0.0.1', port: server.clientPort }]
  const client = new LedgerClient({ members, group: 'g1' })
  const { index } = await client.append([Buffer.from('through a port')])
  assert.equal(String((await client.get(index)).body), 'through a port')
  await client.close()
  await server.close()
}

/** A new replica gets its state from a snapshot, and keeps it over a restart. */
async function replicateState() {
  const [n0, n1] = [0, 1].map((at) => ({ id: `n${at}`, host: '127.0.0.1', port: PORT + at }))
  const open = async (self) => {
    let total = 0
    const options = {
      directory: join(root, 'state'),
      segmentBytes: 4096,
      selfId: self.id,
      members: [self],
      joins: self === n1,
    }
    const machine = await openStateMachine(options, {
      apply: (text) => (total += text.length),
      snapshot: () => Buffer.from(`${total}`),
      restore(bytes) {
        total = Number(bytes)
      },
    })
    return Object.assign(machine, { total: () => machine.read(() => total) })
  }
  const first = await open(n0)
  let total = 0
  while (first.ledger.status().first.index < 20) total = await first.propose('x'.repeat(1_000))
  for (const isNew of [true, false]) {
    const second = await open(n1)
    if (isNew) await first.ledger.addMember(n1, { learner: true })
    assert.equal(await second.total(), total)
    await second.close()
  }
  await first.close()
}

await replicateState()
await restart()
await importAndTrim()
await leaveThread()
await serve()
rmSync(root, { recursive: true })
process.stdout.write(`library: done on Node ${process.versions.node}\n`)
