import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { openLedger } from '@ringledger/engine'
import { runLedger } from '../main-fake.ts'

test('backup, restore, force-new-group and confirm-moved on the command line', async (context) => {
  const root = mkdtempSync(join(tmpdir(), 'ledger-recovery-'))
  context.after(() => rmSync(root, { recursive: true }))
  const [store, backup, copy, moved] = ['a', 'b', 'c', 'd'].map((name) => join(root, name))
  const ledger = await openLedger({ directory: store, segmentBytes: 8192, minimumFreeBytes: 1 })
  const { index } = await ledger.append(Buffer.from('kept'))
  await ledger.close()
  const run = async (code, argv, options) => {
    const ended = await runLedger(argv, options)
    assert.equal(ended.code, code, ended.err)
    return ended
  }

  const stopped = await run(1, ['backup', store, '--to', backup], { signal: AbortSignal.abort() })
  assert.equal(stopped.err, 'ledger: the operation was interrupted\n')
  const saved = await run(0, ['backup', store, '--to', backup, '--json'])
  assert.equal(JSON.parse(saved.out).lastIndex, index)

  const restore = ['restore', copy, '--id', 'n7', '--from', backup]
  await run(64, restore)
  assert.match((await run(0, [...restore, '--as', 'new-group'])).out, /--segment-bytes 8192/)
  assert.match((await run(1, [...restore, '--as', 'new-group'])).err, /not empty/)
  await run(0, [...restore, '--as', 'replica', '--replace'])
  await run(0, ['verify', copy])
  assert.match((await run(0, ['dump', copy])).out, /kept/)

  const force = ['force-new-group', copy, '--voters', 'n7-localhost:1']
  await run(64, ['force-new-group', copy, '--voters', 'n1-localhost:1', '--yes'])
  for (const input of [[], ['no\n']]) {
    assert.match((await run(1, force, { input })).err, /are lost.*nothing was changed/s)
  }
  assert.match((await run(0, force, { input: ['ye', 's\n'] })).out, /leader as the only voter/)
  assert.equal(JSON.parse((await run(0, [...force, '--yes', '--json'])).out).isForced, true)

  cpSync(store, moved, { recursive: true })
  assert.match((await run(0, ['confirm-moved', moved])).out, /^n0 keeps its vote/)
})
